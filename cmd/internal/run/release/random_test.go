package release

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

var (
	firstSeed = flag.Uint64("seed", 1, "first seed of the random histories")
	histories = flag.Uint64("histories", 200, "number of random histories; a single one is printed")
	onlyDay   = flag.Int("day", -1, "number of the bad day for all histories; -1 draws one")
)

// TestRandomHistoriesKeepThePromises plays releases and faults at random. When the faults have
// ended, the servers must catch up, and a good release must succeed.
func TestRandomHistoriesKeepThePromises(t *testing.T) {
	testutil.Slow(t)
	seen, broken := map[string]int{}, map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+*histories; seed++ {
		s := newSite(seed, 2+int(seed%4))
		if *histories == 1 {
			s.trace = t.Logf
		}
		for range max(0, int(seed/4%4)-1) { // half of the sites have no tag
			s.addConfirmer()
		}
		(&history{site: s}).play()
		if len(s.judge.violations) > 0 {
			t.Errorf("-seed=%d -histories=1: %s", seed, s.judge.violations[0])
			promise, _, _ := strings.Cut(s.judge.violations[0], " (")
			broken[promise]++
		}
		for promise, n := range s.judge.seen {
			seen[promise] += n
		}
	}
	for _, promise := range slices.Sorted(maps.Keys(seen)) {
		t.Logf("%8d times, %d broken: %s", seen[promise], broken[promise], promise)
	}
	// Excuses must not swallow the main promises.
	for _, promise := range []string{"status 0 is true", "another server works", "the balancer uses other servers", "a catch-up installs the latest record",
		"no script starts on a listed server"} {
		if *histories >= 100 && seen[promise] < int(*histories)/4 {
			t.Errorf("%q was tested only %d times", promise, seen[promise])
		}
	}
}

// history draws what happens to a site.
type history struct {
	*site
	versions  int
	batchMax  int
	snapshots map[*host]backup
}

type backup struct {
	file    State
	version string
}

func (y *history) play() {
	y.batchMax, y.snapshots = pick(y.site, 1, 1, 2, 3), map[*host]backup{}
	for _, h := range y.hosts {
		h.checkInterval = pick(y.site, 2*time.Second, 2*time.Second, time.Minute)
	}
	y.run(2 * time.Second)
	if y.chance(90) {
		y.runUntil(time.Hour, y.startCall("v0", defaultOptions()).hasEnded)
	}
	// Each history has only some kinds of faults, so that rare combinations become frequent.
	faults := y.faults()
	maps.Copy(faults, y.confirmerFaults())
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(faults)), func(string) bool { return y.chance(60) })
	pace := pick(y.site, 8*time.Second, 30*time.Second, time.Minute)
	for range 20 {
		h := pick(y.site, y.hosts...)
		if len(names) == 0 || y.chance(25) {
			y.release(h)
		} else {
			name := pick(y.site, names...)
			y.logf("%s (%s)", name, h.name)
			faults[name](h)
		}
		y.run(y.upTo(pace))
	}
	y.recover()
	y.playBadDay()
}

func (y *history) release(h *host) {
	o := defaultOptions()
	o.Batch, o.MinUp = 1+y.random.IntN(y.batchMax), pick(y.site, 1, 1, 1, 2)
	o.Drain = pick(y.site, o.Drain, o.Drain, 15*time.Second, 30*time.Second)
	y.versions++
	version := fmt.Sprint("v", y.versions)
	switch y.random.IntN(12) {
	case 0, 1:
		y.lifetimes[version] = pick(y.site, 0, 3*time.Second)
	case 2:
		y.lifetimes[version] = 6*time.Second + y.upTo(40*time.Second)
	case 3, 4:
		version = fmt.Sprint("v", y.random.IntN(y.versions))
	case 5:
		y.harms[version] = pick(y.site, 2*time.Second, 2*time.Second, 6*time.Second+y.upTo(40*time.Second))
	}
	if y.chance(12) {
		o.Canaries = []string{h.name}
	}
	y.startCall(version, o)
}

