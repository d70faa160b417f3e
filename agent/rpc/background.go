package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"serf/agent/internal/control"
)

const (
	// orderWait is how long a request that waits for other members delays the following requests.
	// Fast replies therefore keep their order, as in HashiCorp Serf.
	orderWait = 100 * time.Millisecond
	// backgroundMax limits the background requests of a connection. At the limit, no further
	// request is read until one of them has its reply.
	backgroundMax = 16
)

// kind is a kind of background request. Requests of one kind run one after another.
type kind string

const (
	kindJoin   kind = "join"
	kindLeave  kind = "force-leave"
	kindKeys   kind = "keys"
	kindValues kind = "values"
	// A request that waits for a change must not delay that change.
	kindValueReads kind = "read-values"
)

// backgroundRequests are the requests of one connection that wait for other members. Each has its
// own goroutine. Only the goroutine of serve may use the fields.
type backgroundRequests struct {
	running sync.WaitGroup
	room    chan struct{}            // a semaphore
	own     chan struct{}            // a semaphore for the one request that needs no budget
	relays  chan struct{}            // a semaphore for runRelay
	latest  map[kind]<-chan struct{} // closed after the reply
}

func newBackgroundRequests() backgroundRequests {
	return backgroundRequests{
		room: make(chan struct{}, backgroundMax), relays: make(chan struct{}, relaysMax),
		own: make(chan struct{}, 1), latest: make(map[kind]<-chan struct{}),
	}
}

// execute runs a request, in the background if it waits for other members. A large request never
// runs there, which limits the memory of those that wait.
func (c *conn) execute(cmd command, h requestHeader, body []byte) error {
	h.grant = c.grant
	if cmd.kind == "" || len(body) > unauthenticatedBytesMax {
		return cmd.run(c, h, body)
	}
	body = bytes.Clone(body)
	earlier, answered := c.background.latest[cmd.kind], make(chan struct{})
	c.background.latest[cmd.kind] = answered
	err := c.startTask(c.background.room, func() {
		defer close(answered)
		if earlier != nil {
			<-earlier
		}
		if !h.grant.Allows(cmd.op) { // the earlier requests can take minutes
			c.closeWith(control.ErrRevoked)
		} else if err := cmd.run(c, h, body); err != nil {
			c.closeWith(err)
		}
	})
	if err != nil {
		return err
	}
	return await(c.ctx, answered, orderWait)
}

// await waits until done is closed, but no longer than limit; a nil done is never closed. It fails
// when ctx ends before.
func await(ctx context.Context, done <-chan struct{}, limit time.Duration) error {
	select {
	case <-done:
	case <-time.After(limit):
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// awaitReplies waits for the replies of background requests before the connection ends because of
// err. If the client is gone, it cancels them first.
func (c *conn) awaitReplies(err error) {
	var network net.Error
	if errors.As(err, &network) || errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe) || errors.As(err, new(stalledError)) ||
		errors.Is(err, context.Canceled) {
		c.cancel()
	}
	c.background.running.Wait()
}
