package runmember_test

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/shared/runlink"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runmember"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func FuzzRequest(f *testing.F) {
	m, _, _ := runcmd.NewManifest(&runcmd.Command{Name: "deploy", Tags: map[string]string{"role": "w.*"}})
	for _, s := range []wire.Step{wire.StepPrepare, wire.StepStart, wire.StepWait, wire.StepHealth} {
		f.Add(wire.Encode(wire.Request{Version: wire.Version, Step: s, Member: "n0", Run: m, Offer: true, Keys: []string{"k"}, Hold: time.Hour,
			Signature: []byte("s"), Challenge: make([]byte, runmember.ChallengeBytes), Proof: make([]byte, 64)}))
	}
	f.Add(wire.Encode(wire.Request{Version: wire.Version + 1}))
	f.Add([]byte("\x81\xa4Keys\xdd\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, body []byte) {
		runtest.InWorld(t, 1, func(w *runtest.World) {
			r := w.Hosts[0].Reply(w.T.Context(), runlink.Request{Body: body, Hold: time.Second})
			if _, err := wire.Decode[wire.Reply](wire.Encode(r)); err != nil || r.Signer != "" {
				w.T.Errorf("reply %+v: %v", r, err)
			}
			w.WantStarts()
		})
	})
}

// session is the command's side of a run on n0, without a network. Its times are exact.
type session struct {
	w     *runtest.World
	start wire.Request
	key   ed25519.PrivateKey
}

// newSession signs the start of c, and does not send it.
func newSession(w *runtest.World, c runcmd.Command) *session {
	m, key, err := runcmd.NewManifest(&c)
	testutil.Require(w.T, err)
	s := &session{w: w, key: key, start: wire.Request{Version: wire.Version, Member: "n0", Run: m, WaitHealthy: c.WaitHealthy, HealthyFor: c.HealthyFor}}
	s.start.Signature = w.Alice.SignFile(m.Namespace(), m.Message())
	s.start.Challenge = w.Hosts[0].IssueChallenge(m.Digest())
	s.start.Proof = ed25519.Sign(key, wire.StartMessage(m.Digest(), "n0", s.start.Challenge))
	return s
}

// send sends a step, whose reply the stream may delay for 5 s.
func (s *session) send(step wire.Step, changes ...func(*wire.Request)) *wire.Reply {
	q := s.start
	q.Step = step
	if step == wire.StepCancel {
		q.Proof = ed25519.Sign(s.key, wire.CancelMessage(q.Run.Digest(), "n0"))
	}
	for _, change := range changes {
		change(&q)
	}
	return s.w.Hosts[0].Reply(s.w.T.Context(), runlink.Request{Addr: netip.IPv6Loopback(), MayDrain: true, Body: wire.Encode(q), Hold: 5 * time.Second})
}

// want sends a step and checks the reply, "STATE[: DETAIL][ after DELAY]".
func (s *session) want(step wire.Step, want string, changes ...func(*wire.Request)) *wire.Reply {
	s.w.T.Helper()
	began, r := time.Now(), s.send(step, changes...)
	testutil.Want(s.w.T, string(step), strings.TrimSuffix(fmt.Sprint(describe(r), " after ", time.Since(began)), " after 0s"), want)
	return r
}

func describe(r *wire.Reply) string {
	return strings.TrimSuffix(fmt.Sprintf("%s: %s", r.State, r.Detail), ": ")
}

func hold(d time.Duration) func(*wire.Request) { return func(q *wire.Request) { q.Hold = d } }

func wantLog(w *runtest.World, texts ...string) {
	w.T.Helper()
	synctest.Wait()
	log := w.Hosts[0].LogText()
	for _, text := range texts {
		if !strings.Contains(log, text) {
			w.T.Errorf("no %q in the log:\n%s", text, log)
		}
	}
}

