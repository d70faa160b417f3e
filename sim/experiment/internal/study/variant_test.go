package study

import (
	"cmp"
	"maps"
	"testing"
	"time"

	"serf/sim/experiment/internal/harness"
	"serf/sim/experiment/internal/report"

	"serf/broadcast"
	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

// rules holds the settings in which the variants differ.
type rules struct {
	healthMax, mult, maxMult int
	of                       swim.Variant
}

func TestVariantsFollowTheirPublications(t *testing.T) {
	paper := swim.Variant{ScaleAll: true, BlameBoth: true, GossipTicks: true, StrangersEqual: true, RefutationsEqual: true,
		PushPullsOnTime: true, PingsNotRepeated: true, SuspectsNotAsked: true, TrustLate: true}
	reference := swim.Variant{WholeTicks: true, LateNacks: true, GossipTicks: true, StrangersEqual: true, RefutationsEqual: true,
		PushPullsOnTime: true, PingsNotRepeated: true, SuspectsNotAsked: true, TrustLate: true}
	with := func(v swim.Variant, alone, silent bool) swim.Variant {
		v.NoConfirmations, v.NoBuddy = alone, silent
		return v
	}
	want := map[flavour][]rules{
		flavourPaper: {
			{0, 5, 1, with(paper, true, true)},
			{8, 5, 1, with(paper, true, true)},
			{0, 5, 6, with(paper, false, true)},
			{0, 5, 1, with(paper, true, false)},
			{8, 5, 6, with(paper, false, false)},
		},
		flavourReference: {
			{0, 4, 1, with(reference, true, true)},
			{7, 4, 1, with(reference, true, true)},
			{0, 4, 6, with(reference, false, true)},
			{0, 4, 1, with(reference, true, false)},
			{7, 4, 6, with(reference, false, false)},
		},
	}
	for f := range want {
		for i, v := range variants {
			c := v.config(f).Swim
			got := rules{c.AwarenessMaxMultiplier - 1, c.SuspicionMult, c.SuspicionMaxTimeoutMult, c.Variant}
			if got != want[f][i] {
				t.Errorf("%s as in %s: got %+v, want %+v", v.name, f, got, want[f][i])
			}
			if c.VerifyDepartures || c.ProbeStalest || c.DisableStreamPings || c.GossipInterval == 0 || c.PushPullInterval == 0 {
				t.Errorf("%s as in %s does not have the common settings", v.name, f)
			}
		}
	}
}

// With 3·⌈log10(n+1)⌉, a suspicion lasts 3 periods among up to 9 members, and 6 among 10
// to 99.
func TestSWIMHasThePapersTimeoutAndTransmitLimit(t *testing.T) {
	for members, want := range map[int]time.Duration{9: 3 * swimPeriod, 10: 6 * swimPeriod, 17: 6 * swimPeriod} {
		w, err := joinedWorld(t.Context(), 1, members, swim2002())
		if err != nil {
			t.Fatal(err)
		}
		var suspected, failed time.Duration
		w.Observe = func(_ int, e *membership.Effect) {
			if e.Kind == membership.EffectNotice && e.Notice.Kind == membership.NoticeSwim && e.Notice.Swim.Kind == swim.EventProbeFailed {
				suspected = cmp.Or(suspected, w.Now())
			}
			if what, _ := harness.MemberEvent(w, e); what == eventbus.MemberFailed {
				failed = cmp.Or(failed, w.Now())
			}
		}
		w.PowerOff(1, time.Hour)
		w.Run(40 * swimPeriod)
		if got := failed - suspected; got != want {
			t.Errorf("among %d members, the suspicion lasts %v, want %v", members, got, want)
		}
	}
	if got := broadcast.TransmitLimit(swim2002().Swim.RetransmitMult, lossyMembers); got != 6 {
		t.Errorf("an update is sent %d times among %d members, want 6", got, lossyMembers)
	}
}

func TestOnlyThePapersValuesAreComparedWithThePaper(t *testing.T) {
	g, r := newLossyGroups(1, 1), &report.Report{}
	for _, j := range g.jobs() {
		if err := j.run(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	g.figures(r)
	got := map[string]float64{}
	for _, f := range r.Figures {
		got[f.Key] = f.Expected
	}
	want := map[string]float64{"loss_ln": 12, "loss_log10": 12, "loss_no_suspicion": 4, "loss_no_suspicion_once": 2, "loss_paper": 12, "loss_paper_no_suspicion": 4}
	if !maps.Equal(got, want) {
		t.Errorf("expected values: got %v, want %v", got, want)
	}
}
