package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/eventbus"
)

func TestJoinErrorText(t *testing.T) {
	refused := errors.New("dial tcp 127.0.0.79:1: connect: connection refused")
	one := fmt.Errorf("failed to join 127.0.0.79:1: %w", refused)
	err := error(&JoinError{Failures: []error{one}})
	want := "1 error occurred:\n\t* failed to join 127.0.0.79:1: dial tcp 127.0.0.79:1: connect: connection refused\n\n"
	if got := err.Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if !errors.Is(err, refused) {
		t.Error("the cause is not found by errors.Is")
	}
	err = &JoinError{Failures: []error{one, errors.New("other")}}
	if got := err.Error(); !strings.HasPrefix(got, "2 errors occurred:\n\t* failed to join") || !strings.HasSuffix(got, "\n\t* other\n\n") {
		t.Errorf("got %q", got)
	}
}

func TestOneLine(t *testing.T) {
	err := errors.New("2 errors occurred:\n\t* failed to join a: x\n\t* failed to join b: y\n\n")
	if got, want := oneLine(err), "2 errors occurred: failed to join a: x; failed to join b: y"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestJoinRetrySucceedsWhenTheSeedHasStarted(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		dns := &nameServer{answers: map[string][]netip.Addr{}}
		dns.set("seed.test", 1)
		a := w.start(2, func(c *Config) { c.Resolver = dns })
		joined := make(chan error, 1)
		go func() {
			n, err := a.JoinRetry(t.Context(), []string{"seed.test"}, 10*time.Second)
			if n != 1 && err == nil {
				err = fmt.Errorf("joined %d addresses, want 1", n)
			}
			joined <- err
		}()
		w.pass(time.Hour)
		dns.set("seed.test", 3) // the seed starts at another address
		w.start(3)
		w.pass(11 * time.Second)
		select {
		case err := <-joined:
			if err != nil {
				t.Error(err)
			}
		default:
			t.Error("JoinRetry did not return within one interval")
		}
		if got := status(a, "n3"); got != eventbus.StatusAlive {
			t.Errorf("the seed is %v, want alive", got)
		}
		if got := countLines(a.log, "Join failed: 1 error occurred: failed to join 10.0.0.1:7946"); got == 0 {
			t.Error("failed attempts are not logged")
		}
	})
}

// The first attempts of hosts that start together fail if their names are published later, or if
// the network is not ready.
func TestHostsThatStartTogetherJoinWithinSeconds(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		dns := &nameServer{answers: map[string][]netip.Addr{}}
		var agents []*Agent
		for i := range 2 {
			a := w.start(i+1, func(c *Config) { c.Resolver = dns })
			agents = append(agents, a)
			go func() { _, _ = a.JoinRetry(t.Context(), []string{fmt.Sprintf("n%d.test", 2-i)}, time.Minute) }()
		}
		w.pass(2 * time.Second)
		dns.set("n1.test", 1)
		dns.set("n2.test", 2)
		w.until("the agents join", 2*time.Second, func() bool { return status(agents[0], "n2") == eventbus.StatusAlive })
		w.wantLine(agents[0], "error joining")
		w.pass(time.Second)
		if got := countLines(agents[0].log, "Join completed") + countLines(agents[1].log, "Join completed"); got != 2 {
			t.Errorf("%d agents have completed the join, want 2", got)
		}
	})
}

// The seed does not respond, and the context ends during an attempt.
func TestJoinRetryReportsTheLastCompleteAttempt(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		w.start(2)
		w.isolate(2, true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := a.JoinRetry(ctx, []string{addr(2).String()}, time.Millisecond)
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "failed to join "+addr(2).String()) {
			t.Errorf("got %v, want an error with the address", err)
		}
	})
}

func TestJoinRetryEnds(t *testing.T) {
	for name, tt := range map[string]struct {
		addr    string
		every   time.Duration
		options []RetryOption
		stop    func(a *Agent, cancel func())
		want    []error
		after   time.Duration
	}{
		"with the context": {
			addr: "10.0.0.9", every: 7 * time.Second, stop: func(_ *Agent, cancel func()) { cancel() },
			want: []error{context.Canceled, syscall.ECONNREFUSED}, after: time.Minute,
		},
		"with the agent": {
			addr: "10.0.0.9", every: 7 * time.Second, stop: func(a *Agent, _ func()) { _ = a.Shutdown() },
			want: []error{ErrClosed, syscall.ECONNREFUSED}, after: time.Minute,
		},
		"after the last attempt": {
			addr: "10.0.0.9", every: 10 * time.Second, options: []RetryOption{RetryAttempts(3)},
			want: []error{syscall.ECONNREFUSED}, after: 20 * time.Second,
		},
		"without an interval": {
			addr: "10.0.0.9", options: []RetryOption{RetryAttempts(3)},
			want: []error{syscall.ECONNREFUSED}, after: time.Minute,
		},
		"without a valid address": {addr: "10.0.0.9:x"},
	} {
		t.Run(name, func(t *testing.T) {
			withWorld(t, func(t *testing.T, w *world) {
				a := w.start(1)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if tt.stop != nil {
					time.AfterFunc(time.Minute, func() { tt.stop(a, cancel) })
				}
				start := time.Now()
				n, err := a.JoinRetry(ctx, []string{tt.addr}, tt.every, tt.options...)
				if n != 0 || err == nil {
					t.Errorf("got %d, %v, want an error", n, err)
				}
				for _, want := range tt.want {
					if !errors.Is(err, want) {
						t.Errorf("got %v, want %v", err, want)
					}
				}
				if got := time.Since(start).Round(time.Second); got != tt.after {
					t.Errorf("ended after %v, want %v", got, tt.after)
				}
			})
		})
	}
}
