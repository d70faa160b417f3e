package doctor

import (
	"context"
	"net"
	"net/netip"
	"time"

	"serf/agent/internal/diag"
	"serf/swim"
)

const (
	// streamInterval is the time between two streams of one test, and slowStreamInterval that for
	// join addresses, brief tests and member lists.
	streamInterval     = 250 * time.Millisecond
	slowStreamInterval = time.Second
	// streamTimeout is longer than the 3 s after which Linux reports that a neighbour is missing.
	streamTimeout = 3500 * time.Millisecond
	// streamsMax is the number of open streams, which leaves file descriptors for the agent.
	streamsMax = 192
	// longStreamBytes is the length of a ping that needs several full TCP segments.
	longStreamBytes = 4000
	// repliesEnough is the number of equal errors that end a test if a peer has sent them.
	repliesEnough = 3
)

// streamTests are the tests of a peer over TCP; see peer.
type streamTests struct {
	pingTest, longTest, anyoneTest, callbackTest, flowRequest, inspectTest streamTest

	repliedAt time.Time // of the first reply to a ping
}

// streamTest is a test that is repeated with new streams.
type streamTest struct {
	last     time.Time // start of the last stream
	attempts int
}

// testStreams opens the next stream of each test of t that has no result yet.
func (r *round) testStreams(t *target) {
	interval := streamInterval
	if t.brief || (t.name == "" && !r.local.quick) {
		interval = slowStreamInterval
	}
	// An agent closes the stream of a ping for another name. A ping without a name shows whether
	// such an agent has the address.
	if t.stream.count[diag.Closed] > 0 && !t.stream.replied() && t.name != "" && !t.anyone.hasResult() {
		r.open(t, &t.anyoneTest, interval, r.streamPing("", diag.NoRequest, 0), func(reply diag.Reply) { t.anyone.add(reply.Outcome, reply.Err) })
	}
	if t.inspect && (t.stream.replied() || t.anyone.replied()) && r.lacksView(t) {
		r.open(t, &t.inspectTest, slowStreamInterval/2, swim.AppendState(nil, &swim.State{}), t.noteView)
	}
	// The remaining tests need an agent that replies. A member that refuses connections may be
	// restarting, but one refusal is enough for a join address.
	if !t.stream.replied() {
		if !t.stream.hasResult() && (t.name != "" || t.stream.count[diag.Refused] == 0) {
			r.open(t, &t.pingTest, interval, r.streamPing(t.name, diag.WantReport, 0), t.notePing(r.now))
		}
		return
	}
	// Only an agent that has reported its settings knows the request for a callback.
	if t.settings != nil && !t.brief && !t.callback.hasResult() && r.expectsCallback(t) {
		r.open(t, &t.callbackTest, streamInterval, r.streamPing(t.name, diag.WantCallback, 0), t.noteCallback)
	}
	if t.callback.replied() && t.smallPings.acked() {
		r.testNewFlowBack(t)
	}
	if t.name != "" && !t.brief && !t.longStream.hasResult() {
		r.open(t, &t.longTest, interval, r.streamPing(t.name, diag.NoRequest, longStreamBytes),
			func(reply diag.Reply) { t.longStream.add(reply.Outcome, reply.Err) })
	}
}

// hasResult reports whether further streams would add nothing. Refusals are not a result: the agent
// may be restarting.
func (o outcomes) hasResult() bool {
	best := o.best()
	speaksNoGossip := best == diag.OtherProtocol || best == diag.Closed
	return o.replied() || o.mismatch() || (speaksNoGossip && o.count[best] >= repliesEnough)
}

// lacksView reports whether the member list of t must be requested. A member that does not list
// this agent is asked again, because gossip takes some time.
func (r *round) lacksView(t *target) bool {
	if t.view == nil {
		return true
	}
	return t.name != "" && t.responds() && !t.view.lists(r.local.name, r.local.advertised)
}

// expectsCallback reports whether t would open a stream to this agent. It does so only for members.
func (r *round) expectsCallback(t *target) bool {
	_, listed := t.view[r.local.name]
	return t.name != "" || listed
}

func (r *round) streamPing(name string, request diag.Request, size int) []byte {
	return diag.Ping(&swim.Ping{Node: []byte(name), Source: r.local.advertised, SourceNode: []byte(r.local.name)}, request, size)
}

// open notes that a test is in progress, and opens its next stream to t if that is due. note is
// called with the reply while the survey is locked.
func (r *round) open(t *target, test *streamTest, interval time.Duration, request []byte, note func(diag.Reply)) {
	due := r.isStreamDue(test, interval)
	if !due {
		return
	}
	test.last, test.attempts = r.now, test.attempts+1
	closeWrite := test.attempts%2 == 0 // not always: some proxies close both directions then
	r.streams++
	r.running.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, streamTimeout)
		defer cancel()
		reply := r.exchange(ctx, t.addr, request, closeWrite)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.streams--
		note(reply)
	})
}

// isStreamDue notes that a test is in progress, and reports whether its next stream must be opened.
func (r *round) isStreamDue(test *streamTest, interval time.Duration) bool {
	r.pending = true
	return r.sending && r.streams < streamsMax && r.now.Sub(test.last) >= interval-tickInterval/2
}

func (s *survey) exchange(ctx context.Context, to netip.AddrPort, request []byte, closeWrite bool) diag.Reply {
	if s.access != nil {
		return s.access.Exchange(ctx, to, request, closeWrite)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", to.String())
	if err != nil {
		return diag.DialFailure(err)
	}
	_ = conn.Close()
	return diag.Reply{Outcome: diag.Replied}
}

// notePing returns the function that notes the reply to a ping that was sent at the given time.
func (t *target) notePing(sent time.Time) func(diag.Reply) {
	return func(reply diag.Reply) {
		t.stream.add(reply.Outcome, reply.Err)
		if t.stream.replied() && t.repliedAt.IsZero() {
			t.repliedAt = time.Now()
		}
		if !t.seenAs.IsValid() {
			t.seenAs = reply.Source
		}
		if report := reply.Report; report != nil {
			t.settings, t.seenAs, t.failuresSeen = &report.Settings, report.From, report.Failures
			// The peer has read its clock between sent and now. Only the part outside that span
			// proves an offset.
			t.clockOffset = max(time.Until(report.Time), 0) + min(report.Time.Sub(sent), 0)
		}
	}
}

func (t *target) noteCallback(reply diag.Reply) {
	if reply.Report != nil && reply.Report.Callback != "" {
		t.callback.add(reply.Report.Callback, nil)
	}
}

func (t *target) noteView(reply diag.Reply) {
	if reply.State == nil {
		return
	}
	t.view = make(view, len(reply.State.Members))
	for _, m := range reply.State.Members {
		t.view[m.Info.Name] = listing{addr: netip.AddrPortFrom(m.Info.Addr.Addr().Unmap(), m.Info.Addr.Port()), alive: m.Status <= swim.Suspect}
	}
}
