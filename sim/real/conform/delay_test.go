//go:build real

package conform

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"
)

// This file measures how long a busy machine delays the agents and the peers of a check.
//
// If the waits for a processor add up to stallMin within one sampleInterval, that is a stall. While
// stalls occur, fewer checks run concurrently.
//
// If a check fails after a stall, that attempt does not count. The check prints "repeating", waits
// for the load from other checks to drop, and tries again. Some checks can also fail by chance, or
// because of a delay too short to count as a stall. These are reported as failed only after three
// failed attempts without a stall.
//
// If three attempts fail with a stall, the suite cannot tell a slow machine from a faulty program.
// The check is then undecided, and names no rule. The results table does not count it, and the
// JUnit report records an error rather than a failure. If a check is listed as an accepted
// difference, its failure counts as known even after a stall.
//
// The wait time of an agent comes from /proc/PID/task/TID/schedstat. If the kernel does not provide
// that file, only the peers' delays count as stalls. The same applies if the binary is a script
// that starts the agent through a daemon, as "docker run" does, because only the script and its
// descendants are measured.

const (
	// sampleInterval is the time over which delays are added up.
	sampleInterval = time.Second
	// stallMin is the delay in one sample that counts as a stall. After a delay of a second, a
	// correct agent with the local profile closes a stream and suspects a peer. Such a delay can be
	// spread over two samples.
	stallMin = 500 * time.Millisecond
	// stretchMax is the factor by which delays can prolong the timeout of a step.
	stretchMax = 4
)

// delayMeter measures the delays of one run of a check. It is safe for concurrent use.
type delayMeter struct {
	mu     sync.Mutex
	agents map[int]*watchedAgent // by process ID
	total  time.Duration
}

// watchedAgent is what the last sample has found out about an agent.
type watchedAgent struct {
	waits threadWaits
	// isReady reports that the start is over. A program computes for most of its start, and so
	// always waits on a busy machine. That does not affect the rest of the check.
	isReady bool
}

// watch measures the delays of an agent from now on.
func (m *delayMeter) watch(pid int, isReady bool) {
	agent := &watchedAgent{readWaits("/proc", pid), isReady}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.agents == nil {
		m.agents = map[int]*watchedAgent{}
	}
	m.agents[pid] = agent
}

// sample ends an interval in which the peers were late by peers. It returns the longest time for
// which a ready agent has waited for a processor.
func (m *delayMeter) sample(interval, peers time.Duration) (ready time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var longest time.Duration
	for pid, agent := range m.agents {
		waits := readWaits("/proc", pid)
		waited := waits.since(agent.waits)
		agent.waits, longest = waits, max(longest, waited)
		if agent.isReady {
			ready = max(ready, waited)
		}
	}
	m.total += min(interval, peers+longest)
	return ready
}

// sum returns the delays of all samples.
func (m *delayMeter) sum() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.total
}

// threadWaits has the time that each thread has spent waiting for a processor, by thread ID.
//
// The peers mostly sleep, so the kernel runs them promptly even on a busy machine. Their timers
// therefore do not show that an agent which computes gets only a fraction of a processor. A thread
// that sleeps, or is blocked by a mistake, does not wait for a processor.
type threadWaits map[string]time.Duration

// readWaits returns the waits of a process and its descendants, because the binary may be a script
// that runs the agent. The result is empty if the process has exited, or the kernel has no such
// counters.
func readWaits(proc string, pid int) threadWaits {
	waits := threadWaits{}
	for pids := []string{strconv.Itoa(pid)}; len(pids) > 0; pids = pids[1:] {
		// Each read fails if its thread has exited, and then adds nothing.
		tasks := filepath.Join(proc, pids[0], "task")
		threads, _ := os.ReadDir(tasks)
		for _, thread := range threads {
			b, _ := os.ReadFile(filepath.Join(tasks, thread.Name(), "schedstat"))
			var ran, waited time.Duration
			if _, err := fmt.Sscan(string(b), &ran, &waited); err == nil {
				waits[thread.Name()] = waited
			}
			children, _ := os.ReadFile(filepath.Join(tasks, thread.Name(), "children"))
			pids = append(pids, strings.Fields(string(children))...)
		}
	}
	return waits
}

// since returns the longest wait of one thread after an earlier reading. Threads wait concurrently,
// so their sum would be too long.
func (w threadWaits) since(earlier threadWaits) (longest time.Duration) {
	for thread, waited := range w {
		longest = max(longest, waited-earlier[thread])
	}
	return longest
}

// watchStalls measures delays until stop is called. It sets t.stalled, and notes each stall in the
// timeline.
func (t *trial) watchStalls() (stop func()) {
	const step = sampleInterval / 10
	done, start := make(chan struct{}), time.Now()
	var running sync.WaitGroup
	running.Go(func() {
		var peers time.Duration
		pace := time.Tick(step)
		for last, ended := start, false; !ended; {
			select {
			case <-pace:
			case <-done:
				ended = true
			}
			now := time.Now()
			peers, last = max(peers, now.Sub(last)-step), now
			if !ended && now.Sub(start) < sampleInterval {
				continue
			}
			if agent := t.delays.sample(now.Sub(start), peers); peers+agent >= stallMin {
				t.stall("the machine has delayed the peers by %.1f s, and an agent by %.1f s", peers.Seconds(), agent.Seconds())
			}
			start, peers = now, 0
		}
	})
	return func() {
		close(done)
		running.Wait()
	}
}

// stall records a delay that can make a correct agent fail the check.
func (t *trial) stall(format string, args ...any) {
	t.stalled.Store(true)
	t.timeline.noteLate(format, args...)
	allTurns.noteStall()
}

// allow starts the timeout of a step that needs processor time, such as a start or the merge of a
// large table. Delays do not count. The result reports whether the time is over, and works on any
// goroutine.
//
// It does not suit a wait for one of the agent's timers. These also run during a delay, so a timer
// that is too long would pass.
func (t *trial) allow(limit time.Duration) (isOver func() bool) {
	start, before := time.Now(), t.delays.sum()
	return func() bool {
		took := time.Since(start)
		if took-(t.delays.sum()-before) > limit {
			return true
		}
		if took <= stretchMax*limit {
			return false
		}
		t.stall("the machine has delayed a step for most of %.0f s", took.Seconds())
		return true
	}
}

// pollAllowing is process.Poll with the timeout of allow.
func (t *trial) pollAllowing(limit, interval time.Duration, condition func() bool) bool {
	for isOver, pace := t.allow(limit), time.Tick(interval); ; <-pace {
		isLast := isOver()
		if condition() {
			return true
		}
		if isLast {
			return false
		}
	}
}
