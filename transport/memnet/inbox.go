package memnet

import (
	"net/netip"
	"slices"
	"sort"
	"sync"
	"time"

	"serf/transport"
)

// packet is a packet in flight.
type packet struct {
	at   time.Time // time of arrival
	from netip.AddrPort
	data []byte
}

// inbox holds the packets in flight to one endpoint.
type inbox struct {
	wake chan struct{} // has a value after put

	mu      sync.Mutex
	packets []packet // sorted by arrival, then in the order of sending
}

func newInbox() *inbox { return &inbox{wake: make(chan struct{}, 1)} }

// put adds p. It returns false if the inbox is full.
func (in *inbox) put(p packet) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.packets) >= InboxMax {
		return false
	}
	i := sort.Search(len(in.packets), func(i int) bool { return in.packets[i].at.After(p.at) })
	in.packets = slices.Insert(in.packets, i, p)
	notify(in.wake)
	return true
}

// take moves the packets that have arrived to b. It returns the time until the next packet arrives,
// or a negative time if there is none or b is full.
func (in *inbox) take(now time.Time, b *transport.Batch) (next time.Duration) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for len(in.packets) > 0 && !in.packets[0].at.After(now) {
		if b.Full() {
			notify(in.wake) // for another reader
			return -1
		}
		p := in.packets[0]
		in.packets[0], in.packets = packet{}, in.packets[1:]
		b.Add(p.from, now, p.data)
	}
	if len(in.packets) == 0 {
		return -1
	}
	return in.packets[0].at.Sub(now)
}

// notify wakes one goroutine that waits for wake. If there is none, the next one does not wait.
func notify(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// wait waits for wake, for done, or until d has passed. A negative d means no timeout.
func wait(wake, done <-chan struct{}, d time.Duration) {
	var passed <-chan time.Time
	if d >= 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		passed = timer.C
	}
	select {
	case <-wake:
	case <-done:
	case <-passed:
	}
}