func TestMalformedRequestsAreUnsupported(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		s := newSession(w, runcmd.Command{Name: "uptime"})
		for _, change := range []func(*wire.Request){
			func(q *wire.Request) { q.Run.ID = nil },
			func(q *wire.Request) { q.Run.Name = "" },
			func(q *wire.Request) { q.Run.Name = strings.Repeat("a", wire.NameBytesMax+1) },
			func(q *wire.Request) { q.Run.PayloadHash = nil },
			func(q *wire.Request) { q.Run.Key = nil },
			func(q *wire.Request) { q.Keys = make([]string, wire.OfferedMax+1) },
			func(q *wire.Request) { q.Payload = make([]byte, wire.PayloadBytesMax+1) },
			func(q *wire.Request) { q.Signature = make([]byte, wire.RequestBytesMax) },
		} {
			s.want(wire.StepStart, "unsupported: the member cannot read the request", change)
		}
		for _, version := range []int{wire.Version - 1, wire.Version + 1} {
			s.want(wire.StepStart, "unsupported: the member supports only version 4 of serf run", func(q *wire.Request) { q.Version = version })
		}
		s.want("restart", "unsupported: the member does not support the requested step")
		_, err := wire.Decode[wire.Request](wire.Encode(map[string]string{"Version": "one"}))
		testutil.Want(t, "a field of another type", err, wire.ErrMalformed)
		w.WantStarts()
	})
}

func TestRepliesCarryTheirCause(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		s := newSession(w, runcmd.Command{Name: "deploy"})
		for name, tt := range map[string]struct {
			step   wire.Step
			change func(*wire.Request)
			want   wire.FullCause
		}{
			"no signature":     {wire.StepPrepare, func(q *wire.Request) { q.Signature, q.Offer = nil, true }, wire.FullCause{RejectsKey: true}},
			"previous process": {wire.StepWait, func(q *wire.Request) { q.Challenge = nil }, wire.FullCause{AgentRestarted: true}},
			"no releases":      {wire.StepStatus, func(q *wire.Request) { q.Service = "db" }, wire.FullCause{NoReleases: true}},
			"no problem":       {wire.StepPrepare, func(*wire.Request) {}, wire.FullCause{}},
		} {
			r := s.send(tt.step, tt.change)
			testutil.WantEqual(w.T, name, r.Cause, tt.want)
		}
	})
}

func TestReplyIsHeldAsLongAsBothSidesAllow(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		w.Hosts[0].Duration = 18*time.Second + time.Millisecond
		s := newSession(w, runcmd.Command{Name: "deploy"})
		for _, step := range []wire.Step{wire.StepStart, wire.StepWait, wire.StepCancel} {
			s.want(step, "running after 50ms", hold(50*time.Millisecond))
			s.want(step, "running after 5s", hold(time.Hour))
		}
		testutil.Want(t, "elapsed", s.want(wire.StepWait, "running").Elapsed, 15150*time.Millisecond)
		s.want(wire.StepWait, "ok after 2.851s", hold(time.Hour))
		w.Pass(time.Second)
		testutil.Want(t, "duration", s.want(wire.StepWait, "ok", hold(time.Hour)).Elapsed, w.Hosts[0].Duration)
		s.want(wire.StepCancel, "ok")
		newSession(w, runcmd.Command{Name: "sh"}).want(wire.StepCancel, "unknown: the member no longer has the result")
	})
}

func TestReplyIsNotHeldIfThereIsSomethingNew(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		h := w.Hosts[0]
		h.Duration, h.Statuses = 10*time.Second, runtest.Failing
		saw := func(s wire.Seen) func(*wire.Request) { return func(q *wire.Request) { q.Hold, q.Seen = time.Hour, &s } }
		s := newSession(w, runcmd.Command{Name: "deploy", WaitHealthy: 20 * time.Second})
		s.want(wire.StepStart, "running", saw(wire.Seen{State: wire.StateDraining}))
		time.AfterFunc(950*time.Millisecond, func() { w.Change(func() { h.Written = []byte("abc") }) })
		s.want(wire.StepWait, "running after 1s", saw(wire.Seen{State: wire.StateRunning}))
		s.want(wire.StepWait, "running after 5s", saw(wire.Seen{State: wire.StateRunning, Output: 99}))
		w.Pass(5 * time.Second)
		r := s.want(wire.StepWait, "checking: check http: status 503", saw(wire.Seen{State: wire.StateChecking, Output: 3}))
		testutil.Want(t, "duration", r.Elapsed, h.Duration)
		w.Pass(20 * time.Second)
		testutil.Want(t, "output without Seen", string(s.want(wire.StepWait, "unhealthy: check http: status 503").Output), "abc")
		wantLog(w, " is unhealthy: check http: status 503\n")
	})
}

