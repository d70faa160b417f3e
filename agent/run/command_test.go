package run

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"serf/agent"
	"serf/agent/check"
	"serf/agent/internal/runlink"
	"serf/agent/internal/sshsig/sshsigtest"
)

func TestEachMemberHasItsOwnOutcome(t *testing.T) {
	inWorld(t, 8, func(w *world) {
		w.hosts[1].exit = runlink.Exit{Failure: "exit status 3", Status: 3}
		w.hosts[1].output, w.hosts[1].omitted = []byte("full"), 7
		delete(w.hosts[2].handlers, "uptime")
		w.hosts[3].handlers["uptime"] = runlink.Match{Handlers: 2}
		w.hosts[4].handlers["uptime"] = runlink.Match{Handlers: 1, Busy: true}
		w.hosts[5].handlers["uptime"] = runlink.Match{Handlers: 1, Signed: true}
		w.Crash(6)
		w.Crash(7)
		w.Start(7) // without a server
		w.Pass(time.Minute)
		c := w.command("uptime")
		c.keys = nil
		c.want("n0 ok", "n1 failed: exit status 3", "n2 no-handler: no handler for uptime",
			"n3 no-handler: 2 handlers for query:uptime; serf run needs one", "n4 busy: running for an event or query",
			"n5 denied: needs a signature", "n6 unreachable: member is failed",
			"n7 unsupported: no reply: HashiCorp Serf or an older version")
		w.wantStarts("n0 uptime v1", "n1 uptime v1")
		c.wantFinished("n0", time.Second)
		c.wantFinished("n4", busyTimeout)
		if r := c.results["n1"]; *r.ExitStatus != 3 || string(r.Output) != "full" || r.Omitted != 7 || r.Duration != time.Second {
			w.t.Errorf("result %+v", r)
		}
		for i, outcome := range []Outcome{OK, Failed, NoHandler, NoHandler, Busy, Denied} {
			counts := w.hosts[i].Counts()
			maps.DeleteFunc(counts, func(_ Outcome, n uint64) bool { return n == 0 })
			if len(counts) != 1 || counts[outcome] != 1 {
				w.t.Errorf("n%d has counted %v, want one %s", i, counts, outcome)
			}
		}
	})
}

func TestBatchesGoInOrderWithOwnAgentLast(t *testing.T) {
	inWorld(t, 6, func(w *world) {
		for i, seconds := range []time.Duration{1, 9, 2, 2, 2, 2} {
			w.hosts[i].duration = seconds * time.Second
		}
		c := w.command("deploy")
		c.Batch = 2
		c.want("n0 ok", "n1 ok", "n2 ok", "n3 ok", "n4 ok", "n5 ok")
		if want := []string{"n3 deploy v1", "n4 deploy v1", "n5 deploy v1", "n0 deploy v1"}; w.runningMax != 2 || !slices.Equal(w.starts[2:], want) {
			w.t.Errorf("up to %d scripts, in the order %q", w.runningMax, w.starts)
		}
		c.wantFinished("n0", 9*time.Second)
		if len(c.signed) != 1 {
			w.t.Errorf("signed %d times", len(c.signed))
		}
	})
}

func TestFailureStopsBatchesUnlessKeepGoing(t *testing.T) {
	inWorld(t, 4, func(w *world) {
		w.hosts[1].duration, w.hosts[2].exit = time.Minute, runlink.Exit{Failure: "signal: killed", Status: -1}
		c := w.command("deploy")
		c.Batch = 2
		c.want("n0 skipped", "n1 ok", "n2 failed: signal: killed", "n3 skipped")
		w.wantStarts("n1 deploy v1", "n2 deploy v1")
		c = w.command("deploy")
		c.Batch, c.KeepGoing = 2, true
		c.want("n0 ok", "n1 ok", "n2 failed: signal: killed", "n3 ok")
	})
}

