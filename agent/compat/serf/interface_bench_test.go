package serf

import (
	"encoding/base64"
	"fmt"
	"io"
	"testing"
	"time"

	"serf/agent"
	"serf/sim/testutil"
	"serf/sim/testutil/standin"
)

// createAmongStandIns starts a member that has not joined yet. Its short intervals let the calls
// that wait for a broadcast return early.
func createAmongStandIns(b testing.TB, members int, events chan<- Event) *Serf {
	c := DefaultConfig()
	c.NodeName, c.Tags, c.LogOutput, c.EventCh = "local", standin.Tags(), io.Discard, events
	c.QueryTimeoutMult, c.LeavePropagateDelay = 10_000, time.Millisecond
	m := c.MemberlistConfig
	m.BindAddr, m.SecretKey, m.LogOutput, m.GossipInterval = "127.0.0.1", standin.Key, io.Discard, time.Millisecond
	s, err := create(c, func(cfg agent.Config) (*agent.Agent, error) {
		cfg.Transport = standin.NewTransport(members)
		return agent.Start(cfg)
	})
	testutil.Require(b, err)
	return s
}

func joinStandIns(s *Serf) error { return errorOf(s.Join([]string{standin.Addr(0).String()}, true)) }

// measure times a call with members of its own, so that it does not pay for an earlier call.
func measure(b *testing.B, call string, prepare func(*standin.Timer, *Serf) func() error) {
	for _, members := range standin.Sizes {
		standin.Measure(b, call, members, func(t *standin.Timer) func() error {
			return prepare(t, joinedStandIns(t, members, nil))
		})
	}
}

func joinedStandIns(t testing.TB, members int, events chan<- Event) *Serf {
	s := createAmongStandIns(t, members, events)
	t.Cleanup(func() { _ = s.Shutdown() })
	testutil.Require(t, joinStandIns(s))
	testutil.Want(t, "members", s.NumNodes(), members)
	return s
}

func measureRead[T any](b *testing.B, call string, read func(*Serf) T) {
	measure(b, call, func(_ *standin.Timer, s *Serf) func() error {
		return standin.Reading(func() T { return read(s) })
	})
}

func measureWrite(b *testing.B, call string, write func(*Serf) error) {
	measure(b, call, func(_ *standin.Timer, s *Serf) func() error {
		return func() error { return write(s) }
	})
}

func BenchmarkInterfaceReads(b *testing.B) {
	measureRead(b, "Members", (*Serf).Members)
	measureRead(b, "LocalMember", (*Serf).LocalMember)
	measureRead(b, "NumNodes", (*Serf).NumNodes)
	measureRead(b, "State", (*Serf).State)
	measureRead(b, "Stats", (*Serf).Stats)
	measureRead(b, "ShutdownCh", (*Serf).ShutdownCh)
	measureRead(b, "EncryptionEnabled", (*Serf).EncryptionEnabled)
	measureRead(b, "KeyManager", (*Serf).KeyManager)
	measureRead(b, "DefaultQueryTimeout", (*Serf).DefaultQueryTimeout)
	measureRead(b, "DefaultQueryParams", (*Serf).DefaultQueryParams)
	measureRead(b, "DefaultConfig", func(*Serf) *Config { return DefaultConfig() })
	measureRead(b, "GetCoordinate", func(s *Serf) *agent.Coordinate { c, _ := s.GetCoordinate(); return c })
	measureRead(b, "GetCachedCoordinate", func(s *Serf) *agent.Coordinate { c, _ := s.GetCachedCoordinate("local"); return c })
	measureRead(b, "GetKeys", func(s *Serf) [][]byte { return s.conf.MemberlistConfig.Keyring.GetKeys() })
}

func BenchmarkInterfaceWrites(b *testing.B) {
	version := 0
	measureWrite(b, "SetTags", func(s *Serf) error {
		version++
		return s.SetTags(map[string]string{"version": fmt.Sprint(version)})
	})
	measureWrite(b, "RemoveFailedNode", func(s *Serf) error { return s.RemoveFailedNode("gone") })
	measureWrite(b, "RemoveFailedNodePrune", func(s *Serf) error { return s.RemoveFailedNodePrune("gone") })
	measureWrite(b, "JoinAgain", joinStandIns)
}

func BenchmarkInterfaceMessages(b *testing.B) {
	payload := make([]byte, 20)
	measure(b, "UserEvent", func(t *standin.Timer, s *Serf) func() error {
		return t.Paced(s.Stats, func() error { return s.UserEvent("deploy", payload, false) })
	})
	measure(b, "Query", func(t *standin.Timer, s *Serf) func() error {
		return t.Paced(s.Stats, func() error { return errorOf(s.Query("load", payload, &QueryParam{Timeout: 100 * time.Millisecond})) })
	})
	for _, members := range standin.Sizes {
		standin.Measure(b, "Respond", members, func(t *standin.Timer) func() error {
			events := make(chan Event, 64)
			s := joinedStandIns(t, members, events)
			nextQuery := func() (q *Query) {
				testutil.Require(t, errorOf(s.Query("load", nil, &QueryParam{FilterNodes: []string{"local"}})))
				for q == nil {
					q, _ = (<-events).(*Query)
				}
				return q
			}
			testutil.Require(t, nextQuery().Respond(nil)) // reads the events of the join
			return func() error {
				var q *Query
				t.Exclude(func() { q = nextQuery() })
				return q.Respond(payload)
			}
		})
	}
}

func BenchmarkInterfaceKeys(b *testing.B) {
	primary, spare := base64.StdEncoding.EncodeToString(standin.Key), base64.StdEncoding.EncodeToString(standin.SpareKey)
	measureWrite(b, "ListKeys", func(s *Serf) error { return errorOf(s.KeyManager().ListKeys()) })
	measureWrite(b, "InstallKey", func(s *Serf) error { return errorOf(s.KeyManager().InstallKey(spare)) })
	measureWrite(b, "UseKey", func(s *Serf) error { return errorOf(s.KeyManager().UseKey(primary)) })
	measureWrite(b, "RemoveKey", func(s *Serf) error { return errorOf(s.KeyManager().RemoveKey(spare)) })
}

func BenchmarkInterfaceLifecycle(b *testing.B) {
	var s *Serf
	standin.MeasureSteps(b, []standin.Step{
		{Call: "Create", Do: func(members int) error { s = createAmongStandIns(b, members, nil); return nil }},
		{Call: "Join", Do: func(int) error { return joinStandIns(s) }},
		{Call: "Leave", Do: func(int) error { return s.Leave() }},
		{Call: "Shutdown", Do: func(int) error { return s.Shutdown() }},
	})
}
