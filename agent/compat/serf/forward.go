package serf

import (
	"context"
	"log"
	"sync"
	"time"

	"serf/agent"
)

const (
	// queuedEventsMax is the number of events that wait for the reader of EventCh. It is enough for
	// the joins of the largest cluster. The queue grows on demand, to about 45 MB with user events
	// of the default maximum size. The subscription has its own limit for large events.
	queuedEventsMax = 1 << 16
	// dropLogInterval is the time between two checks for dropped events.
	dropLogInterval = 5 * time.Second
)

// forwarder passes the events of an agent to Config.EventCh.
type forwarder struct {
	conf    *Config
	events  *agent.Subscription
	stopped <-chan struct{} // closed when the agent has stopped

	// Some programs set EventCh after Create or Join. Until then, findChannel gets all events.
	wakeups *agent.Subscription // nil if Create had a channel
	mu      sync.Mutex          // for findChannel
	channel chan<- Event        // does not change once it is set
	first   agent.Event         // for which findChannel has found the channel
}

// subscribe starts to queue the events of a.
func (f *forwarder) subscribe(a *agent.Agent) {
	f.events, f.stopped = a.Subscribe(agent.Filter{}, queuedEventsMax, agent.DropOldest), a.Done()
	f.events.ExpectDrops() // logDrops reports them
	if f.channel == nil {
		f.wakeups = a.Subscribe(agent.Filter{}, 1, agent.DropOldest)
		f.wakeups.ExpectDrops()
	}
}

// findChannel reads Config.EventCh for each queued event, and discards the event while that field
// is nil. It reports whether there is a channel.
//
// Create and Join call it for the events that they have caused. Otherwise run would read the field
// just when the program sets it, which is a data race.
func (f *forwarder) findChannel() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	noWait, cancel := context.WithCancel(context.Background())
	cancel()
	for f.channel == nil {
		e, err := f.events.Next(noWait)
		if err != nil {
			return false
		}
		f.channel, f.first = f.conf.EventCh, e
	}
	return true
}

// awaitChannel returns true when there is a channel, and false if the agent stops first.
func (f *forwarder) awaitChannel() bool {
	for range f.wakeups.All(context.Background()) {
		if f.findChannel() {
			return true
		}
	}
	return false
}

// run sends events until the agent has stopped, and then those for which the channel has room.
func (f *forwarder) run(translate func(agent.Event) Event) {
	if f.wakeups != nil {
		if !f.awaitChannel() || !f.send(translate(f.first)) {
			return
		}
	}
	for e := range f.events.All(context.Background()) {
		if !f.send(translate(e)) {
			return
		}
	}
}

// send waits until the channel takes e. It returns false if the agent has stopped and the channel
// has no room.
func (f *forwarder) send(e Event) bool {
	// A program that calls Leave and Shutdown still expects its own leave in a buffered channel.
	// The second select alone would choose at random.
	select {
	case f.channel <- e:
		return true
	default:
	}
	select {
	case f.channel <- e:
		return true
	case <-f.stopped:
		return false
	}
}

// logDrops logs dropped events until the agent has stopped. It needs its own goroutine, because run
// is blocked if the program has stopped reading.
func (f *forwarder) logDrops(logger *log.Logger) {
	ticker := time.NewTicker(dropLogInterval)
	defer ticker.Stop()
	var logged uint64
	for isRunning := true; isRunning; {
		select {
		case <-ticker.C:
		case <-f.stopped:
			isRunning = false
		}
		if dropped := f.events.Dropped(); dropped > logged {
			logger.Printf("[ERR] serf: EventCh is not being read fast enough, dropped %d events", dropped-logged)
			logged = dropped
		}
	}
}
