package run

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"serf/agent/internal/runlink"
	"serf/agent/internal/sshsig/sshsigtest"
)

// In these tests, the agent of the command changes, repeats and delays requests.

// withheldStart runs deploy on n1 if it has the role web, and returns the start without sending it.
func (w *world) withheldStart() (start *request) {
	c := w.command("deploy", "n1").onStart(func(q *request, _ func(*request) *reply) *reply {
		start = q
		return refusal(Denied, "withheld")
	})
	c.Tags = map[string]string{"role": "web"}
	c.want("n1 denied: withheld")
	return start
}

// challenge returns a new challenge of q's member for the manifest of q.
func (w *world) challenge(q *request) []byte {
	return w.send(q.Member, &request{Version: wireVersion, Step: stepPrepare, Member: q.Member, Run: q.Run}).Challenge
}

// releaseAgain replaces the temporary key of q by one of the agent, and signs a new start with it.
func (w *world) releaseAgain(q *request, signer *sshsigtest.Key) {
	public, private, _ := ed25519.GenerateKey(nil)
	q.Run.Key = public
	if signer != nil {
		q.Signature = signer.SignFile(q.Run.namespace(), q.Run.message())
	}
	q.Challenge = w.challenge(q)
	q.Proof = ed25519.Sign(private, startMessage(q.Run.digest(), q.Member, q.Challenge))
}

func setPayload(q *request, payload string) {
	q.Payload, q.Run.PayloadHash = []byte(payload), new(sha256.Sum256([]byte(payload)))[:]
}

func TestChangedStartRunsNothing(t *testing.T) {
	const notReleased, mismatch = "the command has not released this member", "invalid signature: it does not match the request"
	for name, tt := range map[string]struct {
		change func(w *world, q *request)
		detail string
	}{
		"payload":              {func(_ *world, q *request) { q.Payload = []byte("v2") }, "the payload was changed"},
		"no payload":           {func(_ *world, q *request) { q.Payload = nil }, "the payload was changed"},
		"payload and hash":     {func(_ *world, q *request) { setPayload(q, "v2") }, notReleased},
		"name":                 {func(_ *world, q *request) { q.Run.Name = "sh" }, notReleased},
		"ID":                   {func(w *world, q *request) { q.Run.ID[0]++; q.Challenge = w.challenge(q) }, notReleased},
		"no tags":              {func(_ *world, q *request) { q.Run.Tags = nil }, notReleased},
		"member":               {func(_ *world, q *request) { q.Member = "n2" }, notReleased},
		"member and challenge": {func(w *world, q *request) { q.Member = "n2"; q.Challenge = w.challenge(q) }, notReleased},
		"new challenge":        {func(w *world, q *request) { q.Challenge = w.challenge(q) }, notReleased},
		"no challenge":         {func(_ *world, q *request) { q.Challenge = nil }, notReleased},
		"no proof":             {func(_ *world, q *request) { q.Proof = nil }, notReleased},
		"proof of another run": {func(w *world, q *request) { o := w.withheldStart(); q.Challenge, q.Proof = o.Challenge, o.Proof }, notReleased},
		"no signature":         {func(_ *world, q *request) { q.Signature = nil }, detailNeedsSignature},
		"offer for signature": {func(w *world, q *request) {
			q.Signature, q.Offer, q.Keys = nil, true, []string{w.alice.Fingerprint()}
		}, detailNeedsSignature},
		"truncated signature":      {func(_ *world, q *request) { q.Signature = q.Signature[:100] }, "invalid signature: not an SSH signature"},
		"signature of another run": {func(w *world, q *request) { q.Signature = w.withheldStart().Signature }, mismatch},
		"signature for git": {func(w *world, q *request) { q.Signature = w.alice.SignFile("git", q.Run.message()) },
			"invalid signature: made for another namespace"},
		"temporary key":             {func(w *world, q *request) { w.releaseAgain(q, nil) }, mismatch},
		"temporary key and payload": {func(w *world, q *request) { setPayload(q, "v2"); w.releaseAgain(q, nil) }, mismatch},
		"temporary key and name": {func(w *world, q *request) { q.Run.Name = "sh"; w.releaseAgain(q, nil) },
			"invalid signature: made for another namespace"},
		"challenge of another run": {func(w *world, q *request) {
			public, private, _ := ed25519.GenerateKey(nil)
			q.Run.Key = public
			q.Signature = w.alice.SignFile(q.Run.namespace(), q.Run.message())
			q.Proof = ed25519.Sign(private, startMessage(q.Run.digest(), q.Member, q.Challenge))
		}, "invalid challenge"},
		"both keys":   {func(w *world, q *request) { w.releaseAgain(q, new(sshsigtest.NewKey())) }, detailKeyNotAllowed},
		"key removed": {func(w *world, _ *request) { w.allow() }, detailKeyNotAllowed},
		"key expired": {func(w *world, _ *request) {
			w.allow(fmt.Sprintf(`alice valid-before="%sZ" %s`, time.Now().UTC().Format("20060102150405"), w.alice.Line()))
			w.Pass(time.Second)
		}, detailKeyNotAllowed + ": line 1 of allowed_signers_file expired at 2000-01-01 00:00:00 UTC"},
		"file removed": {func(w *world, _ *request) { _ = os.Remove(w.signers) }, detailNoSigners},
		"file unset":   {func(w *world, _ *request) { w.hosts[1].SetSignersFile("") }, detailNoSigners},
		"tags of the member": {func(w *world, _ *request) {
			_ = w.Agents[1].SetTags(w.t.Context(), map[string]string{"role": "webdb"})
		}, "its tags do not match"},
		"delay": {func(w *world, _ *request) { w.Pass(challengeLifetime) }, "the start arrived after more than 30s"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				q := w.withheldStart()
				tt.change(w, q)
				if r := w.send(q.Member, q); r.State != Denied || r.Detail != tt.detail {
					w.t.Errorf("reply %s: %s, want denied: %s", r.State, r.Detail, tt.detail)
				}
				w.wantStarts()
			})
		})
	}
}

