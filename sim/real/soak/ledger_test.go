//go:build real

package soak

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"serf/agent/rpc"
)

// deliveryTimeout is the time in which a running member must receive an event.
const deliveryTimeout = 20 * time.Second

// ledger records which events were sent, and which runs of agents received them.
type ledger struct {
	mu   sync.Mutex
	sent []time.Time // by event number; zero if the agent did not accept the event
	runs []*run
}

// run is the time from when an agent has joined until it is stopped.
type run struct {
	node         string
	joined, left time.Time   // left is zero while the agent runs
	received     map[int]int // event number to count
}

func (b *ledger) startRun(node string) *run {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := &run{node: node, joined: time.Now(), received: make(map[int]int)}
	b.runs = append(b.runs, r)
	return r
}

// endRun must be called before the agent is stopped. r can be nil.
func (b *ledger) endRun(r *run) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r != nil && r.left.IsZero() {
		r.left = time.Now()
	}
}

// nextEvent returns the number of a new event.
func (b *ledger) nextEvent() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sent = append(b.sent, time.Time{})
	return len(b.sent) - 1
}

// accepted records the time just before event n was sent, after an agent has accepted it.
func (b *ledger) accepted(n int, at time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sent[n] = at
}

func (b *ledger) received(r *run, e rpc.Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n, err := strconv.Atoi(string(e.Payload)); err == nil {
		r.received[n]++
	}
}

// check returns the number of accepted events, the number of deliveries that were required, and a
// description of each lost or duplicate delivery.
func (b *ledger) check(now time.Time) (accepted, required int, wrong []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for n, at := range b.sent {
		if at.IsZero() {
			continue
		}
		accepted++
		for _, r := range b.runs {
			left := r.left
			if left.IsZero() {
				left = now
			}
			times := r.received[n]
			isRequired := !at.Before(r.joined) && left.Sub(at) >= deliveryTimeout
			if isRequired {
				required++
			}
			if times > 1 || (isRequired && times == 0) {
				wrong = append(wrong, fmt.Sprintf("%s received event %d %d times: it joined %v before the event and ran for %v after it",
					r.node, n, times, at.Sub(r.joined).Round(time.Millisecond), left.Sub(at).Round(time.Millisecond)))
			}
		}
	}
	return accepted, required, wrong
}

// startRun starts a run of a, which has joined, and records the events that it receives.
func (c *cluster) startRun(ctx context.Context, a *agent) error {
	client, err := a.dial(ctx)
	if err != nil {
		return err
	}
	watching, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stream, err := client.Stream(watching, "user:soak")
	if err != nil {
		cancel()
		_ = client.Close()
		return err
	}
	r := c.ledger.startRun(a.Node)
	a.run, a.unwatch = r, cancel
	c.watchers.Go(func() {
		defer client.Close()
		for {
			e, err := stream.Next(watching)
			if err != nil {
				return
			}
			c.ledger.received(r, e)
		}
	})
	return nil
}

// endRun ends the run of a, which is about to be stopped.
func (c *cluster) endRun(a *agent) {
	c.ledger.endRun(a.run)
	a.run = nil
}
