package control

import (
	"context"
	"errors"
	"sync"
	"time"

	"serf/eventbus"
)

const (
	// sendersMax is the number of long responses that are encoded and sent concurrently. The event
	// loop shares the processors with them, and often there is only one.
	sendersMax = 2
	// sendLease is the time after which a response no longer counts. It then waits for a slow
	// client, and needs no processor.
	sendLease = 20 * time.Millisecond
	// queueTimeout is how long a request waits for the others.
	queueTimeout = 8 * time.Second
	// simpleCostMax and simpleBytesMax limit the expressions of a simple filter. A dozen names fit.
	simpleCostMax  = 512
	simpleBytesMax = 512
)

// ErrOverloaded means that a request has waited too long for those of other clients.
var ErrOverloaded = errors.New("the agent is busy with requests from other clients; try again")

// ErrSlowFilter means that a filter has used up its time. The cause can be the filter or the host.
var ErrSlowFilter = errors.New("matching took more")

// Load limits the processor time and memory of all clients of a listener together. Requests wait in
// the order of their arrival. The errors of all methods are ErrOverloaded and that of the context.
type Load struct {
	senders chan struct{}
	// Simple filters have their own queue, so that costly ones cannot delay them for long.
	simple, costly chan struct{}
}

// NewLoad returns the limits for one listener.
func NewLoad() *Load {
	return &Load{make(chan struct{}, sendersMax), make(chan struct{}, 1), make(chan struct{}, 1)}
}

// Send waits until a long response may be encoded and sent. The caller must call done afterwards.
func (l *Load) Send(ctx context.Context) (done func(), err error) {
	release, err := acquire(ctx, l.senders)
	if err != nil {
		return nil, err
	}
	release = sync.OnceFunc(release)
	lease := time.AfterFunc(sendLease, release)
	return func() {
		lease.Stop()
		release()
	}, nil
}

// Filter waits until regular expressions may be compiled and matched. The caller must call done
// before it waits for its client.
func (l *Load) Filter(ctx context.Context, name, status string, tags map[string]string) (done func(), err error) {
	if done, err = acquire(ctx, l.simple); err != nil {
		return nil, err
	}
	expressions := []string{name, status}
	for _, expression := range tags {
		expressions = append(expressions, expression)
	}
	if isSimple(expressions) {
		return done, nil
	}
	done()
	return l.Costly(ctx)
}

// Costly waits until other work for each member may start. The caller must call done before it
// waits for its client.
func (l *Load) Costly(ctx context.Context) (done func(), err error) { return acquire(ctx, l.costly) }

func isSimple(expressions []string) bool {
	left := simpleCostMax
	for _, expression := range expressions {
		if len(expression) > simpleBytesMax {
			return false
		}
		_, cost, err := eventbus.CompilePattern(expression, left)
		if err != nil {
			return false
		}
		left -= cost
	}
	return true
}

func acquire(ctx context.Context, places chan struct{}) (release func(), err error) {
	select {
	case places <- struct{}{}:
		return func() { <-places }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(queueTimeout):
		return nil, ErrOverloaded
	}
}
