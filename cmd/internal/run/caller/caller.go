// Package caller repeats requests until they have a reply, and limits how many are open.
package caller

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
)

const (
	// AttemptTimeout is how long one attempt may take. A start that was lost is repeated while its
	// challenge is valid.
	AttemptTimeout = 12 * time.Second
	// The backoff between attempts, and between polls that are not delayed, doubles from BackoffMin
	// to BackoffMax. With many members, it grows to backoffPerMember for each of them.
	BackoffMin       = 10 * time.Millisecond
	BackoffMax       = 500 * time.Millisecond
	backoffPerMember = 2 * time.Millisecond
	// closedMax is the number of streams that a member closes without a reply before it counts as
	// unsupported. An agent also does that while it starts, or if it has too many streams.
	closedMax = 3
)

// The concurrent requests of a command fit into the streams that its agent has for runs. Starts
// have their own share, so that slow members cannot make the challenges of others expire. Cancels
// have their own too, because they must arrive before a drain ends.
const (
	StartsMax  = 16
	OthersMax  = 32
	cancelsMax = 32
)

// Semaphore limits concurrent requests.
type Semaphore chan struct{}

// Enter waits for room. It returns false if ctx ends first. Otherwise the caller must call Leave.
func (s Semaphore) Enter(ctx context.Context) bool {
	select {
	case s <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s Semaphore) Leave() { <-s }

// Caller sends requests through the agent, and repeats them until they have a reply. Commands use
// it, and so do servers that ask each other about a release.
type Caller struct {
	relay                   func(ctx context.Context, member string, request []byte) ([]byte, error)
	abort                   func()                      // ends the run after an error of relay
	OnSilence               func(member, reason string) // called after each poll without a reply
	Starts, Others, Cancels Semaphore
	BackoffMax              time.Duration

	mu  sync.Mutex
	err error // the first error of relay
}

func New(relay func(context.Context, string, []byte) ([]byte, error), abort func(), members int) *Caller {
	return &Caller{
		relay: relay, abort: abort, Starts: make(Semaphore, StartsMax), Others: make(Semaphore, OthersMax), Cancels: make(Semaphore, cancelsMax),
		BackoffMax: max(BackoffMax, time.Duration(members)*backoffPerMember),
	}
}

// AgentName returns the name of the agent. It fails if the agent does not relay requests.
func (c *Caller) AgentName(ctx context.Context) (string, error) {
	b, err := c.relay(ctx, "", nil)
	if err != nil {
		return "", err
	}
	r, err := wire.Decode[wire.Relayed](b)
	if err != nil {
		return "", fmt.Errorf("invalid reply from the agent: %w", err)
	}
	return r.Agent, nil
}

// Failure returns the error that has ended the run, or nil.
func (c *Caller) Failure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// Response is the result of Call.
type Response struct {
	*wire.Reply              // nil if there is none
	Last        wire.Relayed // of the last attempt
	Repeated    bool         // an attempt had no reply
}

// Call sends q until it has a reply, the timeout has passed or ctx ends. A prepare, a commit, or a
// question about health or status also ends if the member is gone, or does not support runs. A poll
// of a draining member ends if that member has left. Each attempt takes a place in limit, which is
// nil if the caller already has one.
func (c *Caller) Call(ctx context.Context, q *wire.Request, timeout time.Duration, limit Semaphore) (r Response) {
	var deadline time.Time
	closed := 0
	for backoff := BackoffMin; ; backoff = min(2*backoff, c.BackoffMax) {
		if limit != nil {
			entered := limit.Enter(ctx)
			if !entered {
				return r
			}
		}
		if deadline.IsZero() {
			// In a large run, the wait for the semaphore must not count against the member.
			deadline = time.Now().Add(timeout)
		}
		previous := r.Last
		r.Reply, r.Last = c.attempt(ctx, q.Member, wire.Encode(q), min(AttemptTimeout, time.Until(deadline)))
		if r.Reply == nil && previous.Cause.Overloaded && !time.Now().Before(deadline) {
			// The deadline has cut the last attempt short. Its "timeout" would blame the member,
			// although the agent was too busy to send the request.
			r.Last = previous
		}
		if limit != nil {
			limit.Leave()
		}
		if r.Last.Closed {
			closed++
		}
		// A script goes on during a partition, so starts and polls also wait for a failed member.
		isQuestion := q.Step == wire.StepPrepare || q.Step == wire.StepHealth || q.Step == wire.StepStatus || q.Step == wire.StepCommit
		isFutile := r.Last.Gone || closed == closedMax
		if r.Reply != nil || (isQuestion && isFutile) {
			return r
		}
		if q.Seen != nil && q.Seen.State == wire.StateDraining && r.Last.Cause.TargetLeft {
			// The drain has ended with the agent, so no outcome will follow.
			return r
		}
		if (q.Step == wire.StepWait || q.Step == wire.StepCancel) && ctx.Err() == nil {
			c.OnSilence(q.Member, r.Last.Error)
		}
		if q.Step == wire.StepCancel {
			q.Hold = min(2*q.Hold, wire.HoldMax)
		}
		r.Repeated = true
		if !wire.Pause(ctx, min(backoff, time.Until(deadline)), nil) || !time.Now().Before(deadline) {
			return r
		}
	}
}

// attempt sends a request once. Without a reply, the relayed message has the reason.
func (c *Caller) attempt(ctx context.Context, member string, body []byte, timeout time.Duration) (*wire.Reply, wire.Relayed) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	b, err := c.relay(ctx, member, body)
	if err != nil {
		if ctx.Err() == nil {
			c.Fail(err)
		}
		return nil, wire.Relayed{Error: "timeout"}
	}
	r, err := wire.Decode[wire.Relayed](b)
	if r.Error != "" {
		return nil, r
	}
	answer, replyErr := wire.Decode[wire.Reply](r.Reply)
	if err := cmp.Or(err, replyErr); err != nil {
		return nil, wire.Relayed{Error: err.Error()}
	}
	return &answer, r
}

func (c *Caller) Fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
	}
	c.abort()
}

// AskServer sends a status or a commit. Without a status, the raw reply is zero.
func (c *Caller) AskServer(ctx context.Context, q *wire.Request) (_ release.Reply, raw wire.Reply) {
	r := c.Call(ctx, q, wire.QuestionTimeout, c.Others)
	refused := release.Result{Outcome: release.Unsupported}
	switch {
	case r.Reply == nil && r.Last.Closed && !r.Last.Gone:
		refused.Detail, refused.Cause.NoReply = wire.DetailNoReply, true
	case r.Reply == nil:
		refused = r.Last.AsReply(wire.Unreachable).AsResult()
	case r.Status != nil:
		return release.Reply{Status: r.Status}, *r.Reply
	case r.IsRefusal():
		refused = r.AsResult()
	default:
		refused.Detail = "unexpected reply"
	}
	return release.Reply{Refusal: refused}, raw
}
