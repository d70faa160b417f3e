package judge_test

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/ping"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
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
	if earliest < 0 && len(times) > 0 || earliest >= 0 && (len(times) != 1 || times[0] < earliest || times[0] > latest) {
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
	for s.Pings.HasRoom() {
		s.Pings.TestPath(ping.PathTest{To: parttest.Info(9).Addr, Timeout: time.Hour})
	}
	s.forget()
}

func TestEachMessageIsCountedByItsOutcome(t *testing.T) {
	suspected := func(s scene) { s.suspect(1, 1, 2) }
	died := func(s scene) { s.dead(1, 1, 2, 2) }
	left := func(s scene) { s.dead(1, 1, 1, 1) }
	updated := func(s scene) { s.alive(1, 2, 1) }
	leaving := func(s scene) { s.Env.Leave() }
	refuted := func(s scene) { s.suspect(0, 1, 2) }
	meta := func(n int) func(*wire.AliveMessage) {
		return func(m *wire.AliveMessage) { m.Meta = make([]byte, n) }
	}
	versions := func(v ...byte) func(*wire.AliveMessage) { return func(m *wire.AliveMessage) { m.Versions = v } }
	longName := strings.Repeat("n", 256)
	for _, tt := range []struct {
		what          string
		before, input func(scene)
		want          string // counters; effects; broadcasts
	}{
		{"new member", nil, func(s scene) { s.alive(7, 1, 7) }, "AliveApplied; join m7; alive"},
		{"incarnation 0", nil, func(s scene) { s.alive(7, 0, 7) }, "AliveOldIncarnation; ; "},
		{"repeated alive", nil, func(s scene) { s.alive(1, 1, 1) }, "AliveOldIncarnation; ; "},
		{"new incarnation", nil, updated, "AliveApplied; ; alive"},
		{"new metadata", nil, func(s scene) { s.alive(1, 2, 1, meta(1)) }, "AliveApplied; update m1; alive"},
		{"new versions", nil, func(s scene) { s.alive(1, 2, 1, versions(1, 5, 3, 0, 0, 0)) }, "AliveApplied; versions m1; alive"},
		{"return", died, updated, "AliveApplied; join m1; alive"},
		{"long metadata", nil, func(s scene) { s.alive(1, 2, 1, meta(513)) }, "AliveMeta; rejected; "},
		{"invalid versions", nil, func(s scene) { s.alive(1, 2, 1, versions(3, 2, 2, 0, 0, 0)) }, "AliveVersions; rejected; "},
		{"largest incarnation", nil, func(s scene) { s.alive(1, math.MaxUint32, 1) }, "AccusationFar; rejected; "},
		{"conflict", nil, func(s scene) { s.alive(1, 2, 9) }, "AliveConflict; conflict m1; "},
		{"name of a dead member", died, func(s scene) { s.alive(1, 2, 9) }, "AliveConflict; conflict m1; "},
		{"name of a left member", left, func(s scene) { s.alive(1, 1, 9) }, "AliveApplied; join m1, reclaimed m1; alive"},
		{"own announcement", nil, func(s scene) { s.alive(0, 1, 0) }, "AliveSelfSame; ; "},
		{"own old announcement", refuted, func(s scene) { s.alive(0, 1, 0) }, "AliveOldIncarnation; ; "},
		{"own later incarnation", nil, func(s scene) { s.alive(0, 2, 0) }, "Refutations; refuted m0; alive"},
		{"own other metadata", nil, func(s scene) { s.alive(0, 1, 0, meta(1)) }, "Refutations; refuted m0; alive"},
		{"own other versions", nil, func(s scene) { s.alive(0, 1, 0, versions(1, 5, 3, 0, 0, 0)) }, "Refutations; refuted m0; alive"},
		{"own former address", func(s scene) { s.Announcer.SetAddr(parttest.Info(9).Addr) }, func(s scene) { s.alive(0, 2, 0) }, "Refutations; refuted m0; alive"},
		{"own former address for another", func(s scene) { s.Announcer.SetAddr(parttest.Info(9).Addr) }, func(s scene) { s.alive(1, 2, 0) }, "AliveConflict; conflict m1; "},
		{"own alive after the leave", leaving, func(s scene) { s.alive(0, 2, 0) }, "AliveSelfLeft; ; "},
		{"other alive after the leave", leaving, updated, "AliveApplied; ; alive"},

		{"suspect", nil, suspected, "SuspectApplied; ; suspect"},
		{"repeated suspect", suspected, suspected, "SuspectRepeated; ; "},
		{"confirmation", suspected, func(s scene) { s.suspect(1, 1, 3) }, "SuspectConfirmed; ; suspect"},
		{"unknown suspect", nil, func(s scene) { s.suspect(7, 1, 2) }, "SuspectUnknown; ; "},
		{"old suspect", updated, suspected, "SuspectOldIncarnation; ; "},
		{"dead suspect", died, suspected, "SuspectNotAlive; ; "},
		{"far suspect", nil, func(s scene) { s.suspect(1, 1<<21, 2) }, "AccusationFar; rejected; "},
		{"own suspicion", nil, refuted, "Refutations; refuted m0; alive"},
		{"own far suspicion", nil, func(s scene) { s.suspect(0, 1<<21, 2) }, "Refutations; refuted m0; alive"},
		{"own old suspicion", refuted, refuted, "SuspectOldIncarnation; alive to m2; "},

		{"death", nil, died, "DeadApplied; leave m1; dead"},
		{"repeated death", died, died, "DeadRepeated; ; "},
		{"death after a leave", left, died, "DeadRepeated; ; "},
		{"unknown death", nil, func(s scene) { s.dead(7, 1, 2, 2) }, "DeadUnknown; ; "},
		{"old death", updated, died, "DeadOldIncarnation; ; "},
		{"far death", nil, func(s scene) { s.dead(1, 1<<21, 2, 2) }, "AccusationFar; rejected; "},
		{"own death", nil, func(s scene) { s.dead(0, 1, 2, 2) }, "Refutations; refuted m0; alive"},
		{"own old death", refuted, func(s scene) { s.dead(0, 1, 2, 2) }, "DeadOldIncarnation; alive to m2; "},
		{"own old death after the leave", func(s scene) { refuted(s); leaving(s) }, func(s scene) { s.dead(0, 1, 2, 2) }, "DeadOldIncarnation; ; "},

		{"merged alive", nil, func(s scene) { s.merge(1, 1, table.Alive) }, "AliveOldIncarnation; ; "},
		{"merged same entry", nil, func(s scene) { m := s.Table.State(s.Table.Get(1)); s.Judge.Merge(&m, false) }, "AliveOldIncarnation; ; "},
		{"merged own entry", nil, func(s scene) { m := s.Table.State(s.Table.Get(0)); s.Judge.Merge(&m, false) }, "AliveSelfSame; ; "},
		{"merged refutation", suspected, func(s scene) { s.Judge.Merge(&table.MemberState{Info: s.Table.InfoOf(1), Incarnation: 2}, false) }, "AliveApplied; ; alive"},
		{"merged quietly", nil, func(s scene) { s.Judge.Merge(&table.MemberState{Info: parttest.Info(7), Incarnation: 1}, true) }, "AliveApplied AliveHeld; join m7; "},
		{"merged leave", nil, func(s scene) { s.merge(1, 1, table.Left) }, "DeadApplied; leave m1; dead"},
		{"merged death", nil, func(s scene) { s.merge(1, 1, table.Dead) }, "SuspectApplied; ; suspect"},
		{"merged unknown", nil, func(s scene) { s.merge(7, 1, table.Left); s.merge(7, 1, table.Dead); s.merge(7, 1, table.Suspect) }, "; ; "},
		{"merged long name", nil, func(s scene) {
			s.Judge.Merge(&table.MemberState{Info: &table.Info{Name: longName, Versions: table.Versions{1, 5, 2}}, Incarnation: 1}, false)
		}, "AliveName; rejected; "},
		{"merged without address", nil, func(s scene) {
			s.Judge.Merge(&table.MemberState{Info: &table.Info{Name: "x", Versions: table.Versions{1, 5, 2}}, Incarnation: 1}, false)
		}, "AliveAddress; rejected; "},
	} {
		s := newScene(t, 5, unverified)
		if tt.before != nil {
			tt.before(s)
		}
		s.forget()
		tt.input(s)
		testutil.Want(t, tt.what, s.Counted()+"; "+s.Did()+"; "+s.Broadcasts(), tt.want)
	}
}

