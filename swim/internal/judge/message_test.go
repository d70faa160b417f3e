package judge_test

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"testing"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/table"
	"serf/swim/internal/wire"
)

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

		counters, effects, broadcasts string
	}{
		{"new member", nil, func(s scene) { s.alive(7, 1, 7) }, "AliveApplied", "join m7", "alive"},
		{"incarnation 0", nil, func(s scene) { s.alive(7, 0, 7) }, "AliveOldIncarnation", "", ""},
		{"repeated alive", nil, func(s scene) { s.alive(1, 1, 1) }, "AliveOldIncarnation", "", ""},
		{"new incarnation", nil, updated, "AliveApplied", "", "alive"},
		{"new metadata", nil, func(s scene) { s.alive(1, 2, 1, meta(1)) }, "AliveApplied", "update m1", "alive"},
		{"new versions", nil, func(s scene) { s.alive(1, 2, 1, versions(1, 5, 3, 0, 0, 0)) }, "AliveApplied", "versions m1", "alive"},
		{"return", died, updated, "AliveApplied", "join m1", "alive"},
		{"long metadata", nil, func(s scene) { s.alive(1, 2, 1, meta(513)) }, "AliveMeta", "rejected", ""},
		{"invalid versions", nil, func(s scene) { s.alive(1, 2, 1, versions(3, 2, 2, 0, 0, 0)) }, "AliveVersions", "rejected", ""},
		{"largest incarnation", nil, func(s scene) { s.alive(1, math.MaxUint32, 1) }, "AccusationFar", "rejected", ""},
		{"conflict", nil, func(s scene) { s.alive(1, 2, 9) }, "AliveConflict", "conflict m1", ""},
		{"name of a dead member", died, func(s scene) { s.alive(1, 2, 9) }, "AliveConflict", "conflict m1", ""},
		{"name of a left member", left, func(s scene) { s.alive(1, 1, 9) }, "AliveApplied", "join m1, reclaimed m1", "alive"},
		{"own announcement", nil, func(s scene) { s.alive(0, 1, 0) }, "AliveSelfSame", "", ""},
		{"own old announcement", refuted, func(s scene) { s.alive(0, 1, 0) }, "AliveOldIncarnation", "", ""},
		{"own later incarnation", nil, func(s scene) { s.alive(0, 2, 0) }, "Refutations", "refuted m0", "alive"},
		{"own other metadata", nil, func(s scene) { s.alive(0, 1, 0, meta(1)) }, "Refutations", "refuted m0", "alive"},
		{"own other versions", nil, func(s scene) { s.alive(0, 1, 0, versions(1, 5, 3, 0, 0, 0)) }, "Refutations", "refuted m0", "alive"},
		{"own former address", func(s scene) { s.Announcer.SetAddr(parttest.Info(9).Addr) }, func(s scene) { s.alive(0, 2, 0) }, "Refutations", "refuted m0", "alive"},
		{"own former address for another", func(s scene) { s.Announcer.SetAddr(parttest.Info(9).Addr) }, func(s scene) { s.alive(1, 2, 0) }, "AliveConflict", "conflict m1", ""},
		{"own alive after the leave", leaving, func(s scene) { s.alive(0, 2, 0) }, "AliveSelfLeft", "", ""},
		{"other alive after the leave", leaving, updated, "AliveApplied", "", "alive"},

		{"suspect", nil, suspected, "SuspectApplied", "", "suspect"},
		{"repeated suspect", suspected, suspected, "SuspectRepeated", "", ""},
		{"confirmation", suspected, func(s scene) { s.suspect(1, 1, 3) }, "SuspectConfirmed", "", "suspect"},
		{"unknown suspect", nil, func(s scene) { s.suspect(7, 1, 2) }, "SuspectUnknown", "", ""},
		{"old suspect", updated, suspected, "SuspectOldIncarnation", "", ""},
		{"dead suspect", died, suspected, "SuspectNotAlive", "", ""},
		{"far suspect", nil, func(s scene) { s.suspect(1, 1<<21, 2) }, "AccusationFar", "rejected", ""},
		{"own suspicion", nil, refuted, "Refutations", "refuted m0", "alive"},
		{"own far suspicion", nil, func(s scene) { s.suspect(0, 1<<21, 2) }, "Refutations", "refuted m0", "alive"},
		{"own old suspicion", refuted, refuted, "SuspectOldIncarnation", "alive to m2", ""},

		{"death", nil, died, "DeadApplied", "leave m1", "dead"},
		{"repeated death", died, died, "DeadRepeated", "", ""},
		{"death after a leave", left, died, "DeadRepeated", "", ""},
		{"unknown death", nil, func(s scene) { s.dead(7, 1, 2, 2) }, "DeadUnknown", "", ""},
		{"old death", updated, died, "DeadOldIncarnation", "", ""},
		{"far death", nil, func(s scene) { s.dead(1, 1<<21, 2, 2) }, "AccusationFar", "rejected", ""},
		{"own death", nil, func(s scene) { s.dead(0, 1, 2, 2) }, "Refutations", "refuted m0", "alive"},
		{"own old death", refuted, func(s scene) { s.dead(0, 1, 2, 2) }, "DeadOldIncarnation", "alive to m2", ""},
		{"own old death after the leave", func(s scene) { refuted(s); leaving(s) }, func(s scene) { s.dead(0, 1, 2, 2) }, "DeadOldIncarnation", "", ""},

		{"merged alive", nil, func(s scene) { s.merge(1, 1, table.Alive) }, "AliveOldIncarnation", "", ""},
		{"merged same entry", nil, func(s scene) { m := s.Table.State(s.Table.Get(1)); s.Judge.Merge(&m, false) }, "AliveOldIncarnation", "", ""},
		{"merged own entry", nil, func(s scene) { m := s.Table.State(s.Table.Get(0)); s.Judge.Merge(&m, false) }, "AliveSelfSame", "", ""},
		{"merged refutation", suspected, func(s scene) { s.Judge.Merge(&table.MemberState{Info: s.Table.InfoOf(1), Incarnation: 2}, false) }, "AliveApplied", "", "alive"},
		{"merged quietly", nil, func(s scene) { s.Judge.Merge(&table.MemberState{Info: parttest.Info(7), Incarnation: 1}, true) }, "AliveApplied AliveHeld", "join m7", ""},
		{"merged leave", nil, func(s scene) { s.merge(1, 1, table.Left) }, "DeadApplied", "leave m1", "dead"},
		{"merged death", nil, func(s scene) { s.merge(1, 1, table.Dead) }, "SuspectApplied", "", "suspect"},
		{"merged unknown", nil, func(s scene) { s.merge(7, 1, table.Left); s.merge(7, 1, table.Dead); s.merge(7, 1, table.Suspect) }, "", "", ""},
		{"merged long name", nil, func(s scene) {
			s.Judge.Merge(&table.MemberState{Info: &table.Info{Name: longName, Versions: table.Versions{1, 5, 2}}, Incarnation: 1}, false)
		}, "AliveName", "rejected", ""},
		{"merged without address", nil, func(s scene) {
			s.Judge.Merge(&table.MemberState{Info: &table.Info{Name: "x", Versions: table.Versions{1, 5, 2}}, Incarnation: 1}, false)
		}, "AliveAddress", "rejected", ""},
	} {
		s := newScene(t, 5, unverified)
		if tt.before != nil {
			tt.before(s)
		}
		s.forget()
		tt.input(s)
		testutil.Want(t, tt.what+": counters", s.Counted(), tt.counters)
		testutil.Want(t, tt.what+": effects", s.Did(), tt.effects)
		testutil.Want(t, tt.what+": broadcasts", s.Broadcasts(), tt.broadcasts)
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
		testutil.Want(t, "rejected by the application: counters", s.Counted(), "AliveRefused")
		testutil.Want(t, "rejected by the application: effects", s.Did(), "rejected")
		outside := parttest.Info(member)
		outside.Addr = parttest.Info(300).Addr
		s.Judge.Merge(&table.MemberState{Info: outside, Incarnation: 2}, false)
		testutil.Want(t, "outside the networks: counters", s.Counted(), "AliveAddress")
		testutil.Want(t, "outside the networks: effects", s.Did(), "rejected")
	}
}

