package app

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

// State is the state of the application. Package agent describes it.
type State interface {
	Local(join bool) []byte
	Merge(from string, state []byte, join bool)
}

// ErrStateTooLarge is reported to Callbacks.StateError.
var ErrStateTooLarge = errors.New("agent: application state too large")

// errLocalPanicked is sent to peers instead of the value of the panic, which may contain anything.
var errLocalPanicked = errors.New("State.Local panicked")

// SharedState adds the state of the application to push/pulls, and passes on those of peers.
type SharedState struct {
	state  State
	calls  *Calls
	name   string
	admits bool // Config.Admit is set
	// timeout is how long an exchange waits for the application. The rest of the stream timeout
	// remains for the transfer.
	timeout time.Duration

	// mu guards the fields below. It is locked before Calls.mu.
	mu          sync.Mutex
	queued      map[bool]*localCall // calls that have not started, by their argument
	requestedAt time.Time           // of the last push/pull with the state that this agent started
	// sent is the hash of the local state at the last push/pull that called for it. It is 0 if that
	// state was small or not available.
	sent   uint64
	merged map[string]uint64 // hash of the last large state of each member that was merged

	wanted map[netip.AddrPort]bool // peers whose next push/pull has the state in any case
}

// NewSharedState returns nil if state is nil. admits says whether the application selects its
// members.
func NewSharedState(state State, calls *Calls, cfg *swim.Config, admits bool) *SharedState {
	if state == nil {
		return nil
	}
	return &SharedState{
		state: state, calls: calls, name: cfg.Name, timeout: cfg.StreamTimeout * 3 / 4,
		admits: admits, queued: make(map[bool]*localCall), merged: make(map[string]uint64),
	}
}

// localCall is a call of State.Local. All push/pulls that arrive before it starts share its result,
// so that each gets a state that is newer than its request.
type localCall struct {
	waiting int // number of push/pulls; guarded by SharedState.mu
	done    chan struct{}
	result  membership.ApplicationState
}

// local returns the local state, or the reason why there is none in the field Error.
func (s *SharedState) local(ctx context.Context, join bool) membership.ApplicationState {
	if s.calls.busyFor() < s.timeout { // a hung application must not delay each push/pull
		c := s.queueLocal(join)
		defer s.abandon(c)
		ctx, cancel := context.WithTimeout(ctx, s.timeout)
		defer cancel()
		select {
		case <-c.done:
			return c.result
		case <-ctx.Done():
		}
	}
	if ctx.Err() == nil {
		s.calls.log.PrintfLimited("state timeout", journal.Warn, "agent",
			"push/pull omits the application state: the application has been busy for %v", s.timeout)
	}
	return membership.ApplicationState{From: s.name, Error: s.errBusy().Error()}
}

func (s *SharedState) errBusy() error {
	return fmt.Errorf("the application has been busy for %v", s.timeout)
}

// queueLocal returns the next call of Local. The caller must abandon it.
func (s *SharedState) queueLocal(join bool) *localCall {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.queued[join]
	if c == nil {
		c = &localCall{done: make(chan struct{})}
		s.queued[join] = c
		s.calls.addBeyondLimits(func() {
			if s.start(join) {
				c.result = s.callLocal(join)
				close(c.done)
			}
		})
	}
	c.waiting++
	return c
}

func (s *SharedState) abandon(c *localCall) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.waiting--
}

// start removes the queued call of Local, and reports whether a push/pull still waits for it.
func (s *SharedState) start(join bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer delete(s.queued, join)
	return s.queued[join].waiting > 0
}

func (s *SharedState) callLocal(join bool) membership.ApplicationState {
	local := membership.ApplicationState{From: s.name}
	var state []byte
	switch {
	case s.calls.protect("State.Local", func() { state = s.state.Local(join) }) != nil:
		local.Error = errLocalPanicked.Error()
	case len(state) > membership.ApplicationStateMax:
		err := fmt.Errorf("%w (%d > %d bytes)", ErrStateTooLarge, len(state), membership.ApplicationStateMax)
		s.calls.log.PrintfLimited("state too large", journal.Err, "agent", "%v", err)
		s.calls.stateError(err)
		local.Error = err.Error()
	case len(state) > stateSmallBytes:
		sum := sha256.Sum256(state)
		local.State, local.Sum = state, binary.BigEndian.Uint64(sum[:])|1 // 0 means none
	default:
		local.State = state
	}
	return local
}