func TestOnlyAdmittedMembersAndAddressesAreApplied(t *testing.T) {
	s := newScene(t, 3, func(c *parttest.Config) {
		c.Judge.CIDRsAllowed = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}
		c.Judge.Admit = func(i *table.Info) error {
			if len(i.Meta) > 0 {
				return errors.New("no")
			}
			return nil
		}
	})
	s.dead(1, 1, 1, 1)
	s.forget()
	for _, member := range []uint32{1, 2, 7} {
		s.alive(member, 2, 9, func(m *wire.AliveMessage) { m.Meta = []byte("x") })
		testutil.Want(t, "rejected by the application", s.Counted()+"; "+s.Did(), "AliveRefused; rejected")
		outside := parttest.Info(member)
		outside.Addr = parttest.Info(300).Addr
		s.Judge.Merge(&table.MemberState{Info: outside, Incarnation: 2}, false)
		testutil.Want(t, "outside the networks", s.Counted()+"; "+s.Did(), "AliveAddress; rejected")
	}
}

func TestUpdateOfAKnownMemberMustBeAdmitted(t *testing.T) {
	s := newScene(t, 3, func(c *parttest.Config) { c.Judge.Admit = func(*table.Info) error { return errors.New("no") } })
	s.alive(1, 2, 1, func(m *wire.AliveMessage) { m.Meta = []byte("x") })
	testutil.Want(t, "result", s.Counted()+"; "+s.Did()+"; "+s.Broadcasts(), "AliveRefused; rejected; ")
}

