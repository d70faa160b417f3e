//go:build real

package conform

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"
)

// streamRequest is a message from one side of a stream.
type streamRequest struct {
	kind   byte
	layers string // "label encrypt compress"
	body   []byte // after the type byte
	whole  []byte // as received
}

// state is a decoded push/pull.
type state struct {
	header pushPullHeader
	nodes  []nodeState
	user   []byte
	body   []byte // as received
}

func (s state) node(name string) (nodeState, bool) {
	i := slices.IndexFunc(s.nodes, func(n nodeState) bool { return n.Name == name })
	if i < 0 {
		return nodeState{}, false
	}
	return s.nodes[i], true
}

// pushPull encodes a push/pull. The user state can be empty.
func pushPull(join bool, user []byte, nodes ...nodeState) []byte {
	b := message(typePushPull, pushPullHeader{Nodes: len(nodes), UserStateLen: len(user), Join: join})
	for _, n := range nodes {
		b = append(b, body(n)...)
	}
	return append(b, user...)
}

var errIncomplete = errors.New("message is incomplete")

// parseState decodes a push/pull after its type byte.
func parseState(b []byte) (state, error) {
	s := state{body: b}
	n, err := decodeBody(b, &s.header)
	if err != nil {
		return s, err
	}
	for range s.header.Nodes {
		b = b[n:]
		var node nodeState
		if n, err = decodeBody(b, &node); err != nil {
			return s, err
		}
		s.nodes = append(s.nodes, node)
	}
	if s.header.UserStateLen < 0 {
		return s, errors.New("negative UserStateLen")
	}
	if len(b)-n < s.header.UserStateLen {
		return s, errIncomplete
	}
	s.user = b[n : n+s.header.UserStateLen]
	return s, nil
}

// parseStream decodes the bytes of a stream. It returns errIncomplete if more bytes are needed.
func (w wrapping) parseStream(whole []byte) (streamRequest, error) {
	b, layers := whole, ""
	if len(b) > 1 && b[0] == typeLabel {
		if len(b) < 2+int(b[1]) {
			return streamRequest{}, errIncomplete
		}
		b, layers = b[2+int(b[1]):], "label "
	}
	if len(b) > 0 && b[0] == typeEncrypt {
		if len(b) < 5 || len(b)-5 < int(binary.BigEndian.Uint32(b[1:])) {
			return streamRequest{}, errIncomplete
		}
		if w.key == nil {
			return streamRequest{}, errors.New("unexpected encryption")
		}
		plain, err := w.decrypt(b[5:], append(slices.Clone(b[:5]), w.label...))
		if err != nil {
			return streamRequest{}, err
		}
		b, layers = plain, layers+"encrypt "
	}
	if len(b) > 0 && b[0] == typeCompress {
		if _, err := decodeBody(b[1:], &compressed{}); err != nil {
			return streamRequest{whole: whole}, err
		}
		plain, err := inflate(b[1:])
		if err != nil {
			return streamRequest{}, errors.Join(errIncomplete, err)
		}
		b, layers = plain, layers+"compress "
	}
	if len(b) == 0 {
		return streamRequest{}, errIncomplete
	}
	r := streamRequest{kind: b[0], layers: layers, body: b[1:], whole: whole}
	return r, complete(r)
}

// complete reports whether b contains the whole body of a message.
func complete(r streamRequest) error {
	switch r.kind {
	case typePushPull:
		_, err := parseState(r.body)
		return err
	case typeUser:
		var h userHeader
		n, err := decodeBody(r.body, &h)
		if err == nil && len(r.body)-n < h.UserMsgLen {
			return errIncomplete
		}
		return err
	default:
		var v any
		if _, err := decode(r.body, &v); err != nil {
			return errIncomplete
		}
		return nil
	}
}

// read reads a message from a stream. It returns io.EOF if the stream is closed before it.
func (w wrapping) read(conn net.Conn) (streamRequest, error) {
	var whole []byte
	b := make([]byte, 65536)
	for {
		n, err := conn.Read(b)
		whole = append(whole, b[:n]...)
		if n > 0 {
			r, parseErr := w.parseStream(whole)
			if !errors.Is(parseErr, errIncomplete) {
				return r, parseErr
			}
		}
		if err != nil {
			return streamRequest{whole: whole}, err
		}
	}
}

func (p *peer) acceptStreams() {
	for {
		conn, err := p.tcp.Accept()
		if err != nil {
			return
		}
		go p.serve(conn)
	}
}