func TestProblemBeforeFirstBatchStartsNothing(t *testing.T) {
	for want, cause := range map[string]func(w *world){
		"unreachable: member is failed":       func(w *world) { w.Crash(2) },
		"no-handler: no handler for deploy":   func(w *world) { delete(w.hosts[2].handlers, "deploy") },
		"denied: " + detailNoSigners:          func(w *world) { w.hosts[2].SetSignersFile("") },
		"busy: running for an event or query": func(w *world) { w.hosts[2].handlers["deploy"] = runlink.Match{Handlers: 1, Busy: true} },
	} {
		inWorld(t, 3, func(w *world) {
			cause(w)
			c := w.command("deploy")
			c.Batch = 1
			c.want("n0 skipped", "n1 skipped", "n2 "+want)
			w.wantStarts()
			if c.signed != nil {
				w.t.Errorf("%s: signed in vain", want)
			}
		})
	}
}

func TestSilentMemberDoesNotHoldUpIndependentOnes(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.Isolate(2)
		c := w.command("deploy")
		c.want("n0 ok", "n1 ok", "n2 unreachable: member is failed")
		c.wantFinished("n1", surveyTimeout+time.Second)
	})
}

func TestMemberThatReturnsLateIsSignedFor(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.hosts[1].handlers["uptime"] = runlink.Match{Handlers: 1, Signed: true}
		c := w.command("uptime")
		began := time.Now()
		c.intercept = func(q *request, pass func(*request) *reply) *reply {
			if q.Member == "n1" && time.Since(began) < 2*attemptTimeout {
				return nil
			}
			return pass(q)
		}
		c.want("n0 ok", "n1 ok")
		if c.results["n0"].Signer != "" || c.results["n1"].Signer != "alice" {
			w.t.Errorf("results %+v", c.results)
		}
	})
}

func TestKeyThatMostMembersAllowSigns(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		few, equal := sshsigtest.NewKey(), sshsigtest.NewKey()
		other := w.signers
		w.allow("few " + few.Line())
		w.signers += "2"
		w.allow("equal "+equal.Line(), `alice namespaces="serf:deploy" `+w.alice.Line())
		w.hosts[0].SetSignersFile(other)
		w.hosts[1].SetSignersFile(w.signers)
		w.hosts[2].SetSignersFile(w.signers)
		c := w.command("deploy")
		c.keys = []sshsigtest.Key{sshsigtest.NewKey(), few, w.alice, equal}
		c.want("n0 denied: key is not allowed", "n1 ok", "n2 ok")
		if !slices.Equal(c.signed, []string{w.alice.Fingerprint()}) || !c.results["n0"].KeyRejected {
			w.t.Errorf("signed with %q; results %+v", c.signed, c.results)
		}
		w.command("sh", "n1").want(`n1 denied: key is not allowed: line 2 of allowed_signers_file has namespaces="serf:deploy", which does not allow serf:sh`)
	})
}

func TestDenialNamesCauseThatNoLineRemedies(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		private, _ := rsa.GenerateKey(rand.Reader, 1024)
		short, _ := ssh.NewSignerFromKey(private)
		m, _, _ := newManifest(&w.command("deploy").Command)
		w.hosts[0].SetSignersFile(w.signers + ".missing")
		for want, key := range map[string]sshsigtest.Key{
			"the RSA key has 1024 bits, but needs at least 2048": {Signer: short}, detailNoSigners: w.alice,
		} {
			q := &request{Version: wireVersion, Step: stepPrepare, Member: "n0", Run: m, Signature: key.SignFile(m.namespace(), m.message())}
			if r := w.send("n0", q); r.State != Denied || r.Detail != want {
				w.t.Errorf("reply %+v, want %q", r, want)
			}
		}
	})
}

func TestKeyRemovedDuringBatchIsDenied(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		time.AfterFunc(500*time.Millisecond, func() { w.allow() })
		c := w.command("deploy")
		c.Batch = 1
		c.want("n0 skipped", "n1 ok", "n2 denied: key is not allowed")
	})
}

func TestFailedSigningStartsNothing(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.hosts[0].handlers["deploy"] = runlink.Match{Handlers: 1}
		c := w.command("deploy")
		c.signErr = errors.New("locked")
		if err := c.Run(w.t.Context()); err != c.signErr {
			w.t.Errorf("error %v", err)
		}
		c.wantResults()
		w.wantStarts()
	})
}

