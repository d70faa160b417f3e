package run

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/check"
	"serf/agent/internal/runlink"
	"serf/sim/testutil"
)

// session is the command's side of a run on n0, without a network. Its times are exact.
type session struct {
	w     *world
	start request
	key   ed25519.PrivateKey
}

// session signs the start of c, and does not send it.
func (w *world) session(c Command) *session {
	m, key, err := newManifest(&c)
	testutil.Require(w.t, err)
	s := &session{w: w, key: key, start: request{Version: wireVersion, Member: "n0", Run: m, WaitHealthy: c.WaitHealthy, HealthyFor: c.HealthyFor}}
	s.start.Signature = w.alice.SignFile(m.namespace(), m.message())
	s.start.Challenge = w.hosts[0].issuer.issue(m.digest(), time.Now())
	s.start.Proof = ed25519.Sign(key, startMessage(m.digest(), "n0", s.start.Challenge))
	return s
}

// send sends a step, whose reply the stream may delay for 5 s.
func (s *session) send(step step, changes ...func(*request)) *reply {
	q := s.start
	q.Step = step
	if step == stepCancel {
		q.Proof = ed25519.Sign(s.key, cancelMessage(q.Run.digest(), "n0"))
	}
	for _, change := range changes {
		change(&q)
	}
	return s.w.hosts[0].reply(s.w.t.Context(), runlink.Request{Origin: runlink.Origin{Addr: netip.IPv6Loopback(), MayDrain: true}, Body: encode(q), Hold: 5 * time.Second})
}

// want sends a step and checks the reply, "STATE[: DETAIL][ after DELAY]".
func (s *session) want(step step, want string, changes ...func(*request)) *reply {
	s.w.t.Helper()
	began, r := time.Now(), s.send(step, changes...)
	testutil.Want(s.w.t, string(step), strings.TrimSuffix(fmt.Sprint(describe(r), " after ", time.Since(began)), " after 0s"), want)
	return r
}

func describe(r *reply) string {
	return strings.TrimSuffix(fmt.Sprintf("%s: %s", r.State, r.Detail), ": ")
}

func hold(d time.Duration) func(*request) { return func(q *request) { q.Hold = d } }

func (w *world) wantLog(texts ...string) {
	w.t.Helper()
	synctest.Wait()
	log := w.hosts[0].logText()
	for _, text := range texts {
		if !strings.Contains(log, text) {
			w.t.Errorf("no %q in the log:\n%s", text, log)
		}
	}
}

// passing makes the check http of n0 pass all the time, and failing makes it fail.
func passing() []check.Status { return []check.Status{{Name: "http", Up: true, PassedAt: time.Now()}} }

func failing() []check.Status {
	return []check.Status{{Name: "http", Reason: "status 503", FailedAt: time.Now()}}
}

func TestMalformedRequestsAreUnsupported(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		s := w.session(Command{Name: "uptime"})
		for _, change := range []func(*request){
			func(q *request) { q.Run.ID = nil },
			func(q *request) { q.Run.Name = "" },
			func(q *request) { q.Run.Name = strings.Repeat("a", nameBytesMax+1) },
			func(q *request) { q.Run.PayloadHash = nil },
			func(q *request) { q.Run.Key = nil },
			func(q *request) { q.Keys = make([]string, offeredMax+1) },
			func(q *request) { q.Payload = make([]byte, payloadBytesMax+1) },
			func(q *request) { q.Signature = make([]byte, requestBytesMax) },
		} {
			s.want(stepStart, "unsupported: the member cannot read the request", change)
		}
		for _, version := range []int{firstVersion - 1, wireVersion + 1} {
			s.want(stepStart, "unsupported: the member supports only versions 1 to 4 of serf run", func(q *request) { q.Version = version })
		}
		s.want("restart", "unsupported: the member does not know the step of the request")
		_, err := decode[request](encode(map[string]string{"Version": "one"}))
		testutil.Want(t, "a field of another type", err, errMalformed)
		w.wantStarts()
	})
}

func TestReplyIsHeldAsLongAsBothSidesAllow(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.hosts[0].duration = 18*time.Second + time.Millisecond
		s := w.session(Command{Name: "deploy"})
		for _, step := range []step{stepStart, stepWait, stepCancel} {
			s.want(step, "running after 50ms", hold(50*time.Millisecond))
			s.want(step, "running after 5s", hold(time.Hour))
		}
		testutil.Want(t, "elapsed", s.want(stepWait, "running").Elapsed, 15150*time.Millisecond)
		s.want(stepWait, "ok after 2.851s", hold(time.Hour))
		w.Pass(time.Second)
		testutil.Want(t, "duration", s.want(stepWait, "ok", hold(time.Hour)).Elapsed, w.hosts[0].duration)
		s.want(stepCancel, "ok")
		w.session(Command{Name: "sh"}).want(stepCancel, "unknown: the member no longer has the result")
	})
}