// The test above would also pass if members denied everything.
func TestUnchangedStartRunsUntilItsChallengeExpires(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		q := w.withheldStart()
		w.Pass(challengeLifetime - time.Second)
		w.send("n1", q)
		w.wantStarts("n1 deploy v1")
	})
}

func TestStartAtAnotherAddressRunsNothing(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		if r := w.send("n2", w.withheldStart()); r.State != Unreachable {
			w.t.Errorf("reply %+v", r)
		}
		w.wantStarts()
	})
}

func TestForeignChallengeRunsNothing(t *testing.T) {
	for name, forge := range map[string]func(w *world, q *request, genuine []byte) []byte{
		"of another member": func(w *world, q *request, _ []byte) []byte { return w.challenge(&request{Member: "n2", Run: q.Run}) },
		"of another run": func(w *world, q *request, _ []byte) []byte {
			other := *q
			other.Run.Name = "sh"
			return w.challenge(&other)
		},
		"with a later monotonic time": func(_ *world, _ *request, b []byte) []byte { b[instanceBytes+2]++; return b },
		"with a later time of day":    func(_ *world, _ *request, b []byte) []byte { b[instanceBytes+10]++; return b },
		"truncated":                   func(_ *world, _ *request, b []byte) []byte { return b[:headBytes] },
		"empty":                       func(*world, *request, []byte) []byte { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				c := w.command("deploy", "n1")
				c.intercept = func(q *request, pass func(*request) *reply) *reply {
					r := pass(q)
					if q.Step == stepPrepare {
						r.Challenge = forge(w, q, r.Challenge)
						return r
					}
					if !r.State.isRefusal() {
						w.t.Errorf("reply %+v", r)
					}
					r = w.send("n2", &request{Version: wireVersion, Step: stepStart, Member: "n2", Run: q.Run,
						Signature: q.Signature, Challenge: q.Challenge, Payload: q.Payload, Proof: q.Proof})
					if r.State != Denied {
						w.t.Errorf("reply of n2 %+v", r)
					}
					return refusal(Denied, "forged")
				}
				c.want("n1 denied: forged")
				w.wantStarts()
			})
		})
	}
}

func TestFieldsOfManifestAreNotAmbiguous(t *testing.T) {
	length := func(s string) string { return string(appendFields(nil, s)) }
	seen := make(map[string]manifest)
	for _, m := range []manifest{
		{Name: "ab"}, {Name: "b", ID: []byte("a")}, {Name: "a", PayloadHash: []byte("b")}, {Name: "ab", Key: []byte{0}},
		{Tags: map[string]string{"a": "bc"}}, {Tags: map[string]string{"ab": "c"}}, {Tags: map[string]string{"a=b": "c"}},
		{Tags: map[string]string{"a": "b=c"}}, {Tags: map[string]string{"a": "b", "c": "d"}}, {Tags: map[string]string{"a": "d", "c": "b"}},
		{Tags: map[string]string{"a": "b" + length("c") + length("d")}}, {Tags: map[string]string{"": ""}}, {},
	} {
		if other, same := seen[string(m.message())]; same {
			t.Errorf("%+v and %+v have the same message", m, other)
		}
		seen[string(m.message())] = m
	}
	if bytes.Equal(startMessage(digest{}, "n1", []byte("0x")), startMessage(digest{}, "n10", []byte("x"))) {
		t.Error("the start for n1 is also one for n10")
	}
}

