//go:build real

package interop

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/sim/real/process"
)

// outcome is what a script can observe of a command.
type outcome struct {
	stdout, stderr string
	code           int
}

func (o outcome) String() string {
	return fmt.Sprintf("exit %d\nstdout %q\nstderr %q", o.code, o.stdout, o.stderr)
}

// command runs s with args as they are.
func (s side) command(t *testing.T, env []string, args ...string) outcome {
	t.Helper()
	return runProgram(t, env, s.path, args...)
}

// runProgram fails the test if the program hangs or is killed.
func runProgram(t *testing.T, env []string, path string, args ...string) outcome {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), convergeTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env = append(os.Environ(), env...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if cmd.ProcessState.ExitCode() < 0 {
		t.Fatalf("%s %v: %v\n%s%s", path, args, cmp.Or(ctx.Err(), err), &stdout, &stderr)
	}
	return outcome{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// clientView is a client with the agent that it talks to.
type clientView struct {
	side
	env []string
	// words replaces placeholders in command lines: the names SELF, OTHER and GONE of members, the
	// address OTHERBIND, closed ports and long texts.
	words []string
}

// run runs a command line. It uses a shell if there are quotation marks or redirections.
func (v clientView) run(t *testing.T, line string) outcome {
	t.Helper()
	line = strings.NewReplacer(v.words...).Replace(line)
	if strings.ContainsAny(line, `'>`) {
		return runProgram(t, v.env, "sh", "-c", `exec "$0" `+line, v.path)
	}
	return v.command(t, v.env, strings.Fields(line)...)
}

// placeholders puts the placeholders for addresses back into o, so that agents at different
// addresses can be compared.
func (v clientView) placeholders(o outcome) outcome {
	var back []string
	for i := 0; i < len(v.words); i += 2 {
		if host, port, err := net.SplitHostPort(v.words[i+1]); err == nil {
			back = append(back, v.words[i+1], v.words[i], host, "HOST", `"port": `+port, `"port": PORT`)
		}
	}
	r := strings.NewReplacer(back...)
	return outcome{r.Replace(o.stdout), r.Replace(o.stderr), o.code}
}

// TestCommandsPrintTheSame compares the commands of both sides, with an agent of either side and
// each with its own.
func TestCommandsPrintTheSame(t *testing.T) {
	t.Parallel()
	used := newUses()
	t.Run("clients", func(t *testing.T) {
		for _, agents := range [][2]side{{ours, ours}, {theirs, theirs}, {theirs, ours}} {
			t.Run(agents[0].name+"-"+agents[1].name, func(t *testing.T) {
				t.Parallel()
				them := startCross(t, agents[0])
				us := them
				if agents[1] != agents[0] {
					us = startCross(t, agents[1])
				}
				them.side, us.side = theirs, ours
				for _, c := range crossCases {
					compare(t, used, c, them, us)
				}
			})
		}
		t.Run("failures", func(t *testing.T) {
			t.Parallel()
			compareFailures(t, used)
		})
	})
	used.checkAll(t)
}

// startCross starts three encrypted agents of s, one of which fails, and returns a view of the
// first.
func startCross(t *testing.T, s side) clientView {
	t.Helper()
	self := start(t, s, "self", "-tag", "role=web", "-encrypt="+key32)
	other := start(t, s, "other", "-tag", "role=db", "-tag", "dc=<1>", "-encrypt="+key32,
		"-event-handler", "query:up=printf up-$SERF_SELF_NAME")
	gone := start(t, s, "gone", "-encrypt="+key32)
	all := []*agent{self, other, gone}
	checkJoined(t, other.must(t, s, "join", self.Bind))
	checkJoined(t, gone.must(t, s, "join", self.Bind))
	awaitMembers(t, all, statuses(all, nil, ""))
	eventually(t, "both members have coordinates", func() error {
		if out, code := self.cli(t, ours, "rtt", "self", "other"); code != 0 {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	gone.Kill()
	awaitMembers(t, all[:2], statuses(all, gone, "failed"))
	return clientView{env: []string{"SERF_RPC_ADDR=" + self.RPC}, words: append([]string{
		"SELFBIND", self.Bind, "OTHERBIND", other.Bind, "GONEBIND", gone.Bind, "SELF", "self", "OTHER", "other", "GONE", "gone",
	}, fixedWords(t)...)}
}

// fixedWords are the placeholders that do not depend on an agent.
func fixedWords(t *testing.T) []string {
	t.Helper()
	nowhere, err := process.FreeAddresses(host(t), 1)
	if err != nil {
		t.Fatal(err)
	}
	return []string{"KEY1", key32, "KEY2", key16, "NOWHEREHOST", host(t), "NOWHERE", nowhere[0],
		"LONGLONG", strings.Repeat("x", 1200), "LONG", strings.Repeat("x", 600)}
}

// compareFailures compares commands that reach no agent, or one that rejects them.
func compareFailures(t *testing.T, used *uses) {
	if err := process.CheckDefaultPorts(7373); err != nil { // for NOWHEREHOST
		t.Fatal(err)
	}
	words := fixedWords(t)
	both := func(env []string, cases []crossCase) {
		for _, c := range cases {
			compare(t, used, c, clientView{theirs, env, words}, clientView{ours, env, words})
		}
	}
	noAgent := []string{"SERF_RPC_ADDR="}
	both(noAgent, offlineCases)
	both(noAgent, withFlag("-rpc-addr=NOWHERE", "hint"))
	both(noAgent, withFlag("-bogus", "help hint"))
	both(noAgent, withFlag("-h", "help"))
	path := filepath.Join(t.TempDir(), "auth.json")
	if err := os.WriteFile(path, []byte(`{"rpc_auth": "sekrit"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, s := range []side{ours, theirs} {
		locked := []string{"SERF_RPC_ADDR=" + start(t, s, "locked-"+s.name, "-config-file="+path).RPC}
		both(locked, withFlag("", "hint"))
		unlocked := append(locked, "SERF_RPC_AUTH=sekrit")
		both(unlocked, []crossCase{{"members", ""}, {"info", "measured"}})
		for _, c := range withFlag("-rpc-auth=bad", "hint") {
			// Each command gets a new agent, because wrong tokens cause growing delays.
			a := start(t, s, "locked-"+s.name, "-config-file="+path)
			both([]string{"SERF_RPC_ADDR=" + a.RPC}, []crossCase{c})
			a.Kill()
		}
	}
	compareHung(t, used)
}

// compareHung runs all commands against a server that never responds. Clients of HashiCorp Serf
// wait forever.
func compareHung(t *testing.T, used *uses) {
	listener, err := net.Listen("tcp", net.JoinHostPort(host(t), "0"))
	if err != nil {
		t.Fatal(err)
	}
	var accepting sync.WaitGroup
	accepting.Go(func() {
		var conns []net.Conn
		for {
			c, err := listener.Accept()
			if err != nil {
				break
			}
			conns = append(conns, c)
		}
		for _, c := range conns {
			_ = c.Close()
		}
	})
	defer accepting.Wait()
	defer listener.Close()
	env := append(os.Environ(), "SERF_RPC_ADDR="+listener.Addr().String(), "SERF_RPC_TIMEOUT=1s")
	for _, line := range connecting {
		cmd := exec.Command(theirs.path, strings.Fields(line)...)
		cmd.Env, cmd.Stdout, cmd.Stderr = env, io.Discard, io.Discard
		waiting, err := process.Start(cmd)
		if err != nil {
			t.Fatal(err)
		}
		us := ours.command(t, env, strings.Fields(line)...)
		if _, err := waiting.Wait(time.Millisecond); err != nil {
			used.mark("timeout")
		}
		waiting.Kill()
		if us.code != 1 || !strings.Contains(us.stdout, "Error connecting to Serf agent: ") {
			t.Errorf("serf %s without a response: %v", line, us)
		}
	}
}

// compare runs c with both clients. It repeats them because members and their states change.
func compare(t *testing.T, used *uses, c crossCase, theirView, ourView clientView) {
	t.Helper()
	const tries = 3
	var them, us outcome
	for range tries {
		them, us = theirView.run(t, c.args), ourView.run(t, c.args)
		if !slices.Equal(theirView.env, ourView.env) {
			them, us = theirView.placeholders(them), ourView.placeholders(us)
		}
		if used.equal(them, us, strings.Fields(c.differences)) {
			return
		}
	}
	t.Errorf("serf %s, except for %q\ntheirs: %v\nours:   %v", c.args, c.differences, them, us)
}

// TestTokensLimitClientsOfTheReference uses the command line of HashiCorp Serf with a token that
// may only read.
func TestTokensLimitClientsOfTheReference(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(path, []byte("read alice 0123456789abcdef\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	a := start(t, ours, "tokens", "-auth-tokens-file="+path, "-rpc-anonymous=none")
	env := []string{"SERF_RPC_ADDR=" + a.RPC, "SERF_RPC_AUTH=0123456789abcdef"}
	if got := theirs.command(t, env, "members"); got.code != 0 || !strings.Contains(got.stdout, "tokens") {
		t.Errorf("members: %v", got)
	}
	got := theirs.command(t, env, "event", "deploy")
	if got.code != 1 || !strings.Contains(got.stdout+got.stderr, "this command requires the role event") {
		t.Errorf("event: %v", got)
	}
}
