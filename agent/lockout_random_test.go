package agent

import (
	"context"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"serf/agent/shared/access"
	"serf/agent/shared/runlink"
	"serf/eventbus"
	"serf/sim/testutil"
)

var (
	lockOutSeed    = flag.Uint64("lockout.seed", 1, "first seed of TestRandomLockOuts")
	lockOutSeeds   = flag.Uint64("lockout.seeds", 12, "number of seeds of TestRandomLockOuts")
	lockOutMembers = flag.Int("lockout.members", 12, "size of the largest cluster of TestRandomLockOuts, up to 200")
)

// TestRandomLockOuts locks out agents that keep listing, installing and rotating keys. It draws the
// cluster, its packet loss, a full disk, members without a keyring file, a silent member that
// expects the key, the operator's mistakes, restarts, and other work in progress. A seed fixes these
// choices, but not the order in which goroutines run.
func TestRandomLockOuts(t *testing.T) {
	for seed := *lockOutSeed; seed < *lockOutSeed+*lockOutSeeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			withWorld(t, func(t *testing.T, w *world) {
				ctx, stop := context.WithCancel(t.Context())
				x := &lockOutTrial{world: w, ctx: ctx, dice: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir()}
				defer x.background.Wait()
				defer stop()
				x.startCluster()
				x.startOtherWork()
				x.followTheGuide()
				x.keepChangingTags(40 * time.Second)
				x.checkOutcome()
			})
		})
	}
}

// lockOutTrial is one random lock-out to the key 'b'. Its first members are the trusted ones.
type lockOutTrial struct {
	*world
	ctx        context.Context // ends the work in the background
	background sync.WaitGroup
	dice       *rand.Rand // only for the test's goroutine

	trusted, excluded []*Agent
	failures          []*collector // of each run of each trusted agent
	fullDisk          string       // the member that cannot write its keyring file, or ""
	lacksFile         []string     // the trusted members without a keyring file
	dir               string       // has the keyring files of the others
}

func (x *lockOutTrial) oneIn(n int) bool { return x.dice.IntN(n) == 0 }

func (x *lockOutTrial) anyTrusted() int { return x.dice.IntN(len(x.trusted)) }

func (x *lockOutTrial) passUpTo(d time.Duration) { x.pass(time.Duration(x.dice.Int64N(int64(d)))) }

func (x *lockOutTrial) startCluster() {
	n := 2 + x.dice.IntN(min(6, *lockOutMembers-1))
	if x.oneIn(4) {
		n = 2 + x.dice.IntN(*lockOutMembers-1)
	}
	trusted := n - 1 - x.dice.IntN(min(n-1, 3))
	if x.oneIn(3) {
		x.fullDisk = name(1 + x.dice.IntN(trusted))
	}
	for i := 1; i <= trusted; i++ {
		if x.oneIn(4) {
			x.lacksFile = append(x.lacksFile, name(i))
		}
	}
	loss := []float64{0, 0.01, 0.02, 0.05}[x.dice.IntN(4)]
	x.t.Logf("%d of %d members are trusted; loss %v; full disk on %q; no keyring file on %q", trusted, n, loss, x.fullDisk, x.lacksFile)
	agents := x.cluster(n, x.configure)
	x.trusted, x.excluded = agents[:trusted:trusted], agents[trusted:]
	for _, a := range agents {
		access.To(a).Runs().Serve(installVersion)
	}
	for _, a := range x.trusted {
		x.watch(a)
	}
	x.lose(loss)
}

func (x *lockOutTrial) configure(c *Config) {
	x.withOldKey(c)
	switch name := c.Cluster.Swim.Name; {
	case name == x.fullDisk:
		c.KeyringFile = filepath.Join(x.dir, "unwritable", name)
	case !slices.Contains(x.lacksFile, name):
		c.KeyringFile = filepath.Join(x.dir, name)
	}
}

// checkStored requires that the result names exactly the members that would restart with an old key.
func (x *lockOutTrial) checkStored(r *KeyResult) {
	var notStored []string
	for _, name := range namesOf(x.trusted) {
		if name == x.fullDisk || slices.Contains(x.lacksFile, name) {
			notStored = append(notStored, name)
			continue
		}
		testutil.CheckFile(x.t, filepath.Join(x.dir, name), "[\n  \""+key64('b')+"\"\n]")
	}
	testutil.WantEqual(x.t, "not stored", r.NotStored, notStored)
}