func TestHeldReplyEndsWithTheAgent(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		w.Hosts[0].Duration = time.Hour
		q := newSession(w, runcmd.Command{Name: "deploy"}).start
		q.Step, q.Hold = wire.StepStart, time.Hour
		ctx, cancel := context.WithTimeout(w.T.Context(), time.Second)
		defer cancel()
		began := time.Now()
		w.Hosts[0].Reply(ctx, runlink.Request{Body: wire.Encode(q), Hold: time.Hour})
		testutil.Want(t, "delay", time.Since(began), time.Second)
	})
}

func TestResultsAreKeptForTenMinutesOrUntilThereAreMany(t *testing.T) {
	const dropped = "unknown: the member no longer has the result"
	runtest.InWorld(t, 1, func(w *runtest.World) {
		run := func() *session {
			s := newSession(w, runcmd.Command{Name: "uptime"})
			s.want(wire.StepStart, "ok after 1s", hold(time.Hour))
			return s
		}
		first, second := run(), run()
		for range runmember.ResultsMax - 1 {
			run()
		}
		first.want(wire.StepWait, dropped)
		second.want(wire.StepWait, "ok")
		last := run()
		w.Pass(runmember.ResultLifetime - time.Millisecond)
		last.want(wire.StepWait, "ok")
		w.Pass(time.Millisecond)
		last.want(wire.StepWait, dropped)
	})
}

func TestHealthOfAForgottenRunCountsFromItsAge(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		w.Hosts[0].Statuses = func() []check.Status {
			return []check.Status{{Name: "http", Up: true, DownAt: time.Now().Add(-time.Minute)}}
		}
		s := newSession(w, runcmd.Command{Name: "deploy"})
		s.want(wire.StepHealth, "ok", func(q *wire.Request) { q.Age = time.Second })
		s.want(wire.StepHealth, "unhealthy: check http: was down for a while", func(q *wire.Request) { q.Age = time.Hour })
	})
}

func TestMemberSaysWhyItsServiceIsStillOut(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		for _, tt := range []struct {
			tags     string
			statuses func() []check.Status
			want     string
		}{
			{"port_http", runtest.Failing, ""},
			{"down_http drain_http", runtest.Failing, ""},
			{"down_http", runtest.Failing, "check http: status 503"},
			{"down_http", runtest.Passing, "http is down"},
		} {
			w.Hosts[0].Statuses = tt.statuses
			testutil.Require(t, w.Agents[0].SetTags(w.T.Context(), runtest.TagsOf(tt.tags)))
			testutil.Want(t, tt.tags, newSession(w, runcmd.Command{Name: "deploy"}).send(wire.StepHealth).Down, tt.want)
		}
	})
}

func TestBusyMemberNamesTheOldestRun(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		h := w.Hosts[0]
		h.Duration = time.Hour
		for range 8 {
			// It allows several scripts.
			w.Change(func() { h.Handlers["uptime"] = runhost.Match{Handlers: 1} })
			newSession(w, runcmd.Command{Name: "uptime"}).want(wire.StepStart, "running after 1s", hold(time.Second))
		}
		s := newSession(w, runcmd.Command{Name: "uptime"})
		for range 5 {
			s.want(wire.StepPrepare, "busy: running for 8 s")
		}
		s.want(wire.StepStart, "busy: running for 8 s")
		s.want(wire.StepPrepare, "busy: running for 8 s", func(q *wire.Request) { q.LastAttempt = true })
		newSession(w, runcmd.Command{Name: "sh"}).want(wire.StepPrepare, "prepared", func(q *wire.Request) { q.LastAttempt = true })
		testutil.Want(t, "counts", fmt.Sprint(h.Counts()), "map[busy:1 denied:0 failed:0 no-handler:0 ok:0 unhealthy:0]")
		testutil.Want(t, "logged as denied", strings.Contains(h.LogText(), "denied"), false)
		w.Hosts[0].Fill(runmember.RecordsMax)
		newSession(w, runcmd.Command{Name: "sh"}).want(wire.StepPrepare, "busy: more than 4096 runs within 30s")
	})
}

func TestRefusalHasNoChallengeAndOutranksBusy(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		newSession(w, runcmd.Command{Name: "deploy"}).want(wire.StepStart, "running")
		r := newSession(w, runcmd.Command{Name: "deploy"}).want(wire.StepPrepare, "denied: needs a signature", func(q *wire.Request) { q.Signature, q.Offer = nil, true })
		testutil.Want(t, "length of the challenge", len(r.Challenge), 0)
	})
}