func TestReportedDepartureIsAppliedAfterItsChecks(t *testing.T) {
	const never = -1
	died := func(s scene) { s.dead(1, 1, 2, 2) }
	relayedLeave := func(s scene) { s.contact(); s.dead(1, 1, 1, 2) }
	early := func(s scene) { s.suspect(1, 1, 2); died(s) }
	late := func(s scene) { s.suspect(1, 1, 2); s.Run(3500 * ms); died(s) }
	listed := func(s scene) { s.merge(1, 1, table.Dead) }
	moved := func(s scene) { s.alive(1, 1, 9) }
	for _, tt := range []struct {
		what    string
		option  option
		host    parttest.Host
		report  func(scene)
		after   time.Duration
		verdict string // reporter, and whether it was checked
	}{
		{"sudden death", nil, 0, died, time.Second, "m2 true"},
		{"sudden death, repeated", nil, 0, func(s scene) { died(s); s.Run(300 * ms); s.dead(1, 1, 3, 3) }, time.Second, "m2 true"},
		{"sudden death, unverified", unverified, 0, died, 0, "m2 false"},
		{"sudden death, acked", nil, parttest.Acks, died, never, ""},
		{"sudden death, acked over a stream", nil, parttest.Streams, died, never, ""},
		{"sudden death, acked to a helper", nil, parttest.Relayed, died, never, ""},
		{"sudden death, refuted", nil, 0, func(s scene) { died(s); s.alive(1, 2, 1) }, never, ""},
		{"sudden death, refused", nil, parttest.Refuses, died, 500 * ms, "m2 true"},
		{"sudden death, refused without grace", noGrace, parttest.Refuses, died, time.Second, "m2 true"},
		{"sudden death, always refused", nil, parttest.Refuses, func(s scene) { s.Peers.Ports.NoteRefusing(1); died(s) }, time.Second, "m2 true"},
		{"sudden death, stall", nil, parttest.Refuses, func(s scene) { died(s); s.Run(100 * ms); s.Stall(2 * time.Second) }, time.Second, "m2 true"},
		{"sudden death, silent stall", nil, 0, func(s scene) { died(s); s.Run(600 * ms); s.Stall(2 * time.Second) }, 2 * time.Second, "m2 true"},
		{"sudden death, reported by its host", nil, 0, func(s scene) { s.dead(1, 1, 2, 1) }, time.Second, "m2 true"},
		{"sudden death, then a leave", nil, 0, func(s scene) { died(s); s.Run(100 * ms); s.dead(1, 1, 1, 1) }, 100 * ms, ""},
		{"leave", nil, parttest.Acks, func(s scene) { s.contact(); s.dead(1, 1, 1, 1) }, 0, ""},
		{"relayed leave", nil, parttest.Acks, relayedLeave, 500 * ms, ""},
		{"relayed leave, refuted", nil, parttest.Acks, func(s scene) { relayedLeave(s); s.alive(1, 2, 1) }, never, ""},
		{"relayed leave without contact", nil, parttest.Acks, func(s scene) { s.dead(1, 1, 1, 2) }, 0, ""},
		{"early death", nil, 0, early, 4 * time.Second, "m2 true"},
		{"early death, refused", nil, parttest.Refuses, early, 12 * ms, "m2 true"},
		{"early death, acked", nil, parttest.Acks, early, never, ""},
		{"early death without grace", noGrace, 0, early, 0, "m2 false"},
		{"timely death", nil, 0, late, 3500 * ms, "m2 false"},
		{"timely death after contact", nil, 0, func(s scene) { s.contact(); late(s) }, 4500 * ms, "m2 true"},
		{"listed as dead", nil, 0, listed, 2 * time.Second, " true"},
		{"listed as dead, refused", nil, parttest.Refuses, listed, 12 * ms, " true"},
		{"listed as dead, unproven port", nil, parttest.Refuses, func(s scene) { s.Peers.Ports.Reset(1); listed(s) }, 2 * time.Second, " true"},
		{"listed as dead, acked", nil, parttest.Acks, listed, never, ""},
		{"listed as dead, unverified", unverified, 0, listed, never, ""},
		{"listed as dead, then reported", nil, 0, func(s scene) { listed(s); died(s) }, 4 * time.Second, "m2 true"},
		{"listed as dead, then moved", nil, 0, func(s scene) { listed(s); moved(s) }, 2 * time.Second, " true"},
		{"moved, then listed as dead", nil, 0, func(s scene) { moved(s); s.Run(100 * ms); listed(s) }, 4100 * ms, " true"},
		{"reported, then listed as dead", nil, 0, func(s scene) { died(s); listed(s) }, time.Second, "m2 true"},
		{"listed as dead before an update", nil, 0, func(s scene) { s.alive(1, 2, 1); listed(s) }, never, ""},
		{"listed as suspect", nil, 0, func(s scene) { s.merge(1, 1, table.Suspect) }, never, ""},
		{"moved", nil, 0, moved, 5 * time.Second, " true"},
		{"moved, acked", nil, parttest.Acks, moved, never, ""},
		{"tolerated death", tolerant, 0, died, 11 * time.Second, "m2 true"},
		{"tolerated death, refused", tolerant, parttest.Refuses, died, 500 * ms, "m2 true"},
		{"tolerated early death", tolerant, 0, early, 10 * time.Second, "m2 true"},
		{"tolerated death after the pause", tolerant, 0, func(s scene) { s.suspect(1, 1, 2); s.Run(9500 * ms); died(s) }, 9500 * ms, "m2 false"},
		{"tolerated death within the pause", tolerant, 0, func(s scene) { s.suspect(1, 1, 2); s.Run(9 * time.Second); died(s) }, 11 * time.Second, "m2 true"},
		{"tolerated leave", tolerant, 0, func(s scene) { s.dead(1, 1, 1, 1) }, 0, ""},
	} {
		t.Run(tt.what, func(t *testing.T) {
			s := newScene(t, 5, tt.option)
			s.Hosts[1] = tt.host
			tt.report(s)
			s.Run(12 * time.Second)
			s.wantDeparture(tt.after, tt.after)
			if tt.verdict != "" {
				testutil.Want(t, "verdict", fmt.Sprint(s.Verdict.Reporter, " ", s.Verdict.Checked), tt.verdict)
			}
			if s.Table.Get(1).Status() != table.Suspect {
				s.Run(time.Second)
				s.wantIdle()
			}
		})
	}
}

