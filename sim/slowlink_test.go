package sim

import (
	"fmt"
	"testing"
	"time"

	"serf/membership"
	"serf/sim/testutil"
)

// The state of 500 events has about 1.15 Mbit, and the stream timeout is 10 s.
func TestRestartedAgentJoinsBehindASlowLink(t *testing.T) {
	for _, test := range []struct {
		seeds         int
		bitsPerSecond float64
		within        time.Duration
	}{
		{1, 384e3, 5 * time.Second},
		{1, 160e3, 10 * time.Second},
		{5, 384e3, 8 * time.Second},
		{5, 160e3, 10 * time.Second},
	} {
		t.Run(fmt.Sprint(test.seeds, " seeds, ", test.bitsPerSecond, " bit/s"), func(t *testing.T) {
			slow := test.seeds
			w := services(t, Options{Seed: 1, Hosts: slow + 1, Snapshots: true}, test.seeds, 500)
			w.Throttle(slow, test.bitsPerSecond)
			for restart := range 4 {
				w.Crash(slow)
				w.Run(time.Duration(restart) * 4 * time.Second)
				testutil.Require(t, w.Start(slow))
				testutil.Require(t, w.Join(slow, w.options.Seeds...))
				agree(t, w, fmt.Sprint("restart ", restart), test.within)
				w.Run(2 * time.Minute)
			}
		})
	}
}

// The state takes 15 s on the first link, and 38 s on the second.
func TestJoinMayTakeThreeStreamTimeouts(t *testing.T) {
	for bitsPerSecond, want := range map[float64]int{80e3: 1, 32e3: 0} {
		const slow = 1
		w := services(t, Options{Seed: 1, Hosts: slow + 1}, slow, 500)
		w.Throttle(slow, bitsPerSecond)
		w.Crash(slow)
		w.Run(time.Minute)
		testutil.Require(t, w.Start(slow))
		joined := -1
		testutil.Require(t, w.JoinThen(slow, []int{0}, func(d *membership.Done) { joined = d.Joined }))
		w.Run(31 * time.Second)
		if joined != want {
			t.Errorf("%v bit/s: joined %d members, want %d", bitsPerSecond, joined, want)
		}
	}
}

// The link carries one state in 7.6 s, so that two concurrent transfers would time out.
func TestJoinOfSeveralSeedsSucceedsBehindASlowLink(t *testing.T) {
	for _, commands := range [][][]int{{{0, 1}}, {{0, 1, 2}}, {{0}, {1}, {2}}} {
		const slow = 3
		w := services(t, Options{Seed: 1, Hosts: slow + 1}, slow, 500)
		w.Network.LatencyMin, w.Network.LatencyMax = 10*time.Millisecond, 15*time.Millisecond
		w.Throttle(slow, 160e3)
		w.Crash(slow)
		w.Run(time.Minute)
		testutil.Require(t, w.Start(slow))
		joined := 0
		for _, seeds := range commands {
			testutil.Require(t, w.JoinThen(slow, seeds, func(d *membership.Done) { joined += d.Joined }))
		}
		agree(t, w, fmt.Sprint(commands), 9*time.Second)
		if !w.RunUntil(30*time.Second, time.Second, func() bool { return joined > 0 }) {
			t.Errorf("%v: the join has failed", commands)
		}
	}
}

// A periodic push/pull with the target of the last probe would share the link with the join.
func TestPeersSendNoStateToAJoiningMember(t *testing.T) {
	const slow = 2
	w := services(t, Options{Seed: 1, Hosts: slow + 1}, slow, 500)
	w.Throttle(slow, 160e3)
	for restart := range 8 {
		w.Crash(slow)
		w.Run(time.Minute + time.Duration(restart)*4*time.Second)
		testutil.Require(t, w.Start(slow))
		testutil.Require(t, w.Join(slow, 0))
		agree(t, w, fmt.Sprint("restart ", restart), 9*time.Second)
		w.Run(time.Minute)
	}
}

func TestStreamsShareASlowLinkWithPackets(t *testing.T) {
	w := newWorld(t, Options{Hosts: 2})
	testutil.Require(t, w.Start(0))
	w.hosts[0].dialled[2] = 0
	w.Throttle(1, 8e3*segmentBytes/10) // a segment in 10 ms
	const streams, segments = 30, 100
	var ends []time.Duration
	for range streams {
		w.throttleStream(0, 1, segments*segmentBytes, caller{&w.hosts[0], 1, 2, 0, nil}, func(bool) { ends = append(ends, w.Now()) })
	}
	var in, out fate
	w.throttlePacket(0, 1, 100, &in)
	w.throttlePacket(1, 0, 100, &out)
	if !in.lost || out.lost {
		t.Errorf("lost in the direction of the streams: %v, in the other one: %v", in.lost, out.lost)
	}
	w.Run(time.Minute)
	if all := streams * segments * 10 * time.Millisecond; len(ends) != streams || ends[0] < all*9/10 || ends[streams-1] > all*11/10 {
		t.Errorf("the streams have ended at %v, want about %v", ends, all)
	}
}
