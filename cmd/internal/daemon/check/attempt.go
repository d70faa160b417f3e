package check

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/procgroup"
	"serf/cmd/internal/daemon/check/attempt"
)

const (
	// responseBytesMax is how much of an HTTP response is read. Only the head matters.
	responseBytesMax = 256 << 10
	// restWait is how long an attempt with a result reads the rest of a response.
	restWait = 100 * time.Millisecond
	// quotedBytesMax is the maximum length of the text of a service or program in a reason.
	quotedBytesMax = 200
)

// badStatus is the status of a response that fails.
type badStatus int

func (s badStatus) Error() string { return fmt.Sprintf("status %d", int(s)) }

// attempt tests the service that is advertised at addr once. Its time limit is that of ctx.
func (c Check) attempt(ctx context.Context, addr netip.AddrPort) Result {
	if c.isProgram() {
		return resultOf(c.Network().Run(ctx, procgroup.Words(c.command)))
	}
	hosts := c.Network().Local(c.hostName(), addr.Addr())
	return c.follow(func(c Check) error {
		err := c.ask(ctx, ctx, hosts, addr)
		if !resultOf(err).HasPassed() && hasExpired(ctx) {
			// The failure, such as a closed connection, is only an effect of the time limit.
			return fmt.Errorf("%w in time", errTimeout)
		}
		return err
	})
}

// AttemptAt is the attempt of an agent for the server at addr, which may be on another host. It
// waits up to connectLimit for each connection, and up to limit for each request. A check with a
// URL uses the port of the URL. A check with exec: always fails.
func (c Check) AttemptAt(ctx context.Context, addr netip.AddrPort, connectLimit, limit time.Duration) Result {
	if c.isProgram() {
		return resultOf(errors.New("an exec: check cannot test another host"))
	}
	return c.follow(func(c Check) error {
		// An application that redirects by itself makes each request wait in its queue, so each
		// has its own limit.
		asking, stopAsking := context.WithTimeout(ctx, limit)
		defer stopAsking()
		dialing, stopDialing := context.WithTimeout(asking, connectLimit)
		defer stopDialing()
		err := c.ask(asking, dialing, []netip.Addr{addr.Addr()}, addr)
		switch kind := resultOf(err).Kind; {
		case kind == attempt.Unreachable && hasExpired(dialing):
			// The kind stays, because a host that is silent may be dead and not only busy.
			return shortened{fmt.Sprintf("%v after %v", errTimeout, min(connectLimit, limit)), err}
		case kind != attempt.Passed && hasExpired(asking):
			return fmt.Errorf("%w after %v", errTimeout, limit)
		}
		return err
	})
}

// hasExpired does not depend on the timer of ctx, which may fire after that of a connection.
func hasExpired(ctx context.Context) bool {
	deadline, hasDeadline := ctx.Deadline()
	return hasDeadline && !time.Now().Before(deadline)
}

// ask sends one request to the first of hosts that accepts before dialing ends. It returns nil, a
// redirect or a failure.
func (c Check) ask(ctx, dialing context.Context, hosts []netip.Addr, addr netip.AddrPort) error {
	raw, err := c.dial(dialing, hosts, cmp.Or(c.urlPort, addr.Port()))
	if err != nil {
		return err
	}
	defer raw.Close()
	if c.path == "" {
		return nil
	}
	response, err := c.request(ctx, raw, addr)
	if err != nil {
		return err
	}
	return c.judge(response)
}

// request returns the head of the response.
func (c Check) request(ctx context.Context, raw net.Conn, addr netip.AddrPort) (*http.Response, error) {
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	conn := raw
	if c.tls {
		// No secret is sent. A certificate that expires would take all servers out together.
		secure := tls.Client(raw, &tls.Config{ServerName: c.hostName(), InsecureSkipVerify: true})
		defer secure.Close()
		if err := c.handshake(ctx, secure); err != nil {
			return nil, fmt.Errorf("%w: %s", errNoHandshake, quote(err.Error()))
		}
		conn = secure
	}
	advertised := netip.AddrPortFrom(addr.Addr().WithZone(""), addr.Port())
	headers := "Host: " + cmp.Or(c.host, advertised.String())
	if c.isForwarded {
		headers += "\r\nX-Forwarded-Proto: https"
	}
	return get(conn, headers, c.path)
}

var errNoHandshake = errors.New("no TLS handshake")

func (c Check) handshake(ctx context.Context, conn *tls.Conn) error {
	if c.handshakeMax == 0 {
		return conn.Handshake()
	}
	ctx, cancel := context.WithTimeout(ctx, c.handshakeMax)
	defer cancel()
	return conn.HandshakeContext(ctx)
}

// judge returns nil, a redirect or a failure.
func (c Check) judge(response *http.Response) error {
	target := location(response)
	switch class := response.StatusCode / 100; {
	case class == 2:
		return nil
	case class == 3 && c.urlPort == 0 && target == "":
		// A status such as 304 leads to no other page.
		return nil
	case class == 3 && c.urlPort == 0:
		// A check with only a path cannot name the host or scheme that the server wants, so a
		// redirect passes. A check with a URL can, so there a redirect fails.
		return redirect(quote(target))
	case class == 3 && target != "":
		return fmt.Errorf("%w, %v", badStatus(response.StatusCode), redirect(quote(target)))
	}
	return badStatus(response.StatusCode)
}

// get sends a request and returns the head of the response. It does without http.Client, whose
// redirects, proxies and pools a check must not use.
func get(conn net.Conn, headers, path string) (*http.Response, error) {
	const request = "GET %s HTTP/1.1\r\n%s\r\n" +
		"User-Agent: serf-check\r\nAccept: */*\r\nConnection: close\r\n\r\n"
	if _, err := fmt.Fprintf(conn, request, path, headers); err != nil {
		return nil, err
	}
	r := bufio.NewReader(io.LimitReader(conn, responseBytesMax))
	for {
		response, err := http.ReadResponse(r, nil)
		if err != nil {
			return nil, fmt.Errorf("no HTTP response: %s", quote(err.Error()))
		}
		status := response.StatusCode
		if status/100 == 1 && status != http.StatusSwitchingProtocols {
			continue // the final response follows
		}
		// Closing with unread data resets the connection, which servers log as an error.
		_ = conn.SetReadDeadline(time.Now().Add(restWait))
		_, _ = io.Copy(io.Discard, response.Body)
		return response, nil
	}
}

// runProgram returns an error unless the program exits with 0. It leaves no process behind.
func runProgram(ctx context.Context, program []string) error {
	cmd, err := procgroup.Command(ctx, program)
	if err != nil {
		return err
	}
	var output firstLine
	cmd.Stdout, cmd.Stderr = &output, &output
	err = procgroup.Run(ctx, cmd)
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