func TestLyingMemberListCannotAddOtherTags(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		c := w.command("deploy", "n1")
		c.Tags = map[string]string{"role": "we|db"}
		c.intercept = func(q *request, pass func(*request) *reply) *reply {
			if q.Step == stepPrepare {
				return &reply{State: statePrepared, NeedsSignature: true, Challenge: w.hosts[1].issuer.issue(q.Run.digest(), time.Now())}
			}
			return pass(q)
		}
		c.want("n1 denied: its tags do not match")
		w.wantStarts()
	})
}

func TestDryRunReleasesNothing(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		c := w.command("deploy", "n1")
		c.DryRun = true
		var last *request
		c.intercept = func(q *request, pass func(*request) *reply) *reply {
			last = q
			if q.Step != stepPrepare || q.Proof != nil {
				w.t.Errorf("request %+v", q)
			}
			return pass(q)
		}
		c.want("n1 ready: signed by alice")
		last.Step, last.Payload, last.Challenge = stepStart, c.Payload, w.challenge(last)
		w.send("n1", last)
		w.releaseAgain(last, nil)
		w.send("n1", last)
		w.wantStarts()
	})
}

func TestRepeatedStartRunsOnce(t *testing.T) {
	for name, between := range map[string]func(w *world){
		"while it runs":      func(*world) {},
		"after its end":      func(w *world) { w.Pass(5 * time.Second) },
		"after its lifetime": func(w *world) { w.Pass(challengeLifetime) },
		"after its result":   func(w *world) { w.Pass(resultLifetime + time.Minute) },
		"after a restart":    func(w *world) { w.restart(1) },
		"after all restart":  func(w *world) { w.restart(1); w.restart(0) },
		"after an eviction": func(w *world) {
			w.Pass(time.Second)
			w.fill(1, resultsMax+1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 2, func(w *world) {
				q := w.withheldStart()
				w.send("n1", q)
				between(w)
				w.send("n1", q)
				w.wantStarts("n1 deploy v1")
			})
		})
	}
}

// fill adds n finished runs to the ledger of member i.
func (w *world) fill(i, n int) {
	s := w.hosts[i].Server
	s.mu.Lock()
	defer s.mu.Unlock()
	for j := range n {
		r := &record{expires: time.Now().Add(challengeLifetime), done: make(chan struct{}), reply: new(reply)}
		s.ledger.add(sha256.Sum256(fmt.Append(nil, j)), r)
		if j <= resultsMax {
			s.finish(r, &reply{State: OK})
		} else {
			r.reply = nil
		}
	}
}

func TestConcurrentCopiesOfStartRunOnce(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.hosts[1].duration = 0
		q := w.withheldStart()
		for range 10 {
			go w.relay(w.t.Context(), "n1", encode(q))
		}
		w.Pass(time.Second)
		w.wantStarts("n1 deploy v1")
	})
}

func TestFullLedgerIsBusyAndForgetsNothing(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		first, second := w.withheldStart(), w.withheldStart()
		w.send("n1", first)
		w.Pass(2 * time.Second)
		w.fill(1, recordsMax-1)
		if r := w.send("n1", second); r.State != Busy {
			w.t.Errorf("reply %+v", r)
		}
		if r := w.send("n1", first); r.State != Unknown || r.Detail != "the member no longer has the result" {
			w.t.Errorf("reply %+v", r)
		}
		w.wantStarts("n1 deploy v1")
		w.Pass(challengeLifetime)
		w.command("uptime", "n1").want("n1 ok")
		w.Pass(resultLifetime)
		if l := &w.hosts[1].ledger; len(l.records)+len(l.results) > 0 || w.hosts[1].sweeper != nil {
			w.t.Errorf("an idle member has %d records and %d results", len(l.records), len(l.results))
		}
	})
}

func TestNewHostWithTheNameRunsNothing(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.command("deploy", "n1").onStart(func(q *request, pass func(*request) *reply) *reply {
			w.restart(1)
			return pass(q)
		}).want("n1 unreachable: the agent restarted")
		w.wantStarts()
	})
}

