package delivery_test

import (
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/spread"
	"serf/sim/testutil"
)

func TestStartupBufferEndsAtItsDeadline(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.EventHold = time.Second })
	testutil.Want(t, "deadline while empty", p.Events.Deadline(), env.Never)
	b := message(5, "a", false)
	p.Events.OnMessage(p.Now, b, 0)
	clear(b)
	p.Events.OnMessage(p.Now, []byte{3}, 0)
	testutil.Want(t, "buffered: counters", p.Counted(), "Held×2")
	testutil.Want(t, "buffered: effects", p.Did(), "")
	testutil.Want(t, "buffered: Time", p.Events.Time(), 6)
	testutil.Want(t, "buffered: Deadline", p.Events.Deadline(), int64(time.Second))
	p.Wait(time.Second)
	p.Events.OnMessage(p.Now, message(6, "b", false), 0)
	testutil.Want(t, "at the deadline: counters", p.Counted(), "MessageMalformed")
	testutil.Want(t, "at the deadline: effects", p.Did(), "user a, log dropped, user b")
}

func TestStartupBufferForwardsOnlyRecentEvents(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.EventHold = time.Minute })
	p.Events.OnMessage(p.Now, message(1, "old", false), 0)
	p.Wait(2 * time.Second)
	p.Events.OnMessage(p.Now, message(2, "new", false), 0)
	p.Events.ReleaseStartupBuffer(p.Now)
	testutil.Want(t, "delivered", p.Did(), "user old, user new")
	testutil.Want(t, "forwarded", p.Gossip.Len(spread.Events), 1)
}

func TestStartupBufferIsBoundedAndEndsWithItsRelease(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.EventHold = time.Minute })
	m := message(1, "a", false)
	for range 8193 {
		p.Events.OnMessage(p.Now, m, 0)
	}
	testutil.Want(t, "full: counters", p.Counted(), "Held×8192 HeldDropped")
	testutil.Want(t, "full: effects", p.Did(), "log dropped")
	p.Events.ReleaseStartupBuffer(p.Now)
	p.Events.OnMessage(p.Now, message(2, "b", false), 0)
	testutil.Want(t, "released", p.Did(), "user a, user b")
}
