package main

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/cmd/internal/secret"
)

// networkCommands calls every command that connects to an agent.
var networkCommands = [][]string{
	{"event", "x"}, {"force-leave", "x"}, {"info"}, {"join", "x"}, {"keys", "-list"}, {"keys", "-rotate=x"}, {"leave"}, {"members"},
	{"monitor"}, {"prune", "x"}, {"query", "x"}, {"reachability"}, {"rtt", "x"}, {"rtt", "-all"}, {"tags", "-list"}, {"watch"},
}

// TestCommandsTimeOut runs every command against a server that accepts connections and sends
// nothing.
func TestCommandsTimeOut(t *testing.T) {
	addr := serve(t, func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
	for _, args := range networkCommands {
		t.Run(strings.Join(args, " "), func(t *testing.T) {
			t.Parallel()
			// The result is the same if the timeout already ends the dial, as on a busy machine.
			for _, timeout := range []time.Duration{time.Nanosecond, time.Second} {
				out, hints, status := runAgainst(addr, timeout, args...)
				if status != 1 || !strings.HasPrefix(out, "Error connecting to Serf agent: ") ||
					!strings.HasPrefix(hints, "hint: no response from ") {
					t.Errorf("timeout %v: exit status %d, printed %q and %q", timeout, status, out, hints)
				}
			}
		})
	}
}

// TestCommandsEndWhenConnectionCloses runs every command against a server of another protocol.
func TestCommandsEndWhenConnectionCloses(t *testing.T) {
	addr := serve(t, func(c net.Conn) { _, _ = io.WriteString(c, "HTTP/1.1 400 Bad Request\r\n\r\n") })
	for _, args := range networkCommands {
		out, hints, status := runAgainst(addr, testTimeout, args...)
		if status != 1 || out != "Error connecting to Serf agent: client closed\n" ||
			!strings.Contains(hints, "check that this is the RPC address of a Serf agent") {
			t.Errorf("%v: exit status %d, printed %q and %q", args, status, out, hints)
		}
	}
}

// TestClosedConnectionHintsAtAProxy closes the connection while a command waits for its result.
func TestClosedConnectionHintsAtAProxy(t *testing.T) {
	addr := serve(t, func(c net.Conn) {
		buf := make([]byte, 1<<10)
		if _, err := c.Read(buf); err == nil { // the handshake
			_, _ = c.Write([]byte("\x82\xa5Error\xa0\xa3Seq\x01"))
			_, _ = c.Read(buf)
		}
		_ = c.Close()
	})
	const want = "hint: the agent closed the connection: it exited, or it is HashiCorp Serf and rejected a regular expression; " +
		"if you connect through a proxy, it may have closed the connection, so raise its idle timeout\n"
	for _, args := range append([][]string{{"doctor"}}, networkCommands...) {
		if args[0] == "leave" || args[0] == "watch" { // they expect that the agent exits
			continue
		}
		if out, hints, status := runAgainst(addr, testTimeout, args...); status != 1 || !strings.Contains(hints, want) {
			t.Errorf("%v: exit status %d, printed %q and %q", args, status, out, hints)
		}
	}
}

// TestQueryEndsWhenAgentHangs uses an agent that accepts a query and never ends it.
func TestQueryEndsWhenAgentHangs(t *testing.T) {
	t.Parallel()
	addr := serve(t, func(c net.Conn) {
		buf := make([]byte, 1<<10)
		for seq := byte(1); ; seq++ {
			if _, err := c.Read(buf); err != nil {
				return
			}
			_, _ = c.Write([]byte("\x82\xa5Error\xa0\xa3Seq" + string(rune(seq))))
		}
	})
	// With the flag, the short timeout applies only to the end of the query.
	out, hints, status := runAgainst(addr, time.Millisecond, "query", "-rpc-timeout="+testTimeout.String(), "-timeout=1ms", "up")
	want := "Query 'up' dispatched\nTotal Acks: 0\nTotal Responses: 0\nError receiving responses: " + errQueryOverdue.Error() + "\n"
	if status != 1 || out != want || !strings.HasPrefix(hints, "hint: no response from ") {
		t.Errorf("exit status %d, printed %q and %q, want %q and a hint", status, out, hints, want)
	}
	if strings.Contains(hints, "-rpc-timeout") {
		t.Errorf("got %q, but that flag does not extend the wait", hints)
	}
}

// serve calls talk for each connection to the address that it returns.
func serve(t *testing.T, talk func(net.Conn)) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				talk(c)
				_ = c.Close()
			})
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	return listener.Addr().String()
}

func runAgainst(addr string, rpcTimeout time.Duration, args ...string) (stdout, stderr string, status int) {
	var out, errs bytes.Buffer
	p := &program{stdin: strings.NewReader(""), stdout: &out, stderr: &errs, rpcTimeout: rpcTimeout,
		getenv: func(name string) string { return map[string]string{"SERF_RPC_ADDR": addr}[name] }}
	status = p.run(context.Background(), args)
	return out.String(), errs.String(), status
}

// Each attempt of monitor -reconnect adds a hint while the file with the token is missing.
func TestRepeatedHintIsPrintedOnce(t *testing.T) {
	var out strings.Builder
	p := &program{stderr: &out, hidden: new(secret.Filter)}
	for _, text := range []string{"a", "b", "a"} {
		p.hint(text)
	}
	p.printHints(1)
	if got := out.String(); got != "hint: a\nhint: b\n" {
		t.Errorf("got %q, want each hint once", got)
	}
}

func TestUnknownCommandIsNamedOnTerminal(t *testing.T) {
	_, errs, status := runOn("", true, "status")
	if status != exitUnknownCommand || !strings.Contains(errs, `hint: unknown command "status"`) {
		t.Errorf("exit status %d, printed %q", status, errs)
	}
}
