package serf

import (
	"context"
	"log"
	"time"

	"serf/agent"
)

const (
	// queuedEventsMax is the number of events that wait for the reader of EventCh. It is enough for
	// the joins of the largest cluster. The queue grows on demand, to about 45 MB with user events
	// of the default maximum size.
	queuedEventsMax = 1 << 16
	// dropLogInterval is the time between two checks for dropped events.
	dropLogInterval = 5 * time.Second
)

// forwarder passes the events of an agent to Config.EventCh.
type forwarder struct {
	conf    *Config
	channel chan<- Event // nil until conf has one
	events  *agent.Subscription
	stopped <-chan struct{} // closed when the agent has stopped
}

// subscribe starts to queue the events of a.
func (f *forwarder) subscribe(a *agent.Agent) {
	f.events, f.stopped = a.Subscribe(agent.Filter{}, queuedEventsMax, agent.DropOldest), a.Done()
	f.events.ExpectDrops() // logDrops reports them
}

// run sends events until the agent has stopped, and then those for which the channel has room.
func (f *forwarder) run(translate func(agent.Event) Event) {
	for e := range f.events.All(context.Background()) {
		if f.channel == nil {
			// Some programs set the channel after Create.
			f.channel = f.conf.EventCh
		}
		if f.channel != nil && !f.send(translate(e)) {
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
			logger.Printf("[ERR] serf: EventCh is not read fast enough, dropped %d events", dropped-logged)
			logged = dropped
		}
	}
}
