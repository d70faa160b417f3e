//go:build real

package lab

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
)

// The scenarios of this file run twice: with agents of this project, and with those of Debian's
// serf. Each counts things that go wrong. Our agents must have none, and so never more than
// Debian's.

var comparedScenarios = []scenario{
	{"outage", "one of nine hosts has no network for 5 s, while 200 events per second are sent", false,
		compared("events and tags that the host lacks 5 s later", func(g group) int { return outage(g, 5*time.Second, 200) })},
	{"outage-long", "one of nine hosts has no network for a minute", true,
		compared("events and tags that the host lacks 5 s later", func(g group) int { return outage(g, time.Minute, 1) })},
	{"partition-events", "the sides of a partition send 3,000 and 5 events", true, compared("missing deliveries", partitionEvents)},
	{"restart-events", "members restart with snapshots, after 1,000 events or without having delivered any", false,
		compared("missing and repeated deliveries", restartEvents)},
	{"link-down", "a link stays down, and one of its hosts has an outage", true, compared("wrong statuses 15 s later", linkDown)},
	{"reused-address", "the addresses of a seed and of a failed member are given to another cluster", false,
		compared("members of the other cluster in the list", reusedAddress)},
	{"refused-port", "a member whose TCP port is refused is stopped for 4.5 s", false, compared("reported failures", refusedPort)},
	{"overlapping-pauses", "two groups of hosts are paused for 4 s, one after the other", false,
		compared("reported failures", overlappingPauses)},
}

// group starts the members of one implementation.
type group struct {
	*lab
	path, prefix string
}

func compared(what string, run func(g group) int) func(l *lab) {
	return func(l *lab) {
		ours := run(group{l, process.Ours, "m"})
		for _, m := range l.members {
			m.kill()
			m.host.Heal()
		}
		theirs := run(group{l, process.Theirs, "debian"})
		l.check(what, fmt.Sprintf("0; Debian's serf has %d", theirs), fmt.Sprint(ours), ours == 0)
	}
}

// add adds a member with a snapshot, without starting it.
func (g group) add(args ...string) *member {
	m := g.member(fmt.Sprint(g.prefix, len(g.members)+1), g.path, args...)
	m.args = append(m.args, "-snapshot="+m.file("snapshot"))
	return m
}

// cluster starts members that join the first one.
func (g group) cluster(size int, args ...string) (members []*member) {
	for range size {
		members = append(members, g.add(args...))
	}
	g.form(members)
	return members
}

func (g group) form(members []*member) {
	members[0].start()
	for _, m := range members[1:] {
		m.start("-join=" + members[0].gossipAddr())
	}
	g.agree(members, time.Minute)
}

// sendSeries sends n events over one connection, spread over d, and returns their names.
func (m *member) sendSeries(series string, n int, d time.Duration) (events []string) {
	c, err := m.dial(m.lab.ctx)
	m.lab.must(err)
	defer c.Close()
	start := time.Now()
	for i := range n {
		events = append(events, fmt.Sprintf("%s-%s-%d", m.name, series, i))
		m.lab.must(c.UserEvent(m.lab.ctx, events[i], nil, false))
		m.lab.wait(time.Until(start.Add(d * time.Duration(i+1) / time.Duration(n))))
	}
	return events
}

// wrongDeliveries counts the deliveries that are missing or repeated.
func (g group) wrongDeliveries(members []*member, events []string) (wrong int) {
	for _, event := range events {
		counts := g.count(event)
		for _, m := range members {
			if counts[m.name] != 1 {
				wrong++
			}
		}
	}
	return wrong
}

// remaining returns the result of count when it is 0, or after the limit.
func (g group) remaining(limit time.Duration, count func() int) int {
	start := time.Now()
	for count() > 0 && time.Since(start) < limit {
		g.wait(pollInterval)
	}
	n := count()
	g.t.Logf("%s: %d after %s", g.path, n, short(time.Since(start)))
	return n
}

// lacks returns 1 unless m lists subject as alive with the given tags.
func (m *member) lacks(subject *member, tags map[string]string) int {
	var found []rpc.Member
	m.lab.must(m.ask(func(c *rpc.Client, ctx context.Context) (err error) {
		found, err = c.MembersFiltered(ctx, tags, "alive", subject.name)
		return err
	}))
	return 1 - len(found)
}

