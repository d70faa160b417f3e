package query_test

import (
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/query"
	"serf/membership/internal/spread"
	"serf/sim/testutil"
	"serf/swim"
)

type scene struct {
	*parttest.Parts
	t  *testing.T
	qs *query.Service
}

func newScene(t *testing.T, members int, changes ...func(*env.Settings)) scene {
	p := parttest.New(members, changes...)
	qs, err := query.New(&p.Settings, &p.Env, &p.Node, &p.Table, &p.Gossip, &p.Events, &p.Recorder)
	testutil.Want(t, "error", err, nil)
	return scene{p, t, qs}
}

func key(i int) []byte { return fmt.Appendf(nil, "%016d", i) }

func withKeys(c *env.Settings) { c.Keys = [][]byte{key(1), key(2), key(3)} }

func (s scene) run(d time.Duration) {
	s.Run(d, func() int64 {
		s.qs.Fire(s.Now)
		s.qs.FireVote(s.Now)
		s.qs.HandleUpdates(s.Now)
		return s.qs.Deadline()
	})
}

// receive passes a new query of the named member at the address of host.
func (s scene) receive(from string, host int, name string, payload []byte) {
	m := eventbus.QueryMessage{
		LTime: s.qs.Time(), Addr: parttest.Addr(host).Addr().AsSlice(), Port: 1, SourceNode: []byte(from),
		Name: []byte(name), Payload: payload, Timeout: time.Second, Flags: eventbus.FlagNoBroadcast,
	}
	testutil.Want(s.t, "error", s.qs.OnMessage(s.Now, eventbus.AppendQuery(nil, &m)), nil)
	s.run(0)
}

// respond passes the responses of m1, m2, … to the last gossiped query.
func (s scene) respond(payloads ...[]byte) {
	gossiped := s.Gossiped(spread.Queries)
	q, _ := eventbus.DecodeQuery(gossiped[0])
	for i, payload := range payloads {
		m := eventbus.ResponseMessage{LTime: q.LTime, ID: q.ID, From: []byte(parttest.Name(1 + i)), Payload: payload}
		testutil.Want(s.t, "error", s.qs.OnResponse(s.Now, eventbus.AppendResponse(nil, &m)), nil)
	}
	s.run(0)
}

// keyResponse returns the last response that was sent.
func (s scene) keyResponse() eventbus.KeyResponse {
	m, _ := eventbus.DecodeResponse(s.Node.Sent)
	r, err := eventbus.DecodeKeyResponse(m.Payload)
	testutil.Want(s.t, "error", err, nil)
	return r
}

// claim reports that host claims the name of the member.
func (s scene) claim(member, host int, busy bool) {
	info := &swim.Info{Name: parttest.Name(member), Addr: parttest.Addr(host)}
	s.qs.OnConflict(s.Now, &swim.Event{Info: info, Other: info})
	s.qs.StartVote(s.Now, busy)
}
