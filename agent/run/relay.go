package run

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

	"serf/agent/internal/runlink"
	"serf/eventbus"
)

// recordedMax limits the IDs of recorded runs. A run that outlasts its ID is recorded again.
const recordedMax = 64

const detailNotKnown = "member is not known"

// Relay sends a request of a Command to a member, and returns the reply or the reason why there is
// none. It contacts only addresses in the member list, but also those of failed members: a script
// may run during a partition.
//
// With a context of the RPC server, the request has the rights of that client. With any other, it
// is a request of the embedding program, which may drain.
func (s *Server) Relay(ctx context.Context, member string, request []byte) []byte {
	ctx = runlink.WithDrainRight(ctx, true)
	r := relayed{Agent: s.agent.Name()}
	m := s.findMember(member)
	switch {
	case m == nil:
		r.Error, r.Gone = detailNotKnown, true
		return encode(r)
	case len(request) > requestBytesMax:
		r.Error = "request is too large"
		return encode(r)
	}
	reply, err := s.exchange(ctx, m.Addr, request)
	if err == nil {
		r.Reply = reply
		return encode(r)
	}
	r.Error, r.Closed = describeError(err), errors.Is(err, io.EOF)
	// The member may have failed during the exchange, which explains more than "timeout" does.
	m = s.findMember(member)
	if m != nil && goneDetail(m.Status.String()) != "" {
		r.Error, r.Gone = goneDetail(m.Status.String()), true
	}
	return encode(r)
}

// exchange sends a request. A cancel waits for no other kind of request, and no longer than its
// command wants.
func (s *Server) exchange(ctx context.Context, to netip.AddrPort, body []byte) ([]byte, error) {
	switch q, _ := decode[request](body); {
	case q.Step == stepStart && !q.Run.Stop && q.Run.isValid():
		s.recordStart(&q)
	case q.Step == stepCancel:
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(runlink.Urgent(ctx), max(cancelHoldMin, q.Hold))
		defer cancel()
	}
	reply, err := s.network.Exchange(ctx, to, body)
	if err != nil {
		err = cmp.Or(ctx.Err(), err)
	}
	return reply, err
}

// recordStart records the run of q if that is its first start. The payload is omitted: it is in the
// logs of the members, which need a higher role than events.
func (s *Server) recordStart(q *request) {
	id := hex.EncodeToString(q.Run.ID)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.recorded, id) {
		s.recorded = append(s.recorded[max(0, len(s.recorded)+1-recordedMax):], id)
		s.network.Record(q.Run.Name, id)
	}
}

func (s *Server) findMember(name string) *eventbus.Member {
	members := s.agent.Members()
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
