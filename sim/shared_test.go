package sim

import (
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
)

// populated takes a cluster made by Populate through a crash, a restart, a leave and a change of
// tags. It returns the hash of the run and the stats of the members.
func populated(t *testing.T, o Options) (hash, counted string) {
	t.Helper()
	w := newWorld(t, o)
	testutil.Require(t, w.Populate())
	if err := w.Converged(); err != nil {
		t.Fatalf("at the start: %v", err)
	}
	w.Run(10 * time.Second)
	w.Crash(3)
	w.Run(5 * time.Second)
	testutil.Require(t, w.SetTags(5, map[string]string{"role": "db"}))
	agree(t, w, "after a crash and a change of tags", time.Minute)
	testutil.Require(t, w.Start(3))
	testutil.Require(t, w.Join(3, 4))
	testutil.Require(t, w.Leave(7))
	w.Run(20 * time.Second)
	w.Crash(7)
	testutil.Require(t, w.Event(9, "deploy", []byte("now")))
	w.Run(40 * time.Second) // long enough for push/pulls
	agree(t, w, "after a restart and a leave", time.Minute)
	for i := range w.hosts {
		h := &w.hosts[i]
		if h.up {
			counted += fmt.Sprintf("%+v\n", h.cluster.Stats())
		}
	}
	return w.Hash(), counted
}

func TestSharingChangesNothing(t *testing.T) {
	o := Options{Seed: 5, Hosts: 40, Network: lan, Direct: true, Shared: true}
	want, wantCounted := populated(t, o)
	o.apart = true
	got, gotCounted := populated(t, o)
	if got != want {
		t.Errorf("hash %s with shared data, want %s as without", want, got)
	}
	if gotCounted != wantCounted {
		t.Errorf("stats with shared data:\n%s\nwithout:\n%s", wantCounted, gotCounted)
	}
	o.Seed = 6
	if other, _ := populated(t, o); other == want {
		t.Error("another seed gave the same run")
	}
}

func TestPopulateRequiresShared(t *testing.T) {
	w := newWorld(t, Options{Seed: 1, Hosts: 3, Direct: true})
	if w.Populate() == nil {
		t.Error("Populate succeeded without Options.Shared")
	}
}

// The push/pulls of 200 members must be spread over their interval of two minutes, not concentrated
// in its first half.
func TestPopulationSpreadsItsPushPulls(t *testing.T) {
	w := newWorld(t, Options{Seed: 1, Hosts: 200, Network: lan, Direct: true, Shared: true})
	testutil.Require(t, w.Populate())
	started := func() (n uint64) {
		for i := range w.hosts {
			s := w.hosts[i].cluster.Stats().Swim
			n += s.PushPulls + s.PushPullsSkipped
		}
		return n
	}
	w.Run(time.Minute)
	if n := started(); n < 70 || n > 130 {
		t.Errorf("%d push/pulls in the first minute, want about 100", n)
	}
	w.Run(time.Minute)
	if n := started(); n < 190 || n > 210 {
		t.Errorf("%d push/pulls in two minutes, want 200", n)
	}
}

// With a list for each member, the test for agreement would take a time and memory that grow with
// the square of the cluster size.
func TestMembersThatAgreeShareOneList(t *testing.T) {
	w := newWorld(t, Options{Seed: 1, Hosts: 40, Network: lan, Direct: true, Shared: true})
	testutil.Require(t, w.Populate())
	w.Crash(3)
	testutil.Require(t, w.SetTags(5, map[string]string{"role": "db"}))
	testutil.Require(t, w.Leave(7))
	agree(t, w, "after a crash, a change of tags and a leave", time.Minute)
	lists := make(map[any]bool)
	for _, i := range w.Others([]int{3, 7}) {
		lists[&w.View(i).Members[0]] = true
	}
	testutil.Want(t, "different lists", len(lists), 1)
}
