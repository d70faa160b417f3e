package rpc

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"serf/agent/internal/control"
)

// The cost of a request is its length plus valueCostBytes for each value in it. The agent needs
// about three times as much memory to read, decode and execute it.
const (
	// valueCostBytes stands for the headers and map entries of a decoded value.
	valueCostBytes = 32
	// requestValuesMax limits the values in a request. A join of 30,000 addresses fits.
	requestValuesMax = 32 << 10
	// smallCostMax is the cost up to which a request never waits. All usual ones are small.
	smallCostMax = 4 << 10
	// mediumCostMax has room for a response to a query, and for a request of "serf run".
	mediumCostMax = 128 << 10

	// mediumRequestsMax, largeRequestsMax and loginRequestsMax limit the other requests of all
	// connections. Each kind has its own limit, so that it cannot keep the others waiting.
	mediumRequestsMax, largeRequestsMax, loginRequestsMax = 32, 2, 8
	// sharedTasksMax limits the requests in the background, besides one for each connection.
	sharedTasksMax = 256
	// taskCostMax limits the cost of those that have returned their medium place. They can wait for
	// members for minutes, and would otherwise keep the requests of other clients waiting.
	taskCostMax = 4 << 20
	// sharedStreamsMax limits the event streams, besides one for each connection. Each
	// streamFilterBytes of a filter count as another stream.
	sharedStreamsMax  = 1024
	streamFilterBytes = 1 << 10
)

// errNoMemory ends a connection whose request has not got its share of the budget. The rest of the
// request is unread, so there can be no reply.
var errNoMemory = fmt.Errorf("not enough memory for a large request: %w", control.ErrOverloaded)

// budget limits the memory for the requests of all connections. Its channels are semaphores.
type budget struct {
	medium, large, login *pool
	// growing is for requests that turn out to be large, and keep a medium place while they wait.
	growing  chan struct{}
	tasks    chan struct{}
	taskCost atomic.Int64
	streams  atomic.Int64
}

func newBudget() *budget {
	return &budget{
		medium: newPool(mediumRequestsMax), large: newPool(largeRequestsMax), login: newPool(loginRequestsMax),
		growing: make(chan struct{}, mediumRequestsMax/2), tasks: make(chan struct{}, sharedTasksMax),
	}
}

// pool has the places for one kind of request.
type pool struct {
	places  chan struct{} // a semaphore
	waiting atomic.Int64  // requests
}

func newPool(places int) *pool { return &pool{places: make(chan struct{}, places)} }

// take waits for a place.
func (p *pool) take(ctx context.Context, timeout time.Duration) error {
	p.waiting.Add(1)
	defer p.waiting.Add(-1)
	select {
	case p.places <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(timeout):
		return errNoMemory
	}
}

// addStreams counts n streams, or returns false if there is no room. n can be negative.
func (b *budget) addStreams(n int) bool { return addUpTo(&b.streams, int64(n), sharedStreamsMax) }

// addUpTo adds n to sum, or returns false if that would exceed limit.
func addUpTo(sum *atomic.Int64, n, limit int64) bool {
	total := sum.Add(n)
	if total > limit && n > 0 {
		sum.Add(-n)
		return false
	}
	return true
}

// place is a token in a pool. The zero value is none.
type place struct {
	in      *pool
	unwatch func() // ends watchPace
	cost    uint64 // of the request, as far as it was read
	collect func() // unless nil, it frees the garbage of the request
}

// release returns the token. It can be called more than once.
func (p *place) release() {
	if p.collect != nil {
		p.collect()
	}
	if p.in != nil {
		p.unwatch()
		<-p.in.places
	}
	*p = place{}
}

// move returns the place for another owner, which does not wait for the client.
func (p *place) move() *place {
	if p.in != nil {
		p.unwatch()
	}
	moved := *p
	*p = place{}
	return &moved
}

// reserve waits until the request that is being read may have at least this size. Its unread part
// stays in the socket meanwhile.
//
// It is called again as the request grows, and only within readPart, which has raised
// c.pace.awaited. The request has at most one place; it keeps the old one until it has the new one.
func (c *conn) reserve(bytes, values uint64) error {
	b, cfg, cost := c.server.budget, &c.server.cfg, bytes+values*valueCostBytes
	want, wait := b.large, 2*cfg.RequestTimeout
	switch {
	// A client that has not logged in never gets a medium or large place, so it cannot keep the
	// others waiting.
	case values > requestValuesMax:
		return fmt.Errorf("request with more than %d values is %w", requestValuesMax, ErrTooLarge)
	case cost <= smallCostMax:
		return nil
	case c.unauthenticated.Load():
		want, wait = b.login, cfg.LoginTimeout
	case cost <= mediumCostMax:
		want = b.medium
	}
	c.place.cost = cost
	if c.place.in == want {
		return nil
	}
	if c.place.in != nil {
		// Only half of the medium places may wait for a large one, so that the others keep serving
		// medium requests.
		select {
		case b.growing <- struct{}{}:
			defer func() { <-b.growing }()
		default:
			return errNoMemory
		}
	}
	c.pace.awaited.Add(-1) // the client does not cause this wait
	err := want.take(c.ctx, wait)
	c.pace.awaited.Add(1)
	if err != nil {
		return err
	}
	c.place.release()
	ctx, unwatch := context.WithCancel(c.ctx)
	go c.watchPace(ctx, want)
	c.place = place{in: want, unwatch: unwatch, cost: cost}
	if want == b.large && cfg.OnGarbage != nil {
		c.place.collect = func() { cfg.OnGarbage(requestBytesMax) }
	}
	if want != b.login { // the client has not caused the wait
		_ = c.net.SetReadDeadline(time.Now().Add(cfg.RequestTimeout))
	}
	return nil
}

// startTask runs f in the background as soon as limit, a semaphore of the connection, and the
// budget have room. The current request keeps its share of the budget until f returns.
func (c *conn) startTask(limit chan struct{}, f func()) error {
	select {
	case limit <- struct{}{}:
	case <-c.ctx.Done():
		return c.ctx.Err()
	}
	// The task takes the connection's own token or a shared one, whichever is free, and must return
	// it to the same semaphore.
	task := c.background.own
	select {
	case task <- struct{}{}:
	case c.server.budget.tasks <- struct{}{}:
		task = c.server.budget.tasks
	case <-c.ctx.Done():
		return c.ctx.Err()
	}
	b, request := c.server.budget, c.place.move()
	free, cost := request.release, int64(request.cost)
	// If taskCostMax has room, the cost moves there, and the place is free for other clients.
	if request.in == b.medium && addUpTo(&b.taskCost, cost, taskCostMax) {
		request.release()
		free = func() { b.taskCost.Add(-cost) }
	}
	c.background.running.Go(func() {
		f()
		free()
		<-task
		<-limit
	})
	return nil
}
