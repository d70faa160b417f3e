package rpc

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"serf/agent"
)

const (
	// TimeoutDefault is the default of Options.Timeout.
	TimeoutDefault = 10 * time.Second
	// longTimeoutFactor is the factor by which the timeout of calls that involve other members is
	// longer.
	longTimeoutFactor = 6
	// requestWriteTimeout is how long the agent may take to read a request.
	requestWriteTimeout = 10 * time.Second
	// timeoutMax is the largest timeout. Its product with longTimeoutFactor fits into a
	// time.Duration.
	timeoutMax = 10 * 365 * 24 * time.Hour
)

// Options configures Dial.
type Options struct {
	// Addr is the address of the agent, see ParseAddress.
	Addr string
	// AuthKey is the token that the agent requires; empty means none.
	AuthKey string
	// CheckOwner makes Dial fail with [ErrOtherUser], before it sends the token, unless a local TCP
	// server belongs to root, to this user, to the caller of sudo or to the agent's service. While
	// the agent is stopped, any user can listen on its port. Only Linux reveals the owner.
	CheckOwner bool
	// TLS, if set, is used for connections over TCP.
	TLS *tls.Config
	// Timeout limits dialing, TLS, handshake and auth together, and each call. Calls that involve
	// other members may take six times as long. 0 means 10 s; the maximum is ten years.
	Timeout time.Duration
}

// Client is a connection to an agent. It is safe for concurrent use. The agent executes calls in
// order.
type Client struct {
	net      net.Conn
	addr     string // as given to Dial
	timeout  time.Duration
	done     chan struct{} // closed when the connection has ended
	tlsAlert error         // TLS alert of the agent, if any; valid after done

	// writeLock holds a token while a request is written.
	writeLock chan struct{}

	// mu guards the fields below. It may be locked while writeLock is held, but not the reverse.
	mu  sync.Mutex
	seq uint64 // of the latest request; the first is 1, so that 0 can mean none
	// calls has the requests whose reply or records may still arrive, even if no caller waits. A
	// header does not say whether a body follows, so only its call lets read find the next header.
	calls map[uint64]*call
	lost  bool // read has ended, and is about to close done
}

// call is a request that waits for its reply or has a subscription.
type call struct {
	body    bool // the reply has a body
	reply   chan reply
	records *records // nil: no records follow the reply
	replied bool     // the reply has arrived; used by read only
	ends    uint64   // Seq of the subscription that the reply ends; 0: none
}

type reply struct {
	text string // the error in the header
	body []byte
}

// request describes a call.
type request struct {
	command string
	body    []byte   // nil: none
	reply   bool     // the reply has a body
	long    bool     // it involves other members
	records *records // receives the records after the reply, if any
	ends    uint64   // see call
	force   bool     // see requestHeader
}

// Dial connects and authenticates. It returns the error of package net if dialing fails, and a
// *RemoteError if the agent rejects the client.
func Dial(ctx context.Context, opts Options) (*Client, error) {
	ctx, cancel := withTimeout(ctx, opts.timeout())
	defer cancel()
	network, address, err := ParseAddress(opts.Addr)
	if err != nil {
		return nil, err
	}
	nc, err := agent.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if opts.TLS != nil && network == "tcp" {
		if nc, err = startTLS(ctx, nc, address, opts.TLS); err != nil {
			return nil, err
		}
	}
	return NewClient(ctx, nc, opts)
}

// timeout returns the value of Timeout that applies.
func (o Options) timeout() time.Duration {
	setDefault(&o.Timeout, TimeoutDefault)
	return min(o.Timeout, timeoutMax)
}

// NewClient is like Dial for a connection that is already open, such as a pipe to a [Server]. It
// ignores opts.TLS, and closes nc if it fails. Unlike Dial, it is not a stable name.
func NewClient(ctx context.Context, nc net.Conn, opts Options) (*Client, error) {
	c := newClient(nc, opts.Addr, opts.timeout())
	if err := c.login(ctx, opts); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// newClient starts to read from nc. It does not authenticate.
func newClient(nc net.Conn, addr string, timeout time.Duration) *Client {
	c := &Client{
		net: nc, addr: addr, timeout: timeout,
		done: make(chan struct{}), writeLock: make(chan struct{}, 1), calls: make(map[uint64]*call),
	}
	go c.read()
	return c
}

func (c *Client) login(ctx context.Context, opts Options) error {
	err := c.do(ctx, request{command: "handshake", body: encode(handshakeRequest{Version: protocolVersion})})
	if err == nil && opts.CheckOwner {
		err = checkOwner(c.net)
	}
	if err != nil || opts.AuthKey == "" {
		return err
	}
	return c.do(ctx, request{command: "auth", body: encode(authRequest{AuthKey: opts.AuthKey})})
}

// Members returns all members in the agent's order.
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	return c.members(ctx, request{command: "members"})
}