func (p *peer) serve(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(timeout()) // a connection always takes a deadline
	w, agent := p.wrappers(), p.t.timeline.sender(conn.RemoteAddr())
	r, err := w.read(conn)
	if len(r.whole) > 0 || (err != nil && err != io.EOF) {
		p.t.timeline.message(agent, p.name, func() string { return describeRead(r, err) })
	}
	if err != nil {
		return
	}
	p.mu.Lock()
	p.streams = append(p.streams, r)
	deaf, answer, onStream := p.deaf, p.answer, p.script.onStream
	p.mu.Unlock()
	if (onStream != nil && onStream(r, conn)) || deaf {
		return
	}
	reply := p.usualAnswer(r)
	if answer != nil {
		reply = answer(r)
	}
	if reply != nil {
		_ = p.write(conn, agent, w.stream(reply)) // the agent may have hung up
	}
}

// write writes a message to a stream with an agent.
func (p *peer) write(conn net.Conn, agent string, raw []byte) error {
	p.mu.Lock()
	w, inParts := p.wrapping, p.inParts
	p.mu.Unlock()
	p.t.timeline.message(p.name, agent, func() string { return either(inParts, "in parts, ", "") + w.describeStream(raw) })
	if inParts {
		return writeInParts(conn, raw)
	}
	_, err := conn.Write(raw)
	return err
}

// partDelay is the time between the parts of a stream, in which the agent reads the first one.
const partDelay = 100 * time.Millisecond

// writeInParts writes b as a slow link delivers it. The parts end after the type byte, within the
// length or header, in the middle, and before the last byte.
func writeInParts(conn net.Conn, b []byte) error {
	start, pace := 0, time.Tick(partDelay)
	for _, end := range []int{1, 3, len(b) / 2, len(b) - 1} {
		if _, err := conn.Write(b[start:end]); err != nil {
			return err
		}
		start = end
		<-pace
	}
	_, err := conn.Write(b[start:])
	return err
}

// slowDown makes the peer write its streams in parts.
func (p *peer) slowDown() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inParts = true
}

// streamsSince returns the requests received after the first n.
func (p *peer) streamsSince(n int) []streamRequest {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clip(p.streams[n:])
}

func (p *peer) usualAnswer(r streamRequest) []byte {
	switch r.kind {
	case typePushPull:
		s, _ := parseState(r.body) // complete: read has seen to it
		return pushPull(s.header.Join, serfState(serfStateFields{}), p.self(1))
	case typePing:
		return message(typeAck, ack{SeqNo: decodeAs[ping](r.body).SeqNo})
	default:
		return nil
	}
}

// awaitStream waits for a stream request of a type.
func (p *peer) awaitStream(expected string, accept func(streamRequest) bool) streamRequest {
	var found streamRequest
	yes := p.t.poll(replyTimeout, pollInterval/10, p.name+" receives "+expected, func() bool {
		streams := p.streamsSince(0)
		i := slices.IndexFunc(streams, accept)
		if i >= 0 {
			found = streams[i]
		}
		return i >= 0
	})
	if !yes {
		p.t.failf("expected: %s receives %s over a stream within %s\nseen:     %s", p.name, expected, replyTimeout, noMatch)
	}
	return found
}

// dial opens a stream to the agent.
func (t *trial) dial(addr string) net.Conn { return t.dialFrom("", addr) }

// dialFrom is dial from an IP address, unless that is empty. An agent may limit the streams of one
// host.
func (t *trial) dialFrom(ip, addr string) net.Conn {
	d := net.Dialer{Timeout: replyTimeout}
	if ip != "" {
		d.LocalAddr = &net.TCPAddr{IP: net.ParseIP(ip)}
	}
	conn, err := d.Dial("tcp", addr)
	t.must(err, "connect to "+addr)
	t.cleanup(func() { conn.Close() })
	t.must(conn.SetDeadline(time.Now().Add(replyTimeout)), "set a deadline")
	return conn
}

// exchange writes raw bytes on a stream and reads the reply; io.EOF means that the agent closed
// without one.
func (p *peer) exchange(a *agentProc, raw []byte) (r streamRequest, err error) {
	conn := p.t.dialFrom(p.source, a.gossip())
	defer conn.Close()
	defer p.t.allowStream(conn)()
	if err = p.write(conn, a.Node, raw); err == nil {
		r, err = p.read(conn)
	}
	p.t.timeline.message(a.Node, p.name, func() string { return describeRead(r, err) })
	return r, err
}

// allowStream replaces the deadline of a stream by the timeout of allow, until stop is called.
func (t *trial) allowStream(conn net.Conn) (stop func()) {
	t.must(conn.SetDeadline(time.Time{}), "remove a deadline")
	done, isOver := make(chan struct{}), t.allow(replyTimeout)
	go func() {
		for pace := time.Tick(sampleInterval); !isOver(); {
			select {
			case <-pace:
			case <-done:
				return
			}
		}
		_ = conn.SetDeadline(time.Now()) // fails if the stream has just ended
	}()
	return func() { close(done) }
}