// A socket reports a link-local sender with the name of the interface.
func TestSenderWithAZoneIsInItsAllowedNetwork(t *testing.T) {
	s := newScene(t, 1, func(c *parttest.Config) {
		c.Judge.CIDRsAllowed = []netip.Prefix{netip.MustParsePrefix("fe80::/112")}
	})
	alive := wire.AppendAlive(nil, &wire.AliveMessage{
		Incarnation: 1, Node: name(1), Addr: netip.MustParseAddrPort("[fe80::1]:1"),
		Versions: parttest.Info(1).Versions[:],
	})
	err := s.Judge.OnAlive(netip.MustParseAddrPort("[fe80::1:1%eth0]:1"), alive)
	testutil.Want(t, "outside the network: rejected", err != nil, true)
	testutil.Require(t, s.Judge.OnAlive(netip.MustParseAddrPort("[fe80::1%eth0]:1"), alive))
	testutil.Want(t, "effects", s.Did(), "join m1")
}

func TestUpdateOfAKnownMemberMustBeAdmitted(t *testing.T) {
	s := newScene(t, 3, func(c *parttest.Config) { c.Judge.Admit = func(*table.Info) error { return errors.New("no") } })
	s.alive(1, 2, 1, func(m *wire.AliveMessage) { m.Meta = []byte("x") })
	testutil.Want(t, "counters", s.Counted(), "AliveRefused")
	testutil.Want(t, "effects", s.Did(), "rejected")
	testutil.Want(t, "broadcasts", s.Broadcasts(), "")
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
