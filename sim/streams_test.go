package sim

import (
	"math/rand/v2"
	"testing"
	"time"

	"serf/membership"
	"serf/sim/testutil"
	"serf/transport"
)

func TestHostLimitsStreamsLikeAnAgent(t *testing.T) {
	if streamsMax != transport.StreamsMax || streamsPerSourceMax != transport.StreamsPerSourceMax {
		t.Errorf("limits are %d streams, %d from one source; those of agents are %d, %d", streamsMax, streamsPerSourceMax, transport.StreamsMax, transport.StreamsPerSourceMax)
	}
	w := newWorld(t, Options{Seed: 1, Hosts: 3, Network: lan, Direct: true})
	for i := range 3 {
		testutil.Require(t, w.Start(i))
	}
	join := func(i int) (failed error) {
		failed = errTimeout
		testutil.Require(t, w.JoinThen(i, []int{0}, func(d *membership.Done) { failed = d.Err }))
		w.Run(time.Second)
		return failed
	}
	s := &w.hosts[0].open
	for range streamsPerSourceMax {
		s.admit(1)
	}
	if join(1) == nil || w.Counts().Crowded != 1 {
		t.Errorf("a source with %d open streams opened another; %d were rejected", streamsPerSourceMax, w.Counts().Crowded)
	}
	for k := s.all; k < streamsMax; k++ {
		s.admit(100 + k)
	}
	if join(2) == nil || w.Counts().Crowded != 2 {
		t.Errorf("with %d open streams, another was accepted; %d were rejected", streamsMax, w.Counts().Crowded)
	}
	s.release(1)
	if err := join(2); err != nil {
		t.Errorf("a join failed below the limit: %v", err)
	}
	if s.all != streamsMax-1 {
		t.Errorf("%d streams are open after the join, want %d", s.all, streamsMax-1)
	}
}

// However a stream ends, it must no longer count towards the limits.
func TestStreamsAreReleased(t *testing.T) {
	w := joined(t, Options{Seed: 3, Hosts: 20, Network: lan, Direct: true, Snapshots: true, Key: []byte("0123456789abcdef")})
	w.Network.Loss, w.Network.Refuse = 0.2, 0.1
	p := &Operator{World: w}
	rng := rand.New(rand.NewPCG(3, 3))
	for at := time.Duration(0); at < 3*time.Minute; at += 10 * time.Second {
		hosts := rng.Perm(20)
		for _, f := range []Fault{
			{Kind: FaultCrash, For: 5 * time.Second, Hosts: hosts[:4]},
			{Kind: FaultBlock, For: 9 * time.Second, Hosts: hosts[4:8]},
			{Kind: FaultOneWay, For: 8 * time.Second, Hosts: hosts[8:10]},
			{Kind: FaultSlow, For: 10 * time.Second, Hosts: hosts[10:12], Delay: 10 * time.Millisecond},
		} {
			w.At(at, func() { f.Apply(p) })
		}
	}
	w.Run(3*time.Minute + 10*time.Second)
	testutil.Require(t, p.Err)
	w.Network.Loss = 0
	w.Run(time.Minute)
	most := 0
	for i := range w.hosts {
		h := &w.hosts[i]
		most = max(most, h.open.all)
	}
	if most > 2 {
		t.Errorf("a host has %d open streams a minute after the last fault", most)
	}
	if c := w.Counts(); c.StreamBytes == 0 || c.Refused == 0 {
		t.Errorf("%+v", c)
	}
}