// exchangeInTime is exchange for a request that must get a reply. On a busy machine, the stream
// timeout of the local profile can pass before the agent has written its whole reply. The request
// is then repeated.
func (p *peer) exchangeInTime(a *agentProc, raw []byte) (streamRequest, error) {
	for isOver := p.t.allow(replyTimeout); ; {
		start := time.Now()
		r, err := p.exchange(a, raw)
		_, isNetworkError := errors.AsType[*net.OpError](err)
		timedOut := (err == io.EOF || isNetworkError) && time.Since(start) >= time.Second
		if !timedOut || isOver() {
			return r, err
		}
	}
}

// request sends a message over a stream, with the wrappers of the peer, and returns the reply.
func (p *peer) request(a *agentProc, m []byte) streamRequest {
	raw := p.stream(m)
	if p.label != "" {
		raw = labelled(p.label, raw)
	}
	r, err := p.exchangeInTime(a, raw)
	if err != nil { // answerText takes long for a large table
		p.t.expect(false, "a reply on the stream", answerText(r, err))
	}
	return r
}

// expectClose checks that the agent closes a stream without a reply.
func (p *peer) expectClose(a *agentProc, raw []byte) {
	r, err := p.exchange(a, raw)
	p.t.expect(err != nil && !isTimeout(err) && len(r.whole) == 0, "the agent closes the stream without a reply", answerText(r, err))
}

// expectErrorReply checks that the agent replies with an error message, and returns its text.
func (p *peer) expectErrorReply(a *agentProc, raw []byte) string {
	r, err := p.exchangeInTime(a, raw)
	p.t.expect(err == nil && r.kind == typeErr, "an error message as reply", answerText(r, err))
	return decodeAs[errorReply](r.body).Error
}

func answerText(r streamRequest, err error) plain {
	if err == io.EOF && len(r.whole) == 0 {
		return "the stream was closed"
	}
	if err != nil && r.body == nil {
		return plain(fmt.Sprintf("%v, after the bytes %s", err, describeBytes(r.whole)))
	}
	if err != nil && r.kind != typePushPull { // show explains the error of a push/pull
		return plain(fmt.Sprintf("%s: %v", show(r), err))
	}
	return plain(show(r))
}

func isTimeout(err error) bool {
	var e net.Error
	return errors.As(err, &e) && e.Timeout()
}

// pushPull exchanges states with the agent and returns its state.
func (p *peer) pushPull(a *agentProc, join bool, user []byte, nodes ...nodeState) state {
	r := p.request(a, pushPull(join, user, nodes...))
	p.t.expect(r.kind == typePushPull, "a push/pull as reply", r)
	s, err := parseState(r.body)
	p.t.must(err, "parse the agent's state")
	return s
}

// join makes the peer join the agent and waits until the agent lists it.
func (p *peer) join(a *agentProc) state {
	s := p.pushPull(a, true, serfState(serfStateFields{}), p.self(1))
	a.awaitStatus(p.name, "alive")
	return s
}

// joinWithVersions is join for a peer that has other protocol versions than the default.
func (p *peer) joinWithVersions(a *agentProc, vsn ...byte) {
	p.mu.Lock()
	p.own.Vsn = vsn
	own := p.own
	p.mu.Unlock()
	p.t.prepare(fmt.Sprint(p.name, " joins with the versions ", vsn), func() {
		p.pushPull(a, true, serfState(serfStateFields{}), own)
		a.awaitStatus(p.name, "alive")
	})
}

// expectCloseAfterEnd sends bytes, closes the sending direction, and checks that the agent closes
// without a reply.
func (p *peer) expectCloseAfterEnd(a *agentProc, raw []byte) {
	conn := p.t.dial(a.gossip()).(*net.TCPConn)
	p.t.must(p.write(conn, a.Node, raw), "write a stream")
	p.t.must(conn.CloseWrite(), "end the stream")
	b, err := io.ReadAll(conn)
	p.t.expect(err == nil && len(b) == 0, "the agent closes the stream without a reply", fmt.Sprint(b, err))
}

// streamMarks returns the number of requests that each peer has received.
func streamMarks(peers []*peer) map[*peer]int {
	marks := map[*peer]int{}
	for _, p := range peers {
		marks[p] = len(p.streamsSince(0))
	}
	return marks
}

// countContacted returns the number of peers that have received a matching request after their
// mark. marks can be nil.
func countContacted(peers []*peer, marks map[*peer]int, accept func(streamRequest) bool) (n int) {
	for _, p := range peers {
		if slices.ContainsFunc(p.streamsSince(marks[p]), accept) {
			n++
		}
	}
	return n
}

// anyStream also matches the ping with which an agent may begin a push/pull.
func anyStream(streamRequest) bool { return true }
