package runcmd_test

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"serf/agent"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/cmd/internal/run/wire"
)

func TestEachMemberHasItsOwnOutcome(t *testing.T) {
	runtest.InWorld(t, 8, func(w *runtest.World) {
		w.Hosts[1].Exit = runhost.Exit{Failure: "exit status 3", Status: 3}
		w.Hosts[1].Written, w.Hosts[1].Omitted = []byte("full"), 7
		delete(w.Hosts[2].Handlers, "uptime")
		w.Hosts[3].Handlers["uptime"] = runhost.Match{Handlers: 2}
		w.Hosts[4].Handlers["uptime"] = runhost.Match{Handlers: 1, Busy: true}
		w.Hosts[5].Handlers["uptime"] = runhost.Match{Handlers: 1, Signed: true}
		w.Crash(6)
		w.Crash(7)
		w.Start(7) // without a server
		w.Pass(time.Minute)
		c := w.Command("uptime")
		c.SSHKeys = nil
		c.Want("n0 ok", "n1 failed: exit status 3", "n2 no-handler: no handler for uptime",
			"n3 no-handler: 2 handlers for query:uptime; serf run needs exactly one", "n4 busy: running for an event or query",
			"n5 denied: needs a signature", "n6 unreachable: member is failed",
			"n7 unsupported: no reply: HashiCorp Serf or an embedded member")
		w.WantStarts("n0 uptime v1", "n1 uptime v1")
		c.WantFinished("n0", time.Second)
		c.WantFinished("n4", runcmd.BusyTimeout)
		if r := c.Results["n1"]; *r.ExitStatus != 3 || string(r.Output) != "full" || r.Omitted != 7 || r.Duration != time.Second {
			w.T.Errorf("result %+v", r)
		}
		for i, outcome := range []wire.Outcome{wire.OK, wire.Failed, wire.NoHandler, wire.NoHandler, wire.Busy, wire.Denied} {
			counts := w.Hosts[i].Counts()
			maps.DeleteFunc(counts, func(_ wire.Outcome, n uint64) bool { return n == 0 })
			if len(counts) != 1 || counts[outcome] != 1 {
				w.T.Errorf("n%d has counted %v, want one %s", i, counts, outcome)
			}
		}
	})
}

func TestBatchesGoInOrderWithOwnAgentLast(t *testing.T) {
	runtest.InWorld(t, 6, func(w *runtest.World) {
		for i, seconds := range []time.Duration{1, 9, 2, 2, 2, 2} {
			w.Hosts[i].Duration = seconds * time.Second
		}
		c := w.Command("deploy")
		c.Batch = 2
		c.Want("n0 ok", "n1 ok", "n2 ok", "n3 ok", "n4 ok", "n5 ok")
		if want := []string{"n3 deploy v1", "n4 deploy v1", "n5 deploy v1", "n0 deploy v1"}; w.RunningMax != 2 || !slices.Equal(w.Starts[2:], want) {
			w.T.Errorf("up to %d scripts, in the order %q", w.RunningMax, w.Starts)
		}
		c.WantFinished("n0", 9*time.Second)
		if len(c.SignedBy) != 1 {
			w.T.Errorf("signed %d times", len(c.SignedBy))
		}
	})
}

func TestFailureStopsBatchesUnlessKeepGoing(t *testing.T) {
	runtest.InWorld(t, 4, func(w *runtest.World) {
		w.Hosts[1].Duration, w.Hosts[2].Exit = time.Minute, runhost.Exit{Failure: "signal: killed", Status: -1}
		c := w.Command("deploy")
		c.Batch = 2
		c.Want("n0 skipped", "n1 ok", "n2 failed: signal: killed", "n3 skipped")
		w.WantStarts("n1 deploy v1", "n2 deploy v1")
		c = w.Command("deploy")
		c.Batch, c.KeepGoing = 2, true
		c.Want("n0 ok", "n1 ok", "n2 failed: signal: killed", "n3 ok")
	})
}

