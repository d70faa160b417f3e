package broadcast

import (
	"math"
	"net/netip"
)

// Take is TakeSome for all messages and one receiver.
func (q *Queue) Take(b *Batch, overhead, budget, members int) (used int) {
	return q.TakeNew(b, overhead, budget, members, math.MaxInt)
}

// TakeNew is like Take, but leaves messages that have been sent at least transmits times.
func (q *Queue) TakeNew(b *Batch, overhead, budget, members, transmits int) (used int) {
	return q.TakeSome(b, overhead, budget, members, Selection{Below: transmits, Copies: 1})
}

// TakeSome is TakeFor for receivers that hold no message.
func (q *Queue) TakeSome(b *Batch, overhead, budget, members int, s Selection) (used int) {
	return q.TakeFor(netip.AddrPort{}, b, overhead, budget, members, s)
}

// HasUnsent reports whether any message has not been sent yet.
func (q *Queue) HasUnsent() bool { return q.unsent.len > 0 }
