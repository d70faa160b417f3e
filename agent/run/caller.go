package run

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"serf/agent/internal/release"
)

const (
	// attemptTimeout is how long one attempt may take. A start that was lost is repeated while its
	// challenge is valid.
	attemptTimeout = 12 * time.Second
	// cancelHoldMin is how long the first attempt of a cancel may take. That time doubles up to
	// holdMax, so that silent members make room for the others, and distant ones are still reached.
	cancelHoldMin = 200 * time.Millisecond
	// The backoff between attempts, and between polls that are not delayed, doubles from backoffMin
	// to backoffMax. With many members, it grows to backoffPerMember for each of them.
	backoffMin       = 10 * time.Millisecond
	backoffMax       = 500 * time.Millisecond
	backoffPerMember = 2 * time.Millisecond
	// closedMax is the number of streams that a member closes without a reply before it counts as
	// unsupported. An agent also does that while it starts, or if it has too many streams.
	closedMax = 3
)

// The concurrent requests of a command fit into the streams that its agent has for runs. Starts
// have their own share, so that slow members cannot make the challenges of others expire. Cancels
// have their own too, because they must arrive before a drain ends.
const (
	startsMax  = 16
	othersMax  = 32
	cancelsMax = 32
)

// semaphore limits concurrent requests.
type semaphore chan struct{}

// enter waits for room. It returns false if ctx ends first. Otherwise the caller must call leave.
func (s semaphore) enter(ctx context.Context) bool {
	select {
	case s <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s semaphore) leave() { <-s }

// caller sends requests through the agent, and repeats them until they have a reply. Commands use
// it, and so do servers that ask each other about a release.
type caller struct {
	relay                   func(ctx context.Context, member string, request []byte) ([]byte, error)
	abort                   func()                      // ends the run after an error of relay
	onSilence               func(member, reason string) // called after each poll without a reply
	starts, others, cancels semaphore
	backoffMax              time.Duration

	mu  sync.Mutex
	err error // the first error of relay
}

func newCaller(relay func(context.Context, string, []byte) ([]byte, error), abort func(), members int) *caller {
	return &caller{
		relay: relay, abort: abort, starts: make(semaphore, startsMax), others: make(semaphore, othersMax), cancels: make(semaphore, cancelsMax),
		backoffMax: max(backoffMax, time.Duration(members)*backoffPerMember),
	}
}

// agentName returns the name of the agent. It fails if the agent does not relay requests.
func (c *caller) agentName(ctx context.Context) (string, error) {
	b, err := c.relay(ctx, "", nil)
	if err != nil {
		return "", err
	}
	r, err := decode[relayed](b)
	if err != nil {
		return "", fmt.Errorf("reply of the agent: %w", err)
	}
	return r.Agent, nil
}

// failure returns the error that has ended the run, or nil.
func (c *caller) failure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// response is the result of call.
type response struct {
	*reply           // nil if there is none
	last     relayed // of the last attempt
	repeated bool    // an attempt had no reply
}

// call sends q until it has a reply, the timeout has passed or ctx ends. A prepare, a commit, or a
// question about health or status also ends if the member is gone, or does not support runs. A poll
// of a draining member ends if that member has left. Each attempt takes a place in limit, which is
// nil if the caller already has one.
func (c *caller) call(ctx context.Context, q *request, timeout time.Duration, limit semaphore) (r response) {
	var deadline time.Time
	closed := 0
	for backoff := backoffMin; ; backoff = min(2*backoff, c.backoffMax) {
		if limit != nil {
			entered := limit.enter(ctx)
			if !entered {
				return r
			}
		}
		if deadline.IsZero() {
			// In a large run, the wait for the semaphore must not count against the member.
			deadline = time.Now().Add(timeout)
		}
		previous := r.last
		r.reply, r.last = c.attempt(ctx, q.Member, encode(q), min(attemptTimeout, time.Until(deadline)))
		if r.reply == nil && previous.isOverloaded() && !time.Now().Before(deadline) {
			// The deadline has cut the last attempt short. Its "timeout" would blame the member,
			// although the agent was too busy to send the request.
			r.last = previous
		}
		if limit != nil {
			limit.leave()
		}
		if r.last.Closed {
			closed++
		}
		// A script goes on during a partition, so starts and polls also wait for a failed member.
		isQuestion := q.Step == stepPrepare || q.Step == stepHealth || q.Step == stepStatus || q.Step == stepCommit
		isFutile := r.last.Gone || closed == closedMax
		if r.reply != nil || (isQuestion && isFutile) {
			return r
		}
		if q.Seen != nil && q.Seen.State == stateDraining && r.last.Error == release.DetailLeft {
			// The drain has ended with the agent, so no outcome will follow.
			return r
		}
		if (q.Step == stepWait || q.Step == stepCancel) && ctx.Err() == nil {
			c.onSilence(q.Member, r.last.Error)
		}
		if q.Step == stepCancel {
			q.Hold = min(2*q.Hold, holdMax)
		}
		r.repeated = true
		if !pause(ctx, min(backoff, time.Until(deadline)), nil) || !time.Now().Before(deadline) {
			return r
		}
	}
}

// attempt sends a request once. Without a reply, the relayed message has the reason.
func (c *caller) attempt(ctx context.Context, member string, body []byte, timeout time.Duration) (*reply, relayed) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	b, err := c.relay(ctx, member, body)
	if err != nil {
		if ctx.Err() == nil {
			c.fail(err)
		}
		return nil, relayed{Error: "timeout"}
	}
	r, err := decode[relayed](b)
	if r.Error != "" {
		return nil, r
	}
	answer, replyErr := decode[reply](r.Reply)
	if err := cmp.Or(err, replyErr); err != nil {
		return nil, relayed{Error: err.Error()}
	}
	return &answer, r
}

func (c *caller) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
	}
	c.abort()
}
