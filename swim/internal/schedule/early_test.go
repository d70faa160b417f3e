package schedule_test

import (
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
)

// earlyPushPulls runs the schedule, and returns the longest delay of each early push/pull in
// seconds.
func earlyPushPulls(t *testing.T, p *parttest.Parts) []float64 {
	var limits []float64
	for count := testutil.LoopLimit(t, 1000); ; count() {
		p.Schedule.ArmNext()
		p.Schedule.Expedite()
		delay := time.Duration(p.Env.Timers.At(timer.PushPull) - p.Env.Now())
		if !p.Schedule.Start() || delay > 20*time.Second {
			return limits
		}
		limit := 0.5
		for limit < delay.Seconds() {
			limit *= 2
		}
		limits = append(limits, limit)
	}
}

func TestMergeIsFollowedByEarlyPushPullsIfASideHasLearned(t *testing.T) {
	listed := func(p *parttest.Parts, alive int) []table.MemberState {
		members := append([]table.MemberState(nil), p.Table.View().Members...)
		for i := alive; i < len(members); i++ {
			members[i].Status = table.Dead
		}
		return members
	}
	for _, tt := range []struct {
		what           string
		members        uint32
		established    bool
		after          time.Duration
		learned, alive int
		limits         []float64
	}{
		{"initial, nothing new", 4, false, 0, 0, 4, nil},
		{"initial, learned", 4, false, 0, 1, 4, []float64{0.5, 0.5, 2}},
		{"initial, the peer has learned", 4, false, 0, 0, 3, []float64{0.5, 0.5, 2}},
		{"later, the peer has learned", 4, false, 10 * time.Second, 0, 3, nil},
		{"later, learned", 4, false, 10 * time.Second, 1, 4, []float64{2, 2}},
		{"established, learned", 4, true, 0, 1, 4, []float64{2, 2}},
		{"established but alone", 1, true, 0, 1, 1, []float64{0.5, 0.5, 2}},
		{"later, learned in a larger cluster", 40, false, 10 * time.Second, 1, 40, []float64{4, 4}},
	} {
		p := parttest.New(tt.members, func(c *parttest.Config) { c.Schedule.Established = tt.established })
		p.Schedule.BeforeMerge(p.Env.Now())
		p.Wait(tt.after)
		p.Schedule.BeforeMerge(p.Env.Now())
		requested := p.Schedule.AfterMerge(p.Env.Now(), tt.learned, listed(p, tt.alive))
		testutil.WantList(t, tt.what, earlyPushPulls(t, p), tt.limits...)
		testutil.Want(t, tt.what+": requested", requested, len(tt.limits) > 0)
	}
}

func TestInitialSyncEndsWithFewChangesInALargeCluster(t *testing.T) {
	p := parttest.New(600)
	all := p.Table.View().Members
	p.Schedule.BeforeMerge(0)
	p.Schedule.AfterMerge(0, 3, append(all, all...)) // a peer that knows more takes nothing away
	testutil.Want(t, "more while others are due", p.Schedule.AfterMerge(0, 1, all), false)
	testutil.Want(t, "quiet", p.Schedule.IsQuiet(0, 600), true)
	testutil.WantList(t, "early push/pulls", earlyPushPulls(t, p)[:2], 0.5, 0.5)
	testutil.Want(t, "more afterwards", p.Schedule.AfterMerge(0, 1, all), true)
	testutil.Want(t, "quiet afterwards", p.Schedule.IsQuiet(0, 600), false)
}

func TestEachMergeWithNewMembersRenewsTheEarlyPushPulls(t *testing.T) {
	p := parttest.New(4, func(c *parttest.Config) { c.Schedule.Established = true })
	p.Schedule.AfterMerge(0, 1, nil)
	p.Schedule.Start()
	p.Schedule.AfterMerge(0, 1, nil)
	testutil.WantList(t, "early push/pulls", earlyPushPulls(t, p), 2, 2)
}

func TestRequestsDoNotAddUpOrDelayAPushPull(t *testing.T) {
	p := parttest.New(4)
	p.Schedule.Request(3)
	p.Schedule.Request(1)
	testutil.WantList(t, "early push/pulls", earlyPushPulls(t, p), 2, 2, 2)
	p.Env.Timers.Arm(timer.PushPull, 5)
	p.Schedule.Request(1)
	testutil.Want(t, "push/pull that is nearly due", p.Env.Timers.At(timer.PushPull), 5)

	p = parttest.New(4, func(c *parttest.Config) { c.Schedule.Interval = 0 })
	p.Schedule.Arm()
	p.Schedule.Request(1)
	testutil.Want(t, "disabled push/pulls", p.Env.Timers.Due(), timer.Never)
}

func TestUnknownSendersCountOncePerPeriodOrJoin(t *testing.T) {
	s := &parttest.New(4).Schedule
	testutil.Want(t, "first sender", s.NoteUnknownSender(0), true)
	testutil.Want(t, "in the same period", s.NoteUnknownSender(1), false)
	testutil.Want(t, "in the next period", s.NoteUnknownSender(s.Period()), true)
	s.NoteJoin(s.Period())
	testutil.Want(t, "after a join", s.NoteUnknownSender(s.Period()), true)
}

func TestEachAckSelectsAPeerAndHasItsOwnDigest(t *testing.T) {
	p := parttest.New(3)
	s := &p.Schedule
	s.NoteAck(0, 1, p.Table.InfoOf(1), true)
	s.NoteEqual()
	_, skip := s.TakePeer(0)
	testutil.Want(t, "skipped after an equal digest", skip, true)
	s.NoteAck(0, 2, p.Table.InfoOf(2), true)
	peer, skip := s.TakePeer(0)
	testutil.Want(t, "peer after the next ack", peer, p.Table.InfoOf(2))
	testutil.Want(t, "skipped after the next ack", skip, false)
	s.ForgetAck()
	testutil.Want(t, "identified after a busy ack", s.Identified(0), nil)
}

func TestMemberThatWasAloneAgainRepeatsItsInitialSync(t *testing.T) {
	p := parttest.New(2)
	for _, status := range []table.Status{table.Alive, table.Dead} {
		p.Table.SetStatus(1, status, 1)
		p.Schedule.BeforeMerge(p.Env.Now())
		testutil.Want(t, "quiet", p.Schedule.IsQuiet(p.Env.Now(), 100), true)
		p.Wait(time.Minute)
	}
}

func TestOnTimeHasNoInitialSyncAndNoEarlyPushPulls(t *testing.T) {
	p := parttest.New(100, func(c *parttest.Config) { c.Schedule.OnTime = true })
	p.Schedule.BeforeMerge(0)
	testutil.Want(t, "quiet", p.Schedule.IsQuiet(0, 100), false)
	testutil.Want(t, "requested by a merge", p.Schedule.AfterMerge(0, 99, nil), false)
	testutil.Want(t, "requested by an unknown sender", p.Schedule.NoteUnknownSender(0), false)
	p.Schedule.Request(3)
	testutil.WantList(t, "early push/pulls", earlyPushPulls(t, p))
}