// silenceExpectingMember adds an excluded member that expects the key, but is cut off until some
// time after the switch on the agent first.
func (x *lockOutTrial) silenceExpectingMember(first *Agent) {
	i := len(x.trusted) + len(x.excluded) + 1
	a := x.start(i, x.withOldKey, func(c *Config) { c.Keyring = first.Keyring() })
	x.until("the silent member has joined", time.Minute, func() bool {
		_, err := a.Join(x.ctx, []string{first.LocalAddr().String()}, false)
		return err == nil
	})
	if status(first, a.Name()) != eventbus.StatusAlive {
		x.t.Fatal("the agent of the command does not know the silent member")
	}
	x.expect(a)
	x.isolate(i, true)
	x.excluded = append(x.excluded, a)
	delay := time.Duration(x.dice.Int64N(int64(time.Second) << x.dice.IntN(6)))
	x.t.Logf("%s expects the key, and is silent until %v after the switch", a.Name(), delay)
	x.background.Go(func() {
		for first.keys.Epoch() == 0 && sleepUnlessDone(x.ctx, 10*time.Millisecond) {
		}
		sleepUnlessDone(x.ctx, delay)
		x.isolate(i, false)
	})
}

// keepChangingTags makes the trusted members gossip alive messages for the time d.
func (x *lockOutTrial) keepChangingTags(d time.Duration) {
	const interval = 2 * time.Second
	for i := range d / interval {
		_ = x.trusted[x.anyTrusted()].SetTags(x.ctx, map[string]string{"change": fmt.Sprint(int(i))})
		x.pass(interval)
	}
}

func (x *lockOutTrial) watch(a *Agent) {
	x.failures = append(x.failures, collectEvents(a, eventbus.FilterTypes(eventbus.MemberFailed), nil))
}

// installVersion stands for a server's turn in a release.
func installVersion(ctx context.Context, _ runlink.Request) []byte {
	sleepUnlessDone(ctx, time.Second)
	return []byte("ok")
}