func TestBusyHandlerIsAwaited(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.hosts[1].duration = 45 * time.Second
		first := w.command("deploy", "n1")
		first.Timeout = 30 * time.Second
		first.want("n1 unknown: still running after 30s")
		first.wantFinished("n1", 30*time.Second)
		w.command("deploy", "n1").want("n1 busy: running for 40 s, signed by alice")
		w.command("deploy", "n1").want("n1 ok")
		w.wantStarts("n1 deploy v1", "n1 deploy v1")
	})
}

func TestLongScriptSurvivesFaults(t *testing.T) {
	for want, fault := range map[string]func(w *world){
		"ok":                           func(w *world) { w.Isolate(1); time.Sleep(20 * time.Second); w.Isolate() },
		"unknown: no contact for 1m":   func(w *world) { w.Isolate(1) },
		"unknown: the agent restarted": func(w *world) { w.restart(1) },
	} {
		inWorld(t, 3, func(w *world) {
			w.hosts[1].duration = 3 * time.Minute
			time.AfterFunc(time.Minute, func() { fault(w) })
			w.command("deploy", "n1").want("n1 " + want)
			w.wantStarts("n1 deploy v1")
		})
	}
}

func TestTimeoutAppliesWithoutContact(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		time.AfterFunc(500*time.Millisecond, func() { w.Isolate(1) })
		c := w.command("deploy", "n1")
		c.Timeout = 3 * time.Second
		c.want("n1 unknown: no contact for 5s")
	})
}

func TestEndsOfCommand(t *testing.T) {
	lost := errors.New("closed")
	for want, end := range map[string]func(stop chan struct{}, cancel func(), broken *error){
		"ok":                                   func(stop chan struct{}, _ func(), _ *error) { close(stop) },
		"unknown: the command was interrupted": func(_ chan struct{}, cancel func(), _ *error) { cancel() },
		"unknown: lost the connection to the agent": func(_ chan struct{}, _ func(), broken *error) { *broken = lost },
	} {
		inWorld(t, 3, func(w *world) {
			w.hosts[1].duration = time.Minute
			ctx, cancel := context.WithCancel(w.t.Context())
			defer cancel()
			c, stop := w.command("deploy"), make(chan struct{})
			var broken error
			c.Batch, c.Stop = 1, stop
			c.Relay = func(ctx context.Context, member string, body []byte) (b []byte, err error) {
				w.change(func() { err = broken })
				if err != nil {
					return nil, err
				}
				return c.relay(ctx, member, body)
			}
			time.AfterFunc(time.Second, func() { w.change(func() { end(stop, cancel, &broken) }) })
			if err := c.Run(ctx); err != broken {
				w.t.Errorf("%s: error %v", want, err)
			}
			c.wantResults("n0 skipped", "n1 "+want, "n2 skipped")
			w.wantStarts("n1 deploy v1")
		})
	}
}

func TestWaitHealthyNeedsPassAfterScript(t *testing.T) {
	inWorld(t, 5, func(w *world) {
		began := time.Now()
		passed := func() check.Status { return check.Status{Name: "db", Up: true, PassedAt: time.Now()} }
		w.hosts[1].statuses = func() []check.Status { // every 4 s
			return []check.Status{passed(), {Name: "http", Up: true, PassedAt: began.Add(time.Since(began).Truncate(4 * time.Second))}}
		}
		w.hosts[2].statuses = func() []check.Status { return []check.Status{{Name: "http", Up: true, PassedAt: began}} }
		w.hosts[3].statuses = func() []check.Status {
			return []check.Status{passed(), {Name: "http", Reason: "status 503", PassedAt: time.Now()}}
		}
		w.hosts[4].statuses, w.hosts[4].exit = w.hosts[3].statuses, runlink.Exit{Failure: "exit status 1", Status: 1}
		c := w.command("deploy")
		c.WaitHealthy, c.Timeout = time.Minute, 2*time.Second
		c.want("n0 unsupported: no checks for -wait-healthy", "n1 ok", "n2 unhealthy: check http: has not passed since the script ended",
			"n3 unhealthy: check http: status 503", "n4 failed: exit status 1")
		c.wantFinished("n1", 4*time.Second)
		c.wantFinished("n3", time.Minute+time.Second)
		c.wantFinished("n4", time.Second)
	})
}