// forAWhile sets a value, and resets it later. disturbs marks a fault that can take servers out.
func forAWhile[T any](y *history, field *T, value T, disturbs bool) {
	set := func(value T) {
		*field = value
		if disturbs {
			y.judge.noteFault()
		}
	}
	set(value)
	y.after(y.outage(), func() {
		y.logf("end of a fault")
		set(*new(T))
	})
}

const outageMax = 3 * time.Minute

func (y *history) outage() time.Duration {
	return y.upTo(pick(y.site, 10*time.Second, outageMax, outageMax))
}

func (y *history) faults() map[string]func(*host) {
	stopsFor := func(stop func(*host), duration func() time.Duration) func(*host) {
		return func(h *host) {
			stop(h)
			y.judge.noteFault()
			y.after(duration(), func() {
				y.logf("start (%s)", h.name)
				h.startAgent()
			})
		}
	}
	withCall := func(do func(*call)) func(*host) {
		return func(*host) {
			if len(y.calls) > 0 {
				do(y.calls[len(y.calls)-1])
			}
		}
	}
	return map[string]func(*host){
		"crash":                 stopsFor((*host).crash, y.outage),
		"kill the agent":        stopsFor((*host).killAgent, y.outage),
		"restart the agent":     stopsFor((*host).killAgent, y.latency),
		"leave":                 stopsFor((*host).leave, y.outage),
		"restore":               stopsFor(y.restore, y.outage),
		"most agents leave":     func(*host) { y.eachButTwo(stopsFor((*host).leave, func() time.Duration { return outageMax })) },
		"new host":              y.newHost,
		"service dies":          y.killService,
		"hiccup":                func(h *host) { h.hiccup(y.upTo(15 * time.Second)) },
		"brief crash":           (*host).exit,
		"reboot":                func(h *host) { h.reboot(y.outage(), y.upTo(8*time.Second)) },
		"overload":              func(*host) { forAWhile(y, &y.needed, 2, true) },
		"script ends its agent": func(h *host) { forAWhile(y, &h.scriptEndsAgent, true, false) },
		"maintenance":           func(h *host) { forAWhile(y, &h.maintenance, true, true) },
		"cut":                   func(h *host) { forAWhile(y, &h.side, 1, true) },
		"split":                 func(*host) { y.eachButTwo(func(h *host) { forAWhile(y, &h.side, 1, true) }) },
		"cut the command":       func(*host) { forAWhile(y, &y.ci.side, 1, true) },
		"cut the balancer":      func(*host) { forAWhile(y, &y.balancer.side, 2, true) },
		"full disk":             func(h *host) { forAWhile(y, &h.isDiskFull, true, false) },
		"remove the key":        func(h *host) { forAWhile(y, &h.lacksKey, true, true) },
		"script fails":          func(h *host) { forAWhile(y, &h.scriptFails, true, false) },
		"downloads fail":        func(*host) { forAWhile(y, &y.downloadsFail, true, false) },
		"wrong clock":           func(*host) { y.skew = pick(y.site, -time.Hour, 0, time.Hour) },
		"version rots":          func(h *host) { y.lifetimes[h.version] = 0 },
		"replay a commit":       y.replay,
		"kill the command":      withCall((*call).kill),
		"interrupt":             withCall((*call).interrupt),
		"second command":        withCall(func(c *call) { y.startCall(c.release.Version, c.options) }),
		"restart agent of CI":   y.restartCI,
	}
}

func (y *history) eachButTwo(do func(*host)) {
	for _, h := range y.hosts[2:] {
		do(h)
	}
}

func (y *history) newHost(*host) {
	if len(y.hosts) < 8 {
		y.addHost(y.chance(50))
	}
}

// killService stops a service, which its service manager may start again.
func (y *history) killService(h *host) {
	if !h.works() || h.history.isActive {
		return
	}
	h.worksUntil, h.history.killedAt = y.now, y.now
	y.after(y.outage(), func() {
		if !h.isOff && !h.works() && !h.history.isActive {
			h.startService()
		}
	})
}

// restore puts back what the host had at its previous restore, or else the image of a new host.
func (y *history) restore(h *host) {
	h.crash()
	b, hasBackup := y.snapshots[h]
	if !hasBackup {
		b.version = "v0"
	}
	y.snapshots[h] = backup{h.file, h.version}
	h.file, h.version, h.history = b.file, b.version, hostHistory{restoredAt: y.now}
}

