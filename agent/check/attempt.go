package check

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"time"

	"serf/agent/internal/procgroup"
	"serf/agent/journal"
)

const (
	// responseBytesMax is how much of an HTTP response is read. Only the head matters.
	responseBytesMax = 256 << 10
	// restWait is how long an attempt with a result reads the rest of a response.
	restWait = 100 * time.Millisecond
	// quotedBytesMax is the maximum length of the text of a service or program in a reason.
	quotedBytesMax = 200
)

// attempt tests the service at addr once, and returns the reason if it fails.
func (c Check) attempt(ctx context.Context, addr netip.AddrPort) error {
	if c.command != "" {
		return runProgram(ctx, strings.Fields(c.command))
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr.String())
	if cause, ok := errors.AsType[*os.SyscallError](err); ok {
		return fmt.Errorf("%v: %w", addr, cause.Err)
	} else if err != nil {
		return err
	}
	defer conn.Close()
	if c.path == "" {
		return nil
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	return get(conn, netip.AddrPortFrom(addr.Addr().WithZone(""), addr.Port()), c.path)
}

// get sends a request and returns an error unless the status is from 200 to 399. It does without
// http.Client, whose redirects, proxies and pools a check must not use.
func get(conn net.Conn, host netip.AddrPort, path string) error {
	const request = "GET %s HTTP/1.1\r\nHost: %v\r\n" +
		"User-Agent: serf-check\r\nAccept: */*\r\nConnection: close\r\n\r\n"
	if _, err := fmt.Fprintf(conn, request, path, host); err != nil {
		return err
	}
	r := bufio.NewReader(io.LimitReader(conn, responseBytesMax))
	for {
		response, err := http.ReadResponse(r, nil)
		if err != nil {
			return fmt.Errorf("no HTTP response: %s", quote(err.Error()))
		}
		status := response.StatusCode
		if status/100 == 1 && status != http.StatusSwitchingProtocols {
			continue // the final response follows
		}
		// Closing with unread data resets the connection, which servers log as an error.
		_ = conn.SetReadDeadline(time.Now().Add(restWait))
		_, _ = io.Copy(io.Discard, response.Body)
		if status < 200 || status > 399 {
			return fmt.Errorf("status %d", status)
		}
		return nil
	}
}

// runProgram returns an error unless the program exits with 0. It leaves no process behind.
func runProgram(ctx context.Context, program []string) error {
	var output firstLine
	cmd := exec.Command(program[0], program[1:]...)
	cmd.Stdout, cmd.Stderr = &output, &output
	err := procgroup.Run(ctx, cmd)
	if err == nil {
		return nil
	}
	if line := output.String(); line != "" {
		return fmt.Errorf("%w: %s", err, line)
	}
	return err
}

// firstLine keeps the first line of output that is not empty. Monitoring plugins put their result
// there.
type firstLine struct{ text []byte }

func (f *firstLine) Write(b []byte) (int, error) {
	n := len(b)
	if len(f.text) == 0 {
		b = bytes.TrimLeft(b, " \t\r\n")
	}
	f.text = append(f.text, b[:min(len(b), quotedBytesMax-len(f.text))]...)
	return n, nil
}

func (f *firstLine) String() string {
	line, _, _ := strings.Cut(string(f.text), "\n")
	return quote(strings.TrimSpace(line))
}

// quote makes the text of a service or program fit for logs and terminals.
func quote(text string) string {
	return journal.QuoteUnprintable(strings.ToValidUTF8(text[:min(len(text), quotedBytesMax)], ""))
}
