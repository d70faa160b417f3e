package roster

import (
	"encoding/hex"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/wire"
	"serf/swim"
)

var testConfig = Config{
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

func newFixtureOf(local string, cfg Config) *fixture {
	m := &fixture{env: env.New(local, netip.AddrPort{}, time.Unix(0, 0), nil, nil), used: make(map[string]bool)}
	m.table = New(cfg, &m.env, nil)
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

// statuses returns name, status and Lamport time of every member.
func (m *fixture) statuses() map[string]statusPair {
	statuses := make(map[string]statusPair)
	for r := range m.table.each {
		name := r.member.Name
		statuses[name] = statusPair{r.member.Status.String(), m.table.ltime(r)}
	}
	return statuses
}

// check tests the invariants of the table.
func (m *fixture) check(t *testing.T) { checkTable(t, &m.table) }

func checkTable(t *testing.T, table *Table) {
	t.Helper()
	counts := make(map[eventbus.Status]int)
	var want []*eventbus.Member
	for r := range table.each {
		name := r.member.Name
		counts[r.member.Status]++
		want = append(want, r.member)
		if name != r.member.Name || table.ltime(r) >= table.Time() && table.ltime(r) != math.MaxUint64 {
			t.Errorf("%s has Lamport time %d, the clock %d", name, table.ltime(r), table.Time())
		}
	}
	if table.failed != counts[eventbus.StatusFailed] || table.left != counts[eventbus.StatusLeft] {
		t.Errorf("counted %d failed and %d left, want %v", table.failed, table.left, counts)
	}
	slices.SortFunc(want, func(a, b *eventbus.Member) int {
		if a.Name < b.Name {
			return -1
		}
		return 1
	})
	if got := table.List(); !slices.Equal(got, want) {
		t.Errorf("list %v, want %v", got, want)
	}
	for name := range table.intents.byName {
		if table.find(name) != nil {
			t.Errorf("an intent waits for the known member %s", name)
		}
	}
}