func TestDepartureCheckSendsOnlyWhatWasReported(t *testing.T) {
	s := newScene(t, 3, noChecks)
	s.Hosts[1] = parttest.Acks
	s.dead(1, 1, 2, 2)
	s.dead(1, 1, 2, 2)
	s.Run(parttest.Latency)
	testutil.Want(t, "after a message", s.Did(), "close, dead+ping to m1, stream to m1")
	testutil.Want(t, "counters", s.Counted(), "DeparturesDoubted DeparturesRepeated DeparturesDenied")
	s.alive(1, 1, 9)
	s.Run(time.Second)
	testutil.Want(t, "after a claim", s.Did(), "conflict m1, ping to m1")
	s.alive(0, 1, 9)
	testutil.Want(t, "after a claim to the local name", s.Did(), "conflict m0")
	s.dead(1, 1, 1, 1)
	s.forget()
	s.merge(1, 1, table.Dead)
	testutil.Want(t, "after its departure", s.Did(), "")
}

func TestSuspectIsDeadOnceTheEvidenceSuffices(t *testing.T) {
	alone := func(s scene) { s.suspect(1, 1, 2) }
	confirmed := scene.confirmed
	isolates := func(c *parttest.Config) { c.Absence.Gap = int64(2 * time.Second) }
	const second = time.Second
	for _, tt := range []struct {
		what             string
		option           option
		host             parttest.Host
		input            func(scene)
		earliest, latest time.Duration
		counter          string
	}{
		{"unconfirmed", nil, 0, alone, 24 * second, 24 * second, "SuspicionsExpired SuspicionsDegraded"},
		{"confirmed", nil, 0, confirmed, 4 * second, 4 * second, "SuspectsAsked×8 SuspicionsExpired"},
		{"confirmed late", nil, 0, func(s scene) { alone(s); s.Run(6 * second); confirmed(s) }, 6 * second, 6 * second, ""},
		{"confirmers leave", nil, 0, func(s scene) { alone(s); s.dead(3, 1, 3, 3); s.Run(5 * second); s.dead(4, 1, 4, 4) }, 5 * second, 5 * second, ""},
		{"confirmers have left", nil, 0, func(s scene) { s.dead(3, 1, 3, 3); s.dead(4, 1, 4, 4); alone(s) }, 4 * second, 4 * second, ""},
		{"confirmers have failed", unverified, 0, func(s scene) { s.dead(3, 1, 2, 2); s.dead(4, 1, 2, 2); alone(s) }, 4 * second, 4 * second, ""},
		{"acks for 5 s", nil, parttest.Acks, func(s scene) { confirmed(s); s.Run(5 * second); s.Hosts[1] = 0 }, 7500 * ms, 8 * second, "SuspicionsPutOff"},
		{"acks without checks", noChecks, parttest.Acks, confirmed, 4 * second, 4 * second, ""},
		{"stall", nil, 0, func(s scene) { confirmed(s); s.Run(3500 * ms); s.Stall(2 * second) }, 6500 * ms, 6500 * ms, ""},
		{"stall without checks", noChecks, 0, func(s scene) { confirmed(s); s.Run(3500 * ms); s.Stall(2 * second) }, 4500 * ms, 4500 * ms, ""},
		{"short suspicion", func(c *parttest.Config) { c.Judge.SuspicionMult = 2 }, 0, alone, 2 * second, 2 * second, ""},
		{"cut off", isolates, 0, confirmed, 24 * second, 24 * second, ""},
		{"cut off for 5 s", isolates, 0, func(s scene) {
			confirmed(s)
			for s.Run(5 * second); s.Table.Get(1).Status() == table.Suspect; s.Run(second) {
				s.Peers.Absence.NoteTraffic(s.Env.Now())
			}
		}, 9 * second, 9 * second, ""},
		{"cut off with all others suspect", isolates, 0, func(s scene) { confirmed(s); s.suspect(2, 1, 3); s.suspect(3, 1, 2); s.suspect(4, 1, 2) }, 4 * second, 4 * second, ""},

		{"refuses", nil, parttest.Refuses, confirmed, 2500 * ms, 2520 * ms, "SuspectsRefused"},
		{"refuses, one confirmation is missing", nil, parttest.Refuses, func(s scene) { alone(s); s.suspect(1, 1, 3) }, 2500 * ms, 2520 * ms, "SuspectsRefused"},
		{"refuses, unconfirmed", nil, parttest.Refuses, alone, 11300 * ms, 11400 * ms, "SuspectConfirmed "},
		{"refuses, unconfirmed, has moved", nil, parttest.Refuses, func(s scene) { alone(s); s.alive(1, 1, 9) }, 2500 * ms, 2520 * ms, "SuspectsRefused"},
		{"refuses later", nil, 0, func(s scene) { alone(s); s.suspect(1, 1, 3); s.Run(2 * second); s.Hosts[1] = parttest.Refuses }, 4 * second, 4 * second, ""},
		{"refuses from an unproven port", nil, parttest.Refuses, func(s scene) { s.Peers.Ports.Reset(1); confirmed(s) }, 4 * second, 4 * second, ""},
		{"refuses always", nil, parttest.Refuses, func(s scene) { s.Peers.Ports.NoteRefusing(1); alone(s) }, 24 * second, 24 * second, ""},
		{"refuses without grace", noGrace, parttest.Refuses, alone, 24 * second, 24 * second, ""},
		{"refuses with a short grace", func(c *parttest.Config) { c.Judge.RestartGrace = 100 * ms }, parttest.Refuses, confirmed, 500 * ms, 520 * ms, ""},
		{"refuses an unhealthy member", nil, parttest.Refuses, func(s scene) { s.Health.Adjust(1); confirmed(s) }, 4 * second, 4 * second, ""},
		{"refuses after contact", nil, parttest.Refuses, func(s scene) { confirmed(s); s.Run(second); s.contact() }, 4 * second, 4 * second, ""},
		{"refuses among many suspects", nil, parttest.Refuses, func(s scene) { confirmed(s); s.suspect(2, 1, 3) }, 4 * second, 4 * second, ""},
		{"refuses during a stall", nil, parttest.Refuses, func(s scene) { confirmed(s); s.Run(2 * second); s.Stall(2 * second) }, 5 * second, 5 * second, ""},
		{"refuses with a break", nil, parttest.Refuses, func(s scene) {
			confirmed(s)
			s.Run(second)
			s.Hosts[1] = 0
			s.Run(second)
			s.Hosts[1] = parttest.Refuses
		}, 4 * second, 4 * second, ""},

		{"tolerated", tolerant, 0, confirmed, 10 * second, 10 * second, ""},
		{"tolerated, confirmed by the checks", tolerant, 0, func(s scene) { alone(s); s.suspect(1, 1, 3) }, 10 * second, 10 * second, ""},
		{"tolerated, checks of an unhealthy member", tolerant, 0, func(s scene) { s.Health.Adjust(1); alone(s); s.suspect(1, 1, 3) }, 28 * second, 29 * second, ""},
		{"tolerated, stall", tolerant, 0, func(s scene) { confirmed(s); s.Run(5 * second); s.Stall(2 * second) }, 15 * second, 15 * second, ""},
		{"tolerated, refuses", tolerant, parttest.Refuses, confirmed, 2500 * ms, 2520 * ms, "SuspectsRefused"},
	} {
		t.Run(tt.what, func(t *testing.T) {
			s := newScene(t, 5, tt.option)
			s.Hosts[1] = tt.host
			tt.input(s)
			s.Run(30 * time.Second)
			s.wantDeparture(tt.earliest, tt.latest)
			counted := s.Counted()
			if !strings.Contains(counted, tt.counter) || tt.what == "confirmed" && strings.Contains(counted, "Degraded") {
				t.Errorf("counted %s, want %s", counted, tt.counter)
			}
			testutil.Want(t, "reports of the cause", len(s.Times("expired m1", 0))+len(s.Times("refused m1", 0)), 1)
			s.wantIdle()
		})
	}
}

