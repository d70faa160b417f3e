//go:build real

package lab

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
)

// stopped stops the process of a member for some seconds. No other member may be reported as
// failed, and all must agree soon after.
func stopped(l *lab, seconds int) {
	members := l.cluster(5)
	mark := l.mark()
	victim := members[3]
	victim.signal(syscall.SIGSTOP)
	l.wait(time.Duration(seconds) * time.Second)
	victim.signal(syscall.SIGCONT)
	l.checkResumed(members, victim, mark)
}

// checkResumed checks that all members agree soon after a process stall, and that no other member
// than victim has been reported as failed since the mark.
func (l *lab) checkResumed(members []*member, victim *member, mark int) {
	l.within("agreement after the member has resumed", 5*time.Second, l.agree(members, time.Minute))
	l.wait(8 * time.Second) // until its updates about other members would have spread
	l.agree(members, time.Minute)
	l.none("healthy members reported as failed", l.failuresExcept(mark, victim))
}

// suspendedFor is longer than members remember a failed member. Its detection takes up to
// crashDetection; 30 s later, they would accept it again.
const suspendedFor = 45 * time.Second

// suspended stops a member and cuts its network, like a paused virtual machine. After that, it must
// not bring back members that departed in the meantime.
func suspended(l *lab) {
	members := l.cluster(7)
	victim, leaving, killed, pruned := members[3], members[4], members[5], members[6]
	rest := members[:3]
	cut([]*member{victim}, without(members, victim))
	victim.signal(syscall.SIGSTOP)
	victim.down.Store(true)
	if status := leaving.leave(); status != 0 {
		l.check("exit status after the leave", "0", fmt.Sprint(status), false)
	}
	killed.kill()
	pruned.kill()
	l.wait(suspendedFor)
	l.must(rest[0].ask(func(c *rpc.Client, ctx context.Context) error { return c.ForceLeave(ctx, pruned.name, true) }))
	l.eventually("all members remove the pruned one", 10*time.Second, func() error { return noneLists(rest, pruned) })
	mark, start := l.mark(), l.now()
	heal(members)
	victim.signal(syscall.SIGCONT)
	victim.down.Store(false)
	l.awaitAll(rest, victim, "alive", mark, start, 30*time.Second)
	l.within("time until all members list the resumed member as alive", 10*time.Second, l.now()-start)
	l.wait(15 * time.Second) // until its gossip about other members has spread
	l.none("changes of other members after that", changesExcept(l.since(mark), rest, victim))
	// The resumed member detects both departures itself, by probes and suspicions of 4 to 6 s.
	l.within("agreement after that", 20*time.Second, l.agree(append(rest[:3:3], victim), time.Minute))
	listed := "none"
	if err := noneLists(rest, pruned); err != nil {
		listed = err.Error()
	}
	l.check("members that list the pruned one again", "none", listed, listed == "none")
	event := "after-the-suspension"
	victim.send(event)
	l.exactlyOnce("delivery of an event from the resumed member", append(rest[:3:3], victim), []string{event}, 20*time.Second)
}

// noneLists returns an error if one of members lists subject in any status.
func noneLists(members []*member, subject *member) error {
	for _, m := range members {
		got, err := m.statuses()
		if err != nil {
			return err
		}
		if status := got[subject.name]; status != "" {
			return fmt.Errorf("%s lists %s as %s", m.name, subject.name, status)
		}
	}
	return nil
}

// changesExcept returns the changes that observers reported of other members than one.
func changesExcept(observations []observation, observers []*member, one *member) []observation {
	return slices.DeleteFunc(observations, func(o observation) bool {
		return o.member == one.name || !slices.Contains(names(observers), o.observer)
	})
}

// starved lets a member run for only 50 ms of every second.
func starved(l *lab) {
	members := l.cluster(5)
	mark := l.mark()
	victim := members[3]
	for range 20 {
		victim.signal(syscall.SIGSTOP)
		l.wait(950 * time.Millisecond)
		victim.signal(syscall.SIGCONT)
		l.wait(50 * time.Millisecond)
	}
	l.checkResumed(members, victim, mark)
}

// upgrade replaces Debian's agents by those of this project, one after another, and then reverses
// that. A replaced agent leaves and joins again. All running agents take turns sending events. Each
// event must reach every agent that ran the whole time exactly once.
func upgrade(l *lab) {
	var members []*member
	for i := range 5 {
		members = append(members, l.member(fmt.Sprintf("m%d", i+1), process.Theirs))
	}
	l.form(members)
	mark := l.mark()
	sent := 0
	for _, path := range []string{process.Ours, process.Theirs} {
		for i, m := range members {
			if status := m.leave(); status != 0 {
				l.check("exit status of "+m.name+" after its leave", "0", fmt.Sprint(status), false)
			}
			m.path = path
			m.start("-retry-join=" + members[(i+1)%len(members)].gossipAddr())
			l.agree(members, time.Minute)
			var events []string
			for _, sender := range members {
				sent++
				event := fmt.Sprintf("e%d", sent)
				sender.send(event)
				events = append(events, event)
			}
			l.exactlyOnce(fmt.Sprintf("%s replaced by %s: delivery of events", m.name, nameOf(path)), members, events, 30*time.Second)
		}
	}
	l.none("healthy members reported as failed", l.falseFailures(mark))
}

// upgradeCrash replaces agents that do not leave and have chosen their addresses themselves, as
// they do by default, and then reverses that. Others may already suspect them when they return.
func upgradeCrash(l *lab) {
	var members []*member
	for i := range 3 {
		members = append(members, l.member(fmt.Sprintf("m%d", i+1), process.Theirs, "-bind=0.0.0.0"))
	}
	members[0].start()
	for _, m := range members[1:] {
		m.start("-join=" + members[0].gossipAddr())
	}
	l.agree(members, time.Minute)
	mark := l.mark()
	for _, path := range []string{process.Ours, process.Theirs} {
		for i, m := range members {
			m.kill()
			l.wait(1500 * time.Millisecond)
			m.path = path
			m.start("-join=" + members[(i+1)%len(members)].gossipAddr())
			l.wait(10 * time.Second)
			l.agree(members, time.Minute)
		}
	}
	l.none("healthy members reported as failed", l.falseFailures(mark))
}

func nameOf(path string) string {
	if path == process.Ours {
		return "ours"
	}
	return "Debian's"
}
