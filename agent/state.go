package agent

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"serf/agent/internal/netaddr"
	"serf/agent/journal"
	"serf/membership"
	"serf/swim"
)

// StateBytesMax is the maximum length of the state that [State].Local returns: 8 MiB.
const StateBytesMax = membership.ApplicationStateMax

const (
	// stateInterval is the minimum time between push/pulls with the state that this agent starts,
	// except for joins. A new member repeats push/pulls within seconds to find all members, and
	// encoding and merging a large state each time would be slow.
	stateInterval = 10 * time.Second
	// stateSmallBytes is the length up to which a state is sent even if it is unchanged.
	stateSmallBytes = 32 << 10
	// stateSumsMax is the maximum number of members whose merged state is remembered by its hash.
	stateSumsMax = 1024
)

// State is state that the application shares with its instances on other members. Members exchange
// it when one joins the other, and regularly with a random member: every 30 s with [Default]. This
// also merges the states of both sides after a partition. Changes that must arrive earlier can be
// sent with [Agent.Publish] in addition. A member that misses such updates exchanges the state with
// their sender immediately, and then at most every 10 s.
//
// Merging must give the same result in any order and however often it is repeated, for example by
// keeping the latest version of each entry. Except in joins, a state of more than 32 KiB is not
// sent to a member that has merged it before, or whose own state is equal. Local should therefore
// return the same bytes while nothing changes.
//
// The agent calls these methods and [Config.OnMessage] one at a time, in a separate goroutine, and
// possibly before [Start] returns. While one of them is running, members still detect failures and
// exchange their member lists, but not the state. A panic is logged and reported to
// [Config.OnStateError].
type State interface {
	// Local returns the encoded local state, at most [StateBytesMax] bytes, within 2 s. The slice
	// must not be modified later. join reports whether one of the two members joins the other.
	// Members that join together share one call.
	Local(join bool) []byte
	// Merge adds the state of another member to the local state. from is the name of that member.
	// Merge may keep and modify the slice.
	Merge(from string, state []byte, join bool)
}

// errLocalPanicked is sent to peers instead of the value of the panic, which may contain anything.
var errLocalPanicked = errors.New("State.Local has panicked")

// sharedState adds the state of the application to push/pulls, and passes on those of peers.
type sharedState struct {
	state  State
	app    *application
	name   string
	admits bool // Config.Admit is set
	// timeout is how long an exchange waits for the application. The rest of the stream timeout
	// remains for the transfer.
	timeout time.Duration

	mu          sync.Mutex
	queued      map[bool]*localCall // calls that have not started, by their argument
	requestedAt time.Time           // of the last push/pull with the state that this agent started
	sent        uint64              // hash of the last large state that was sent
	merged      map[string]uint64   // hash of the last large state of each member that was merged

	wanted map[netip.AddrPort]bool // peers whose next push/pull has the state in any case
}

// newSharedState returns nil if the application has no state.
func newSharedState(cfg *Config, app *application) *sharedState {
	if cfg.State == nil {
		return nil
	}
	return &sharedState{
		state: cfg.State, app: app, name: cfg.Cluster.Swim.Name, timeout: cfg.Cluster.Swim.StreamTimeout * 3 / 4,
		admits: cfg.Admit != nil, queued: make(map[bool]*localCall), merged: make(map[string]uint64),
	}
}

// localCall is a call of State.Local. All push/pulls that arrive before it starts share its result,
// so that each gets a state that is newer than its request.
type localCall struct {
	waiting int // number of push/pulls; guarded by sharedState.mu
	done    chan struct{}
	result  membership.ApplicationState
}

// local returns the local state, or the reason why there is none in the field Error.
func (s *sharedState) local(ctx context.Context, join bool) membership.ApplicationState {
	if s.app.busyFor() < s.timeout { // a hung application must not delay each push/pull
		c := s.queueLocal(join)
		defer s.abandon(c)
		ctx, cancel := context.WithTimeout(ctx, s.timeout)
		defer cancel()
		if receive(ctx, c.done) {
			return c.result
		}
	}
	if ctx.Err() == nil {
		s.app.log.PrintfLimited("state timeout", journal.Warn, "agent",
			"push/pull without the state of the application, which has been busy for %v", s.timeout)
	}
	return membership.ApplicationState{From: s.name, Error: s.errBusy().Error()}
}

func (s *sharedState) errBusy() error {
	return fmt.Errorf("the application has been busy for %v", s.timeout)
}

// queueLocal returns the next call of Local. The caller must abandon it.
func (s *sharedState) queueLocal(join bool) *localCall {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.queued[join]
	if c == nil {
		c = &localCall{done: make(chan struct{})}
		s.queued[join] = c
		s.app.addBeyondLimits(func() {
			if s.start(join) {
				c.result = s.callLocal(join)
				close(c.done)
			}
		})
	}
	c.waiting++
	return c
}

func (s *sharedState) abandon(c *localCall) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.waiting--
}

// start removes the queued call of Local, and reports whether a push/pull still waits for it.
func (s *sharedState) start(join bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer delete(s.queued, join)
	return s.queued[join].waiting > 0
}

func (s *sharedState) callLocal(join bool) membership.ApplicationState {
	local := membership.ApplicationState{From: s.name}
	var state []byte
	switch {
	case s.app.protect("State.Local", func() { state = s.state.Local(join) }) != nil:
		local.Error = errLocalPanicked.Error()
	case len(state) > StateBytesMax:
		err := fmt.Errorf("%w (%d > %d bytes)", ErrStateTooLarge, len(state), StateBytesMax)
		s.app.log.PrintfLimited("state too large", journal.Err, "agent", "%v", err)
		s.app.stateError(err)
		local.Error = err.Error()
	case len(state) > stateSmallBytes:
		sum := sha256.Sum256(state)
		local.State, local.Sum = state, binary.BigEndian.Uint64(sum[:])|1 // 0 means none
	default:
		local.State = state
	}
	return local
}

