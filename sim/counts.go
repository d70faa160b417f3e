package sim

import "reflect"

// Counts has counters of traffic and faults. All fields must be uint64, for Add.
type Counts struct {
	Packets     uint64 // sent
	Bytes       uint64 // of all packets, before compression and encryption
	Lost        uint64 // packets lost by chance, a rule, a partition, their size or a full link
	TooLarge    uint64 // packets lost for their size
	Duplicated  uint64
	Delayed     uint64 // inputs that a busy host queued, and outputs that a block delayed
	InboxFull   uint64 // packets and streams dropped because the host's queue was full
	Unreadable  uint64 // packets and streams without a matching key
	Refused     uint64 // streams refused by the network
	Crowded     uint64 // streams closed because too many were open
	Repeated    uint64 // packets dropped as replays
	StreamBytes uint64 // of requests and replies, before compression and encryption
	Starts      uint64
	Restarts    uint64 // starts except the first of each host
	Crashes     uint64
	Leaves      uint64
	Forced      uint64 // forced leaves
	Accused     uint64 // reports of running hosts as failed, one for each reporting member

	// WireBytes is the size of all packets after compression and encryption, with IP and UDP
	// headers. WireStreamBytes is the same for streams, without headers. Both are estimated from a
	// sample, and only with Options.Metered. They include encryption even without Options.Key.
	WireBytes, WireStreamBytes uint64
}

// HeaderBytes is the size of the IP and UDP headers of a packet. Counts.Bytes does not include
// them.
const HeaderBytes = 28

func (c *Counts) packet(f *fate, bytes int) {
	c.Packets++
	c.Bytes += uint64(bytes)
	switch {
	case f.lost:
		c.Lost++
	case f.twice:
		c.Duplicated++
	}
}

// Counts returns the counters since the start of the simulation.
func (w *World) Counts() Counts { return w.counts }

// Add adds the counters of o to c.
func (c *Counts) Add(o *Counts) {
	sum, more := reflect.ValueOf(c).Elem(), reflect.ValueOf(o).Elem()
	for i := range sum.NumField() {
		sum.Field(i).SetUint(sum.Field(i).Uint() + more.Field(i).Uint())
	}
}
