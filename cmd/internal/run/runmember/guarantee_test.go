package runmember_test

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runmember"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/cmd/internal/run/wire"
)

// In these tests, the agent of the command changes, repeats and delays requests.

// challenge returns a new challenge of q's member for the manifest of q.
func challenge(w *runtest.World, q *wire.Request) []byte {
	return w.Send(q.Member, &wire.Request{Version: wire.Version, Step: wire.StepPrepare, Member: q.Member, Run: q.Run}).Challenge
}

// releaseAgain replaces the temporary key of q by one of the agent, and signs a new start with it.
func releaseAgain(w *runtest.World, q *wire.Request, signer *sshsigtest.Key) {
	public, private, _ := ed25519.GenerateKey(nil)
	q.Run.Key = public
	if signer != nil {
		q.Signature = signer.SignFile(q.Run.Namespace(), q.Run.Message())
	}
	q.Challenge = challenge(w, q)
	q.Proof = ed25519.Sign(private, wire.StartMessage(q.Run.Digest(), q.Member, q.Challenge))
}

func setPayload(q *wire.Request, payload string) {
	q.Payload, q.Run.PayloadHash = []byte(payload), new(sha256.Sum256([]byte(payload)))[:]
}

func TestChangedStartRunsNothing(t *testing.T) {
	const notReleased, mismatch = "the command did not authorize a start on this member", "invalid signature: it does not match the request"
	for name, tt := range map[string]struct {
		change func(w *runtest.World, q *wire.Request)
		detail string
	}{
		"payload":              {func(_ *runtest.World, q *wire.Request) { q.Payload = []byte("v2") }, "the payload was changed"},
		"no payload":           {func(_ *runtest.World, q *wire.Request) { q.Payload = nil }, "the payload was changed"},
		"payload and hash":     {func(_ *runtest.World, q *wire.Request) { setPayload(q, "v2") }, notReleased},
		"name":                 {func(_ *runtest.World, q *wire.Request) { q.Run.Name = "sh" }, notReleased},
		"ID":                   {func(w *runtest.World, q *wire.Request) { q.Run.ID[0]++; q.Challenge = challenge(w, q) }, notReleased},
		"no tags":              {func(_ *runtest.World, q *wire.Request) { q.Run.Tags = nil }, notReleased},
		"member":               {func(_ *runtest.World, q *wire.Request) { q.Member = "n2" }, notReleased},
		"member and challenge": {func(w *runtest.World, q *wire.Request) { q.Member = "n2"; q.Challenge = challenge(w, q) }, notReleased},
		"new challenge":        {func(w *runtest.World, q *wire.Request) { q.Challenge = challenge(w, q) }, notReleased},
		"no challenge":         {func(_ *runtest.World, q *wire.Request) { q.Challenge = nil }, notReleased},
		"no proof":             {func(_ *runtest.World, q *wire.Request) { q.Proof = nil }, notReleased},
		"proof of another run": {func(w *runtest.World, q *wire.Request) {
			o := w.WithheldStart()
			q.Challenge, q.Proof = o.Challenge, o.Proof
		}, notReleased},
		"no signature": {func(_ *runtest.World, q *wire.Request) { q.Signature = nil }, wire.DetailNeedsSignature},
		"offer for signature": {func(w *runtest.World, q *wire.Request) {
			q.Signature, q.Offer, q.Keys = nil, true, []string{w.Alice.Fingerprint()}
		}, wire.DetailNeedsSignature},
		"truncated signature":      {func(_ *runtest.World, q *wire.Request) { q.Signature = q.Signature[:100] }, "invalid signature: not an SSH signature"},
		"signature of another run": {func(w *runtest.World, q *wire.Request) { q.Signature = w.WithheldStart().Signature }, mismatch},
		"signature for git": {func(w *runtest.World, q *wire.Request) { q.Signature = w.Alice.SignFile("git", q.Run.Message()) },
			"invalid signature: made for a different namespace"},
		"temporary key":             {func(w *runtest.World, q *wire.Request) { releaseAgain(w, q, nil) }, mismatch},
		"temporary key and payload": {func(w *runtest.World, q *wire.Request) { setPayload(q, "v2"); releaseAgain(w, q, nil) }, mismatch},
		"temporary key and name": {func(w *runtest.World, q *wire.Request) { q.Run.Name = "sh"; releaseAgain(w, q, nil) },
			"invalid signature: made for a different namespace"},
		"challenge of another run": {func(w *runtest.World, q *wire.Request) {
			public, private, _ := ed25519.GenerateKey(nil)
			q.Run.Key = public
			q.Signature = w.Alice.SignFile(q.Run.Namespace(), q.Run.Message())
			q.Proof = ed25519.Sign(private, wire.StartMessage(q.Run.Digest(), q.Member, q.Challenge))
		}, "invalid challenge"},
		"both keys":   {func(w *runtest.World, q *wire.Request) { releaseAgain(w, q, new(sshsigtest.NewKey())) }, wire.DetailKeyNotAllowed},
		"key removed": {func(w *runtest.World, _ *wire.Request) { w.Allow() }, wire.DetailKeyNotAllowed},
		"key expired": {func(w *runtest.World, _ *wire.Request) {
			w.Allow(fmt.Sprintf(`alice valid-before="%sZ" %s`, time.Now().UTC().Format("20060102150405"), w.Alice.Line()))
			w.Pass(time.Second)
		}, wire.DetailKeyNotAllowed + ": line 1 of allowed_signers_file expired at 2000-01-01 00:00:00 UTC"},
		"file removed": {func(w *runtest.World, _ *wire.Request) { _ = os.Remove(w.SignersFile) }, wire.DetailNoSigners},
		"file unset":   {func(w *runtest.World, _ *wire.Request) { w.Hosts[1].SetSignersFile("") }, wire.DetailNoSigners},
		"tags of the member": {func(w *runtest.World, _ *wire.Request) {
			_ = w.Agents[1].SetTags(w.T.Context(), map[string]string{"role": "webdb"})
		}, "its tags do not match"},
		"delay": {func(w *runtest.World, _ *wire.Request) { w.Pass(wire.ChallengeLifetime) }, "the start request arrived after more than 30s"},
	} {
		t.Run(name, func(t *testing.T) {
			runtest.InWorld(t, 3, func(w *runtest.World) {
				q := w.WithheldStart()
				tt.change(w, q)
				if r := w.Send(q.Member, q); r.State != wire.Denied || r.Detail != tt.detail {
					w.T.Errorf("reply %s: %s, want denied: %s", r.State, r.Detail, tt.detail)
				}
				w.WantStarts()
			})
		})
	}
}

