package judge_test

import (
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/ping"
	"serf/swim/internal/table"
	"serf/swim/internal/wire"
)

const (
	ms = time.Millisecond
	// begin is the time at which each scenario starts.
	begin = time.Minute
)

// scene is the member m0 with the settings of an agent. Reports are about m1.
type scene struct {
	*parttest.Parts
	t *testing.T
}

type option = func(*parttest.Config)

func newScene(t *testing.T, members uint32, options ...option) scene {
	p := parttest.New(members, func(c *parttest.Config) {
		c.Absence.Stall = int64(time.Second)
		c.Judge.RestartGrace, c.Judge.ChecksSuspects, c.Judge.GossipToTheDeadTime = 3*time.Second, true, 30*time.Second
		for _, o := range options {
			if o != nil {
				o(c)
			}
		}
	})
	p.Wait(begin)
	return scene{p, t}
}

func unverified(c *parttest.Config) { c.Judge.VerifyDepartures = false }
func noGrace(c *parttest.Config)    { c.Judge.RestartGrace = 0 }
func noChecks(c *parttest.Config)   { c.Judge.ChecksSuspects = false }
func tolerant(c *parttest.Config)   { c.Judge.ToleratedPause = 10 * time.Second }
func reclaims(c *parttest.Config)   { c.Judge.DeadNodeReclaimTime = time.Second }

func name(i uint32) []byte { return []byte(parttest.Info(i).Name) }

func (s scene) suspect(member, incarnation, from uint32) {
	m := wire.SuspectMessage{Incarnation: incarnation, Node: name(member), From: name(from)}
	testutil.Want(s.t, "error", s.Judge.OnSuspect(parttest.Info(from).Addr, wire.AppendSuspect(nil, &m)), nil)
}

// dead passes a message that names from, in a packet of sender.
func (s scene) dead(member, incarnation, from, sender uint32) {
	m := wire.DeadMessage{Incarnation: incarnation, Node: name(member), From: name(from)}
	testutil.Want(s.t, "error", s.Judge.OnDead(parttest.Info(sender).Addr, wire.AppendDead(nil, &m)), nil)
}

// reaped removes a member from the table, a minute after a dead message that names from.
func (s scene) reaped(member, from uint32) {
	s.dead(member, 1, from, from)
	s.Wait(time.Minute)
	s.Judge.Reap()
}

// alive passes a message that gives the member the address of host.
func (s scene) alive(member, incarnation, host uint32, changes ...func(*wire.AliveMessage)) {
	is := parttest.Info(host)
	m := wire.AliveMessage{Incarnation: incarnation, Node: name(member), Addr: is.Addr, Versions: is.Versions[:]}
	for _, change := range changes {
		change(&m)
	}
	testutil.Want(s.t, "error", s.Judge.OnAlive(is.Addr, wire.AppendAlive(nil, &m)), nil)
}

func (s scene) merge(member, incarnation uint32, status table.Status) {
	s.Judge.Merge(&table.MemberState{Info: parttest.Info(member), Incarnation: incarnation, Status: status}, false)
}

func (s scene) contact() { s.Peers.NoteContact(1, s.Env.Now()) }

// confirmed lets all three other members of five suspect m1.
func (s scene) confirmed() {
	for from := range uint32(3) {
		s.suspect(1, 1, 2+from)
	}
}

// forget discards what the parts have done so far.
func (s scene) forget() { s.Did(); s.Counted(); s.Broadcasts() }

// wantDeparture checks that m1 departs once, in the given span after begin. 0 to 0 is immediately,
// and a negative time is never.
func (s scene) wantDeparture(earliest, latest time.Duration) {
	s.t.Helper()
	times := s.Times("leave m1", begin)
	if (earliest < 0 && len(times) > 0) || (earliest >= 0 && (len(times) != 1 || times[0] < earliest || times[0] > latest)) {
		s.t.Errorf("departures after %v, want one after %v to %v", times, earliest, latest)
	}
}

func (s scene) wantIdle() {
	s.t.Helper()
	own, _ := s.Pings.Len()
	if load := s.Judge.Load(); load.SuspectChecks+load.ClaimChecks+load.DepartureChecks+own+s.Streams.Len() != 0 {
		s.t.Errorf("still in progress: %+v, %d pings, %d streams", load, own, s.Streams.Len())
	}
}

// fillPings leaves no room for further checks.
func (s scene) fillPings() {
	for count := testutil.LoopLimit(s.t, 100_000); s.Pings.HasRoom(); count() {
		s.Pings.TestPath(ping.PathTest{To: parttest.Info(9).Addr, Timeout: time.Hour})
	}
	s.forget()
}
