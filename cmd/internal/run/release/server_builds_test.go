package release

import (
	"fmt"
	"testing"
	"time"
)

// release starts a release, and plays its scripts, which end with the failures.
func (b *bench) release(stamp int64, version string, purpose Purpose, failures ...string) {
	b.t.Helper()
	r := releaseOf(stamp)
	r.Version, r.Purpose = version, purpose
	b.Start(b.now, r)
	for _, failure := range failures {
		b.playScript(failure)
	}
	b.until(func() bool { return !b.IsActive() })
}

func (b *bench) commit(stamp int64, version string) {
	r := recordOf(stamp)
	r.Version = version
	b.Learn(b.now, r)
}

func TestScriptLearnsWhetherItMayReuseItsCopy(t *testing.T) {
	const failure = "exit status 1"
	for name, c := range map[string]struct {
		play func(*bench)
		want []string
	}{
		"wanted version, and its revert": {func(b *bench) {
			b.release(2, "v1", WithoutLease, failure, "")
		}, []string{KindSame, KindBack}},
		"fix after a canary": {func(b *bench) {
			b.release(2, "v2", ForCanary, "")
			b.release(3, "v2", ForLease, "")
		}, []string{KindNew, KindNew}},
		"end of a canary, and the wanted version again": {func(b *bench) {
			b.release(2, "v2", ForCanary, "")
			b.release(3, "v1", ForCanary, "")
			b.release(4, "v1", WithoutLease, "")
		}, []string{KindNew, KindBack, KindSame}},
		"rollback, and a second try": {func(b *bench) {
			b.release(2, "v2", ForLease, "")
			b.commit(2, "v2")
			b.release(3, "v1", ForRollback, "")
			b.commit(3, "v1")
			b.release(4, "v2", ForLease, "")
		}, []string{KindNew, KindBack, KindSame}},
		"end of a lease": {func(b *bench) {
			b.release(2, "v2", ForLease, "")
			b.playScript("")
		}, []string{KindNew, KindBack}},
		"missed repeat of a committed version": {func(b *bench) {
			b.release(2, "v2", ForLease, "")
			b.commit(2, "v2")
			b.commit(3, "v2")
			b.playScript("")
		}, []string{KindNew, KindBack}},
		"missed fix of a canary": {func(b *bench) {
			b.release(2, "v2", ForCanary, "")
			b.commit(3, "v2")
			b.playScript(failure)
			b.playScript("")
			b.run(time.Minute)
			b.release(4, "v3", ForLease, failure, "")
		}, []string{KindNew, KindNew, KindNew, KindNew, KindBack}},
		"missed fix in the millisecond of its canary": {func(b *bench) {
			b.release(2, "v2", ForCanary, "")
			fix := recordOf(2)
			fix.Stamp.Digest[0] = 1
			b.Learn(b.now, fix)
			b.playScript("")
		}, []string{KindNew, KindNew}},
		"missed fix of a failed version, after a restart": {func(b *bench) {
			b.release(2, "v2", ForLease, failure, "")
			*b = *newBench(b.t, b.file)
			b.commit(3, "v2")
			b.playScript("")
		}, []string{KindNew}},
		"missed fix after a crash in the script": {func(b *bench) {
			b.Start(b.now, releaseOf(2))
			b.awaitScript()
			*b = *newBench(b.t, b.file)
			b.commit(3, "v2")
			b.playScript("")
		}, []string{KindNew}},
		"rollback to a missed fix": {func(b *bench) {
			b.release(2, "v2", ForCanary, "")
			b.commit(3, "v2")
			b.commit(4, "v3")
			b.playScript("")
			b.run(time.Minute)
			b.release(5, "v2", ForRollback, "")
		}, []string{KindNew, KindBack, KindNew}},
	} {
		b := newBench(t, installedState(1))
		c.play(b)
		want(t, name, b.kinds, c.want)
	}
}

// A server that compared the builds would fail the command if CI has rebuilt the wanted version.
func TestCanaryEndsWithoutADownloadOnAnyServer(t *testing.T) {
	for canary := range 3 {
		for batch := 1; batch <= 2; batch++ {
			s, o := newSite(1, 3), defaultOptions()
			y := &history{site: s}
			s.run(sec)
			y.mustRelease("v1")
			o.Canaries = []string{s.hosts[canary].name}
			want(t, "the status of the canary", y.finish(s.startCall("v2", o)), ExitOK)
			o.Canaries, o.Batch = nil, batch
			for _, kind := range []string{KindBack, KindSame} {
				want(t, "the status", y.finish(s.startCall("v1", o)), ExitOK)
				for _, h := range s.hosts {
					want(t, fmt.Sprintf("the kind on %s after a canary on web%d with -batch=%d", h.name, canary+1, batch), h.history.lastKind, kind)
				}
			}
		}
	}
}

func TestOnlyTheLatestUncommittedVersionsAreKept(t *testing.T) {
	var u Uncommitted
	for n := range 2 * HistoryMax {
		u.add(fmt.Sprint("v", n))
		u.add("again")
	}
	u.remove("v19")
	want(t, "the versions", u.Versions(), []string{"again", "v18", "v17", "v16", "v15", "v14", "v13", "v12", "v11"})
}