// The test above would also pass if members denied everything.
func TestUnchangedStartRunsUntilItsChallengeExpires(t *testing.T) {
	runtest.InWorld(t, 3, func(w *runtest.World) {
		q := w.WithheldStart()
		w.Pass(wire.ChallengeLifetime - time.Second)
		w.Send("n1", q)
		w.WantStarts("n1 deploy v1")
	})
}

func TestStartAtAnotherAddressRunsNothing(t *testing.T) {
	runtest.InWorld(t, 3, func(w *runtest.World) {
		if r := w.Send("n2", w.WithheldStart()); r.State != wire.Unreachable {
			w.T.Errorf("reply %+v", r)
		}
		w.WantStarts()
	})
}

func TestForeignChallengeRunsNothing(t *testing.T) {
	for name, forge := range map[string]func(w *runtest.World, q *wire.Request, genuine []byte) []byte{
		"of another member": func(w *runtest.World, q *wire.Request, _ []byte) []byte {
			return challenge(w, &wire.Request{Member: "n2", Run: q.Run})
		},
		"of another run": func(w *runtest.World, q *wire.Request, _ []byte) []byte {
			other := *q
			other.Run.Name = "sh"
			return challenge(w, &other)
		},
		"with a later monotonic time": func(_ *runtest.World, _ *wire.Request, b []byte) []byte { b[runmember.InstanceBytes+2]++; return b },
		"with a later time of day":    func(_ *runtest.World, _ *wire.Request, b []byte) []byte { b[runmember.InstanceBytes+10]++; return b },
		"truncated":                   func(_ *runtest.World, _ *wire.Request, b []byte) []byte { return b[:runmember.HeadBytes] },
		"empty":                       func(*runtest.World, *wire.Request, []byte) []byte { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			runtest.InWorld(t, 3, func(w *runtest.World) {
				c := w.Command("deploy", "n1")
				c.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
					r := pass(q)
					if q.Step == wire.StepPrepare {
						r.Challenge = forge(w, q, r.Challenge)
						return r
					}
					if !r.IsRefusal() {
						w.T.Errorf("reply %+v", r)
					}
					r = w.Send("n2", &wire.Request{Version: wire.Version, Step: wire.StepStart, Member: "n2", Run: q.Run,
						Signature: q.Signature, Challenge: q.Challenge, Payload: q.Payload, Proof: q.Proof})
					if r.State != wire.Denied {
						w.T.Errorf("reply of n2 %+v", r)
					}
					return wire.Refusal(wire.Denied, "forged")
				}
				c.Want("n1 denied: forged")
				w.WantStarts()
			})
		})
	}
}

