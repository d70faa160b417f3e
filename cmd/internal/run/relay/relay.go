// Package relay passes a request from an agent to a member, and says why there is no reply.
//
// Its state is the IDs of recent runs.
package relay

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"

	"serf/agent"
	"serf/agent/shared/access"
	"serf/agent/shared/runlink"
	"serf/cmd/internal/run/wire"
	"serf/eventbus"
)

// recordedMax limits the IDs of recorded runs. A run that outlasts its ID is recorded again.
const recordedMax = 64

// Relay passes the requests of commands and servers to members. It is safe for concurrent use.
type Relay struct {
	agent *agent.Agent

	mu       sync.Mutex
	recorded []string // IDs of the latest relayed runs
}

// New returns the relay of a.
func New(a *agent.Agent) *Relay { return &Relay{agent: a} }

// Send returns the member's reply, or the reason why there is none. It contacts only addresses in
// the member list, but also those of failed members: a script may run during a partition.
//
// mayDrain is the right of the client for which the agent sends the request.
func (s *Relay) Send(ctx context.Context, member string, request []byte, mayDrain bool) []byte {
	r := wire.Relayed{Agent: s.agent.Name()}
	m := s.findMember(member)
	switch {
	case m == nil:
		r.Error, r.Gone, r.Cause.TargetNotKnown = wire.DetailNotKnown, true, true
		return wire.Encode(r)
	case len(request) > wire.RequestBytesMax:
		r.Error = "request is too large"
		return wire.Encode(r)
	}
	reply, err := s.exchange(ctx, m.Addr, request, mayDrain)
	if err == nil {
		r.Reply = reply
		return wire.Encode(r)
	}
	r.Error, r.Closed = describeError(err), errors.Is(err, io.EOF)
	r.Cause.Overloaded = errors.Is(err, runlink.ErrOverloaded)
	// The member may have failed during the exchange, which explains more than "timeout" does.
	m = s.findMember(member)
	if m != nil && wire.GoneDetail(m.Status.String()) != "" {
		absent := wire.Absent(wire.Unreachable, m.Status.String())
		r.Error, r.Gone, r.Cause = absent.Detail, true, absent.Cause
		r.Cause.TargetLeft = m.Status == eventbus.StatusLeft
	}
	return wire.Encode(r)
}

// exchange sends a request. A cancel waits for no other kind of request, and no longer than its
// command wants.
func (s *Relay) exchange(ctx context.Context, to netip.AddrPort, body []byte, mayDrain bool) ([]byte, error) {
	options := runlink.Options{MayDrain: mayDrain}
	switch q, _ := wire.Decode[wire.Request](body); {
	case q.Step == wire.StepStart && !q.Run.Stop && q.Run.IsValid():
		s.recordStart(&q)
	case q.Step == wire.StepCancel:
		options.IsUrgent = true
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, max(wire.CancelHoldMin, q.Hold))
		defer cancel()
	}
	reply, err := access.To(s.agent).Runs().ExchangeWith(ctx, to, body, options)
	if err != nil {
		err = cmp.Or(ctx.Err(), err)
	}
	return reply, err
}

// recordStart records the run of q if that is its first start. The payload is omitted: it is in the
// logs of the members, which need a higher role than events.
func (s *Relay) recordStart(q *wire.Request) {
	id := hex.EncodeToString(q.Run.ID)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.recorded, id) {
		s.recorded = append(s.recorded[max(0, len(s.recorded)+1-recordedMax):], id)
		access.To(s.agent).Runs().Record(q.Run.Name, id)
	}
}

func (s *Relay) findMember(name string) *eventbus.Member {
	members := s.agent.View().Known()
	i, found := slices.BinarySearchFunc(members, name, func(m *eventbus.Member, name string) int {
		return strings.Compare(m.Name, name)
	})
	if !found {
		return nil
	}
	return members[i]
}

// describeError returns the reason of a network error without the addresses.
func describeError(err error) string {
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		return call.Err.Error()
	}
	if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
		return "timeout"
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return e.Err.Error()
	}
	return err.Error()
}