// MembersFiltered returns the members that match all regular expressions, which are anchored as
// [CompileFilter] describes. An empty status or name matches everything.
func (c *Client) MembersFiltered(ctx context.Context, tags map[string]string, status, name string) ([]Member, error) {
	body := encode(filterRequest{Name: name, Status: status, Tags: emptyIfNil(tags)})
	return c.members(ctx, request{command: "members-filtered", body: body})
}

// MembersStrict is like MembersFiltered, but returns a *RemoteError instead of a doubtful list: see
// [agent.RatedView.Doubt]. HashiCorp Serf rejects it as an unsupported command and closes the
// connection.
func (c *Client) MembersStrict(ctx context.Context, tags map[string]string, status, name string) ([]Member, error) {
	body := encode(filterRequest{Name: name, Status: status, Tags: emptyIfNil(tags)})
	return c.members(ctx, request{command: "members-strict", body: body})
}

// Selection is the argument of [Client.Known]. The zero value selects all members.
type Selection struct {
	// Tags, Status and Name are as for [Client.MembersFiltered].
	Tags         map[string]string
	Status, Name string
	// Strict rejects a doubtful list, like [Client.MembersStrict].
	Strict bool
	// Private adds the failed members that only the agent's snapshot names: see [agent.View].
	Private bool
}

// Known is like MembersFiltered, but includes the failed and left members that the agent remembers
// from its previous run: see [agent.View.Known]. HashiCorp Serf remembers none.
func (c *Client) Known(ctx context.Context, s Selection) ([]Member, error) {
	command := "members-filtered"
	if s.Strict {
		command = "members-strict"
	}
	body := encode(filterRequest{
		Name: s.Name, Status: s.Status, Tags: emptyIfNil(s.Tags), Remembered: true, Private: s.Private,
	})
	return c.members(ctx, request{command: command, body: body})
}

func (c *Client) members(ctx context.Context, q request) ([]Member, error) {
	reply, err := fetch[membersReply](ctx, c, q)
	dropEmptyTags(reply.Members)
	addAbsences(reply.Members, reply.Remembered)
	return reply.Members, err
}

// Join makes the agent contact addrs and returns how many responded. It returns an error if none
// did.
func (c *Client) Join(ctx context.Context, addrs []string, replay bool) (int, error) {
	body := encode(joinRequest{Existing: append([]string{}, addrs...), Replay: replay})
	reply, err := fetch[joinReply](ctx, c, request{command: "join", body: body, long: true})
	return int(reply.Num), err
}

// Leave makes the agent leave the cluster and exit. It returns when the leave is complete.
func (c *Client) Leave(ctx context.Context) error {
	return c.do(ctx, request{command: "leave", long: true})
}

// ForceLeave marks a failed member as left, or removes it if prune is set. An unknown member is not
// an error.
func (c *Client) ForceLeave(ctx context.Context, node string, prune bool) error {
	body := encode(forceLeaveRequest{Node: node, Prune: prune})
	return c.do(ctx, request{command: "force-leave", body: body, long: true})
}

// Stats returns the agent's statistics by group and name.
func (c *Client) Stats(ctx context.Context) (map[string]map[string]string, error) {
	return fetch[statsReply](ctx, c, request{command: "stats"})
}

// ViewStats returns view.removals, and what a client that polls needs from Stats: agent.name,
// serf.health_score, serf.lost_names, view.generation, view.state and suspects. It does not read
// the members. An agent whose Stats lack view.generation rejects it and closes the connection.
func (c *Client) ViewStats(ctx context.Context) (map[string]map[string]string, error) {
	return fetch[statsReply](ctx, c, request{command: "view-stats"})
}

// Close ends the connection. Calls in progress return ErrClosed.
func (c *Client) Close() error {
	abort(c.net)
	<-c.done
	c.writeLock <- struct{}{} // wait for the last write
	<-c.writeLock
	return nil
}

// checkDecoded closes the connection if err is not nil: the peer uses another protocol.
func (c *Client) checkDecoded(err error) error {
	if err == nil {
		return nil
	}
	abort(c.net)
	return ErrClosed
}

// timeoutError is the cause of a context that this package ended.
type timeoutError time.Duration

func (e timeoutError) Error() string { return fmt.Sprintf("timed out after %v", time.Duration(e)) }
func (e timeoutError) Unwrap() error { return context.DeadlineExceeded }

func withTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, d, timeoutError(d))
}

// limit returns ctx with the timeout of a call, unless it has a deadline.
func (c *Client) limit(ctx context.Context, long bool) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	if long {
		return withTimeout(ctx, longTimeoutFactor*c.timeout)
	}
	return withTimeout(ctx, c.timeout)
}

// do is call for a reply without a body.
func (c *Client) do(ctx context.Context, q request) error {
	_, err := c.call(ctx, q)
	return err
}

// fetch is call for a reply with the body T.
func fetch[T any](ctx context.Context, c *Client, q request) (v T, err error) {
	q.reply = true
	body, err := c.call(ctx, q)
	if err != nil {
		return v, err
	}
	v, err = decode[T](body)
	return v, c.checkDecoded(err)
}