func TestLargestPayloadAndOutputFit(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.hosts[1].output = make([]byte, 64<<10)
		c := w.command("deploy", "n1")
		c.Payload = []byte(strings.Repeat("\n", payloadBytesMax))
		c.want("n1 ok")
		id := c.results["n1"].Run
		want := fmt.Sprintf("Run 'deploy' %s started by alice (%s) from 10.0.0.0: \"%s\" and 65280 more bytes\n",
			id, w.alice.Fingerprint(), strings.Repeat(`\n`, loggedBytesMax))
		if log := w.hosts[1].logText(); !strings.Contains(log, want) || !strings.Contains(log, id+" ended after 1.0s: exit status 0\n") {
			w.t.Errorf("log:\n%s", log)
		}
		if n := len(c.results["n1"].Output); n != 64<<10 {
			w.t.Errorf("%d bytes of output", n)
		}
		c.Payload = append(c.Payload, 0)
		if c.Run(w.t.Context()) == nil {
			w.t.Error("a larger payload is not an error")
		}
	})
}

func TestFilterMatchesWholeValue(t *testing.T) {
	for _, expr := range []string{"web", "web|db", "w|web", "web.*?", "", "^web$", "(?i)WEB", "eb", "web|"} {
		matches, err := CompileFilter(expr)
		for _, value := range []string{"web", "webdb", "db", "mydb", "", "web\n"} {
			if want := regexp.MustCompile("^(?:" + expr + ")$").MatchString(value); err != nil || matches(value) != want {
				t.Errorf("%q on %q: want %v; error %v", expr, value, want, err)
			}
		}
	}
}

func TestWaitingCommandsLeaveStreamsForOthers(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.hosts[1].duration = time.Minute
		start := w.withheldStart()
		w.send("n1", start)
		start.Step, start.Hold = stepWait, time.Hour
		var waiting atomic.Int64
		for range 200 {
			waiting.Add(1)
			go func() {
				defer waiting.Add(-1)
				w.relay(w.t.Context(), "n1", encode(start))
			}()
		}
		w.Pass(time.Second)
		if waiting.Load() == 0 || waiting.Load() > 8 {
			w.t.Errorf("%d replies are delayed", waiting.Load())
		}
		c := w.command("uptime", "n1")
		c.DryRun = true
		c.want("n1 ready: needs no signature")
		c.wantFinished("n1", 0)
		w.Pass(agent.Default("").Cluster.Swim.StreamTimeout / 2)
		if waiting.Load() > 0 {
			w.t.Errorf("%d replies are delayed for more than half of the stream timeout", waiting.Load())
		}
	})
}

func TestAgentRecordsEachStartedRunOnce(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		dry := w.command("deploy", "n1")
		dry.DryRun = true
		dry.want("n1 ready: signed by alice")
		w.command("missing", "n1").want("n1 no-handler: no handler for missing")
		c := w.command("deploy", "n1", "n2")
		c.want("n1 ok", "n2 ok")
		got := w.Agents[0].RecentEvents()
		if len(got) != 1 || got[0].Type.String() != "run-sent" || got[0].Name != "deploy" || string(got[0].Payload) != c.results["n1"].Run {
			w.t.Errorf("recorded %+v, want the run %s", got, c.results["n1"].Run)
		}
		if got := w.Agents[1].RecentEvents(); len(got) > 0 {
			w.t.Errorf("n1 has the events %+v", got)
		}
	})
}

// stalledOutput is an Observer that blocks for longer than a challenge is valid. It suits only one
// member, because virtual time stops while another waits for the lock of the runner.
type stalledOutput struct{ Observer }

func (stalledOutput) Started(string) { time.Sleep(2 * challengeLifetime) }

func TestStalledOutputDoesNotExpireChallenges(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		c := w.command("deploy", "n1")
		c.Observer = stalledOutput{c}
		c.want("n1 ok")
		w.wantStarts("n1 deploy v1")
	})
}
