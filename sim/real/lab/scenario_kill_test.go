//go:build real

package lab

import (
	"fmt"
	"time"

	"serf/sim/real/process"
)

const (
	// crashDetection is the maximum time until all of five members have detected a crash.
	crashDetection = 7 * time.Second
	// busyAllowance is added if other test suites use the processors at the same time.
	busyAllowance = 5 * time.Second
	// crashDetection30 is the same for thirty members. A suspicion lasts 4·(log10(30)−1) s
	// longer, and the random probe order delays the first probe.
	crashDetection30 = 11 * time.Second
)

// killRounds repeatedly kills a member, measures the time until all others report the failure, and
// starts the member again.
func killRounds(l *lab, size, rounds int, bound time.Duration) {
	members := l.cluster(size)
	mark := l.mark()
	var slowest time.Duration
	for round := range rounds {
		victim := members[1+round%(size-1)]
		here, start := l.mark(), l.now()
		victim.kill()
		took := l.awaitAll(without(members, victim), victim, "failed", here, start, 3*bound)
		slowest = max(slowest, took)
		l.t.Logf("round %d: %s", round+1, short(took))
		victim.start("-join=" + members[0].gossipAddr())
		l.agree(members, time.Minute)
	}
	l.within(fmt.Sprintf("time until all members report the failure, maximum of %d", rounds), bound, slowest)
	l.none("healthy members reported as failed", l.falseFailures(mark))
}

// massRestart kills all members and starts them again within a second. Each one gets two previous
// addresses to join.
func massRestart(l *lab) {
	members := l.cluster(30)
	for _, m := range members {
		m.kill()
	}
	start := time.Now()
	for i, m := range members {
		m.spawn("-retry-join="+members[(i+1)%len(members)].gossipAddr(), "-retry-join="+members[(i+7)%len(members)].gossipAddr(),
			"-retry-interval=1s")
	}
	launched := time.Since(start)
	l.agree(members, 2*time.Minute)
	l.within("time until all members agree after the restart", 30*time.Second, time.Since(start))
	l.t.Logf("started within %s", short(launched))
}

// newAddress kills a member, waits until all others report it as failed, and starts it with the
// same name on another host.
func newAddress(l *lab) {
	members := l.cluster(5)
	victim := members[2]
	here, start := l.mark(), l.now()
	victim.kill()
	rest := without(members, victim)
	l.awaitAll(rest, victim, "failed", here, start, 3*crashDetection)
	mark := l.mark()
	l.moveAway(victim, members[0])
	took := l.agree(members, time.Minute)
	l.within("time until all members agree after the return", 5*time.Second, took)
	l.eventually("all members list the new address", 10*time.Second, func() error { return l.allList(rest, victim) })
	l.none("healthy members reported as failed", l.falseFailures(mark))
}

// quickNewAddress restarts a killed member on another host before its failure is detected, like a
// container whose host crashes.
func quickNewAddress(l *lab) {
	members := l.cluster(5)
	victim := members[2]
	rest := without(members, victim)
	mark, start := l.mark(), l.now()
	victim.kill()
	l.moveAway(victim, members[0])
	l.eventually("all members list the new address", time.Minute, func() error { return l.allList(rest, victim) })
	l.within("time until all members list the new address", 20*time.Second, l.now()-start)
	l.within("agreement after that", 5*time.Second, l.agree(members, time.Minute))
	l.none("healthy members reported as failed", l.failuresExcept(mark, victim))
}

// newLease changes the address of a host, like a new DHCP lease. The agent must announce the new
// address without a restart.
func newLease(l *lab) {
	members := l.cluster(5, "-bind=0.0.0.0", fmt.Sprintf("-rpc-addr=0.0.0.0:%d", process.RPCPort))
	victim := members[2]
	mark, start := l.mark(), l.now()
	victim.readdress()
	l.eventually("all members list the new address", time.Minute, func() error { return l.allList(members, victim) })
	l.within("time until all members list the new address", 15*time.Second, l.now()-start)
	l.within("agreement after that", 5*time.Second, l.agree(members, time.Minute))
	l.none("healthy members reported as failed", l.failuresExcept(mark, victim))
}

// renumbered changes the addresses of all hosts, one after another. Each agent must announce its
// new address before the next host changes, because no old address works in the end.
func renumbered(l *lab) {
	members := l.cluster(5, "-bind=0.0.0.0", fmt.Sprintf("-rpc-addr=0.0.0.0:%d", process.RPCPort))
	for _, m := range members {
		m.readdress()
		l.wait(2 * time.Second)
	}
	start := l.now()
	l.eventually("all members list the new addresses", 5*time.Minute, func() error {
		for _, m := range members {
			if err := l.allList(members, m); err != nil {
				return err
			}
		}
		return nil
	})
	l.within("time until all members list the new addresses", renumberedWithin, l.now()-start)
	l.within("agreement after that", 10*time.Second, l.agree(members, time.Minute))
	event := "after-the-renumbering"
	members[0].send(event)
	l.exactlyOnce("delivery of an event", members, []string{event}, 20*time.Second)
}

// renumberedWithin is the time that simulated members need to find each other.
const renumberedWithin = time.Minute

// moveAway starts a stopped member on another host and joins it to seed.
func (l *lab) moveAway(m, seed *member) {
	m.host = l.network.NewHost()
	m.start("-join=" + seed.gossipAddr())
}
