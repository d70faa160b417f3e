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

// attempt tests the service that is advertised at addr once. It returns the reason if it fails, a
// redirect, or followed.
func (c Check) attempt(ctx context.Context, addr netip.AddrPort) error {
	if c.command != "" {
		return c.Network().Run(ctx, procgroup.Words(c.command))
	}
	hosts := c.Network().Local(c.hostName(), addr.Addr())
	err := c.connect(ctx, hosts, addr)
	if r, ok := errors.AsType[redirect](err); ok {
		return c.follow(ctx, hosts, addr, r)
	}
	return err
}

// AttemptAt tests the server at addr once, which may be on another host. It returns the reason if
// that fails, which wraps a [*net.OpError] if there was no connection. A check with a URL uses the
// port of the URL. A check with exec: always fails.
func (c Check) AttemptAt(ctx context.Context, addr netip.AddrPort) error {
	if c.command != "" {
		return errors.New("an exec: check cannot test another host")
	}
	err := c.connect(ctx, []netip.Addr{addr.Addr()}, addr)
	if isRedirect(err) {
		return nil
	}
	return err
}

// connect is attempt for a check without a program. It uses the first of hosts that accepts.
func (c Check) connect(ctx context.Context, hosts []netip.Addr, addr netip.AddrPort) error {
	response, err := c.request(ctx, hosts, addr)
	if response == nil {
		return err
	}
	return c.judge(response)
}

// request returns the head of the response, or nil if the check has no path.
func (c Check) request(ctx context.Context, hosts []netip.Addr, addr netip.AddrPort) (*http.Response, error) {
	raw, err := c.dial(ctx, hosts, cmp.Or(c.urlPort, addr.Port()))
	if err != nil {
		return nil, err
	}
	defer raw.Close()
	if c.path == "" {
		return nil, nil
	}
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	conn := raw
	if c.tls {
		// No secret is sent. A certificate that expires would take all servers out together.
		secure := tls.Client(raw, &tls.Config{ServerName: c.hostName(), InsecureSkipVerify: true})
		defer secure.Close()
		if err := secure.Handshake(); err != nil {
			return nil, fmt.Errorf("no TLS handshake: %s", quote(err.Error()))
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

// judge returns the result of an attempt with this response.
func (c Check) judge(response *http.Response) error {
	target := location(response)
	switch class := response.StatusCode / 100; {
	case class == 2, class == 3 && c.host == "" && target == "":
		return nil
	case class == 3 && c.host == "":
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
