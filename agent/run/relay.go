package run

import (
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"

	"serf/eventbus"
)

// recordedMax limits the IDs of recorded runs. A run that outlasts its ID is recorded again.
const recordedMax = 64

// Relay sends a request of a Command to a member, and returns the reply or the reason why there is
// none. It contacts only addresses in the member list, but also those of failed members: a script
// may run during a partition.
func (s *Server) Relay(ctx context.Context, member string, request []byte) []byte {
	r := relayed{Agent: s.agent.Name()}
	m := s.findMember(member)
	switch {
	case m == nil:
		r.Error, r.Gone = "member is not known", true
		return encode(r)
	case len(request) > requestBytesMax:
		r.Error = "request is too large"
		return encode(r)
	}
	s.recordStart(request)
	reply, err := s.network.Exchange(ctx, m.Addr, request)
	if err == nil {
		r.Reply = reply
		return encode(r)
	}
	r.Error, r.Closed = describeError(err), errors.Is(err, io.EOF)
	if m = s.findMember(member); m != nil && goneDetail(m.Status.String()) != "" {
		r.Error, r.Gone = goneDetail(m.Status.String()), true
	}
	return encode(r)
}

// recordStart records the run of a request if that is its first start. The payload is omitted: it
// is in the logs of the members, which need a higher role than events.
func (s *Server) recordStart(body []byte) {
	q, err := decode[request](body)
	if err != nil || q.Step != stepStart || q.Run.Stop || !q.Run.isValid() {
		return
	}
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

// goneDetail describes a member that has failed or left. It returns "" for other statuses.
func goneDetail(status string) string {
	switch status {
	case eventbus.StatusFailed.String():
		return "member is failed"
	case eventbus.StatusLeft.String():
		return "member has left"
	}
	return ""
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
