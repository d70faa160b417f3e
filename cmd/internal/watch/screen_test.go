package watch

import (
	"testing"
	"testing/synctest"
	"time"

	"serf/sim/testutil"
)

func TestDrawsFollowUpdatesAtALimitedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := pacer{timer: time.NewTimer(time.Hour)}
		untilDraw := func() time.Duration {
			began := time.Now()
			<-p.timer.C
			p.noteDraw()
			return time.Since(began)
		}
		p.noteDraw()
		testutil.Want(t, "delay without an update", untilDraw(), idleInterval)

		testutil.Want(t, "snapshot directly after a draw is due", p.noteUpdate(true), false)
		time.Sleep(drawInterval / 2)
		p.noteUpdate(false)
		testutil.Want(t, "delay after a further update", untilDraw(), drawInterval/2)

		time.Sleep(time.Second)
		testutil.Want(t, "request is due", p.noteUpdate(false), false)
		testutil.Want(t, "its snapshot is due", p.noteUpdate(true), true)
	})
}