// sleepUnlessDone reports whether d has passed before ctx ended.
func sleepUnlessDone(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

func (x *lockOutTrial) startOtherWork() {
	for i, a := range x.excluded {
		interval := time.Duration(10+x.dice.IntN(500)) * time.Millisecond
		x.background.Go(func() { x.keepUsingKeys(a, i == 0, interval) })
	}
	if x.oneIn(3) {
		a := x.trusted[x.anyTrusted()]
		x.background.Go(func() { x.keepRerunningRotation(a) })
	}
	if x.oneIn(3) {
		agents := slices.Concat(x.trusted, x.excluded)
		x.background.Go(func() { x.keepReleasing(agents) })
	}
	x.passUpTo(2 * time.Second)
}

// keepUsingKeys lists the keys on an excluded agent, and may rotate them. It ignores errors.
func (x *lockOutTrial) keepUsingKeys(a *Agent, rotates bool, interval time.Duration) {
	for i := 0; sleepUnlessDone(x.ctx, interval); i++ {
		r, _ := a.ListKeys(ForceKeys(x.ctx))
		if r != nil && r.Keys[key64('b')] > 0 || hasKey(a, 'b') {
			x.t.Errorf("%s has the new key", a.Name())
			return
		}
		if rotates {
			x.rotateUnchecked(a, base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%16d", i)))
		}
	}
}

// keepRerunningRotation begins a rotation before the lock-out, and reruns it throughout.
func (x *lockOutTrial) keepRerunningRotation(a *Agent) {
	for x.rotateUnchecked(a, key64('r')); sleepUnlessDone(x.ctx, time.Second); {
		x.rotateUnchecked(a, key64('r'))
	}
}

// rotateUnchecked takes the steps of a rotation, whatever their results are.
func (x *lockOutTrial) rotateUnchecked(a *Agent, key string) {
	old := base64.StdEncoding.EncodeToString(a.Keyring().Primary())
	_, _ = a.InstallKey(x.ctx, key)
	_, _ = a.UseKey(x.ctx, key)
	if old != key64('b') { // which the rotation of a trusted member would send only under that key
		_, _ = a.RemoveKey(x.ctx, old)
	}
}

// keepReleasing causes the traffic of a release: each server in turn changes a tag, holds a stream,
// and changes the tag again.
func (x *lockOutTrial) keepReleasing(agents []*Agent) {
	for i := 0; sleepUnlessDone(x.ctx, 100*time.Millisecond); i++ {
		server := agents[(len(agents)-1)*(i+1)%len(agents)] // the excluded ones come first
		_ = server.SetTags(x.ctx, map[string]string{"deploying_http": "v2"})
		_, _ = access.To(agents[0]).Runs().Exchange(x.ctx, server.LocalAddr(), []byte("v2"))
		_ = server.SetTags(x.ctx, map[string]string{"release_http": "v2"})
	}
}

func hasKey(a *Agent, key byte) bool {
	return slices.ContainsFunc(a.Keyring().Keys(), func(k []byte) bool { return slices.Equal(k, rawKey(key)) })
}

// followTheGuide runs the loop and the switch, and follows the advice of each refusal.
func (x *lockOutTrial) followTheGuide() {
	lacksKey := make(map[string]bool)
	for _, a := range x.trusted {
		if x.oneIn(3 * len(x.trusted)) {
			lacksKey[a.Name()] = true
			continue
		}
		x.expect(a)
		x.passUpTo(2 * time.Second / time.Duration(len(x.trusted)))
	}
	for x.oneIn(3) {
		i := x.anyTrusted()
		x.restart(i)
		lacksKey[name(i+1)] = true
		x.passUpTo(2 * time.Second)
	}
	ctx := x.ctx
	if len(x.trusted) == 1 {
		ctx = ForceKeys(ctx)
	}
	first := x.trusted[x.anyTrusted()]
	if x.oneIn(3) {
		x.silenceExpectingMember(first)
	}
	for range 5 {
		r, err := first.SwitchKey(ctx, namesOf(x.excluded)...)
		if err == nil {
			testutil.Want(x.t, "members that lacked the key", len(lacksKey), 0)
			testutil.WantEqual(x.t, "removed", r.Failed, namesOf(x.excluded))
			x.wantOnlyKey('b', x.trusted...)
			x.checkStored(r)
			return
		}
		x.checkRefusal(r, err)
		for _, a := range x.trusted {
			isNamed := r == nil && a == first || r != nil && r.Messages[a.Name()] != ""
			if isNamed {
				x.expect(a)
				delete(lacksKey, a.Name())
			}
		}
	}
	x.t.Fatal("the advice of the refusals does not lead to a switch")
}

// restart replaces the i-th trusted agent by one that has its keys.
func (x *lockOutTrial) restart(i int) {
	x.t.Logf("%s restarts", name(i+1))
	_ = x.trusted[i].Shutdown()
	ring := x.trusted[i].Keyring()
	a := x.start(i+1, x.configure, func(c *Config) { c.Keyring = ring })
	x.trusted[i] = a
	x.watch(a)
	x.until("the agent has rejoined", time.Minute, func() bool {
		_, err := a.Join(x.ctx, []string{x.excluded[0].LocalAddr().String()}, false)
		return err == nil
	})
}

func (x *lockOutTrial) checkRefusal(r *KeyResult, err error) {
	x.t.Logf("refused: %+v, %v", r, err)
	if !errors.Is(err, errOthersOmitted) && !errors.Is(err, errOnlyMember) && !errors.Is(err, errNotExpected) {
		x.t.Fatal("that is not a refusal")
	}
	x.passUpTo(2 * time.Second)
	for _, a := range x.trusted {
		if hasKey(a, 'b') || a.keys.Epoch() > 0 {
			x.t.Fatalf("the refusal has changed the key of %s", a.Name())
		}
	}
}

func (x *lockOutTrial) checkOutcome() {
	x.wantOnlyKey('b', x.trusted...)
	x.wantKnown(x.trusted...)
	for _, a := range x.excluded {
		testutil.Want(x.t, a.Name()+" has the new key", hasKey(a, 'b'), false)
	}
	trusted := namesOf(x.trusted)
	for _, failures := range x.failures {
		for _, e := range failures.all() {
			for _, m := range e.Members {
				if slices.Contains(trusted, m.Name) {
					x.t.Errorf("the trusted member %s was reported as failed", m.Name)
				}
			}
		}
	}
}