// Request adds the state to the request r of a push/pull with peer, unless it was exchanged shortly
// before. A large state is included only once after each change: members that lack it get it in
// the response to their own request. r is nil for other requests. The result uses buf.
func (s *SharedState) Request(ctx context.Context, r *swim.State, view *membership.View, peer netip.AddrPort, buf *[]byte) *swim.State {
	if s == nil || r == nil {
		return r
	}
	due := s.isDue(r.Join, peer)
	if !due {
		return r
	}
	local := s.local(ctx, r.Join)
	s.mu.Lock()
	// A large state is omitted if it was in the last push/pull, or equals one that a peer has sent.
	// This precedes the update of s.sent, or the state would never be included.
	if !r.Join && local.Sum != 0 && (local.Sum == s.sent || slices.Contains(slices.Collect(maps.Values(s.merged)), local.Sum)) {
		local.State = nil
	}
	s.sent = local.Sum
	if i := slices.IndexFunc(view.Members, func(m *membership.Member) bool { return swim.SameAddr(m.Addr, peer) }); i >= 0 {
		local.Merged = s.merged[view.Members[i].Name]
	}
	s.mu.Unlock()
	return local.AddTo(r, buf)
}

// WantFrom adds the state to the next push/pull that this agent starts with peer.
func (s *SharedState) WantFrom(peer netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wanted == nil || len(s.wanted) >= stateSumsMax {
		s.wanted = make(map[netip.AddrPort]bool)
	}
	s.wanted[netaddr.Unmap(peer)] = true
}

// isDue reports whether a push/pull with peer gets the state. It also uses up the wish of WantFrom,
// and starts the next stateInterval if it returns true, so call it once for each push/pull.
func (s *SharedState) isDue(join bool, peer netip.AddrPort) bool {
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

// Respond adds the state to the response r, or only its hash if the request shows that the peer has
// it. request is nil if the peer has no state. The result uses buf.
func (s *SharedState) Respond(ctx context.Context, r *swim.State, request *membership.ApplicationState, buf *[]byte) *swim.State {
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

// MergeCall is a call of State.Merge. Several joins may wait for it.
type MergeCall struct {
	started, done chan struct{}
	err           error // valid after done
}

func (o *MergeCall) end(err error) {
	o.err = err
	close(o.done)
}

// Merge passes the state of a peer to the application. known says whether the peer is in the member
// list. Merge returns nil if it ignores a state that no join has asked for.
func (s *SharedState) Merge(peer *membership.ApplicationState, known bool) *MergeCall {
	o := &MergeCall{started: make(chan struct{}), done: make(chan struct{})}
	if s.admits && !known {
		// Only a join that has dialled this peer needs to learn of the rejection.
		if !peer.Target.Addr.IsValid() {
			return nil
		}
		o.end(errRejected)
		return o
	}
	if peer.Error != "" {
		o.end(fmt.Errorf("%s cannot send it: %s", journal.QuoteUnprintable(peer.From), journal.QuoteUnprintable(peer.Error)))
		return o
	}
	queued := s.calls.add(context.Background(), "State.Merge", len(peer.State), func() {
		close(o.started)
		err := s.calls.protect("State.Merge", func() { s.state.Merge(peer.From, peer.State, peer.Join) })
		if err == nil {
			s.noteMerged(peer.From, peer.Sum)
		}
		o.end(err)
	})
	if queued == nil {
		s.calls.statesDropped.Add(1) // a later push/pull has it, too
		o.end(errors.New("too many calls are waiting for the local application"))
	}
	return o
}

func (s *SharedState) noteMerged(member string, sum uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.merged) >= stateSumsMax {
		clear(s.merged)
	}
	delete(s.merged, member)
	if sum != 0 {
		s.merged[member] = sum
	}
}

// Await waits until m has ended. Only the time until its start is limited, because the caller may
// be the function that keeps the application busy.
func (s *SharedState) Await(ctx context.Context, m *MergeCall) error {
	started, timeout := m.started, time.After(s.timeout)
	for {
		select {
		case <-started:
			started, timeout = nil, nil // the call has begun, and may take as long as it needs
		case <-m.done:
			return m.err
		case <-timeout:
			return fmt.Errorf("State.Merge was not called: %w", s.errBusy())
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