// unwitnessed returns a member that m0 does not check.
func (s scene) unwitnessed() uint32 {
	next := s.Peers.Selector.Successors(nil, 9)
	return next[8]
}

func TestOnlyWitnessesAndAccusersCheckASuspect(t *testing.T) {
	for _, tt := range []struct {
		what        string
		accuse      func(s scene, member uint32)
		first, dead time.Duration // earliest times of the first check and of the death
	}{
		{"bystander", func(scene, uint32) {}, 5 * time.Second, 8 * time.Second},
		{"accuser", func(s scene, member uint32) { s.Judge.Suspect(member, 1) }, 0, 4 * time.Second},
	} {
		s := newScene(t, 10)
		member := s.unwitnessed()
		for from := range uint32(3) {
			s.suspect(member, 1, 20+from)
		}
		tt.accuse(s, member)
		s.Run(10 * time.Second)
		pings := s.Times(fmt.Sprint("suspect+ping to m", member), begin)
		if len(pings) < 5 || len(pings) > 8 || pings[0] < tt.first || pings[0] > tt.first+time.Second {
			t.Errorf("%s: pings after %v, want two in each second from %v", tt.what, pings, tt.first)
		}
		testutil.Want(t, tt.what+": death", fmt.Sprint(s.Times(fmt.Sprint("leave m", member), begin)), fmt.Sprint([]time.Duration{tt.dead}))
	}
}

func TestChecksWaitForRoom(t *testing.T) {
	s := newScene(t, 5)
	s.dead(2, 1, 2, 2)
	s.Wait(time.Minute)
	s.Judge.Reap()
	s.fillPings()
	s.alive(2, 1, 2)
	testutil.Want(t, "claim", s.Counted(), "AliveApplied ClaimsUnverified")
	s.confirmed()
	s.Run(6 * time.Second)
	testutil.Want(t, "suspect", s.Counted(), "SuspectApplied SuspectConfirmed×2 SuspectsUnasked×4 SuspicionsPutOff×3")
	s.dead(3, 1, 2, 2)
	testutil.Want(t, "death", s.Counted(), "DeadApplied DeparturesUnverified")

	s = newScene(t, 80)
	for member := range uint32(70) {
		s.Judge.Suspect(1+member, 1)
	}
	testutil.Want(t, "many suspects", s.Counted(), "SuspectApplied×70 SuspectsUnasked×6")
}

