package agent

import (
	"net/netip"
	"testing"
	"time"

	"serf/transport/envelope"
)

func withKeyring(r *envelope.Keyring) func(*Config) { return func(c *Config) { c.Keyring = r } }

// awaitFailure waits until a considers the i-th member failed, and returns the failure.
func (w *world) awaitFailure(a *Agent, i int) Failure {
	w.t.Helper()
	w.until(name(i)+" fails at "+a.Name(), 2*time.Minute, func() bool { return status(a, name(i)) == StatusFailed })
	f, ok := a.LastFailure(name(i))
	if !ok {
		w.t.Fatalf("%s has no failure of %s", a.Name(), name(i))
	}
	return f
}

func TestFailureHasItsCause(t *testing.T) {
	key, other := testKeyring(t, 1), testKeyring(t, 2)
	both, _ := NewKeyring(key.Keys(), other.Keys()[0])
	replace := func(change func(*Config)) func(*world, *Agent) {
		return func(w *world, victim *Agent) {
			_ = victim.Shutdown()
			w.start(3, change)
		}
	}
	for _, c := range []struct {
		name  string
		ring  *Keyring
		fault func(w *world, victim *Agent)
		want  string
	}{
		{"killed", nil, func(_ *world, victim *Agent) { _ = victim.Shutdown() }, "agent stopped: its host refused connections"},
		{"unplugged", nil, func(w *world, _ *Agent) { w.isolate(3, true) },
			"no response: its host answered neither pings nor connections"},
		{"frozen", nil, func(w *world, victim *Agent) { _ = victim.Shutdown(); w.endpoint(3) },
			"no response: its host accepted a connection, but the agent did not reply"},
		{"other name", nil, replace(func(c *Config) { c.Cluster.Swim.Name = "other" }),
			"no response: a program at its address closed the connection without an ack"},
		{"other key", key, replace(withKeyring(other)), "key mismatch: it encrypts with a key that this agent does not have"},
		{"missed key", both, replace(withKeyring(key)), "key mismatch: it does not have this agent's primary key"},
		{"lost key", key, replace(withKeyring(nil)), "key mismatch: it has no key, but this agent has one"},
		{"new key", nil, replace(withKeyring(key)), "key mismatch: it has a key, but this agent has none"},
	} {
		t.Run(c.name, func(t *testing.T) {
			withWorld(t, func(t *testing.T, w *world) {
				agents := w.cluster(3, withKeyring(c.ring))
				w.pass(10 * time.Second)
				c.fault(w, agents[2])
				for _, a := range agents[:2] {
					if f := w.awaitFailure(a, 3); f.String() != c.want || f.Member != name(3) || f.Reporter == a.Name() {
						t.Errorf("%s: got %#v, want %q", a.Name(), f, c.want)
					}
				}
			})
		})
	}
}

func TestMembersThatOnlyHearOfAFailureNameTheReporter(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(30)
		w.pass(time.Minute)
		w.isolate(30, true)
		causes := make(map[Cause]int)
		for i, a := range agents[:29] {
			f := w.awaitFailure(a, 30)
			causes[f.Cause]++
			if f.Cause != CauseReported {
				continue
			}
			for _, reporter := range agents {
				if reporter.Name() == f.Reporter && w.awaitFailure(reporter, 30).Cause == CauseNoResponse {
					f = Failure{}
				}
			}
			if f != (Failure{}) {
				t.Errorf("%s: got %#v, want a reporter that has checked the member", name(i+1), f)
			}
		}
		if causes[CauseReported] == 0 || causes[CauseReported]+causes[CauseNoResponse] != 29 {
			t.Errorf("got the causes %v, want only reports and missing responses", causes)
		}
	})
}

func TestEarlierFaultIsNotTheCauseOfALaterFailure(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(3)
		a := agents[0]
		_ = agents[2].Shutdown()
		first := w.awaitFailure(a, 3)
		w.join(w.start(3), addr(2).String())
		w.until("the member returns", time.Minute, func() bool { return status(a, name(3)) == StatusAlive })
		if kept, _ := a.LastFailure(name(3)); kept != first || first.Cause != CauseStopped {
			t.Errorf("after the return: got %v, want %v", kept, first)
		}
		w.pass(5 * time.Second)
		w.isolate(3, true)
		if f := w.awaitFailure(a, 3); f.Cause != CauseNoResponse {
			t.Errorf("second failure: got %v, want no response", f)
		}
	})
}

func TestMemberThatAnnouncesAnotherPortHasNotStopped(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2)
		w.join(w.start(3, func(c *Config) {
			c.Cluster.Swim.Advertise = netip.AddrPortFrom(addr(3).Addr(), addr(3).Port()+1)
		}), addr(1).String())
		seen := false
		for range 300 {
			w.pass(time.Second)
			for _, a := range agents {
				f, ok := a.LastFailure(name(3))
				seen = seen || ok
				if f.Cause == CauseStopped {
					t.Fatalf("%s: got %v for an agent that runs", a.Name(), f)
				}
			}
		}
		if !seen {
			t.Error("the member has never failed")
		}
	})
}

func TestSummaryNamesTheReporter(t *testing.T) {
	for reporter, want := range map[string]string{"": "reported by another member", "a": "reported by a", "a\nb": `reported by "a\nb"`} {
		if got := (Failure{Cause: CauseReported, Reporter: reporter}).Summary(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