func TestProblemBeforeFirstBatchStartsNothing(t *testing.T) {
	for want, cause := range map[string]func(w *runtest.World){
		"unreachable: member is failed":       func(w *runtest.World) { w.Crash(2) },
		"no-handler: no handler for deploy":   func(w *runtest.World) { delete(w.Hosts[2].Handlers, "deploy") },
		"denied: " + wire.DetailNoSigners:     func(w *runtest.World) { w.Hosts[2].SetSignersFile("") },
		"busy: running for an event or query": func(w *runtest.World) { w.Hosts[2].Handlers["deploy"] = runhost.Match{Handlers: 1, Busy: true} },
	} {
		runtest.InWorld(t, 3, func(w *runtest.World) {
			cause(w)
			c := w.Command("deploy")
			c.Batch = 1
			c.Want("n0 skipped", "n1 skipped", "n2 "+want)
			w.WantStarts()
			if c.SignedBy != nil {
				w.T.Errorf("%s: signed in vain", want)
			}
		})
	}
}

func TestSilentMemberDoesNotHoldUpIndependentOnes(t *testing.T) {
	runtest.InWorld(t, 3, func(w *runtest.World) {
		w.Isolate(2)
		c := w.Command("deploy")
		c.Want("n0 ok", "n1 ok", "n2 unreachable: member is failed")
		c.WantFinished("n1", runcmd.SurveyTimeout+time.Second)
	})
}

func TestMemberThatReturnsLateIsSignedFor(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		w.Hosts[1].Handlers["uptime"] = runhost.Match{Handlers: 1, Signed: true}
		c := w.Command("uptime")
		began := time.Now()
		c.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			if q.Member == "n1" && time.Since(began) < 2*caller.AttemptTimeout {
				return nil
			}
			return pass(q)
		}
		c.Want("n0 ok", "n1 ok")
		if c.Results["n0"].Signer != "" || c.Results["n1"].Signer != "alice" {
			w.T.Errorf("results %+v", c.Results)
		}
	})
}

func TestKeyThatMostMembersAllowSigns(t *testing.T) {
	runtest.InWorld(t, 3, func(w *runtest.World) {
		few, equal := sshsigtest.NewKey(), sshsigtest.NewKey()
		other := w.SignersFile
		w.Allow("few " + few.Line())
		w.SignersFile += "2"
		w.Allow("equal "+equal.Line(), `alice namespaces="serf:deploy" `+w.Alice.Line())
		w.Hosts[0].SetSignersFile(other)
		w.Hosts[1].SetSignersFile(w.SignersFile)
		w.Hosts[2].SetSignersFile(w.SignersFile)
		c := w.Command("deploy")
		c.SSHKeys = []sshsigtest.Key{sshsigtest.NewKey(), few, w.Alice, equal}
		c.Want("n0 denied: key is not allowed", "n1 ok", "n2 ok")
		if !slices.Equal(c.SignedBy, []string{w.Alice.Fingerprint()}) || !c.Results["n0"].KeyRejected {
			w.T.Errorf("signed with %q; results %+v", c.SignedBy, c.Results)
		}
		w.Command("sh", "n1").Want(`n1 denied: key is not allowed: line 2 of allowed_signers_file has namespaces="serf:deploy", which does not allow serf:sh`)
	})
}

func TestDenialNamesCauseThatNoLineRemedies(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		private, _ := rsa.GenerateKey(rand.Reader, 1024)
		short, _ := ssh.NewSignerFromKey(private)
		m, _, _ := runcmd.NewManifest(&w.Command("deploy").Command)
		w.Hosts[0].SetSignersFile(w.SignersFile + ".missing")
		for want, key := range map[string]sshsigtest.Key{
			"the RSA key has 1024 bits, but needs at least 2048": {Signer: short}, wire.DetailNoSigners: w.Alice,
		} {
			q := &wire.Request{Version: wire.Version, Step: wire.StepPrepare, Member: "n0", Run: m, Signature: key.SignFile(m.Namespace(), m.Message())}
			if r := w.Send("n0", q); r.State != wire.Denied || r.Detail != want {
				w.T.Errorf("reply %+v, want %q", r, want)
			}
		}
	})
}

