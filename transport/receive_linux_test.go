package transport

import (
	"testing"
	"time"

	"serf/sim/testutil"
)

// The kernel begins to note the time of arrival a moment after the first socket has asked for it.
func TestPacketKnowsItsTimeInTheSocket(t *testing.T) {
	const pause = 20 * time.Millisecond
	a, b := listen(t, Config{Bind: loopbacks["ipv4"]}), listen(t, Config{Bind: loopbacks["ipv4"]})
	var waited time.Duration
	for count := testutil.LoopLimit(t, 100); waited < pause; count() {
		start := time.Now()
		_, err := a.WriteBatch([]Outgoing{{To: b.LocalAddr(), Data: []byte("x")}})
		testutil.Require(t, err)
		time.Sleep(pause)
		waited = readN(t, b, 1)[0].Waited
		if most := time.Since(start) + time.Millisecond; waited > most {
			t.Fatalf("waited %v, want at most %v", waited, most)
		}
	}
}
