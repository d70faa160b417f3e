package handler

import (
	"context"
	"sync"

	"serf/agent"
	"serf/eventbus"
)

// forwarder passes the events of an agent to Handlers. A nil forwarder does nothing.
type forwarder struct {
	handlers     *Handlers
	subscription *agent.Subscription
	dropped      uint64 // by the subscription, and already reported

	mu        sync.Mutex
	interrupt context.CancelFunc // ends the goroutine as soon as the subscription is empty
	running   sync.WaitGroup
}

func startForwarder(a *agent.Agent, h *Handlers) *forwarder {
	f := &forwarder{handlers: h, subscription: a.Subscribe(eventbus.Filter{}, queueMax, eventbus.DropOldest)}
	f.subscription.ExpectDrops() // forward reports them
	f.start()
	return f
}

func (f *forwarder) start() {
	ctx, cancel := context.WithCancel(context.Background())
	f.interrupt = cancel
	f.running.Go(func() { f.forward(ctx) })
}

// forward handles events until none is buffered, and ctx or the subscription has ended.
func (f *forwarder) forward(ctx context.Context) {
	for {
		e, err := f.subscription.Next(ctx)
		if err != nil {
			return
		}
		if n := f.subscription.Dropped(); n > f.dropped {
			f.handlers.onDropped("", queueMax, n-f.dropped, n)
			f.dropped = n
		}
		f.handlers.Handle(e)
	}
}

// flush returns when the handlers have the events that the agent has delivered so far.
func (f *forwarder) flush() {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.interrupt()
	f.running.Wait()
	// The goroutine may have seen the interruption before it saw the latest event.
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	f.forward(ended)
	f.start()
}

// close passes the buffered events on, and ends the subscription.
func (f *forwarder) close() {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.subscription.Close()
	f.running.Wait()
}
