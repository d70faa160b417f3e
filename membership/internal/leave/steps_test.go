package leave_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/spread"
	"serf/sim/testutil"
)

// A member that leaves must get out even if nothing that it sends is gossiped. Each step therefore
// logs a warning after its timeout, and the next step begins.
func TestEachStepOfALeaveEndsByItselfOrAfterItsTimeout(t *testing.T) {
	const sec, request = time.Second, 7
	for _, tt := range []struct {
		name    string
		members int
		joining bool
		during  func(scene)

		timeouts []time.Duration // when a step logs its timeout
		departs  time.Duration   // when the failure detector is told to leave
		done     time.Duration   // when the caller gets the result
		unsent   bool            // a user event is logged as not sent
	}{
		{
			name: "intent is gossiped", members: 2,
			during:  func(s scene) { s.run(time.Second); s.gossip(nil); s.run(time.Second); s.l.OnLeft(s.Now) },
			departs: 1 * sec, done: 3 * sec,
		},
		{
			name: "intent is never gossiped", members: 2,
			during:   func(scene) {},
			timeouts: []time.Duration{5 * sec, 10 * sec}, departs: 5 * sec, done: 11 * sec,
		},
		{
			name: "intent is dropped", members: 2,
			during:   func(s scene) { s.gossip(errors.New("dropped")); s.l.OnLeft(s.Now) },
			timeouts: []time.Duration{0}, departs: 0, done: 1 * sec,
		},
		{
			name: "only another broadcast is sent", members: 2,
			during:   func(s scene) { s.l.OnIntentSent(s.Now, 99, nil); s.l.OnLeft(s.Now) },
			timeouts: []time.Duration{5 * sec, 10 * sec}, departs: 5 * sec, done: 11 * sec,
		},
		{
			name: "intent is gossiped too late", members: 2,
			during:   func(s scene) { s.run(6 * time.Second); s.gossip(nil) },
			timeouts: []time.Duration{5 * sec, 10 * sec}, departs: 5 * sec, done: 11 * sec,
		},
		{
			name: "join ends meanwhile", members: 2, joining: true,
			during:   func(s scene) { s.run(time.Second); s.l.OnJoined(s.Now) },
			timeouts: []time.Duration{5 * sec, 10 * sec}, departs: 5 * sec, done: 11 * sec,
		},
		{
			name: "alone", members: 1,
			during:  func(s scene) { s.run(0); s.l.OnLeft(s.Now) },
			departs: 0, done: 1 * sec,
		},
		{
			name: "alone and joining", members: 1, joining: true,
			during:   func(s scene) { s.l.OnJoined(s.Now) },
			timeouts: []time.Duration{5100 * ms}, departs: 100 * ms, done: 6100 * ms,
		},
		{
			name: "joined in time", members: 1, joining: true,
			during:   func(s scene) { s.run(50 * ms); s.Join(1, 1); s.l.OnJoined(s.Now) },
			timeouts: []time.Duration{5050 * ms, 10050 * ms}, departs: 5050 * ms, done: 11050 * ms,
		},
		{
			name: "joined later", members: 1, joining: true,
			during:   func(s scene) { s.run(time.Second); s.Join(1, 1); s.l.OnJoined(s.Now) },
			timeouts: []time.Duration{5100 * ms}, departs: 100 * ms, done: 6100 * ms,
		},
		{
			name: "event is sent", members: 2,
			during: func(s scene) {
				s.Events.OnLeaveEchoed()
				s.sendEvent()
				s.gossip(nil)
				s.run(250 * ms)
				s.Gossiped(spread.Events)
				s.Gossip.NextSent()
			},
			timeouts: []time.Duration{5300 * ms}, departs: 300 * ms, done: 6300 * ms,
		},
		{
			name: "event is not sent", members: 2,
			during:   func(s scene) { s.sendEvent(); s.run(30 * ms); s.gossip(nil) },
			timeouts: []time.Duration{10 * sec}, departs: 5 * sec, done: 11 * sec, unsent: true,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newScene(tt.members)
			s.l.Start(s.Now, request, tt.joining)
			tt.during(s)
			s.run(time.Minute)
			s.wantTimes(t, "log timeout", tt.timeouts...)
			s.wantTimes(t, "leave", tt.departs)
			s.wantTimes(t, fmt.Sprint("done ", request), tt.done)
			testutil.Want(t, "unsent events", len(s.Times("log unsent")) == 1, tt.unsent)

			s.Did()
			s.l.Stop()
			testutil.Want(t, "state", s.Env.State(), env.Left)
			testutil.Want(t, "in progress", s.l.InProgress(), false)
			testutil.Want(t, "effects of the stop", s.Did(), "")
		})
	}
}

func TestLeaveDoesNotWaitForAnIntentThatIsTooLong(t *testing.T) {
	for members, want := range map[int]time.Duration{2: 0, 1: 100 * ms} {
		s := newScene(members, func(c *env.Settings) { c.MessageMax = 8 })
		s.l.Start(s.Now, 7, true)
		if members == 1 {
			s.Join(1, 1)
			s.l.OnJoined(s.Now)
		}
		s.run(time.Minute)
		s.wantTimes(t, "leave", want)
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

func TestLeaveAfterALongRunStillWaitsForItsEvents(t *testing.T) {
	s := newScene(2)
	s.Wait(time.Hour)
	s.sendEvent()
	s.l.Start(s.Now, 7, false)
	s.gossip(nil)
	s.run(time.Minute)
	s.wantTimes(t, "leave", time.Hour+5*time.Second)
}