func TestKeyRemovedDuringBatchIsDenied(t *testing.T) {
	runtest.InWorld(t, 3, func(w *runtest.World) {
		time.AfterFunc(500*time.Millisecond, func() { w.Allow() })
		c := w.Command("deploy")
		c.Batch = 1
		c.Want("n0 skipped", "n1 ok", "n2 denied: key is not allowed")
	})
}

func TestFailedSigningStartsNothing(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		w.Hosts[0].Handlers["deploy"] = runhost.Match{Handlers: 1}
		c := w.Command("deploy")
		c.SignErr = errors.New("locked")
		if err := c.Run(w.T.Context()); err != c.SignErr {
			w.T.Errorf("error %v", err)
		}
		c.WantResults()
		w.WantStarts()
	})
}

func TestBusyHandlerIsAwaited(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		w.Hosts[1].Duration = 45 * time.Second
		first := w.Command("deploy", "n1")
		first.Timeout = 30 * time.Second
		first.Want("n1 unknown: still running after 30s")
		first.WantFinished("n1", 30*time.Second)
		w.Command("deploy", "n1").Want("n1 busy: running for 40 s, signed by alice")
		w.Command("deploy", "n1").Want("n1 ok")
		w.WantStarts("n1 deploy v1", "n1 deploy v1")
	})
}

func TestLongScriptSurvivesFaults(t *testing.T) {
	for want, fault := range map[string]func(w *runtest.World){
		"ok":                           func(w *runtest.World) { w.Isolate(1); time.Sleep(20 * time.Second); w.Isolate() },
		"unknown: no contact for 1m":   func(w *runtest.World) { w.Isolate(1) },
		"unknown: the agent restarted": func(w *runtest.World) { w.Restart(1) },
	} {
		runtest.InWorld(t, 3, func(w *runtest.World) {
			w.Hosts[1].Duration = 3 * time.Minute
			time.AfterFunc(time.Minute, func() { fault(w) })
			w.Command("deploy", "n1").Want("n1 " + want)
			w.WantStarts("n1 deploy v1")
		})
	}
}

func TestTimeoutAppliesWithoutContact(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		time.AfterFunc(500*time.Millisecond, func() { w.Isolate(1) })
		c := w.Command("deploy", "n1")
		c.Timeout = 3 * time.Second
		c.Want("n1 unknown: no contact for 5s")
	})
}

func TestEndsOfCommand(t *testing.T) {
	lost := errors.New("closed")
	for want, end := range map[string]func(stop chan struct{}, cancel func(), broken *error){
		"ok":                                   func(stop chan struct{}, _ func(), _ *error) { close(stop) },
		"unknown: the command was interrupted": func(_ chan struct{}, cancel func(), _ *error) { cancel() },
		"unknown: lost the connection to the agent": func(_ chan struct{}, _ func(), broken *error) { *broken = lost },
	} {
		runtest.InWorld(t, 3, func(w *runtest.World) {
			w.Hosts[1].Duration = time.Minute
			ctx, cancel := context.WithCancel(w.T.Context())
			defer cancel()
			c, stop := w.Command("deploy"), make(chan struct{})
			var broken error
			c.Batch, c.Stop = 1, stop
			c.Relay = func(ctx context.Context, member string, body []byte) (b []byte, err error) {
				w.Change(func() { err = broken })
				if err != nil {
					return nil, err
				}
				return c.Forward(ctx, member, body)
			}
			time.AfterFunc(time.Second, func() { w.Change(func() { end(stop, cancel, &broken) }) })
			if err := c.Run(ctx); err != broken {
				w.T.Errorf("%s: error %v", want, err)
			}
			c.WantResults("n0 skipped", "n1 "+want, "n2 skipped")
			w.WantStarts("n1 deploy v1")
		})
	}
}