func TestLyingMemberListCannotAddOtherTags(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		c := w.Command("deploy", "n1")
		c.Tags = map[string]string{"role": "we|db"}
		c.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			if q.Step == wire.StepPrepare {
				return &wire.Reply{State: wire.StatePrepared, NeedsSignature: true, Challenge: w.Hosts[1].IssueChallenge(q.Run.Digest())}
			}
			return pass(q)
		}
		c.Want("n1 denied: its tags do not match")
		w.WantStarts()
	})
}

func TestDryRunReleasesNothing(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		c := w.Command("deploy", "n1")
		c.DryRun = true
		var last *wire.Request
		c.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			last = q
			if q.Step != wire.StepPrepare || q.Proof != nil {
				w.T.Errorf("request %+v", q)
			}
			return pass(q)
		}
		c.Want("n1 ready: signed by alice")
		last.Step, last.Payload, last.Challenge = wire.StepStart, c.Payload, challenge(w, last)
		w.Send("n1", last)
		releaseAgain(w, last, nil)
		w.Send("n1", last)
		w.WantStarts()
	})
}

func TestRepeatedStartRunsOnce(t *testing.T) {
	for name, between := range map[string]func(w *runtest.World){
		"while it runs":      func(*runtest.World) {},
		"after its end":      func(w *runtest.World) { w.Pass(5 * time.Second) },
		"after its lifetime": func(w *runtest.World) { w.Pass(wire.ChallengeLifetime) },
		"after its result":   func(w *runtest.World) { w.Pass(runmember.ResultLifetime + time.Minute) },
		"after a restart":    func(w *runtest.World) { w.Restart(1) },
		"after all restart":  func(w *runtest.World) { w.Restart(1); w.Restart(0) },
		"after an eviction": func(w *runtest.World) {
			w.Pass(time.Second)
			w.Hosts[1].Fill(runmember.ResultsMax + 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runtest.InWorld(t, 2, func(w *runtest.World) {
				q := w.WithheldStart()
				w.Send("n1", q)
				between(w)
				w.Send("n1", q)
				w.WantStarts("n1 deploy v1")
			})
		})
	}
}

func TestConcurrentCopiesOfStartRunOnce(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		w.Hosts[1].Duration = 0
		q := w.WithheldStart()
		for range 10 {
			go w.Relay(w.T.Context(), "n1", wire.Encode(q))
		}
		w.Pass(time.Second)
		w.WantStarts("n1 deploy v1")
	})
}

func TestFullLedgerIsBusyAndForgetsNothing(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		first, second := w.WithheldStart(), w.WithheldStart()
		w.Send("n1", first)
		w.Pass(2 * time.Second)
		w.Hosts[1].Fill(runmember.RecordsMax - 1)
		if r := w.Send("n1", second); r.State != wire.Busy {
			w.T.Errorf("reply %+v", r)
		}
		if r := w.Send("n1", first); r.State != wire.Unknown || r.Detail != "the member no longer has the result" {
			w.T.Errorf("reply %+v", r)
		}
		w.WantStarts("n1 deploy v1")
		w.Pass(wire.ChallengeLifetime)
		w.Command("uptime", "n1").Want("n1 ok")
		w.Pass(runmember.ResultLifetime)
		if records, results, sweeps := w.Hosts[1].Remembered(); records+results > 0 || sweeps {
			w.T.Errorf("an idle member has %d records and %d results", records, results)
		}
	})
}

