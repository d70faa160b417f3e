package sim

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
	"serf/swim"
)

func TestBlockedHostSendsAfterTheBlock(t *testing.T) {
	w := joined(t, Options{Seed: 91, Hosts: 5, Network: lan, Direct: true})
	w.Run(time.Minute)
	before := w.hosts[2].cluster.Stats().Swim
	w.Block(2, 10*time.Second)
	testutil.Require(t, w.Event(2, "deploy", nil)) // a blocked member still accepts commands
	w.Run(9900 * time.Millisecond)
	if w.Heard(2, "deploy") != 1 {
		t.Error("the application of the blocked member did not receive its own event")
	}
	for _, i := range []int{0, 1, 3, 4} {
		if w.Heard(i, "deploy") > 0 {
			t.Errorf("host %d received the event during the block", i)
		}
	}
	s := w.hosts[2].cluster.Stats().Swim
	if got := s.Probes - before.Probes; got > 1 {
		t.Errorf("%d probes started, want the first to wait until its ping is sent", got)
	}
	if len(w.hosts[2].outbox) == 0 {
		t.Error("no message is queued during the block")
	}
	w.Run(2 * time.Second)
	receivedByAll(t, w, "deploy")
	if len(w.hosts[2].outbox) > 0 || w.hosts[2].inbox.blocked > w.clock.now {
		t.Error("the block has not ended")
	}
}

func TestBlockedHostQueuesInputsInOrder(t *testing.T) {
	w := joined(t, Options{Seed: 92, Hosts: 4, Network: lan, Direct: true})
	w.Block(1, 10*time.Second)
	var order []int
	for k := range 5 {
		w.At(time.Duration(k)*time.Second, func() { w.hosts[1].arriving(func() { order = append(order, k) }) })
	}
	w.Run(9 * time.Second)
	if len(order) > 0 || w.hosts[1].inbox.arrived < 5 {
		t.Errorf("handled %v during the block, %d inputs are queued", order, w.hosts[1].inbox.arrived)
	}
	w.Run(time.Second + time.Millisecond)
	if fmt.Sprint(order) != "[0 1 2 3 4]" {
		t.Errorf("handled in the order %v", order)
	}
}

func TestTimersOfBlockedHostFire(t *testing.T) {
	w := joined(t, Options{Seed: 93, Hosts: 4, Network: lan, Direct: true})
	w.Run(30 * time.Second)
	suspect := swim.AppendSuspect(nil, &swim.SuspectMessage{Incarnation: 99, Node: []byte("n00003"), From: []byte("n00000")})
	forge(t, w, 1, 0, suspect)
	w.Block(1, time.Minute)
	w.Run(59 * time.Second)
	if got := statusOf(w, 1, 3); got != eventbus.StatusFailed {
		t.Errorf("after a minute, a suspect is %v in the table of the blocked member", got)
	}
	agree(t, w, "after the block", 30*time.Second)
}

func TestBlocksAndFreezesCanOverlap(t *testing.T) {
	w := joined(t, Options{Seed: 94, Hosts: 6, Network: lan, Direct: true})
	w.Slow(1, 15*time.Millisecond)
	for k := range 5 {
		w.At(time.Duration(k)*7*time.Second, func() { w.Block(1, 5*time.Second); w.Block(2, 6*time.Second) })
		w.At(time.Duration(k)*7*time.Second+2*time.Second, func() { w.Freeze(2, 2*time.Second); w.Block(1, time.Second) })
	}
	w.Run(40 * time.Second)
	w.Slow(1, 0)
	w.Run(time.Second)
	agree(t, w, "after blocks, slowness and freezes", 30*time.Second)
	for i := range w.hosts {
		h := &w.hosts[i]
		if len(h.outbox) > 0 || len(h.inbox.waiting) > 0 {
			t.Errorf("host %d: %d outputs and %d inputs are still queued", i, len(h.outbox), len(h.inbox.waiting))
		}
	}
}

func TestCrashEndsBlock(t *testing.T) {
	w := joined(t, Options{Seed: 95, Hosts: 4, Network: lan, Direct: true})
	w.Block(1, 20*time.Second)
	w.Run(5 * time.Second)
	w.Crash(1)
	w.Block(1, time.Hour) // no effect on a host that is down
	testutil.Require(t, w.Start(1))
	testutil.Require(t, w.Join(1, 0))
	agree(t, w, "after the restart", 10*time.Second)
	if w.hosts[1].inbox.blocked > w.clock.now {
		t.Error("the restarted host is blocked")
	}
}

func TestBlocksAreDeterministic(t *testing.T) {
	run := func(processors int, direct bool) string {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(processors))
		w := joined(t, Options{Seed: 96, Hosts: 12, Network: lan, Direct: direct, Key: []byte("0123456789abcdef")})
		for k := range 4 {
			w.At(time.Duration(k)*12*time.Second, func() {
				for i := range 3 {
					w.Block(k+i, 9*time.Second)
				}
			})
		}
		w.Run(time.Minute)
		return w.Hash()
	}
	first := run(1, true)
	for _, again := range []struct {
		processors int
		direct     bool
	}{{1, false}, {2, true}, {2, false}} {
		if got := run(again.processors, again.direct); got != first {
			t.Errorf("%d processors, direct %v: %s, want %s", again.processors, again.direct, got, first)
		}
	}
}

func TestPaceDelaysPacketsButNotTimers(t *testing.T) {
	w := joined(t, Options{Seed: 97, Hosts: 4, Network: lan, Direct: true})
	w.Pace(1, time.Second)
	handled := 0
	begin := w.hosts[1].inbox.arrived
	for range 5 {
		w.hosts[1].arriving(func() { handled++ })
	}
	before := w.hosts[1].cluster.Stats().Swim
	w.Run(2500 * time.Millisecond)
	if handled > 3 {
		t.Errorf("%d packets were handled in 2.5 s, want one per second", handled)
	}
	if s := w.hosts[1].cluster.Stats().Swim; s.Probes == before.Probes {
		t.Error("no probe started meanwhile")
	}
	w.Pace(1, 0)
	w.Run(3 * time.Second)
	if handled != 5 || w.hosts[1].inbox.arrived > begin {
		t.Errorf("%d of 5 packets were handled in the end, %d inputs are queued", handled, w.hosts[1].inbox.arrived)
	}
}