func TestWaitHealthyNeedsPassAfterScript(t *testing.T) {
	runtest.InWorld(t, 5, func(w *runtest.World) {
		began := time.Now()
		passed := func() check.Status { return check.Status{Name: "db", Up: true, PassedAt: time.Now()} }
		w.Hosts[1].Statuses = func() []check.Status { // every 4 s
			return []check.Status{passed(), {Name: "http", Up: true, PassedAt: began.Add(time.Since(began).Truncate(4 * time.Second))}}
		}
		w.Hosts[2].Statuses = func() []check.Status { return []check.Status{{Name: "http", Up: true, PassedAt: began}} }
		w.Hosts[3].Statuses = func() []check.Status {
			return []check.Status{passed(), {Name: "http", Reason: "status 503", PassedAt: time.Now()}}
		}
		w.Hosts[4].Statuses, w.Hosts[4].Exit = w.Hosts[3].Statuses, runhost.Exit{Failure: "exit status 1", Status: 1}
		c := w.Command("deploy")
		c.WaitHealthy, c.Timeout = time.Minute, 2*time.Second
		c.Want("n0 unsupported: no checks for -wait-healthy", "n1 ok", "n2 unhealthy: check http: has not passed since the script ended",
			"n3 unhealthy: check http: status 503", "n4 failed: exit status 1")
		c.WantFinished("n1", 4*time.Second)
		c.WantFinished("n3", time.Minute+time.Second)
		c.WantFinished("n4", time.Second)
	})
}

func TestLargestPayloadAndOutputFit(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		w.Hosts[1].Written = make([]byte, 64<<10)
		c := w.Command("deploy", "n1")
		c.Payload = []byte(strings.Repeat("\n", wire.PayloadBytesMax))
		c.Want("n1 ok")
		id := c.Results["n1"].Run
		want := fmt.Sprintf("Run 'deploy' %s started by alice (%s) from 10.0.0.0: \"%s\" and 65280 more bytes\n",
			id, w.Alice.Fingerprint(), strings.Repeat(`\n`, 256))
		if log := w.Hosts[1].LogText(); !strings.Contains(log, want) || !strings.Contains(log, id+" finished after 1.0s: exit status 0\n") {
			w.T.Errorf("log:\n%s", log)
		}
		if n := len(c.Results["n1"].Output); n != 64<<10 {
			w.T.Errorf("%d bytes of output", n)
		}
		c.Payload = append(c.Payload, 0)
		if c.Run(w.T.Context()) == nil {
			w.T.Error("a larger payload is not an error")
		}
	})
}

func TestWaitingCommandsLeaveStreamsForOthers(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		w.Hosts[1].Duration = time.Minute
		start := w.WithheldStart()
		w.Send("n1", start)
		start.Step, start.Hold = wire.StepWait, time.Hour
		var waiting atomic.Int64
		for range 200 {
			waiting.Add(1)
			go func() {
				defer waiting.Add(-1)
				w.Relay(w.T.Context(), "n1", wire.Encode(start))
			}()
		}
		w.Pass(time.Second)
		if waiting.Load() == 0 || waiting.Load() > 8 {
			w.T.Errorf("%d replies are delayed", waiting.Load())
		}
		c := w.Command("uptime", "n1")
		c.DryRun = true
		c.Want("n1 ready: needs no signature")
		c.WantFinished("n1", 0)
		w.Pass(agent.Default("").Cluster.Swim.StreamTimeout / 2)
		if waiting.Load() > 0 {
			w.T.Errorf("%d replies are delayed for more than half of the stream timeout", waiting.Load())
		}
	})
}

// stalledOutput is an Observer that blocks for longer than a challenge is valid. It suits only one
// member, because virtual time stops while another waits for the lock of the runner.
type stalledOutput struct{ runcmd.Observer }

func (stalledOutput) Started(string) { time.Sleep(2 * wire.ChallengeLifetime) }

func TestStalledOutputDoesNotExpireChallenges(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		c := w.Command("deploy", "n1")
		c.Observer = stalledOutput{c}
		c.Want("n1 ok")
		w.WantStarts("n1 deploy v1")
	})
}
