package roster

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/wire"
	"serf/sim/testutil/membertest"
	"serf/swim"
)

var testConfig = env.Settings{
	MembersMax: 65536, IntentsMax: 16384, ReapInterval: 15 * time.Second, FlapTimeout: time.Minute, LeaveTimeMax: 6 * time.Second,
	ReconnectTimeout: 24 * time.Hour, TombstoneTimeout: 24 * time.Hour, RecentIntentTimeout: 5 * time.Minute,
}

// fixture is a table with what it has reported last.
type fixture struct {
	env       env.Env
	table     Table
	syncer    Syncer
	events    []string
	announced []string        // join intents in hexadecimal
	used      map[string]bool // names whose intents were used; HashiCorp Serf keeps them
}

func newFixture(local string) *fixture {
	cfg := testConfig
	cfg.LeaveTimeMax = 0
	return newFixtureOf(local, cfg)
}

func newFixtureOf(local string, cfg env.Settings) *fixture {
	m := &fixture{env: env.New(local, netip.AddrPort{}, time.Unix(0, 0), nil, nil), used: make(map[string]bool)}
	m.table = New(&cfg, &m.env, nil)
	m.syncer = NewSyncer(&m.table, func(string) bool { return false })
	return m
}

func (m *fixture) encode(at time.Duration) []byte {
	return m.syncer.Encode(int64(at), wire.Clocks{Member: m.table.Time()}, []byte{0xc0})
}

func (m *fixture) merge(b []byte) {
	if s, err := m.syncer.Decode(b); err == nil {
		m.table.FollowClock(s.LTime)
		m.syncer.Merge(0, s)
	}
}

func (m *fixture) takeChanges() {
	m.events, m.announced = nil, nil
	changes, announced := m.table.TakeChanges()
	for _, c := range changes {
		m.events = append(m.events, fmt.Sprintf("%v %s=%v", c.Type, c.Member.Name, c.Member.Status))
	}
	for _, ltime := range announced {
		m.announced = append(m.announced, hex.EncodeToString(wire.AppendJoin(nil, wire.JoinIntent{LTime: ltime, Node: m.env.Name()})))
	}
}

func (m *fixture) join(names ...string) {
	for _, name := range names {
		if err := m.table.OnJoin(0, roleInfo(name, "")); err != nil {
			panic(err)
		}
	}
}

func roleInfo(name, role string) *swim.Info {
	return &swim.Info{Name: name, Meta: wire.AppendTags(nil, 5, map[string]string{"role": role})}
}

func (m *fixture) statuses() map[string]membertest.Status { return membertest.Statuses(&m.table) }

// check tests the invariants of the table.
func (m *fixture) check(t *testing.T) {
	t.Helper()
	membertest.CheckTable(t, &m.table)
	for name := range m.table.intents {
		if m.table.find(name) != nil {
			t.Errorf("an intent waits for the known member %s", name)
		}
	}
}