func (y *history) replay(h *host) {
	if len(y.calls) == 0 || h.machine == nil {
		return
	}
	before := h.machine.Record().stamp()
	h.answer(Question{}, pick(y.site, y.calls...).record)
	y.judge.expect("a replayed record is ignored", !before.After(h.machine.Record().stamp()), h.name)
}

func (y *history) restartCI(*host) {
	for _, c := range y.calls {
		c.kill()
	}
	y.ci.forget()
	y.ci.update(y.site)
}

// recover waits for the end of all faults, and checks that nothing is stuck.
func (y *history) recover() {
	y.run(outageMax + noticeTime)
	clear(y.harms) // the database has got more room
	isIdle := func() bool { return !slices.ContainsFunc(y.calls, func(c *call) bool { return !c.hasEnded() }) }
	y.judge.expect("commands end", y.runUntil(time.Hour, isIdle), "all")
	y.judge.expect("servers catch up", y.runUntil(30*time.Minute, y.hasCaughtUp), "all")
	last := y.startCall("last", defaultOptions())
	y.runUntil(time.Hour, last.hasEnded)
	serves := func(h *host) bool { return h.serves() && h.version == "last" }
	y.judge.expect("a good release succeeds", last.hasEnded() && last.summary.ExitStatus == ExitOK && y.judge.count(serves) == len(y.hosts), "all")
}

// hasCaughtUp reports whether all servers have the latest record, and have installed it if they
// can.
func (y *history) hasCaughtUp() bool {
	var wanted *Record
	for _, h := range y.hosts {
		if h.file.Record.stamp().After(wanted.stamp()) {
			wanted = h.file.Record
		}
	}
	if wanted == nil {
		return true
	}
	_, isBroken := y.lifetimes[wanted.Version]
	return !slices.ContainsFunc(y.hosts, func(h *host) bool {
		isLast := h.serves() && y.judge.count((*host).serves) == 1
		differs := wanted.Stamp.After(h.file.Installed) || y.hasLease(h, wanted)
		servesWanted := func(o *host) bool { return o != h && o.serves() && o.announcement.Version == wanted.Version }
		mayKeep := isBroken || isLast || y.isFailing(wanted.Version) || (h.history.wasRepaired && h.works() && y.judge.count(servesWanted) == 0)
		return h.file.Record != wanted || (differs && !mayKeep)
	})
}

// hasLease reports whether h has an uncommitted version that it must give up.
func (y *history) hasLease(h *host, wanted *Record) bool {
	c := y.judge.callOf(h.file.Installed)
	if c == nil || c.notice.Purpose != ForLease || h.history.wasRepaired || h.history.sharedByAll == c.release.Stamp {
		return false
	}
	if !c.release.Stamp.After(wanted.Stamp) {
		return false
	}
	// An install that replaces a broken wanted version has no lease. It gets none either if h later
	// learns of an earlier release, which was committed beyond a partition.
	if h.history.wasDownWith != "" && !h.file.Leased {
		return false
	}
	// A server that has failed with the wanted version, and has got another since, does not try
	// again. If it has succeeded in between, and now has a version without a lease, such as a
	// canary, h may have missed that success.
	hasFailed := func(o *host) bool {
		hidesSuccess := o.history.recovered == wanted.Version && o.file.Version != wanted.Version && !o.file.Leased
		return (o.history.neverRecovered == wanted.Version || hidesSuccess) && o.file.Version != Unfinished
	}
	// The judge has no history of a backup.
	isLeased := h.file.Leased || h.history.restoredAt.Before(c.began)
	return isLeased && y.judge.count(hasFailed) == 0
}

// isFailing reports whether a version is down on at least half of the servers that have it. A host
// that has the version only from its image does not know that.
func (y *history) isFailing(version string) bool {
	down := y.judge.count(func(h *host) bool { return h.file.Version == version && !h.works() })
	return down >= max(1, y.judge.count(func(h *host) bool { return h.file.Version == version && h.serves() }))
}
