package membership

import (
	"bytes"
	"fmt"
	"time"
)

const (
	// bufferedMax and bufferedBytesMax limit the startup buffer. All members may send a message
	// before the first push/pull. If messages are dropped, the push/pull still contains them.
	bufferedMax      = 8192
	bufferedBytesMax = 2 << 20
)

// startupBuffer keeps received user events until the first push/pull provides the cluster's Lamport
// clocks, for at most Config.EventHold. A restarted member receives gossip immediately. Without the
// clocks it could not distinguish new events from those that its previous run delivered, or from
// recorded packets that are replayed. Queries do not wait: they would end meanwhile.
//
// Invariants: at most bufferedMax messages; bytes is the sum of their lengths, at most
// bufferedBytesMax; empty once closed.
type startupBuffer struct {
	closed   bool
	deadline int64
	messages [][]byte
	bytes    int
}

// add stores a copy of message, and returns false if the buffer is full.
func (b *startupBuffer) add(message []byte) bool {
	if len(b.messages) >= bufferedMax || b.bytes+len(message) > bufferedBytesMax {
		return false
	}
	b.messages = append(b.messages, bytes.Clone(message))
	b.bytes += len(message)
	return true
}

// nextDeadline returns when the messages must be processed, or never without any.
func (b *startupBuffer) nextDeadline() int64 {
	if len(b.messages) == 0 {
		return never
	}
	return b.deadline
}

// openStartupBuffer starts buffering, unless the member is simulated as having been up for long.
func (c *Cluster) openStartupBuffer() {
	c.startup.deadline = int64(c.cfg.EventHold)
	c.startup.closed = c.cfg.EventHold == 0 || c.cfg.Populated
}

// bufferAtStartup reports whether message must not be processed yet, because it was buffered or
// dropped.
func (c *Cluster) bufferAtStartup(now time.Time, message []byte) bool {
	b := &c.startup
	if b.closed {
		return false
	}
	if c.at(now) >= b.deadline {
		c.releaseStartupBuffer(now)
		return false
	}
	if b.add(message) {
		c.counters.Held++
		c.events.user.Witness(message)
		return true
	}
	c.counters.HeldDropped++
	c.notice(Notice{Kind: NoticeDropped, Err: fmt.Errorf("membership: %w (%d messages)", ErrStartupBufferFull, len(b.messages))})
	return true
}

// releaseStartupBuffer stops buffering and processes the messages as if they had just been
// received.
func (c *Cluster) releaseStartupBuffer(now time.Time) {
	messages := c.startup.messages
	c.startup = startupBuffer{closed: true}
	for _, m := range messages {
		c.reject(c.onUserMessage(now, m))
	}
}
