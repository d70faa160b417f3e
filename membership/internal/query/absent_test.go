package query_test

import (
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/snapshot"
	"serf/sim/testutil"
	"serf/swim"
)

func TestLastMemberNamesAbsentOnesAfterItHasLeft(t *testing.T) {
	s := newScene(t, 2, withKeys)
	s.Depart(1, false)
	s.Env.SetState(env.Leaving)
	s.Table.OnLeaveIntent(0, 5, "m0", false)
	s.Depart(0, true)
	s.receive("m1", 1, eventbus.QueryListKeys, nil)
	s.Did()
	r := s.keyResponse()
	testutil.WantList(t, "failed", r.Failed, "m1")
	testutil.WantList(t, "left", r.Left, "m0")
}

func TestResponsesShareTheNamesOfAbsentMembers(t *testing.T) {
	var r0 snapshot.Recovered
	for i := range 40 {
		r0.Failed = append(r0.Failed, snapshot.JoinTarget{Name: fmt.Sprint("x", 49-i), Addr: parttest.Addr(100 + i)})
	}
	s := newScene(t, 19, withKeys, func(c *env.Settings) { c.Recovered = &r0 })
	for _, name := range []string{"a", "b"} { // they precede m0
		s.Table.OnJoin(0, &swim.Info{Name: name})
	}
	s.Table.OnDeparture(0, "b", true, nil)
	s.BeginWatch()
	s.receive("m1", 1, eventbus.QueryListKeys, nil)
	r := s.keyResponse()
	testutil.Want(t, "list: Absent", r.Absent, 41)
	testutil.Want(t, "list", len(r.Failed), 24)
	testutil.WantList(t, "list", r.Failed[:2], "x12", "x13")
	testutil.WantList(t, "list: Left", r.Left, "b")
	s.receive("m1", 1, eventbus.QueryUseKey, eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(7)}))
	testutil.Want(t, "change", s.keyResponse().Absent, 41)
}

func TestNumberOfUnnamedMembersIsNotNegative(t *testing.T) {
	s := newScene(t, 3, withKeys)
	testutil.Want(t, "error", s.qs.StartKeyOperation(s.Now, 7, eventbus.QueryListKeys, nil, 0), nil)
	response := eventbus.AppendKeyResponse(nil, &eventbus.KeyResponse{Result: true, Failed: []string{"x"}})
	s.respond(response, response)
	s.run(time.Minute)
	testutil.WantList(t, "failed", s.Done.Keys.Failed, "x")
	testutil.Want(t, "unnamed members", s.Done.Keys.Unnamed, 0)
}

func TestResponseNamesAbsentMembersOfAllKinds(t *testing.T) {
	s := newScene(t, 6, withKeys, func(c *env.Settings) {
		c.Recovered = &snapshot.Recovered{Failed: []snapshot.JoinTarget{{Name: "x", Addr: parttest.Addr(9)}}}
	})
	s.BeginWatch()
	for i := 2; i <= 5; i++ {
		s.Depart(i, i%2 == 1)
	}
	s.receive("m1", 1, eventbus.QueryListKeys, nil)
	testutil.WantList(t, "failed", s.keyResponse().Failed, "m2", "m4", "x")
	testutil.WantList(t, "left", s.keyResponse().Left, "m3", "m5")
}
