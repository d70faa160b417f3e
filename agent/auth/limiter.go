package auth

import (
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	delayMin = 100 * time.Millisecond // delay after the second wrong token
	delayMax = 5 * time.Second        // delay after many wrong tokens
	// backlogMax is how long the delays of a source may take, one after the other, until its next
	// new token has to wait. It leaves room for several clients with different wrong tokens.
	backlogMax = 4 * delayMax
	// forgetAfter is the time after the last wrong token when a source is trusted again.
	forgetAfter = time.Minute
	// sourcesMax limits the sources that are remembered. All further ones share one entry.
	sourcesMax = 1024
	// tokensMax limits the wrong tokens that are remembered for each source. Further ones replace
	// the one that was presented the longest time ago. A source can guess 20 in a minute.
	tokensMax = 32
	// sourceBits is the length of an IPv6 network that counts as one source, because a host can
	// usually use all addresses of its /64 network.
	sourceBits = 64
)

// ErrTooManyGuesses means that a token was not checked, because clients of the same source present
// different wrong tokens at the same time.
var ErrTooManyGuesses = errors.New("too many different wrong tokens from this address: try again in 5 s")

// Limiter slows down clients that guess tokens. The zero value is ready for use. It is safe for
// concurrent use.
//
// The response to a wrong token is delayed, and the delay grows up to 5 s. Clients with the right
// token do not wait, even if other clients behind the same proxy have a wrong one. Only if several
// different tokens are guessed at the same time, all new tokens of that source have to wait: the
// time of a response must not reveal which guess is right.
type Limiter struct {
	mu      sync.Mutex
	seed    maphash.Seed
	sources map[string]*failures
}

// failures are the wrong tokens of a source.
type failures struct {
	last  time.Time
	count int       // of different tokens
	paid  time.Time // end of the delays of all different tokens, one after the other
	// tokens are the different ones, the latest last. Repeating a token is not a guess: a client
	// with an old token must not delay others.
	tokens []wrongToken
}

type wrongToken struct {
	hash  uint64
	count int
}

// Check reports whether isRight accepts the token of a client. It blocks while the client has to
// wait. The error is ErrTooManyGuesses or that of ctx.
func (l *Limiter) Check(ctx context.Context, source, token string, isRight func() bool) (bool, error) {
	result, wait := l.attempt(source, token, isRight)
	if result == postponed {
		if err := sleep(ctx, wait); err != nil {
			return false, err
		}
		result, wait = l.attempt(source, token, isRight)
		if result == postponed {
			return false, ErrTooManyGuesses
		}
	}
	if result == right {
		return true, nil
	}
	return false, sleep(ctx, wait)
}

type result int

const (
	right result = iota
	wrong
	postponed // not checked
)

// attempt checks a token, unless the source has guessed too fast. wait is the time until the next
// attempt or, for a wrong token, until the response.
//
// The lock is held during the check. Otherwise, parallel guesses would all be checked before the
// first one counts.
func (l *Limiter) attempt(source, token string, isRight func() bool) (r result, wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.init()
	now, hash := time.Now(), maphash.String(l.seed, token)
	source, f := l.find(now, source)
	i := slices.IndexFunc(f.tokens, func(t wrongToken) bool { return t.hash == hash })
	if next := f.paid.Add(-backlogMax); i < 0 && next.After(now) {
		return postponed, next.Sub(now)
	}
	if isRight() { // also for a known token, because the tokens of the agent can change
		return right, 0
	}
	l.sources[source], f.last = f, now
	if i >= 0 {
		repeated := f.tokens[i]
		repeated.count++
		f.tokens = append(slices.Delete(f.tokens, i, i+1), repeated)
		return wrong, delay(repeated.count)
	}
	if len(f.tokens) == tokensMax {
		f.tokens = slices.Delete(f.tokens, 0, 1)
	}
	f.tokens = append(f.tokens, wrongToken{hash, 1})
	return wrong, f.add(now)
}

// add counts a new wrong token, and returns the delay of its response.
func (f *failures) add(now time.Time) time.Duration {
	f.count++
	wait, backlog := delay(f.count), max(0, f.paid.Sub(now))
	f.paid = now.Add(backlog + wait)
	return wait + min(backlog, wait/10) // the backlog shrinks even while a client keeps guessing
}

// delay returns the delay of the response to the nth wrong token.
func delay(n int) time.Duration {
	switch {
	case n < 2:
		return 0
	case n > 7: // 100 ms << 6 exceeds the maximum
		return delayMax
	}
	return delayMin << (n - 2)
}

func (l *Limiter) init() {
	if l.sources == nil {
		l.sources, l.seed = make(map[string]*failures), maphash.MakeSeed()
	}
}

// find returns the failures of a source, and their key in l.sources. If there are too many sources,
// all further ones share the key "".
func (l *Limiter) find(now time.Time, source string) (string, *failures) {
	if l.sources[source] == nil && len(l.sources) >= sourcesMax {
		maps.DeleteFunc(l.sources, func(_ string, f *failures) bool { return now.Sub(f.last) >= forgetAfter })
		if len(l.sources) >= sourcesMax {
			source = ""
		}
	}
	f := l.sources[source]
	if f == nil || now.Sub(f.last) >= forgetAfter {
		f = new(failures)
	}
	return source, f
}

func sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return nil
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// Source returns what counts as one source for limits: this host, an IPv4 address or an IPv6 /64
// network.
func Source(addr netip.Addr) string {
	addr = addr.Unmap().WithZone("")
	if addr.IsLoopback() { // a process can use all of 127.0.0.0/8
		return "this host"
	}
	if addr.Is4() {
		return addr.String()
	}
	network, err := addr.Prefix(sourceBits)
	if err != nil {
		return ""
	}
	return network.String()
}
