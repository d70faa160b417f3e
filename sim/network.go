package sim

import (
	"math"
	"slices"
	"time"
)

// Network configures delays and faults of packets and streams.
type Network struct {
	// LatencyMin and LatencyMax are the limits of a packet's one-way delay, which is uniformly
	// distributed.
	LatencyMin, LatencyMax time.Duration
	// LatencyTail, unless 0, is the mean of an exponential distribution that replaces the uniform
	// one above LatencyMin.
	LatencyTail time.Duration
	// PacketBytesMax, unless 0, is the size above which packets are lost, as on networks that drop
	// fragments. It applies before encryption.
	PacketBytesMax int
	// Refuse is the share of refused streams, 0 to 1.
	Refuse float64
	// Loss is the share of lost packets, 0 to 1.
	Loss float64
	// Resend delays streams by TCP's retransmissions of lost segments. Otherwise loss does not
	// affect streams.
	Resend bool
	// Duplicate is the share of packets that arrive twice, the second time up to LatencyMax later.
	Duplicate float64
	// Reorder is the share of packets that are delayed by up to ReorderMax more, so that later
	// packets overtake them.
	Reorder    float64
	ReorderMax time.Duration
	// Bandwidth, unless 0, is the number of bits that each host can send per second. It needs
	// Options.Metered.
	Bandwidth float64

	group  []int // by place: its side of a partition; hosts on different sides are separated
	rules  []*Rule
	places map[int]int // by host that was added by Replace: the initial host whose place it has
}

// fate is the effect of the network on one packet or stream.
type fate struct {
	delay time.Duration
	lost  bool
	twice bool          // for packets
	again time.Duration // delay of the second copy
	// refused is for streams. It shares its random number with twice.
	refused bool
}

// draw draws the fate of a packet or stream. It always consumes the same number of random numbers.
func (n *Network) draw(d *dice, from, to int) fate {
	delay := d.float()
	f := fate{delay: n.LatencyMin + time.Duration(delay*float64(n.LatencyMax-n.LatencyMin)), lost: n.parts(from, to)}
	if n.LatencyTail > 0 {
		f.delay = n.LatencyMin + time.Duration(-math.Log1p(-delay)*float64(n.LatencyTail))
	}
	if n.Loss == 0 && n.Duplicate == 0 && n.Refuse == 0 && n.Reorder == 0 && n.rules == nil {
		// skip stands for the four numbers below, so that a rule does not shift the later numbers.
		// If you draw another one below, skip it here too.
		d.skip()
		return f
	}
	lost, twice, late, extra := d.float(), d.float(), d.float(), d.float()
	f.lost = f.lost || lost < n.Loss
	f.twice, f.refused = twice < n.Duplicate, twice < n.Refuse
	if late < n.Reorder {
		f.delay += time.Duration(extra * float64(n.ReorderMax))
	}
	for _, r := range n.rules {
		if n.concerns(r, from, to) {
			f.delay += r.Delay
			f.lost = f.lost || r.Cut || lost < r.Loss
		}
	}
	f.again = f.delay + time.Duration(extra*float64(n.LatencyMax))
	return f
}

// Initial retransmission timeouts of TCP on Linux. They double after each retransmission.
const (
	resendConnect = time.Second
	resendData    = 200 * time.Millisecond
)

// connecting draws the delay of a stream's handshake by lost segments. It needs one segment in each
// direction.
func (n *Network) connecting(d *dice, a, b int) time.Duration {
	return n.resend(d, 1-(1-n.loss(a, b))*(1-n.loss(b, a)), resendConnect)
}

// sending draws the delay of a message on a stream by lost segments.
func (n *Network) sending(d *dice, from, to int) time.Duration {
	return n.resend(d, n.loss(from, to), resendData)
}

func (n *Network) resend(d *dice, loss float64, wait time.Duration) (held time.Duration) {
	if !n.Resend {
		return 0
	}
	for ; d.float() < loss && held < time.Minute; wait *= 2 {
		held += wait
	}
	return held
}

// loss returns the share of packets that are lost from one host to another.
func (n *Network) loss(from, to int) float64 {
	share := n.Loss
	for _, r := range n.rules {
		if n.concerns(r, from, to) {
			share = max(share, r.Loss)
		}
	}
	return share
}

// reaches reports whether packets can get from one host to another.
func (n *Network) reaches(from, to int) bool {
	for _, r := range n.rules {
		if r.Cut && n.concerns(r, from, to) {
			return false
		}
	}
	return !n.parts(from, to)
}

// parts reports whether two hosts are on different sides of a partition.
func (n *Network) parts(a, b int) bool {
	return n.group != nil && n.group[n.place(a)] != n.group[n.place(b)]
}

// connects reports whether streams between two hosts work. They need both directions.
func (n *Network) connects(a, b int) bool { return n.reaches(a, b) && n.reaches(b, a) }

// rejects reports whether a firewall refuses streams between two hosts.
func (n *Network) rejects(a, b int) bool {
	return slices.ContainsFunc(n.rules, func(r *Rule) bool {
		return r.Reject && (n.concerns(r, a, b) || (r.Cut && n.concerns(r, b, a)))
	})
}