func TestReplyIsNotHeldIfThereIsSomethingNew(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		h := w.hosts[0]
		h.duration, h.statuses = 10*time.Second, failing
		saw := func(s seen) func(*request) { return func(q *request) { q.Hold, q.Seen = time.Hour, &s } }
		s := w.session(Command{Name: "deploy", WaitHealthy: 20 * time.Second})
		s.want(stepStart, "running", saw(seen{State: stateDraining}))
		time.AfterFunc(950*time.Millisecond, func() { w.change(func() { h.output = []byte("abc") }) })
		s.want(stepWait, "running after 1s", saw(seen{State: stateRunning}))
		s.want(stepWait, "running after 5s", saw(seen{State: stateRunning, Output: 99}))
		w.Pass(5 * time.Second)
		r := s.want(stepWait, "checking: check http: status 503", saw(seen{State: stateChecking, Output: 3}))
		testutil.Want(t, "duration", r.Elapsed, h.duration)
		w.Pass(20 * time.Second)
		testutil.Want(t, "output for an older command", string(s.want(stepWait, "unhealthy: check http: status 503").Output), "abc")
		w.wantLog(" is unhealthy: check http: status 503\n")
	})
}

func TestHeldReplyEndsWithTheAgent(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.hosts[0].duration = time.Hour
		q := w.session(Command{Name: "deploy"}).start
		q.Step, q.Hold = stepStart, time.Hour
		ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		w.hosts[0].reply(ctx, runlink.Request{Body: encode(q), Hold: time.Hour})
		testutil.Want(t, "delay", time.Since(began), time.Second)
	})
}

func TestResultsAreKeptForTenMinutesOrUntilThereAreMany(t *testing.T) {
	const dropped = "unknown: the member no longer has the result"
	inWorld(t, 1, func(w *world) {
		run := func() *session {
			s := w.session(Command{Name: "uptime"})
			s.want(stepStart, "ok after 1s", hold(time.Hour))
			return s
		}
		first, second := run(), run()
		for range resultsMax - 1 {
			run()
		}
		first.want(stepWait, dropped)
		second.want(stepWait, "ok")
		last := run()
		w.Pass(resultLifetime - time.Millisecond)
		last.want(stepWait, "ok")
		w.Pass(time.Millisecond)
		last.want(stepWait, dropped)
	})
}

func TestHealthOfAForgottenRunCountsFromItsAge(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.hosts[0].statuses = func() []check.Status {
			return []check.Status{{Name: "http", Up: true, DownAt: time.Now().Add(-time.Minute)}}
		}
		s := w.session(Command{Name: "deploy"})
		s.want(stepHealth, "ok", func(q *request) { q.Age = time.Second })
		s.want(stepHealth, "unhealthy: check http: was down for a while", func(q *request) { q.Age = time.Hour })
	})
}

func TestMemberSaysWhyItsServiceIsStillOut(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		for _, tt := range []struct {
			tags     string
			statuses func() []check.Status
			want     string
		}{
			{"port_http", failing, ""},
			{"down_http drain_http", failing, ""},
			{"down_http", failing, "check http: status 503"},
			{"down_http", passing, "http is down"},
		} {
			w.hosts[0].statuses = tt.statuses
			testutil.Require(t, w.Agents[0].SetTags(w.t.Context(), tagsOf(tt.tags)))
			testutil.Want(t, tt.tags, w.session(Command{Name: "deploy"}).send(stepHealth).Down, tt.want)
		}
	})
}

func TestBusyMemberNamesTheOldestRun(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		h := w.hosts[0]
		h.duration = time.Hour
		for range 8 {
			// It allows several scripts.
			w.change(func() { h.handlers["uptime"] = runlink.Match{Handlers: 1} })
			w.session(Command{Name: "uptime"}).want(stepStart, "running after 1s", hold(time.Second))
		}
		s := w.session(Command{Name: "uptime"})
		for range 5 {
			s.want(stepPrepare, "busy: running for 8 s")
		}
		s.want(stepStart, "busy: running for 8 s")
		s.want(stepPrepare, "busy: running for 8 s", func(q *request) { q.LastAttempt = true })
		w.session(Command{Name: "sh"}).want(stepPrepare, "prepared", func(q *request) { q.LastAttempt = true })
		testutil.Want(t, "counts", fmt.Sprint(h.Counts()), "map[busy:1 denied:0 failed:0 no-handler:0 ok:0 unhealthy:0]")
		testutil.Want(t, "logged as denied", strings.Contains(h.logText(), "denied"), false)
		w.fill(0, recordsMax)
		w.session(Command{Name: "sh"}).want(stepPrepare, "busy: more than 4096 runs within 30s")
	})
}

func TestRefusalHasNoChallengeAndOutranksBusy(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.session(Command{Name: "deploy"}).want(stepStart, "running")
		r := w.session(Command{Name: "deploy"}).want(stepPrepare, "denied: needs a signature", func(q *request) { q.Signature, q.Offer = nil, true })
		testutil.Want(t, "length of the challenge", len(r.Challenge), 0)
		testutil.Want(t, "version", r.Version, wireVersion)
	})
}
