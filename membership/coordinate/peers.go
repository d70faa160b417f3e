package coordinate

import "time"

// peer is the data about one peer.
type peer struct{ latency latency }

// known reports whether the peer has a round-trip time.
func (p *peer) known() bool { return p.latency.len > 0 }

// peers is a hash table of peers by number. The record of a forgotten peer is reused for the next
// peer with its number.
//
// Invariant: index refers to all records, and at least half of it is free.
type peers struct {
	index []slot
	pages []*[pageLen]peer // the records; their addresses do not change
	free  []peer           // unused records of the last page
	len   int              // used records
	known int              // peers with a round-trip time
}

// slot refers to the record of a peer. It includes the number, so that a lookup accesses one record
// only. place is the index of the record plus 1, or 0 if the slot is free.
type slot struct{ number, place uint32 }

const pageLen = 8

// indexMin is the minimum length of the index. All lengths are powers of two.
const indexMin = 16

func (p *peers) at(place uint32) *peer { return &p.pages[(place-1)/pageLen][(place-1)%pageLen] }

// slot returns the slot of a number: the one given by its hash, or the next free one.
func (p *peers) slot(number uint32) *slot {
	last := uint32(len(p.index) - 1)
	for i := number * 0x9e3779b1 >> 8 & last; ; i = (i + 1) & last {
		if s := &p.index[i]; s.place == 0 || s.number == number {
			return s
		}
	}
}

// lookup returns the record of a peer, or nil.
func (p *peers) lookup(number uint32) *peer {
	if len(p.index) == 0 {
		return nil
	}
	s := p.slot(number)
	if s.place == 0 || !p.at(s.place).known() {
		return nil
	}
	return p.at(s.place)
}

// note stores the result of a probe, and returns the median of the peer's latest round-trip times.
// It does not read the record of a new peer, which would cause a cache miss in simulations.
func (p *peers) note(number uint32, rtt time.Duration) time.Duration {
	if 2*p.len >= len(p.index) {
		p.grow()
	}
	s := p.slot(number)
	if s.place == 0 {
		if len(p.free) == 0 {
			page := new([pageLen]peer)
			p.pages, p.free = append(p.pages, page), page[:]
		}
		p.len++
		p.known++
		*s = slot{number, uint32(p.len)}
		p.free[0] = peer{latency: latency{samples: [3]time.Duration{rtt}, len: 1}}
		p.free = p.free[1:]
		return rtt
	}
	known := p.at(s.place)
	if !known.known() {
		p.known++
	}
	return known.latency.add(rtt)
}

func (p *peers) grow() {
	old := p.index
	p.index = make([]slot, max(indexMin, 2*len(old)))
	for _, s := range old {
		if s.place != 0 {
			*p.slot(s.number) = s
		}
	}
}

func (p *peers) forget(number uint32) {
	if known := p.lookup(number); known != nil {
		*known = peer{}
		p.known--
	}
}
