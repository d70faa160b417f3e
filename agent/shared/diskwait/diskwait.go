// Package diskwait limits the wait for files that may be on a hung disk, such as a volume of NFS.
//
// A system call that waits for a disk cannot be interrupted. It therefore runs in a goroutine of
// its own, which the caller abandons. An abandoned call holds a thread until the disk responds, so
// their number has a limit.
//
// Start with [Do]. [Look] and [Each] are for advice, which is not worth a long wait.
//
// Its API is not stable.
package diskwait

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// Timeout is the maximum wait of Look.
	Timeout = 4 * time.Second
	// eachTimeout is the maximum wait of Each. It is longer than Timeout, so that the first looks
	// can report which files hang. "serf agent -validate" waits twice, and may take 10 s.
	eachTimeout = Timeout + 500*time.Millisecond
	// headStart is how long a function of Each runs before the next one starts too.
	headStart = 100 * time.Millisecond
	// concurrentMax limits the functions that Each runs concurrently.
	concurrentMax = 8
)

// backoffs has, by the number of abandoned calls with one key, the time from the last of them until
// a further call may start. Its length limits these calls.
//
// One call would not be enough: if an operator mounts a hung volume anew, the path works again, but
// the abandoned calls may never return.
var backoffs = [...]time.Duration{0, 0, time.Minute, 10 * time.Minute, time.Hour}

// ErrHung reports that a file was not read, because its disk is hung or very slow.
var ErrHung = errors.New("the disk does not respond")

// abandoned has the calls of this process that have not returned, although their callers have.
var abandoned = registry{byKey: make(map[string]hungCalls)}

// Do returns the result of read, or the cause of ctx if that ends first. read then continues, so it
// must not change what the caller uses. key names what read reads. While too many abandoned calls
// have that key, Do returns ErrHung without calling read.
func Do[T any](ctx context.Context, key string, read func() (T, error)) (T, error) {
	var none, value T
	if ctx.Err() != nil {
		return none, context.Cause(ctx)
	}
	if !abandoned.admits(key) {
		return none, ErrHung
	}
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		value, err = read()
	}()
	select {
	case <-done:
		abandoned.noteResponse(key)
		return value, err
	case <-ctx.Done():
	}
	abandoned.add(key)
	go func() {
		<-done
		abandoned.remove(key)
	}()
	return none, context.Cause(ctx)
}

// Look is Do with Timeout, after which it returns ErrHung. It returns no other error.
func Look[T any](key string, look func() T) (T, error) {
	ctx, cancel := context.WithTimeoutCause(context.Background(), Timeout, ErrHung)
	defer cancel()
	return Do(ctx, key, func() (T, error) { return look(), nil })
}

// Each returns the results of looks, which use Look or Do for their files. However many of them
// hang, it returns after eachTimeout. The missing results are then zero, and the error is ErrHung.
//
// The functions run one after another while they are fast, because concurrent system calls need
// threads, which a low limit of processes may not allow.
func Each[T any](looks []func() T) ([]T, error) {
	type result struct {
		index int
		value T
	}
	values, results := make([]T, len(looks)), make(chan result, len(looks))
	timeout := time.After(eachTimeout)
	for started, ended := 0, 0; ended < len(looks); {
		var next <-chan time.Time
		if started < len(looks) && started-ended < concurrentMax {
			go func(i int) { results <- result{i, looks[i]()} }(started)
			started, next = started+1, time.After(headStart)
		}
		select {
		case r := <-results:
			values[r.index] = r.value
			ended++
		case <-next:
		case <-timeout:
			return values, ErrHung
		}
	}
	return values, nil
}

// registry counts abandoned calls. It is safe for concurrent use.
type registry struct {
	mu    sync.Mutex
	byKey map[string]hungCalls
}

// hungCalls describes the abandoned calls with one key.
type hungCalls struct {
	count  int
	lastAt time.Time // when the last one was abandoned; zero if a later call has returned in time
}

func (r *registry) admits(key string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	calls := r.byKey[key]
	return calls.count < len(backoffs) && time.Since(calls.lastAt) >= backoffs[calls.count]
}

func (r *registry) add(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byKey[key] = hungCalls{count: r.byKey[key].count + 1, lastAt: time.Now()}
}

func (r *registry) noteResponse(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if calls, found := r.byKey[key]; found {
		r.byKey[key] = hungCalls{count: calls.count}
	}
}

func (r *registry) remove(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	calls := r.byKey[key]
	calls.count--
	r.byKey[key] = calls
	if calls.count == 0 {
		delete(r.byKey, key)
	}
}
