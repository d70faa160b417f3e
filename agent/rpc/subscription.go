package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/internal/control"
	"serf/agent/journal"
)

// subscription is a stream, monitor or query in progress. Its goroutine sends records with the Seq
// of the request that started it.
type subscription struct {
	seq    uint64
	cancel context.CancelFunc
	ended  chan struct{} // closed when nothing is sent any more
}

// subscriptions are the streams and the monitor of one connection, which a client can stop. Only
// the goroutine of serve may use the fields.
type subscriptions struct {
	streams map[uint64]*subscription
	monitor *subscription
	running sync.WaitGroup // also queries; all end shortly after the context of the connection
}

// firstRecordDelay is the minimum time between the reply that starts a subscription and its first
// record. Some clients register the handler for records only after they have read the reply.
const firstRecordDelay = 5 * time.Millisecond

// start runs f in the background, firstRecordDelay after the reply. An error of f ends the
// connection, and so does the loss of the right to do op: the protocol has no record for errors.
// gauge counts the running ones.
func (c *conn) start(seq uint64, op control.Operation, gauge *atomic.Int64, f func(ctx context.Context) error) *subscription {
	ctx, cancel := c.grant.While(c.ctx, op)
	d := &subscription{seq: seq, cancel: cancel, ended: make(chan struct{})}
	gauge.Add(1)
	c.subscriptions.running.Go(func() {
		defer close(d.ended)
		defer gauge.Add(-1)
		defer cancel()
		_ = await(ctx, nil, firstRecordDelay) // f checks ctx
		err := f(ctx)
		if cause := context.Cause(ctx); errors.Is(cause, control.ErrRevoked) {
			err = cause
		}
		if err != nil {
			c.closeWith(err)
		}
	})
	return d
}

// stop ends f and returns after its last record: no record follows the reply to stop.
func (f *subscription) stop() {
	f.cancel()
	<-f.ended
}

// endSubscriptions ends all subscriptions, so that no record follows the last reply.
func (c *conn) endSubscriptions() {
	c.cancel()
	c.subscriptions.running.Wait()
}

// stalledError ends the connection of a client that does not read.
type stalledError struct {
	what  string // that was not read
	after time.Duration
	lost  uint64 // dropped records of the subscription
}

func (e stalledError) Error() string {
	text := fmt.Sprintf("it did not read %s for %v", e.what, e.after)
	if e.lost > 0 {
		text += fmt.Sprintf("; %d more were dropped", e.lost)
	}
	return text
}

// closeWith ends the connection because of err, an error in the background.
func (c *conn) closeWith(err error) {
	c.closeLogged.Do(func() { c.logClose(err) })
	c.cancel()
	abort(c.net)
}

// record sends one record. dropped returns how many records were dropped since the last one, for
// the log.
func (c *conn) record(seq uint64, dropped func() uint64, fill func(p *chunkWriter)) error {
	err := c.out.send(func(p *chunkWriter) {
		p.buf = appendReplyHeader(p.buf, replyHeader{Seq: seq})
		fill(p)
	})
	if errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, net.ErrClosed) {
		return stalledError{"records", c.server.cfg.WriteTimeout, dropped()}
	}
	return err
}

// noLoss is the dropped function of subscriptions that drop nothing.
func noLoss() uint64 { return 0 }

// dropText is the start of log lines about records that a client missed. The monitor of that client
// does not show these lines.
const dropText = "Dropping "

// logDropped logs that a client missed records, with the text of HashiCorp Serf. It is called when
// the client is informed, not for each dropped record.
func (c *conn) logDropped(what string, n uint64) {
	c.limited("dropped "+what, journal.Warn, dropText+"%s to ipc.client: %s (%d lost)", what, c.peer, n)
}