func TestCommandSignsOneStartWhateverTheReplies(t *testing.T) {
	for _, lie := range []*reply{
		nil, {State: Busy}, {State: Denied}, {State: Unreachable, Detail: detailRestarted}, {State: statePrepared, Challenge: []byte("x")},
		{State: Skipped}, {State: Ready}, {State: "again"}, {},
	} {
		inWorld(t, 2, func(w *world) {
			starts := make(map[string]bool)
			c := w.command("deploy", "n1").onStart(func(q *request, pass func(*request) *reply) *reply {
				starts[string(encode(q))] = true
				pass(q)
				return lie
			})
			if err := c.Run(w.t.Context()); err != nil || len(starts) != 1 {
				w.t.Errorf("after %+v: %d different starts, %v", lie, len(starts), err)
			}
			if o := c.results["n1"].Outcome; o != Unknown && (lie == nil || o != lie.State || !o.isRefusal()) {
				w.t.Errorf("after %+v: outcome %s", lie, o)
			}
			w.wantStarts("n1 deploy v1")
		})
	}
}

func TestRunWithTheSameIDCannotTakeItsPlace(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.command("deploy", "n1").onStart(func(q *request, pass func(*request) *reply) *reply {
			other := *q
			other.Run.Name = "uptime"
			w.releaseAgain(&other, nil)
			pass(&other)
			return pass(q)
		}).want("n1 ok")
		w.wantStarts("n1 deploy v1", "n1 uptime v1")
	})
}

func TestLostStartOrReplyRunsOnce(t *testing.T) {
	for _, arrives := range []bool{false, true} {
		inWorld(t, 2, func(w *world) {
			attempts := 0
			w.command("deploy", "n1").onStart(func(q *request, pass func(*request) *reply) *reply {
				attempts++
				if attempts > 1 {
					return pass(q)
				}
				if arrives {
					pass(q)
				}
				return nil
			}).want("n1 ok")
			w.wantStarts("n1 deploy v1")
		})
	}
}

func TestRefusalAfterLostStartIsUnknown(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		began := time.Now()
		w.command("deploy", "n1").onStart(func(q *request, pass func(*request) *reply) *reply {
			if time.Since(began) < challengeLifetime {
				return nil
			}
			return pass(q)
		}).want("n1 unknown: no reply to the start, and then: the start arrived after more than 30s")
		w.wantStarts()
	})
}

func TestChallengeExpiresByEitherClock(t *testing.T) {
	issued := time.Now()
	i := newIssuer()
	v, ok := i.open(i.issue(digest{}, issued), digest{})
	if !ok || v.expired(issued.Add(challengeLifetime-time.Second)) || !v.expired(issued.Add(challengeLifetime)) {
		t.Fatalf("validity %+v, %v", v, ok)
	}
	suspended, setBack := v, v
	suspended.issued, setBack.issued = v.issued.Add(-time.Hour), v.issued.Add(time.Hour)
	if !suspended.expired(issued) || !setBack.expired(issued.Add(challengeLifetime)) {
		t.Error("one clock alone keeps a challenge valid")
	}
}

func TestChallengeIsValidOnlyUnchangedAndAtItsIssuer(t *testing.T) {
	i, other := newIssuer(), newIssuer()
	challenge := i.issue(digest{}, time.Now())
	if _, ok := i.open(challenge, digest{1}); ok {
		t.Error("it is valid for another run")
	}
	if _, ok := other.open(challenge, digest{}); ok || other.isOwn(challenge) {
		t.Error("another process accepts it")
	}
	for at := range challenge {
		challenge[at]++
		if _, ok := i.open(challenge, digest{}); ok {
			t.Errorf("it is valid with another byte %d", at)
		}
		challenge[at]--
	}
}

func TestNothingIsSignedForSkippedMembers(t *testing.T) {
	inWorld(t, 4, func(w *world) {
		w.hosts[1].exit = runlink.Exit{Failure: "exit status 1", Status: 1}
		c := w.command("deploy")
		c.Batch = 1
		c.intercept = func(q *request, pass func(*request) *reply) *reply {
			if q.Member != "n1" && q.Proof != nil {
				w.t.Errorf("a start was signed for %s", q.Member)
			}
			return pass(q)
		}
		c.want("n0 skipped", "n1 failed: exit status 1", "n2 skipped", "n3 skipped")
		w.Pass(time.Minute)
		w.wantStarts("n1 deploy v1")
	})
}

func TestUnsignedStartDoesNotSurviveMigration(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.command("uptime", "n1").onStart(func(q *request, pass func(*request) *reply) *reply {
			w.change(func() { w.hosts[1].handlers["uptime"] = runlink.Match{Handlers: 1, Signed: true} })
			return pass(q)
		}).want("n1 denied: needs a signature")
		w.wantStarts()
		if log := w.hosts[1].logText(); !strings.Contains(log, "denied from 10.0.0.0: needs a signature") {
			w.t.Errorf("log:\n%s", log)
		}
	})
}
