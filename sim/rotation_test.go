package sim

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"

	"serf/sim/testutil"
)

// rotate replaces the key of a cluster of 100 n times while members crash and restart with their
// disks.
func rotate(t *testing.T, o Options, n int) *World {
	t.Helper()
	o.Hosts, o.Network, o.Snapshots, o.Key = 100, lan, true, []byte("0123456789abcdef")
	o.Network.Loss = 0.02
	w := joined(t, o)
	var r *Rotation
	r = NewRotation(w, rand.New(rand.NewPCG(o.Seed, 99)), o.Key, func() {
		if r.Finished < n {
			r.Begin()
		}
	})
	r.Begin()
	var churn func()
	churn = func() {
		if r.Finished < n {
			i := r.rng.IntN(o.Hosts)
			if w.View(i) != nil {
				w.Crash(i)
				w.At(time.Second+time.Duration(r.rng.Int64N(int64(4*time.Second))), func() {
					testutil.Require(t, w.Start(i))
					testutil.Require(t, w.Join(i, (i+1)%o.Hosts))
				})
			}
			w.At(time.Duration(r.rng.Int64N(int64(20*time.Second))), churn)
		}
	}
	churn()
	if !w.RunUntil(time.Duration(n)*2*time.Minute, 100*time.Millisecond, func() bool { return r.Finished >= n }) {
		t.Fatalf("%d of %d rotations in %v, %d retries", r.Finished, n, w.Now(), r.Retries)
	}
	t.Logf("%d rotations in %v, %d retries, %+v", r.Finished, w.Now(), r.Retries, w.Counts())
	agree(t, w, "after the rotations", 2*time.Minute)
	for i := range o.Hosts {
		if keys := w.hosts[i].keys; !bytes.Equal(keys[0], w.hosts[0].keys[0]) {
			t.Fatalf("host %d encrypts with %x, host 0 with %x", i, keys[0], w.hosts[0].keys[0])
		}
	}
	return w
}

func TestRotationsDuringChurnLeaveOnePrimaryKey(t *testing.T) {
	rotate(t, Options{Seed: 51, Direct: true}, 10)
}

func TestRotationCountsAStepWhoseMemberHasRestarted(t *testing.T) {
	o := Options{Seed: 1, Hosts: 3, Network: lan, Direct: true, Key: []byte("0123456789abcdef")}
	w := joined(t, o)
	r := NewRotation(w, rand.New(rand.NewPCG(o.Seed, 99)), o.Key, func() {})
	r.Begin()
	w.Run(time.Microsecond) // the first step has begun, but no response has arrived
	for i := range o.Hosts {
		w.Crash(i)
	}
	form(t, w)
	w.Run(2 * time.Minute)
	testutil.Want(t, "rotations", r.Finished, 1)
	testutil.Want(t, "repeated steps", r.Retries, 1)
}
