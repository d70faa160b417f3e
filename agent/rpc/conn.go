package rpc

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/internal/control"
	"serf/agent/journal"
)

const (
	// lingerTime and lingerBytes limit how much is read after a final reply. Closing a connection
	// with unread input could discard the reply.
	lingerTime  = time.Second
	lingerBytes = unauthenticatedBytesMax
)

// conn is the connection of one client. Only the goroutine of serve may use the fields that are not
// marked as shared.
type conn struct {
	server          *Server
	net             net.Conn
	number          uint64    // order of acceptance
	peer            string    // for the log
	origin          string    // key of the client for limits
	pace            pacedConn // shared; in and out use it
	in              *bufio.Reader
	out             output             // shared
	ctx             context.Context    // shared; for operations of this client
	cancel          context.CancelFunc // shared
	inputEnded      chan struct{}      // shared; closed after the last request was read
	unauthenticated atomic.Bool        // shared; not logged in yet
	handshakeDone   bool               // never cleared; call checkLogin after setting it
	authed          bool               // never cleared; call checkLogin after setting it
	grant           control.Grant      // that of clients without a token until auth
	reporter        *process           // the client; nil until its first report-render
	buf             []byte             // of the request being read
	values          uint64             // number of values in its header
	place           place              // its share of the budget
	left            func()             // set when a leave was carried out
	closed          chan struct{}      // shared; closed when left has returned, too
	background      backgroundRequests
	subscriptions   subscriptions
	openQueries     openQueries // shared
	closeLogged     sync.Once   // shared; limits logClose to one line
	stats           connStats   // shared
}

func newConn(s *Server, nc net.Conn, number uint64) *conn {
	c := &conn{server: s, net: nc, number: number, background: newBackgroundRequests(), closed: make(chan struct{})}
	c.pace.Conn, c.in = nc, bufio.NewReader(&c.pace)
	c.out = output{net: &c.pace, timeout: s.cfg.WriteTimeout, writeLock: make(chan struct{}, 1)}
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	c.inputEnded = make(chan struct{})
	c.unauthenticated.Store(true)
	c.peer, c.origin = nc.RemoteAddr().String(), Origin(nc.RemoteAddr())
	c.grant, c.subscriptions.streams = c.anonymous(), make(map[uint64]*subscription)
	return c
}

// serve executes requests until the connection ends, and returns after all its subscriptions have
// ended.
func (c *conn) serve() {
	_ = c.net.SetDeadline(time.Now().Add(c.server.cfg.LoginTimeout))
	err := c.agreeTLS()
	for err == nil {
		err = c.serveOne()
	}
	// The order is the rule. A client may close its sending half and wait for its replies, so
	// awaitReplies precedes cancel and Close. inputEnded is closed first, because a request that
	// waits for a value may end only then.
	close(c.inputEnded)
	c.endRequest()
	c.awaitReplies(err)
	c.closeLogged.Do(func() { c.logClose(err) })
	c.cancel()
	_ = c.net.Close()
	c.subscriptions.running.Wait()
}

// agreeTLS completes the TLS handshake, if the connection has TLS.
func (c *conn) agreeTLS() error {
	nc, ok := c.net.(interface{ HandshakeContext(context.Context) error })
	if !ok {
		return nil
	}
	err := nc.HandshakeContext(c.ctx)
	if err == nil {
		return nil
	}
	// Conn is set if the client does not use TLS.
	if plain, _ := errors.AsType[tls.RecordHeaderError](err); plain.Conn != nil {
		_, _ = plain.Conn.Write(appendReplyHeader(nil, replyHeader{Error: textTLSRequired, Seq: firstSeq}))
		linger(plain.Conn, plain.Conn)
	}
	return tlsError{err}
}

// firstSeq is the Seq of the first request of all known clients.
const firstSeq = 1

const emptyMap = "\x80"

// serveOne reads and executes one request.
func (c *conn) serveOne() error {
	c.endRequest()
	if _, err := c.in.Peek(1); err != nil {
		return c.readError(err)
	}
	if !c.unauthenticated.Load() {
		// Before the login, the deadline of serve must stay, or each request would extend it.
		_ = c.net.SetReadDeadline(time.Now().Add(c.server.cfg.RequestTimeout))
		defer func() { _ = c.net.SetReadDeadline(time.Time{}) }()
	}
	h, err := c.readHeader()
	if err != nil {
		return err
	}
	if c.handshakeDone && (string(c.buf) == emptyMap || isEmptyArray(c.buf)) {
		return nil // clients that send a body with each command send this one where there is none
	}
	c.server.commands.Add(1)
	cmd, known := commands[h.Command]
	switch {
	// A client that must authenticate is asked for that even if its command is unknown.
	case !c.handshakeDone && h.Command != "handshake":
		return c.refuse(h.Seq, textHandshakeRequired)
	case c.needsAuth() && !cmd.beforeAuth:
		return c.demandAuth(h.Seq, cmd)
	case !known || (cmd.isConfigured != nil && !cmd.isConfigured(&c.server.cfg)):
		return c.refuse(h.Seq, textUnsupportedCommand)
	}
	body, err := c.readBody(cmd)
	if err != nil {
		return err
	}
	// This follows readBody, because the connection continues, and the body would otherwise be read
	// as the next request.
	if !c.allows(cmd.op) {
		return c.forbid(h, cmd)
	}
	return c.run(cmd, h, body)
}

