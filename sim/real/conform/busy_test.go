//go:build real

package conform

import (
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/sim/real/process"
)

// This file tests what the suite does on a busy machine.

// The agent has a wrong tag, and stops the process of the checks during each start.
func TestStalledFailuresNameNoRule(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	const name = "TestSerf/4.1/no-tags-are-an-empty-map"
	agent := agentScript(t, `kill -STOP $PPID; sleep 1; kill -CONT $PPID; exec "$serf" "$@" -tag more=1`)
	junit := filepath.Join(t.TempDir(), "report.xml")
	out, ok := runSuite(t, agent, "-level=wire", "-test.run="+name, "-junit="+junit)
	wantTexts(t, out, "undecided\t"+name+"\tThe machine was too busy", "undecided: "+name, "the machine has delayed the peers by")
	if ok || strings.Contains(out, "rule:") || strings.Contains(out, "The Meta of an agent") || strings.Contains(out, "failed: ") {
		t.Errorf("the run has succeeded, or blames the agent:\n%s", out)
	}
	if suite := readJUnit(t, junit).Suites[0]; suite.Errors != 1 || suite.Failures != 0 || suite.Cases[0].Error == nil {
		t.Errorf("report: %+v", suite)
	}
}

func TestOnlyRunsWithoutAStallGiveAVerdict(t *testing.T) {
	needOurAgent(t) // with Debian's serf, each failure is repeated
	for _, c := range []struct {
		runs    string // s for a stall
		isTimed bool
		want    outcome
	}{
		{"ss-", false, failed},
		{"sss", false, undecided},
		{"s-s--", true, failed},
		{"--sss", true, undecided},
	} {
		// The virtual time rules out real stalls.
		synctest.Test(t, func(t *testing.T) {
			runs := 0
			late := check{at: "1", name: "late", level: wire, run: func(t *trial) {
				t.stalled.Store(c.runs[runs] == 's')
				runs++
				t.isTimed = c.isTimed
				t.failf("no ack")
			}}
			if got := judge(late, runCheck(t, families[0], late)).outcome; got != c.want || runs != len(c.runs) {
				t.Errorf("%s: %v after %d runs, want %v", c.runs, got, runs, c.want)
			}
		})
	}
}

// A delay can hide that a timer ends too early. The check would then count as fixed.
func TestListedCheckThatPassesDuringAStallIsRepeated(t *testing.T) {
	runs := 0
	early := check{at: "1", name: "early", level: wire, run: func(t *trial) {
		runs++
		t.stalled.Store(runs == 1)
		t.expect(runs == 1, "3 s of suspicion", time.Second)
	}}
	before := differences
	defer func() { differences = before }()
	differences = map[string]difference{families[0].checkName(early): {why: "we wait for 1 s"}}
	synctest.Test(t, func(t *testing.T) {
		if got := judge(early, runCheck(t, families[0], early)).outcome; got != known {
			t.Errorf("%v after %d runs, want %v", got, runs, known)
		}
	})
}

func TestFailedJoinDuringAStallIsRepeated(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	runs := 0
	tr := runCheck(t, families[0], check{at: "1", name: "join", level: wire, run: func(t *trial) {
		if runs++; runs == 1 {
			t.stalled.Store(true)
			a := t.launch(setup{args: []string{"-join=" + freeAddress()}})
			_, err := a.Process.Wait(process.Timeout)
			t.must(err, "wait for the exit")
			t.failf("no join")
		}
	}})
	defer tr.finish()
	if runs != 2 || tr.failure != "" {
		t.Errorf("%d runs and the failure %q", runs, tr.failure)
	}
}

func TestDelaysProlongOnlyPreparations(t *testing.T) {
	for _, c := range []struct {
		isPreparation bool
		delayed       time.Duration // of each second
		want          time.Duration
		stalls        bool
	}{
		{false, 500 * time.Millisecond, replyTimeout, false},
		{true, 0, replyTimeout, false},
		{true, 500 * time.Millisecond, 2 * replyTimeout, false},
		{true, time.Second, stretchMax * replyTimeout, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			tr, start := newTrial("name", ""), time.Now()
			tr.preparation = either(c.isPreparation, "members join", "")
			tr.attempt(func(t *trial) {
				t.eventually("a merge", func() (any, bool) {
					t.delays.total = time.Duration(time.Since(start).Seconds() * float64(c.delayed))
					return nil, false
				})
			})
			if took := time.Since(start); (took-c.want).Abs() > 2*time.Second || tr.stalled.Load() != c.stalls {
				t.Errorf("%+v: the wait took %v, stalled: %v", c, took, tr.stalled.Load())
			}
		})
	}
}

func TestStallsLimitTheRunningChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s turns
		fill := func() (started int) {
			for ; s.hasRoom(); started++ {
				t.Cleanup(s.await())
			}
			return started
		}
		if n := fill(); n != activeMax {
			t.Errorf("%d checks start on an idle machine, want %d", n, activeMax)
		}
		time.Sleep(2 * activeFor)
		s.noteStall()
		if n := fill(); n != 0 {
			t.Errorf("%d checks start during a stall, besides those that only wait", n)
		}
		time.Sleep(calmAfter)
		if n := fill(); n == 0 || n >= activeMax {
			t.Errorf("%d checks start soon after a stall", n)
		}
	})
}

func TestWaitsIncludeThreadsAndChildren(t *testing.T) {
	proc := t.TempDir()
	for file, text := range map[string]string{
		"10/task/10/schedstat": "900 1000 7\n",
		"10/task/10/children":  "20 30 ", // 30 has exited
		"20/task/20/schedstat": "900 5000 7\n",
		"20/task/21/schedstat": "900 3000 7\n",
		"20/task/21/children":  "25 ", // each thread lists only those that it has started
		"25/task/25/schedstat": "900 2000 7\n",
		"40/task/40/schedstat": "900 9000 7\n",
	} {
		path := filepath.Join(proc, file)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got := readWaits(proc, 10)
	if want := (threadWaits{"10": 1000, "20": 5000, "21": 3000, "25": 2000}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if longest := got.since(threadWaits{"10": 0, "20": 4000}); longest != 3000 {
		t.Errorf("the longest wait is %v, want that of the new thread", longest)
	}
}

// A slow agent reaches its stream timeout in the middle of a large table.
func TestReplyThatEndsLateIsRequestedAgain(t *testing.T) {
	t.Parallel()
	tr := newTrial("name", "")
	defer tr.finish()
	tr.attempt(func(t *trial) {
		slow := t.peer("slow")
		slow.follow(script{onStream: func(r streamRequest, conn net.Conn) bool {
			if len(slow.streamsSince(0)) > 1 {
				return false
			}
			time.Sleep(time.Second)
			_, _ = conn.Write(slow.usualAnswer(r)[:10]) // the request then fails, too
			return true
		}})
		t.peer("p1").pushPull(&agentProc{Agent: &process.Agent{Node: slow.name}, ip: slow.ip}, false, nil)
	})
	if tr.failure != "" {
		t.Error(tr.failure)
	}
}
