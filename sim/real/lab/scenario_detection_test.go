//go:build real

package lab

import (
	"fmt"
	"syscall"
	"time"

	"serf/sim/real/process"
)

const (
	// detectionRounds is how often each fault is repeated.
	detectionRounds = 5
	// shortGrace is shorter than unnoticedFault, so that agents that mistake silence for a crash
	// report a failure during the fault. The usual suspicion timeout ends after the fault.
	shortGrace     = "-restart-grace=1s"
	unnoticedFault = 3 * time.Second
	// downTime leaves time to start the agent before the usual grace period of 3 s ends.
	downTime = 1500 * time.Millisecond
)

// checkUnnoticed repeats a fault of a member. No member may be reported as failed.
func checkUnnoticed(l *lab, members []*member, fault func(victim *member)) {
	mark := l.mark()
	for round := range detectionRounds {
		fault(members[1+round%(len(members)-1)])
		l.wait(6 * time.Second) // until a suspicion would have ended
		l.agree(members, time.Minute)
	}
	l.none(fmt.Sprintf("members reported as failed in %d rounds", detectionRounds), failures(l.since(mark)))
}

func failures(observations []observation) (list []observation) {
	for _, o := range observations {
		if o.status == "failed" {
			list = append(list, o)
		}
	}
	return list
}

// silentHost pauses a host, like a virtual machine that moves: its agent does not run, and all
// packets to it are lost.
func silentHost(l *lab) {
	checkUnnoticed(l, l.cluster(5, shortGrace), func(victim *member) {
		victim.signal(syscall.SIGSTOP)
		victim.silence()
		l.wait(unnoticedFault)
		victim.host.Heal()
		victim.signal(syscall.SIGCONT)
	})
}

// stalledProcess stops an agent. Its host still accepts connections.
func stalledProcess(l *lab) {
	checkUnnoticed(l, l.cluster(5, shortGrace), func(victim *member) {
		victim.signal(syscall.SIGSTOP)
		l.wait(unnoticedFault)
		victim.signal(syscall.SIGCONT)
	})
}

// rejected separates a member from the others by a firewall that refuses connections.
func rejected(l *lab) {
	checkUnnoticed(l, l.cluster(5, shortGrace), func(victim *member) {
		victim.reject()
		l.wait(unnoticedFault)
		victim.host.Heal()
	})
}

// quickRestart kills agents and starts them again soon.
func quickRestart(l *lab) {
	members := l.cluster(5)
	checkUnnoticed(l, members, func(victim *member) {
		victim.kill()
		l.wait(downTime)
		victim.start("-join=" + members[0].gossipAddr())
	})
}

// translated runs a member in a container, which other hosts reach only by address translation. Its
// crash must be detected as fast as those of others, and a quick restart must not be reported.
func translated(l *lab) {
	all := []string{"-bind=0.0.0.0", fmt.Sprintf("-rpc-addr=0.0.0.0:%d", process.RPCPort)}
	var members []*member
	for i := range 5 {
		m := l.member(fmt.Sprintf("m%d", i+1), process.Ours, all...)
		m.args = append(m.args, "-advertise="+m.gossipAddr())
		if i == 4 {
			m.translate()
		}
		members = append(members, m)
		m.start("-retry-join="+members[0].gossipAddr(), "-retry-interval=1s")
	}
	l.agree(members, time.Minute)
	victim := members[4]
	mark := l.mark()
	victim.kill()
	l.wait(downTime)
	victim.start("-join=" + members[0].gossipAddr())
	l.wait(6 * time.Second)
	l.none("failures reported after a quick restart", failures(l.since(mark)))

	here, start := l.mark(), l.now()
	victim.kill()
	took := l.awaitAll(without(members, victim), victim, "failed", here, start, 3*crashDetection)
	l.within("time until all members report the crash", crashDetection, took)
}
