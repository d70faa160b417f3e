package leave_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/leave"
	"serf/membership/internal/parttest"
	"serf/membership/internal/spread"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
)

const ms = time.Millisecond

type scene struct {
	*parttest.Parts
	l *leave.Leaver
}

func newScene(members int, changes ...func(*env.Settings)) scene {
	p := parttest.New(members, changes...)
	l := leave.New(&p.Settings, &p.Env, &p.Node, &p.Table, &p.Gossip, &p.Events)
	return scene{p, &l}
}

func (s scene) run(d time.Duration) {
	s.Run(d, func() int64 {
		s.l.FireLingering(s.Now)
		s.l.Fire(s.Now)
		s.l.Arm(s.At())
		return s.l.Deadline()
	})
}

// gossip sends the queued intents, and returns their number.
func (s scene) gossip(err error) int {
	n := len(s.Gossiped(spread.Intents))
	for f, ok := s.Gossip.NextSent(); ok; f, ok = s.Gossip.NextSent() {
		s.l.OnIntentSent(s.Now, f.ID, err)
	}
	s.run(0)
	return n
}

func (s scene) sendEvent() {
	s.Events.Accept(eventbus.PendingEvent{Name: "e"})
	s.Events.SendPending(s.Now)
}

func TestEachStepOfALeaveEndsByItselfOrAfterItsTimeout(t *testing.T) {
	for _, tt := range []struct {
		what    string
		members int
		joining bool
		during  func(scene)
		want    string // times of the warnings, the departure and the result
	}{
		{"gossiped", 2, false, func(s scene) { s.run(time.Second); s.gossip(nil); s.run(time.Second); s.l.OnLeft(s.Now) }, "[] [1s] [3s]"},
		{"not gossiped", 2, false, func(scene) {}, "[5s 10s] [5s] [11s]"},
		{"intent dropped", 2, false, func(s scene) { s.gossip(errors.New("dropped")); s.l.OnLeft(s.Now) }, "[0s] [0s] [1s]"},
		{"other broadcast", 2, false, func(s scene) { s.l.OnIntentSent(s.Now, 99, nil); s.l.OnLeft(s.Now) }, "[5s 10s] [5s] [11s]"},
		{"intent gossiped too late", 2, false, func(s scene) { s.run(6 * time.Second); s.gossip(nil) }, "[5s 10s] [5s] [11s]"},
		{"join ends meanwhile", 2, true, func(s scene) { s.run(time.Second); s.l.OnJoined(s.Now) }, "[5s 10s] [5s] [11s]"},
		{"alone", 1, false, func(s scene) { s.run(0); s.l.OnLeft(s.Now) }, "[] [0s] [1s]"},
		{"alone and joining", 1, true, func(s scene) { s.l.OnJoined(s.Now) }, "[5.1s] [100ms] [6.1s]"},
		{"joined in time", 1, true, func(s scene) { s.run(50 * ms); s.Join(1, 1); s.l.OnJoined(s.Now) }, "[5.05s 10.05s] [5.05s] [11.05s]"},
		{"joined later", 1, true, func(s scene) { s.run(time.Second); s.Join(1, 1); s.l.OnJoined(s.Now) }, "[5.1s] [100ms] [6.1s]"},
		{"event is sent", 2, false, func(s scene) {
			s.sendEvent()
			s.gossip(nil)
			s.run(250 * ms)
			s.Gossiped(spread.Events)
			s.Gossip.NextSent()
		}, "[5.3s] [300ms] [6.3s]"},
		{"event is not sent", 2, false, func(s scene) { s.sendEvent(); s.run(30 * ms); s.gossip(nil) }, "[10s] [5s] [11s]"},
	} {
		s := newScene(tt.members)
		s.l.Start(s.Now, 7, tt.joining)
		tt.during(s)
		s.run(time.Minute)
		testutil.Want(t, tt.what, fmt.Sprint(s.Times("log timeout"), s.Times("leave"), s.Times("done 7")), tt.want)
		testutil.Want(t, tt.what+": unsent events", len(s.Times("log unsent")) == 1, tt.what == "event is not sent")
		s.Did()
		s.l.Stop()
		testutil.Want(t, tt.what+": end", fmt.Sprint(s.Env.State() == env.Left, s.l.InProgress(), s.Did()), "true false")
	}
}

func TestLeaveDoesNotWaitForAnIntentThatIsTooLong(t *testing.T) {
	for members, want := range map[int]string{2: "[0s]", 1: "[100ms]"} {
		s := newScene(members, func(c *env.Settings) { c.MessageMax = 8 })
		s.l.Start(s.Now, 7, true)
		if members == 1 {
			s.Join(1, 1)
			s.l.OnJoined(s.Now)
		}
		s.run(time.Minute)
		testutil.Want(t, fmt.Sprint("departure with ", members, " members"), fmt.Sprint(s.Times("leave")), want)
	}
}

func TestOnlyALeavingMemberAnnouncesItsLeaveAfterAJoin(t *testing.T) {
	s := newScene(2)
	s.l.OnJoined(s.Now)
	testutil.Want(t, "intents", s.gossip(nil), 0)
	s.l.Start(s.Now, 7, false)
	s.l.Stop()
	s.run(time.Minute)
	testutil.Want(t, "after the stop", s.Did(), "done 7: membership: shut down")
}

func TestLeaveReportsEventsThatOthersMayLack(t *testing.T) {
	for what, want := range map[string]string{"alive": "EventLost", "failed": "EventLost", "left": ""} {
		s := newScene(2, func(c *env.Settings) { c.CoalescePeriod, c.QuiescentPeriod = time.Hour, time.Hour })
		s.sendEvent()
		s.Gossiped(spread.Events)
		s.Gossip.NextSent()
		if what != "alive" {
			s.Depart(1, what == "left")
		}
		s.Forget()
		s.Events.PushMember(s.Now, eventbus.Change{Type: eventbus.MemberUpdate, Member: s.Table.Member("m1")})
		s.l.Start(s.Now, 7, false)
		s.run(time.Minute)
		testutil.Want(t, "other member is "+what, s.Counted(), want)
		testutil.Want(t, "collected events are delivered", len(s.Times("member-update")), 1)
	}
}

// The agent stops when its leave has taken too long.
func TestAbortedLeaveReportsEventsThatOthersMayLack(t *testing.T) {
	for leaving, want := range map[bool]string{true: "EventLost", false: ""} {
		s := newScene(2)
		s.sendEvent()
		s.Gossiped(spread.Events)
		s.Gossip.NextSent()
		s.Forget()
		if leaving {
			s.l.Start(s.Now, 7, false)
		}
		s.l.Stop()
		testutil.Want(t, "counted", s.Counted(), want)
	}
}

func TestMembersThatStayLeavingAreReminded(t *testing.T) {
	s := newScene(21)
	s.Table.OnLeaveIntent(0, 5, "m1", false)
	s.run(time.Second)
	for i := 2; i <= 20; i++ {
		s.Table.OnLeaveIntent(s.At(), 6, parttest.Name(i), false)
	}
	s.run(6 * time.Second)
	m, _ := wire.DecodeLeave(s.Node.Sent)
	testutil.Want(t, "first reminder", fmt.Sprint(s.Times("packet"), m), "[6s] {7 m1 false}")
	s.Did()
	s.run(6 * time.Second)
	testutil.Want(t, "second reminders", len(s.Times("packet")), 16)
	s.Did()
	s.Env.SetState(env.Leaving)
	s.run(time.Minute)
	testutil.Want(t, "reminders of a leaving member", fmt.Sprint(s.Did(), s.l.Deadline() == env.Never), "true")
}
