package auth

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"serf/sim/testutil"
)

// try presents a token, of which only "right" is accepted, and returns the result and its delay.
func try(t *testing.T, l *Limiter, source, token string) (string, time.Duration) {
	t.Helper()
	start := time.Now()
	ok, err := l.Check(t.Context(), source, token, func() bool { return token == "right" })
	return fmt.Sprint(ok, err), time.Since(start)
}

// accepts checks that the right token is accepted immediately.
func accepts(t *testing.T, l *Limiter, source string) {
	t.Helper()
	if got, took := try(t, l, source, "right"); got != "true <nil>" || took > 0 {
		t.Errorf("right token from %s: got %s after %v, want success immediately", source, got, took)
	}
}

func TestResponsesToWrongTokensAreDelayed(t *testing.T) {
	for _, name := range []string{"different tokens", "the same token"} {
		synctest.Test(t, func(t *testing.T) {
			var l Limiter
			for i, want := range []time.Duration{0, 100, 200, 400, 800, 1600, 3200, 5000, 5000} {
				token := "wrong"
				if name == "different tokens" {
					token += fmt.Sprint(i)
				}
				if got, took := try(t, &l, "10.0.0.1", token); got != "false <nil>" || took != want*time.Millisecond {
					t.Errorf("%s, attempt %d: got %s after %v, want a rejection after %d ms", name, i, got, took, want)
				}
				accepts(t, &l, "10.0.0.1")
			}
		})
	}
}

// All hosts behind a proxy or a NAT are one source. Some of them still have an old token, and one
// guesses.
func TestWrongTokensDoNotDelayRightOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		ctx, cancel := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		for i := range 101 {
			clients.Go(func() {
				for n := 0; ctx.Err() == nil; n++ {
					token := "old"
					if i == 100 {
						token = fmt.Sprint("guess", n)
					}
					_, _ = l.Check(ctx, "10.0.0.1", token, func() bool { return false })
					if i < 100 {
						time.Sleep(time.Second)
					}
				}
			})
		}
		for range 1000 {
			time.Sleep(100 * time.Millisecond)
			accepts(t, &l, "10.0.0.1")
		}
		cancel()
		clients.Wait()
	})
}

// Clients that do not wait for the response, or that have another token that is right, must not be
// able to guess faster.
func TestParallelGuessesAreNotFaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		var checked, rejected atomic.Int64
		const duration = 5 * time.Minute
		end := time.Now().Add(duration)
		for i := range 20 {
			go func() {
				for n := 0; time.Now().Before(end); n++ {
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i+1)*100*time.Millisecond)
					isRight := func() bool { checked.Add(1); return false }
					_, err := l.Check(ctx, "10.0.0.1", fmt.Sprint(i, "guess", n), isRight)
					if errors.Is(err, ErrTooManyGuesses) {
						rejected.Add(1)
					}
					_, _ = l.Check(ctx, "10.0.0.1", "right", func() bool { return true })
					cancel()
				}
			}()
		}
		time.Sleep(duration)
		accepts(t, &l, "10.0.0.2")
		time.Sleep(time.Minute)
		// A client that waits for each response can check 7 tokens in the first seconds, and then
		// one every 5 s.
		if got, most := checked.Load(), int64((duration+backlogMax)/delayMax)+7; got > most || got < most/2 {
			t.Errorf("%d tokens were checked in %v, want %d at most", got, duration, most)
		}
		if rejected.Load() == 0 {
			t.Error("no client was informed")
		}
		accepts(t, &l, "10.0.0.1")
	})
}

func TestLimiterStoresAFewSourcesAndForgetsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		for i := range 2 * tokensMax {
			try(t, &l, "10.0.0.1", fmt.Sprint("wrong", i))
		}
		if got := len(l.sources["10.0.0.1"].tokens); got != tokensMax {
			t.Errorf("got %d tokens, want %d", got, tokensMax)
		}
		var others sync.WaitGroup
		for i := range 3 * sourcesMax {
			others.Go(func() { try(t, &l, fmt.Sprint("source ", i), "wrong") })
		}
		others.Wait()
		if got := len(l.sources); got != sourcesMax+1 {
			t.Errorf("got %d sources, want %d", got, sourcesMax+1)
		}
		time.Sleep(forgetAfter)
		if got, took := try(t, &l, "another", "wrong"); got != "false <nil>" || took > 0 || len(l.sources) != 1 {
			t.Errorf("a minute later: got %s after %v and %d sources, want an immediate one", got, took, len(l.sources))
		}
	})
}

func TestNetworksAndThisHostAreOneSource(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.0.1": "10.0.0.1", "::ffff:10.0.0.1": "10.0.0.1", "2001:db8::1": "2001:db8::/64", "2001:db8::2": "2001:db8::/64", "fe80::1%eth0": "fe80::/64",
		"127.0.0.1": "this host", "127.9.9.9": "this host", "::1": "this host",
	} {
		if got := Source(netip.MustParseAddr(text)); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

// guess presents n different wrong tokens without waiting for the responses.
func guess(l *Limiter, source string, n int) {
	ended, end := context.WithCancel(context.Background())
	end()
	for i := range n {
		_, _ = l.Check(ended, source, fmt.Sprint("guess", i), func() bool { return false })
	}
}

func TestBacklogPostponesOnlyNewTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		guess(&l, "10.0.0.1", 20)
		ended, end := context.WithCancel(t.Context())
		end()
		isRight := func() bool { return true }
		if ok, err := l.Check(ended, "10.0.0.1", "new", isRight); ok || err != context.Canceled {
			t.Errorf("a new token of a client that gives up: got %v, %v", ok, err)
		}
		if ok, err := l.Check(ended, "10.0.0.1", "guess0", isRight); !ok || err != nil {
			t.Errorf("a known token that has become right: got %v, %v", ok, err)
		}
	})
}

func TestBacklogAddsATenthToTheDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		guess(&l, "10.0.0.1", 8)
		_, took := try(t, &l, "10.0.0.1", "wrong")
		testutil.Want(t, "delay", took, delayMax+delayMax/10)
		time.Sleep(forgetAfter)
		_, took = try(t, &l, "10.0.0.1", "wrong")
		testutil.Want(t, "delay after a quiet minute", took, 0)
	})
}

func TestManySourcesDoNotChangeTheDelayOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		for i := range sourcesMax {
			guess(&l, fmt.Sprint(i), 1)
		}
		_, took := try(t, &l, "0", "wrong")
		testutil.Want(t, "second guess of a known source", took, delayMin)
		time.Sleep(forgetAfter)
		for _, source := range []string{"a", "b"} {
			_, took = try(t, &l, source, "wrong")
			testutil.Want(t, "first guess of "+source, took, 0)
		}
		_, took = try(t, &l, "a", "wrong")
		testutil.Want(t, "second guess of a", took, delayMin)
	})
}