// run executes a request or starts it in the background. Meanwhile another goroutine waits for the
// next byte, to notice when the connection breaks. The end of the input is not an error: a client
// may close its sending half and wait for the replies.
func (c *conn) run(cmd command, h requestHeader, body []byte) error {
	if !c.unauthenticated.Load() {
		_ = c.net.SetReadDeadline(time.Time{})
	}
	// The goroutine has c.in until watched is closed, so no command may read from the connection.
	// It ends with the first byte of the next request, or with an error of the read. If the
	// connection must end, the switch below provokes that error.
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		if _, err := c.in.Peek(1); err != nil && err != io.EOF {
			c.cancel()
		}
	}()
	err := c.execute(cmd, h, body)
	c.endRequest()
	if err != nil {
		c.awaitReplies(err)
	}
	switch {
	case err == errHangUp:
		c.endSubscriptions()
		_ = c.net.SetReadDeadline(time.Now().Add(lingerTime))
		closeWrite(c.net)
	case err != nil:
		abort(c.net)
	}
	<-watched
	return err
}

// endRequest releases the memory of the last request, so that an idle client uses little.
func (c *conn) endRequest() {
	c.buf, c.values = c.buf[:0], 0
	if cap(c.buf) > smallCostMax {
		c.buf = nil
	}
	c.place.release()
}

// readPart returns c.buf followed by the header or the body of a request.
func (c *conn) readPart() ([]byte, error) {
	c.pace.awaited.Add(1)
	defer c.pace.awaited.Add(-1)
	v := valueSize{due: 1, values: c.values, bytesMax: uint64(c.bytesMax() - len(c.buf))}
	b, err := v.read(c.in, c.buf, func() error { return c.reserve(uint64(len(c.buf))+v.bytes+v.due, v.values+v.due) })
	c.values = v.values
	return b, err
}

func (c *conn) readHeader() (requestHeader, error) {
	b, err := c.readPart()
	if err != nil {
		return requestHeader{}, c.headerError(c.readError(err))
	}
	c.buf = b
	h, err := decodeRequest[requestHeader]("request header", b)
	return h, c.headerError(err)
}

// readBody returns the body of a request of cmd, or nil if it has none. It is valid until the next
// request is read.
func (c *conn) readBody(cmd command) ([]byte, error) {
	if !cmd.body {
		return nil, nil
	}
	head := len(c.buf)
	b, err := c.readPart()
	if err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return nil, c.readError(err)
	}
	c.buf = b[:head]
	return b[head:], nil
}

func (c *conn) bytesMax() int {
	if c.unauthenticated.Load() {
		return unauthenticatedBytesMax
	}
	return requestBytesMax
}

func (c *conn) needsAuth() bool {
	cfg := &c.server.cfg
	hasMandatoryKey := cfg.AuthKey != "" && !cfg.AuthOptional
	return (hasMandatoryKey || cfg.AuthRequired) && !c.authed
}

// checkLogin removes the limits for unauthenticated clients after handshake and auth.
func (c *conn) checkLogin() {
	if !c.handshakeDone || c.needsAuth() {
		return
	}
	wasLimited := c.unauthenticated.Swap(false)
	if wasLimited {
		_ = c.net.SetReadDeadline(time.Time{})
	}
}

// demandAuth rejects a request before authentication. It discards the body, which would otherwise
// be read as the next request.
func (c *conn) demandAuth(seq uint64, cmd command) error {
	c.limited("demand", journal.Warn, "Client sending commands before auth (client %s)", c.peer)
	if err := c.reply(seq, textAuthRequired); err != nil {
		return err
	}
	_, err := c.readBody(cmd)
	return err
}

// refuse replies with an error and ends the connection.
func (c *conn) refuse(seq uint64, text string) error {
	c.endRequest()
	c.background.running.Wait()
	if err := c.reply(seq, text); err != nil {
		return err
	}
	c.endSubscriptions()
	linger(c.net, c.in)
	return errHangUp
}

// linger closes the sending half of nc and reads the rest of the input from in.
func linger(nc net.Conn, in io.Reader) {
	_ = nc.SetReadDeadline(time.Now().Add(lingerTime))
	closeWrite(nc)
	_, _ = io.CopyN(io.Discard, in, lingerBytes)
}

func (c *conn) reply(seq uint64, text string) error {
	return c.replyWith(seq, text, func(*chunkWriter) {})
}

// replyBody sends a reply with a message as its body.
func (c *conn) replyBody(seq uint64, text string, body any) error {
	return c.replyWith(seq, text, func(p *chunkWriter) { p.buf = appendMessage(p.buf, body) })
}

// replyWith sends the header of a reply and the body that fill appends.
func (c *conn) replyWith(seq uint64, text string, fill func(p *chunkWriter)) error {
	return c.sendReply(func(p *chunkWriter) {
		p.buf = appendReplyHeader(p.buf, replyHeader{Error: text, Seq: seq})
		fill(p)
	})
}

// sendReply sends the reply that fill appends.
func (c *conn) sendReply(fill func(p *chunkWriter)) error {
	err := c.out.send(fill)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return stalledError{what: "a reply", after: c.server.cfg.WriteTimeout}
	}
	return err
}
