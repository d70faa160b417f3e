package sim

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

// The estimates are compared with the sizes of all messages, sealed one by one.
func TestMeterEstimatesSealedSizes(t *testing.T) {
	w := newWorld(t, Options{Seed: 1, Hosts: 30, Network: lan, Direct: true, Metered: true})
	exact, err := newMeter()
	testutil.Require(t, err)
	var packets, streams int
	w.Observe = func(_ int, e *membership.Effect) {
		if e.Kind != membership.EffectSwim {
			return
		}
		var sealed []byte
		if wire := e.Wire; wire.Kind == swim.EffectPacket {
			sealed, err = exact.sealer.SealPacket(nil, exact.ring, wire.Batch.Body, wire.Batch.Sizes, wire.Checksum)
			packets += HeaderBytes + len(sealed)
		} else if wire.State != nil {
			sealed, err = exact.sealer.SealStream(nil, exact.ring, swim.AppendState(nil, wire.State), false)
			streams += len(sealed)
		} else if len(wire.Body) > 0 {
			sealed, err = exact.sealer.SealStream(nil, exact.ring, wire.Body, false)
			streams += len(sealed)
		}
		testutil.Require(t, err)
	}
	form(t, w)
	for k := range 100 {
		testutil.Require(t, w.Event(k%30, fmt.Sprint("e", k), []byte(strings.Repeat(fmt.Sprint(Mix(1, k)), 1+k%20))))
		w.Run(50 * time.Millisecond)
	}
	c := w.Counts()
	if math.Abs(float64(c.WireBytes)/float64(packets)-1) > 0.05 || math.Abs(float64(c.WireStreamBytes)/float64(streams)-1) > 0.05 {
		t.Errorf("estimated %d B in packets and %d B in streams, sealed %d and %d", c.WireBytes, c.WireStreamBytes, packets, streams)
	}
}

func TestUplinkQueuesAndDrops(t *testing.T) {
	const rate = 8e6 // a byte per microsecond
	var u uplink
	if took := u.stream(0, 1_000_000, rate); took != time.Second {
		t.Errorf("a megabyte takes %v, want 1s", took)
	}
	sent := 0
	count := testutil.LoopLimit(t, 100_000)
	for wait, ok := u.packet(0, 1000, rate); ok; wait, ok = u.packet(0, 1000, rate) {
		count()
		sent++
		if wait != time.Duration(sent)*time.Millisecond {
			t.Fatalf("packet %d takes %v", sent, wait)
		}
	}
	if sent != 201 {
		t.Errorf("%d packets were accepted, want one in transit and 200 in the queue", sent)
	}
	if took := u.stream(0, 2000, rate); took != 1203*time.Millisecond {
		t.Errorf("a second state takes %v, want 1.203s: it waits for the first and for the packets", took)
	}
}
