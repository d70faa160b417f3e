//go:build real

package lab

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"serf/agent/rpc"
	"serf/sim/real/process"
)

// diskFull fills the disk of the snapshot for a while. The agent must keep running, log the
// problem at a limited rate, and write its whole state soon after there is space again.
func diskFull(l *lab) {
	disk := filepath.Join(l.dir, "disk")
	l.must(os.MkdirAll(disk, 0o755))
	l.must(unix.Mount("tmpfs", disk, "tmpfs", 0, "size=256k"))
	defer func() { _ = unix.Unmount(disk, unix.MNT_DETACH) }()
	members := l.cluster(3)
	victim := l.member("victim", process.Ours, "-snapshot="+filepath.Join(disk, "snapshot"), "-retry-join="+members[0].gossipAddr())
	victim.start()
	all := append(members, victim)
	l.agree(all, time.Minute)
	snapshot := filepath.Join(disk, "snapshot")
	padSnapshot(l, victim, snapshot)
	l.agree(all, time.Minute)
	mark := l.mark()
	for i := 0; pageSlack(l, snapshot) > 150; i++ {
		members[i%3].send(fmt.Sprintf("fill%d", i))
		l.wait(eventInterval)
	}

	filler := filepath.Join(disk, "filler")
	_ = os.WriteFile(filler, make([]byte, 1<<20), 0o600) // fails when the disk is full
	start := time.Now()
	for i := 0; time.Since(start) < 10*time.Second; i++ {
		members[i%3].send(fmt.Sprintf("full%d", i))
		l.wait(eventInterval)
	}
	l.check("the agent is running", "yes", fmt.Sprint(victim.running()), victim.running())
	lines := victim.logged("no space left")
	l.check("log lines about the problem in 10 s", "1 or 2", fmt.Sprint(lines), lines >= 1 && lines <= 2)
	l.none("healthy members reported as failed", l.falseFailures(mark))

	l.must(os.Remove(filler))
	start = time.Now()
	members[0].send("room")
	clock := eventClock(l, victim)
	l.eventually("the snapshot has the clock of the last event", 2*time.Minute, func() error {
		content, err := os.ReadFile(snapshot)
		if err == nil && !strings.Contains(string(content), "event-clock: "+clock) {
			err = fmt.Errorf("no event-clock: %s in the last of %d bytes", clock, len(content))
		}
		return err
	})
	l.within("time until the snapshot is complete after space was freed", 35*time.Second, time.Since(start))
}

// eventInterval is the interval between events. It is long enough for each event to have its own
// log line.
const eventInterval = 400 * time.Millisecond

// pageBytes is the allocation unit of a tmpfs. A file can grow within its last page even if the
// file system is full.
const pageBytes = 4096

// pageSlack returns how many bytes a file can grow on a full tmpfs.
func pageSlack(l *lab, path string) int64 {
	info, err := os.Stat(path)
	l.must(err)
	return pageBytes - info.Size()%pageBytes
}

// padSnapshot restarts a member with comments in its snapshot that fill most of the last page.
func padSnapshot(l *lab, m *member, path string) {
	m.kill()
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	l.must(err)
	for pageSlack(l, path) > 1000 {
		_, err = f.WriteString("# so that the page fills up\n")
		l.must(err)
	}
	l.must(f.Close())
	m.start()
}

// eventClock waits until the member has received the last event, and returns its Lamport time.
func eventClock(l *lab, m *member) (clock string) {
	l.eventually("the last event is delivered", 20*time.Second, func() error {
		if l.count("room")[m.name] == 0 {
			return fmt.Errorf("not delivered")
		}
		return nil
	})
	l.must(m.ask(func(c *rpc.Client, ctx context.Context) error {
		stats, err := c.Stats(ctx)
		clock = stats["serf"]["event_time"]
		return err
	}))
	var next int
	_, err := fmt.Sscan(clock, &next)
	l.must(err)
	return fmt.Sprint(next - 1) // the clock is one ahead of the event
}

// descriptors opens streams to a member until it has no descriptors left. Probes must continue, and
// the member must recover when the streams are closed.
func descriptors(l *lab) {
	members := l.cluster(3)
	victim := l.member("victim", process.Ours, "-retry-join="+members[0].gossipAddr())
	victim.wrapper = []string{"prlimit", "--nofile=64"}
	victim.start()
	all := append(members, victim)
	l.agree(all, time.Minute)
	mark := l.mark()
	before := victim.cpu()

	var open []net.Conn
	defer func() {
		for _, c := range open {
			_ = c.Close()
		}
	}()
	for range 100 {
		if c, err := victim.dialGossip("tcp"); err == nil {
			open = append(open, c)
		}
	}
	start := time.Now()
	l.wait(10 * time.Second)
	share := (victim.cpu() - before).Seconds() / time.Since(start).Seconds()
	l.check("CPU usage without free descriptors", "≤ 20 %", fmt.Sprintf("%.1f %%", 100*share), share <= 0.2)
	l.none("healthy members reported as failed", l.falseFailures(mark))
	lines := victim.logged("too many open files")
	limit := len(members) + 1 // one for each push/pull partner, and one for accepted streams
	l.check("log lines about the problem in 10 s", fmt.Sprintf("1 to %d", limit), fmt.Sprint(lines), lines >= 1 && lines <= limit)
	for _, c := range open {
		_ = c.Close()
	}
	open = nil
	l.within("time until the agent responds to clients again", 15*time.Second, l.agree(all, time.Minute))
}

// cpu returns the processor time that the agent has used.
func (m *member) cpu() time.Duration {
	used, err := m.agent.CPUTime()
	m.lab.must(err)
	return used
}