// call sends q and waits for the reply, within the limit of ctx.
func (c *Client) call(ctx context.Context, q request) ([]byte, error) {
	ctx, cancel := c.limit(ctx, q.long)
	defer cancel()
	pending := &call{body: q.reply, reply: make(chan reply, 1), records: q.records, ends: q.ends}
	if err := c.send(ctx, q, pending); err != nil {
		return nil, err
	}
	select {
	case a := <-pending.reply:
		return a.body, a.err()
	case <-ctx.Done():
		return nil, fmt.Errorf("no response from %s to %s: %w", c.addr, q.command, context.Cause(ctx))
	case <-c.done:
	}
	// The reply may have arrived just before the end, as after a leave.
	select {
	case a := <-pending.reply:
		return a.body, a.err()
	default:
		return nil, c.closed()
	}
}

func (a reply) err() error {
	if a.text == "" {
		return nil
	}
	return &RemoteError{Text: a.text}
}

// send starts to write q with the next Seq and registers pending for the reply. If it returns an
// error, nothing was sent. It does not wait until the agent reads, so a call can end with its
// context. A canceled call stays registered, because its reply will still arrive.
func (c *Client) send(ctx context.Context, q request, pending *call) error {
	select {
	case c.writeLock <- struct{}{}:
	case <-ctx.Done():
		return c.unsent(ctx, q)
	case <-c.done:
		return c.closed()
	}
	if ctx.Err() != nil {
		<-c.writeLock
		return c.unsent(ctx, q)
	}
	seq, ok := c.register(pending)
	if !ok {
		<-c.writeLock
		<-c.done // closed reads tlsAlert, which is valid only then
		return c.closed()
	}
	b := appendMessage(make([]byte, 0, 64+len(q.body)), requestHeader{Command: q.command, Seq: seq, Force: q.force})
	go c.write(append(b, q.body...))
	return nil
}

// write sends a request and releases writeLock. An error ends the connection, because part of the
// request may have been sent.
func (c *Client) write(b []byte) {
	defer func() { <-c.writeLock }()
	_ = c.net.SetWriteDeadline(time.Now().Add(requestWriteTimeout))
	if _, err := c.net.Write(b); err != nil {
		abort(c.net)
	}
}

func (c *Client) unsent(ctx context.Context, q request) error {
	return fmt.Errorf("%s was not sent to %s: %w", q.command, c.addr, context.Cause(ctx))
}

// closed is the error of calls after the connection has ended.
func (c *Client) closed() error { return cmp.Or(c.tlsAlert, ErrClosed) }

// register stores pending and returns its Seq, or false if the connection has ended.
func (c *Client) register(pending *call) (seq uint64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lost {
		return 0, false
	}
	c.seq++
	c.calls[c.seq] = pending
	if pending.records != nil {
		pending.records.seq = c.seq
	}
	return c.seq, true
}

// read passes replies and records to the calls until the connection ends.
func (c *Client) read() {
	defer close(c.done)
	in := bufio.NewReaderSize(c.net, 32<<10)
	var err error
	for err == nil {
		err = c.readReply(in)
	}
	abort(c.net)
	if e := (*net.OpError)(nil); errors.As(err, &e) && e.Op == "remote error" {
		c.tlsAlert = e
	}
	c.mu.Lock()
	c.lost = true
	c.mu.Unlock()
}

// readReply reads one reply or record. It skips a header without a pending call, which HashiCorp
// Serf sends after a rejected request.
func (c *Client) readReply(in *bufio.Reader) error {
	b, err := readValue(in, nil, replyBytesMax)
	if err != nil {
		return err
	}
	h, err := decode[replyHeader](b)
	if err != nil {
		return err
	}
	pending := c.take(h)
	switch {
	case pending == nil:
		return nil
	case pending.replied:
		return c.readRecord(in, h, pending)
	}
	a := reply{text: h.Error}
	if pending.body && !endsRequest(h.Error) {
		if a.body, err = readValue(in, nil, replyBytesMax); err != nil {
			return err
		}
	}
	pending.replied = true
	pending.reply <- a
	return nil
}

// take returns the call to which h belongs, or nil. It removes the call unless records follow.
func (c *Client) take(h replyHeader) *call {
	c.mu.Lock()
	defer c.mu.Unlock()
	pending := c.calls[h.Seq]
	if pending == nil {
		return nil
	}
	isRejected := !pending.replied && h.Error != "" // an error in a later record does not end it
	if pending.records == nil || isRejected {
		delete(c.calls, h.Seq)
		delete(c.calls, pending.ends)
	}
	return pending
}

// readRecord reads the body of a record. A record with an error has none.
func (c *Client) readRecord(in *bufio.Reader, h replyHeader, pending *call) error {
	if h.Error != "" {
		return nil
	}
	body, err := readValue(in, nil, replyBytesMax)
	if err != nil {
		return err
	}
	isLast := pending.records.put(body)
	if isLast {
		c.mu.Lock()
		delete(c.calls, h.Seq)
		c.mu.Unlock()
	}
	return nil
}