func TestFewCheckEarlyDeathsInALargeCluster(t *testing.T) {
	for _, option := range []option{noChecks, tolerant} {
		s := newScene(t, 4001, noChecks, option)
		const reported = 40
		for range 2 {
			for member := uint32(1); member <= reported; member++ {
				s.suspect(member, 1, 100)
				s.dead(member, 1, 101, 101)
			}
		}
		checked := s.Judge.Load().DepartureChecks
		if checked < reported/8 || checked > reported/2 {
			t.Errorf("%d of %d deaths are checked, want about a quarter", checked, reported)
		}
		testutil.Want(t, "repeated reports", s.Env.Stats.DeparturesRepeated, reported)
		testutil.Want(t, "forwarded reports", strings.Count(s.Broadcasts(), "dead"), reported-checked)
		s.Run(time.Second)
		if s.Table.Count(table.Dead) > 0 {
			testutil.Want(t, "dead after a probe interval", s.Table.Count(table.Dead), reported-checked)
			testutil.Want(t, "verdict", fmt.Sprint(s.Verdict.Reporter, " ", s.Verdict.Checked), "m101 false")
			continue
		}
		s.Run(4 * time.Second)
		testutil.Want(t, "checks within the tolerated pause", s.Env.Stats.DeparturesDoubted, reported)
		testutil.Want(t, "dead within the tolerated pause", s.Table.Count(table.Dead), 0)
	}
}

func TestPostponedCheckOfADeathEndsWithTheRefutation(t *testing.T) {
	s := newScene(t, 4001, noChecks, tolerant)
	for member := uint32(1); member <= 10; member++ {
		s.suspect(member, 1, 100)
		s.dead(member, 1, 101, 101)
		s.alive(member, 2, member)
	}
	s.Run(time.Minute)
	testutil.Want(t, "alive members", s.Table.Count(table.Alive), 4001)
}

func TestClaimOfAReapedMemberNeedsAnAck(t *testing.T) {
	for _, tt := range []struct {
		what        string
		from        uint32 // of the dead message
		host        parttest.Host
		incarnation uint32
		want        string // joins; counters of the claim
	}{
		{"newer", 2, 0, 2, "[0s]; AliveApplied AliveOldIncarnation"},
		{"silent", 2, 0, 1, "[]; ClaimsVerified ClaimsRepeated"},
		{"acked", 2, parttest.Acks, 1, "[1ms]; AliveApplied ClaimsVerified ClaimsConfirmed ClaimsRepeated"},
		{"acked after a leave", 1, parttest.Acks, 1, "[]; ClaimsVerified ClaimsRepeated"},
		{"acked over a stream after a leave", 1, parttest.Streams, 1, "[251ms]; AliveApplied ClaimsVerified ClaimsConfirmed ClaimsRepeated"},
	} {
		s := newScene(t, 3)
		s.dead(1, 1, tt.from, 2)
		s.Run(time.Minute)
		s.Judge.Reap()
		s.forget()
		s.Hosts[1] = tt.host
		s.alive(1, tt.incarnation, 1)
		s.alive(1, tt.incarnation, 1)
		s.Run(5 * time.Second)
		testutil.Want(t, tt.what, fmt.Sprint(s.Times("join m1", begin+time.Minute), "; ", s.Counted()), tt.want)
		if tt.what == "silent" {
			testutil.Want(t, "pings", fmt.Sprint(s.Times("dead+ping to m1", begin+time.Minute)), "[0s 250ms 500ms 750ms 1s 1.25s]")
			s.alive(1, 1, 1)
			s.alive(1, 2, 1)
			s.Run(500 * ms)
		}
		s.wantIdle()
	}
}

func TestClaimOfAReapedMemberIsAppliedWithoutVerification(t *testing.T) {
	s := newScene(t, 3, unverified)
	s.dead(1, 1, 2, 2)
	s.Wait(time.Minute)
	s.Judge.Reap()
	s.forget()
	s.alive(1, 1, 1)
	testutil.Want(t, "effects", s.Did(), "join m1")
}

func TestCheckOfADepartureDoesNotHitTheNextOwnerOfTheName(t *testing.T) {
	s := newScene(t, 5)
	s.dead(1, 1, 2, 2)
	s.dead(1, 1, 1, 1)
	s.alive(1, 1, 9)
	s.Run(time.Minute)
	testutil.Want(t, "status", s.Table.Get(1).Status(), table.Alive)
}

func TestRejectedClaimantIsCheckedOnceTheNameIsFree(t *testing.T) {
	for _, tt := range []struct {
		what    string
		option  option
		from    uint32
		checked bool
	}{{"leave", nil, 1, true}, {"death", nil, 2, false}, {"death with reclaim", reclaims, 2, true}} {
		s := newScene(t, 3, tt.option)
		s.alive(1, 1, 9)
		s.alive(1, 2, 1)
		claimed, _ := s.Judge.Claimed("m1")
		testutil.Want(t, "claimed address", claimed, parttest.Info(9).Addr)
		s.Run(time.Second)
		s.dead(1, 2, tt.from, 1)
		s.Run(2500 * ms)
		testutil.Want(t, tt.what, len(s.Times("dead+ping to m9", 0)) > 0, tt.checked)
		s.alive(1, 3, 9)
		_, rejected := s.Judge.Claimed("m1")
		testutil.Want(t, tt.what+": claim is still rejected", rejected, !tt.checked)
	}
}