func TestNewHostWithTheNameRunsNothing(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		w.Command("deploy", "n1").OnStart(func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			w.Restart(1)
			return pass(q)
		}).Want("n1 unreachable: the agent restarted")
		w.WantStarts()
	})
}

func TestCommandSignsOneStartWhateverTheReplies(t *testing.T) {
	for _, lie := range []*wire.Reply{
		nil, {State: wire.Busy}, {State: wire.Denied}, {State: wire.Unreachable, Detail: wire.DetailRestarted}, {State: wire.StatePrepared, Challenge: []byte("x")},
		{State: wire.Skipped}, {State: wire.Ready}, {State: "again"}, {},
	} {
		runtest.InWorld(t, 2, func(w *runtest.World) {
			starts := make(map[string]bool)
			c := w.Command("deploy", "n1").OnStart(func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
				starts[string(wire.Encode(q))] = true
				pass(q)
				return lie
			})
			if err := c.Run(w.T.Context()); err != nil || len(starts) != 1 {
				w.T.Errorf("after %+v: %d different starts, %v", lie, len(starts), err)
			}
			if o := c.Results["n1"].Outcome; o != wire.Unknown && (lie == nil || o != lie.State || !(&wire.Reply{State: o}).IsRefusal()) {
				w.T.Errorf("after %+v: outcome %s", lie, o)
			}
			w.WantStarts("n1 deploy v1")
		})
	}
}

func TestRunWithTheSameIDCannotTakeItsPlace(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		w.Command("deploy", "n1").OnStart(func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			other := *q
			other.Run.Name = "uptime"
			releaseAgain(w, &other, nil)
			pass(&other)
			return pass(q)
		}).Want("n1 ok")
		w.WantStarts("n1 deploy v1", "n1 uptime v1")
	})
}

func TestLostStartOrReplyRunsOnce(t *testing.T) {
	for _, arrives := range []bool{false, true} {
		runtest.InWorld(t, 2, func(w *runtest.World) {
			attempts := 0
			w.Command("deploy", "n1").OnStart(func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
				attempts++
				if attempts > 1 {
					return pass(q)
				}
				if arrives {
					pass(q)
				}
				return nil
			}).Want("n1 ok")
			w.WantStarts("n1 deploy v1")
		})
	}
}

func TestRefusalAfterLostStartIsUnknown(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		began := time.Now()
		w.Command("deploy", "n1").OnStart(func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			if time.Since(began) < wire.ChallengeLifetime {
				return nil
			}
			return pass(q)
		}).Want("n1 unknown: no reply to the start request, then: the start request arrived after more than 30s")
		w.WantStarts()
	})
}

func TestNothingIsSignedForSkippedMembers(t *testing.T) {
	runtest.InWorld(t, 4, func(w *runtest.World) {
		w.Hosts[1].Exit = runhost.Exit{Failure: "exit status 1", Status: 1}
		c := w.Command("deploy")
		c.Batch = 1
		c.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			if q.Member != "n1" && q.Proof != nil {
				w.T.Errorf("a start was signed for %s", q.Member)
			}
			return pass(q)
		}
		c.Want("n0 skipped", "n1 failed: exit status 1", "n2 skipped", "n3 skipped")
		w.Pass(time.Minute)
		w.WantStarts("n1 deploy v1")
	})
}

func TestUnsignedStartDoesNotSurviveMigration(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		w.Command("uptime", "n1").OnStart(func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			w.Change(func() { w.Hosts[1].Handlers["uptime"] = runhost.Match{Handlers: 1, Signed: true} })
			return pass(q)
		}).Want("n1 denied: needs a signature")
		w.WantStarts()
		if log := w.Hosts[1].LogText(); !strings.Contains(log, "denied from 10.0.0.0: needs a signature") {
			w.T.Errorf("log:\n%s", log)
		}
	})
}