func outage(g group, length time.Duration, perSecond int) int {
	members := g.cluster(9)
	sender, victim, tags := members[0], members[8], map[string]string{"version": "2"}
	g.wait(2 * time.Second)
	cut(members[:8], members[8:])
	g.must(members[1].ask(func(c *rpc.Client, ctx context.Context) error { return c.UpdateTags(ctx, tags, nil) }))
	events := sender.sendSeries("outage", perSecond*int(length/time.Second), length)
	heal(members)
	return g.remaining(5*time.Second, func() int {
		return g.wrongDeliveries([]*member{victim}, events) + victim.lacks(members[1], tags)
	})
}

func partitionEvents(g group) int {
	members := g.cluster(6)
	cut(members[:4], members[4:])
	events := append(members[0].sendSeries("many", 3000, 20*time.Second), members[4].sendSeries("few", 5, time.Second)...)
	heal(members)
	return g.remaining(45*time.Second, func() int { return g.wrongDeliveries(members, events) })
}

func restartEvents(g group) int {
	first, a, b := g.add(), g.add(), g.add()
	first.start()
	first.sendSeries("old", 10, 0)
	a.start("-join=" + first.gossipAddr())
	b.start("-join=" + first.gossipAddr())
	g.agree([]*member{first, a, b}, time.Minute)
	g.wait(time.Second) // until the snapshots are written
	for _, m := range []*member{first, a, b} {
		m.kill()
	}
	a.start()
	b.start("-replay", "-join="+a.gossipAddr())
	g.agree([]*member{a, b}, time.Minute)
	events := a.sendSeries("new", 12, 0)
	g.wait(2 * time.Second)
	b.kill()
	events = append(events, a.sendSeries("missed", 1000, 5*time.Second)...)
	b.start("-replay", "-join="+a.gossipAddr())
	return g.remaining(5*time.Second, func() int { return g.wrongDeliveries([]*member{a, b}, events) })
}

func linkDown(g group) int {
	members := g.cluster(5)
	cut(members[:4], members[4:])
	g.wait(80 * time.Second) // the failure detector has removed the members of the other side
	heal(members)
	cut(members[3:4], members[4:])
	return g.remaining(15*time.Second, func() (wrong int) {
		for _, m := range members {
			for _, subject := range members {
				wrong += m.lacks(subject, nil)
			}
		}
		return wrong
	})
}

func reusedAddress(g group) int {
	members := []*member{g.add(), g.add(), g.add(), g.add()}
	for _, m := range members {
		g.must(m.write("fast.json", `{"reconnect_interval": "1s"}`))
		m.args = append(m.args, "-config-file="+m.file("fast.json"))
	}
	g.form(members)
	other := g.add()
	other.start()
	mark := g.mark()
	members[0].leave()
	members[1].kill()
	g.awaitAll(members[2:], members[1], "failed", mark, g.now(), time.Minute)
	for _, old := range members[:2] {
		m := g.add()
		m.host = old.host
		m.start("-join=" + other.gossipAddr())
	}
	g.wait(8 * time.Second)
	statuses, err := members[2].statuses()
	g.must(err)
	return len(statuses) - len(members)
}

// pauseLength is just below the time after which a silent member of a small cluster can be
// reported.
const pauseLength = 4 * time.Second

func refusedPort(g group) int {
	members := []*member{g.add(), g.add(), g.add(), g.add()}
	victim := members[3]
	victim.host.Filter(fmt.Sprintf("in tcp dport %d reject with tcp reset", process.GossipPort))
	g.form(members)
	mark := g.mark()
	for range 2 {
		g.wait(4 * time.Second)
		victim.signal(syscall.SIGSTOP)
		g.wait(pauseLength + 500*time.Millisecond)
		victim.signal(syscall.SIGCONT)
	}
	g.wait(3 * time.Second)
	return len(failures(g.since(mark)))
}

func overlappingPauses(g group) int {
	members := g.cluster(12)
	mark := g.mark()
	pause := func(group []*member) (resume func()) {
		for _, m := range group {
			m.signal(syscall.SIGSTOP)
			m.silence()
		}
		return func() {
			for _, m := range group {
				m.host.Heal()
				m.signal(syscall.SIGCONT)
			}
		}
	}
	resumeFirst := pause(members[1:3])
	g.wait(pauseLength - time.Second)
	resumeSecond := pause(members[3:5])
	g.wait(time.Second)
	resumeFirst()
	g.wait(pauseLength - time.Second)
	resumeSecond()
	g.wait(10 * time.Second)
	return len(failures(g.since(mark)))
}