// request adds the state to the request r of a push/pull with peer, unless it was exchanged shortly
// before. A large state is included only once after each change: members that lack it get it in
// the response to their own request. r is nil for other requests. The result uses buf.
func (s *sharedState) request(ctx context.Context, r *swim.State, view *View, peer netip.AddrPort, buf *[]byte) *swim.State {
	if s == nil || r == nil || !s.isDue(r.Join, peer) {
		return r
	}
	local := s.local(ctx, r.Join)
	s.mu.Lock()
	if !r.Join && local.Sum != 0 && (local.Sum == s.sent || slices.Contains(slices.Collect(maps.Values(s.merged)), local.Sum)) {
		local.State = nil
	}
	s.sent = local.Sum
	if i := slices.IndexFunc(view.Members, func(m *Member) bool { return swim.SameAddr(m.Addr, peer) }); i >= 0 {
		local.Merged = s.merged[view.Members[i].Name]
	}
	s.mu.Unlock()
	return local.AddTo(r, buf)
}

// wantFrom adds the state to the next push/pull that this agent starts with peer.
func (s *sharedState) wantFrom(peer netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wanted == nil || len(s.wanted) >= stateSumsMax {
		s.wanted = make(map[netip.AddrPort]bool)
	}
	s.wanted[netaddr.Unmap(peer)] = true
}

func (s *sharedState) isDue(join bool, peer netip.AddrPort) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	wanted := s.wanted[netaddr.Unmap(peer)]
	delete(s.wanted, netaddr.Unmap(peer))
	if !join && !wanted && !s.requestedAt.IsZero() && time.Since(s.requestedAt) < stateInterval {
		return false
	}
	s.requestedAt = time.Now()
	return true
}

// respond adds the state to the response r, or only its hash if the request shows that the peer has
// it. request is nil if the peer has no state. The result uses buf.
func (s *sharedState) respond(ctx context.Context, r *swim.State, request *membership.ApplicationState, buf *[]byte) *swim.State {
	if s == nil || r == nil || request == nil {
		return r
	}
	local := s.local(ctx, r.Join)
	if !r.Join && local.Sum != 0 && (local.Sum == request.Sum || local.Sum == request.Merged) {
		local.State = nil
	}
	s.mu.Lock()
	s.sent = local.Sum
	s.mu.Unlock()
	return local.AddTo(r, buf)
}

// mergeCall is a call of State.Merge. Several joins may wait for it.
type mergeCall struct {
	started, done chan struct{}
	err           error // valid after done
}

func newMergeCall() *mergeCall {
	return &mergeCall{started: make(chan struct{}), done: make(chan struct{})}
}

func (o *mergeCall) end(err error) {
	o.err = err
	close(o.done)
}

// pendingMerge is a mergeCall that one join waits for.
type pendingMerge struct {
	*mergeCall
	target membership.JoinTarget // if the state is a response to this join
}

// merge passes the state of another member to the application.
func (s *sharedState) merge(peer *membership.ApplicationState) *mergeCall {
	o := newMergeCall()
	if peer.Error != "" {
		o.end(fmt.Errorf("%s cannot send it: %s", journal.QuoteUnprintable(peer.From), journal.QuoteUnprintable(peer.Error)))
		return o
	}
	queued := s.app.add(context.Background(), "State.Merge", len(peer.State), func() {
		close(o.started)
		err := s.app.protect("State.Merge", func() { s.state.Merge(peer.From, peer.State, peer.Join) })
		if err == nil {
			s.noteMerged(peer.From, peer.Sum)
		}
		o.end(err)
	})
	if queued == nil {
		s.app.statesDropped.Add(1) // a later push/pull has it, too
		o.end(errors.New("too many calls wait for the local application"))
	}
	return o
}

func (s *sharedState) noteMerged(member string, sum uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.merged) >= stateSumsMax {
		clear(s.merged)
	}
	if delete(s.merged, member); sum != 0 {
		s.merged[member] = sum
	}
}

// await waits until m has ended. Only the time until its start is limited, because the caller may
// be the function that keeps the application busy.
func (s *sharedState) await(ctx context.Context, stopped <-chan struct{}, m pendingMerge) error {
	started, timeout := m.started, time.After(s.timeout)
	for {
		select {
		case <-started:
			started, timeout = nil, nil
		case <-m.done:
			return m.err
		case <-timeout:
			return fmt.Errorf("State.Merge was not called: %w", s.errBusy())
		case <-ctx.Done():
			return ctx.Err()
		case <-stopped:
			return ErrClosed
		}
	}
}

// onState passes the state of another member to the application, and informs the joins that wait
// for it.
func (l *loop) onState(peer *membership.ApplicationState) {
	if l.agent.state == nil {
		return
	}
	var merge *mergeCall
	switch rejected := l.agent.state.admits && !l.cluster.Knows(peer.From); {
	case !rejected:
		merge = l.agent.state.merge(peer)
	case peer.Target.Addr.IsValid():
		merge = newMergeCall()
		merge.end(errRejected)
	default:
		return
	}
	for _, token := range peer.Joins {
		m := pendingMerge{mergeCall: merge}
		if token == peer.Dialer {
			m.target = peer.Target
		}
		if l.merges == nil {
			l.merges = make(map[membership.Token][]pendingMerge)
		}
		l.merges[token] = append(l.merges[token], m)
	}
}