func TestNewAddressIsUnproven(t *testing.T) {
	for host, proven := range map[uint32]bool{1: true, 9: false} {
		s := newScene(t, 3)
		s.Peers.Selector.NoteAck(1, s.Table.InfoOf(1))
		s.dead(1, 1, 1, 1)
		s.alive(1, 2, host)
		testutil.Want(t, fmt.Sprint("port of host ", host), s.Peers.Ports.IsProven(1), proven)
		testutil.Want(t, fmt.Sprint("acks of host ", host), !s.Peers.Selector.IsUnacked(1), proven)
	}
}

func TestVerdictCoversTheProbeBeforeTheSuspicion(t *testing.T) {
	for health, before := range map[int]time.Duration{0: 2 * time.Second, 3: 4 * time.Second} {
		s := newScene(t, 5)
		s.Health.Adjust(health)
		s.Peers.Ports.NoteRefusing(1)
		s.confirmed()
		s.Run(10 * time.Second)
		testutil.Want(t, "start", s.Verdict.Since.Sub(s.Env.Time(0)), begin-before)
		testutil.Want(t, "refusing", s.Verdict.Refusing, true)
	}
}

func TestReapTimerRunsOnlyWithoutProbes(t *testing.T) {
	s := newScene(t, 3, func(c *parttest.Config) { c.Judge.GossipToTheDeadTime = 0 })
	armed := func(when string, want bool) {
		t.Helper()
		s.Judge.ArmReap()
		testutil.Want(t, when, s.Env.Timers.Armed(timer.Reap), want)
	}
	s.dead(1, 1, 1, 1)
	armed("with another member", false)
	s.dead(2, 1, 2, 2)
	armed("alone", true)
	s.Run(500 * ms)
	armed("again", true)
	s.Run(time.Second)
	testutil.Want(t, "reaped", fmt.Sprint(s.Times("reaped m1", begin), s.Env.Stats.Reaped), "[1s] 2")
	armed("without departed members", false)
	s.Env.Leave()
	s.Judge.Depart(0, 1)
	armed("after the own leave", false)
	s.alive(3, 1, 3)
	s.dead(3, 1, 3, 3)
	armed("after the own leave and another", true)
	s.Run(2 * time.Second)
	testutil.Want(t, "members", s.Table.Len(), 1)
}

func TestFullTableIsSearchedOncePerSecond(t *testing.T) {
	s := newScene(t, 3, func(c *parttest.Config) { c.Judge.MembersMax, c.Judge.GossipToTheDeadTime = 3, 100*ms })
	s.dead(1, 1, 1, 1)
	for _, step := range []string{"AliveTableFull", "AliveTableFull", "AliveApplied Reaped"} {
		s.forget()
		s.alive(7, 1, 7)
		testutil.Want(t, "counters", s.Counted(), step)
		s.Wait(600 * ms)
	}
}

func TestUnconfirmedMembersAreCheckedInTurn(t *testing.T) {
	s := newScene(t, 101, func(c *parttest.Config) { c.Absence.Gap = int64(2 * time.Second) })
	for member := range uint32(100) {
		s.Hosts[member] = parttest.Acks
	}
	s.Stall(30 * time.Second)
	s.Peers.Absence.ConfirmListed(nil)
	s.Judge.CheckUnconfirmed()
	testutil.Want(t, "first checks", s.Judge.Load().DepartureChecks, 64)
	s.Run(3 * time.Second)
	testutil.Want(t, "counters", s.Counted(), "DeadApplied DeparturesDoubted×100 DeparturesDenied×99")
	testutil.Want(t, "unconfirmed members", s.Peers.Absence.Unconfirmed(), 0)
}

func TestFailureReportFromAnEarlierRunNamesNoReporter(t *testing.T) {
	s := newScene(t, 5)
	s.suspect(1, 1, 2)
	s.dead(1, 1, 0, 2)
	s.Run(5 * time.Second)
	testutil.Want(t, "status and reporter", s.Table.Get(1).Status().String()+s.Verdict.Reporter, "dead")
}

func TestSuspectThatAcksCausesAnEarlyPushPull(t *testing.T) {
	for host, want := range map[parttest.Host]bool{0: false, parttest.Acks: true} {
		s := newScene(t, 5)
		s.Hosts[1] = host
		s.suspect(1, 1, 2)
		s.Run(time.Second)
		testutil.Want(t, "early", s.Schedule.Start(), want)
	}
}

func TestSuspectIsNotFlooded(t *testing.T) {
	for _, tt := range []struct {
		what           string
		members        uint32
		option         option
		before         func(scene)
		pings, streams int // in 2 s
	}{
		{"few witnesses", 3, nil, func(scene) {}, 8, 4},
		{"accused again", 3, nil, func(s scene) { s.Judge.Suspect(1, 1) }, 8, 4},
		{"refuses", 9, nil, func(s scene) { s.Hosts[1] = parttest.Refuses }, 5, 5},
		{"many suspects", 3, nil, func(s scene) { s.suspect(2, 1, 1) }, 8, 0},
		{"blocked", 3, nil, func(s scene) { s.Env.SetBlocked(true) }, 0, 0},
		{"refuted", 3, nil, func(s scene) { s.alive(1, 2, 1) }, 0, 0},
	} {
		s := newScene(t, tt.members, tt.option)
		s.suspect(1, 1, 2)
		tt.before(s)
		s.Run(time.Second)
		s.Did()
		s.Run(2 * time.Second)
		pings, streams := len(s.Times("ping to m1", 0)), len(s.Times("stream to m1", 0))
		if pings > tt.pings || pings < tt.pings-1 || streams > tt.streams || streams < tt.streams-1 {
			t.Errorf("%s: %d pings and %d streams, want %d and %d", tt.what, pings, streams, tt.pings, tt.streams)
		}
	}
}

func TestRefusalsConfirmASuspicionAfterASecond(t *testing.T) {
	s := newScene(t, 5)
	s.suspect(1, 1, 2)
	s.Run(time.Second)
	s.Hosts[1] = parttest.Refuses
	s.Run(900 * ms)
	testutil.Want(t, "early confirmations", s.Env.Stats.SuspectConfirmed, 0)
	s.Run(5 * time.Second)
	testutil.Want(t, "confirmations and repetitions", fmt.Sprint(s.Env.Stats.SuspectConfirmed, s.Env.Stats.SuspectRepeated), "1 0")
}

func TestDeadNameIsFreeAfterTheReclaimTime(t *testing.T) {
	s := newScene(t, 3, unverified, reclaims)
	s.Peers.Contacts.NoteAlias(1, s.Table.InfoOf(1), parttest.Info(8).Addr.Addr())
	s.dead(1, 1, 2, 2)
	for _, want := range []table.Status{table.Dead, table.Dead, table.Alive} {
		s.alive(1, 1, 9)
		testutil.Want(t, "status", s.Table.Get(1).Status(), want)
		s.Wait(time.Second)
	}
	testutil.Want(t, "second address is kept", s.Peers.Contacts.IsSentBy(1, s.Table.InfoOf(1), parttest.Info(8).Addr), false)
}

func TestOnlyOwnEntriesThatHaveNotLeftChangeTheAddressForm(t *testing.T) {
	for _, tt := range []struct {
		member  uint32
		status  table.Status
		changes bool
	}{{0, table.Dead, true}, {0, table.Left, false}, {1, table.Dead, false}, {7, table.Dead, false}} {
		s, info := newScene(t, 2), parttest.Info(tt.member)
		info.Addr = netip.MustParseAddrPort("[::ffff:10.0.0.0]:1")
		s.Judge.Merge(&table.MemberState{Info: info, Status: tt.status}, false)
		testutil.Want(t, fmt.Sprint(tt), s.Table.InfoOf(0).Addr == info.Addr, tt.changes)
	}
}

func TestRefutationsAreRepeatedEvenWithDigests(t *testing.T) {
	for status, want := range map[table.Status]int{table.Alive: 0, table.Suspect: 1, table.Dead: 1} {
		s := newScene(t, 3, unverified)
		s.Send.SetRepaired(true)
		s.merge(1, 1, min(status, table.Suspect))
		if status == table.Dead {
			s.dead(1, 1, 2, 2)
		}
		s.alive(1, 2, 1)
		s.Send.Fire()
		testutil.Want(t, "queued after a member was "+status.String(), s.Queue.Len(), want)
	}
}

func TestCheckOfAClaimIsRepeatedAfterAStall(t *testing.T) {
	s := newScene(t, 3)
	s.dead(1, 1, 1, 1)
	s.Wait(time.Minute)
	s.Judge.Reap()
	s.alive(1, 1, 1)
	s.Run(1100 * ms)
	s.Stall(2 * time.Second)
	s.Run(time.Minute)
	testutil.Want(t, "pings", len(s.Times("ping to m1", 0)), 12)
}

func TestSuspectThatAcksOutlivesTheEndOfAnIsolation(t *testing.T) {
	s := newScene(t, 5, func(c *parttest.Config) { c.Absence.Gap = int64(2 * time.Second) })
	s.Hosts[1] = parttest.Acks
	s.confirmed()
	s.Run(20 * time.Second)
	s.wantDeparture(-1, -1)
}

func TestRefusalsDoNotCountWhileThePortAlwaysRefuses(t *testing.T) {
	s := newScene(t, 5)
	s.Hosts[1] = parttest.Refuses
	s.Peers.Ports.NoteRefusing(1)
	s.confirmed()
	s.Run(1500 * ms)
	s.Peers.Ports.NoteAccepted(1)
	s.Run(10 * time.Second)
	s.wantDeparture(4*time.Second, 4*time.Second)
}

func TestVerdictWithoutProbesWaitsForTheEndOfAStall(t *testing.T) {
	s := newScene(t, 5, func(c *parttest.Config) { c.Judge.ProbeInterval = 0 })
	s.confirmed()
	s.Stall(2 * time.Second)
	s.Run(10 * time.Second)
	s.wantDeparture(time.Second, time.Second)
}

func TestPostponedChecksNeedRoom(t *testing.T) {
	s := newScene(t, 4001, noChecks, tolerant)
	s.fillPings()
	for member := uint32(1); member <= 10; member++ {
		s.suspect(member, 1, 100)
		s.dead(member, 1, 101, 101)
	}
	own, _ := s.Pings.Len()
	testutil.Want(t, "open pings", own, ping.OpenMax)
}

func TestLeavingMemberDoesNotCheckItsOwnDeath(t *testing.T) {
	s := newScene(t, 3)
	s.Env.Leave()
	s.dead(0, 1, 2, 2)
	testutil.Want(t, "effects", s.Did(), "leave m0")
}

func TestDeathOfAMemberOfAnotherNodeIsNotChecked(t *testing.T) {
	s, names := newScene(t, 1), table.NewInterner(true)
	s.Table = table.New(names, *parttest.Info(0))
	table.New(names, *parttest.Info(1))
	s.merge(1, 0, table.Dead)
	s.wantIdle()
}
