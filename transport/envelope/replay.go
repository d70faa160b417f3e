package envelope

import (
	"encoding/binary"
	"math/bits"
)

const (
	// replaySlotsMin is the initial number of slots in a table.
	replaySlotsMin = 256
	// replayLoad is the maximum load of a table, in quarters.
	replayLoad = 3
)

// ReplayMemory detects messages that were decrypted before. It identifies them by their
// authentication tag and not by their nonce. Otherwise a host with the key could use the next
// nonces of another sender, whose packets would then be rejected.
//
// It stores 64-bit hashes of the tags. About one new packet in 10^14 has the hash of an earlier one
// and is dropped. The memory is limited to two tables with slotsMax slots of 8 bytes. A
// ReplayMemory is not safe for concurrent use.
//
// Invariants: the last entriesMax tags are in one of the tables; young has at most three quarters
// of slotsMax; the length of a table is a power of two.
type ReplayMemory struct {
	young, old []uint64 // hash tables with open addressing; 0 is an empty slot
	len        int      // number of entries in young
	slotsMax   int
}

// NewReplayMemory returns a ReplayMemory for at least the last entriesMax tags.
func NewReplayMemory(entriesMax int) *ReplayMemory {
	slots := replaySlotsMin
	for slots*replayLoad/4 < entriesMax {
		slots *= 2
	}
	return &ReplayMemory{slotsMax: slots}
}

// Seen reports whether it was called with tag before, and stores tag.
func (m *ReplayMemory) Seen(tag []byte) bool {
	f := hashTag(tag)
	if contains(m.old, f) || contains(m.young, f) {
		return true
	}
	m.reserve()
	*slotOf(m.young, f) = f
	m.len++
	return false
}

// reserve ensures that young has a free slot. If it is full and cannot grow, it replaces old.
func (m *ReplayMemory) reserve() {
	switch {
	case m.young == nil:
		m.young = make([]uint64, replaySlotsMin)
	case m.len < len(m.young)*replayLoad/4:
		// There is still room in young.
	case len(m.young) < m.slotsMax:
		grown := make([]uint64, 2*len(m.young))
		for _, f := range m.young {
			if f != 0 {
				*slotOf(grown, f) = f
			}
		}
		m.young = grown
	default:
		m.young, m.old, m.len = m.old, m.young, 0
		if len(m.young) < m.slotsMax {
			m.young = make([]uint64, m.slotsMax)
		}
		clear(m.young)
	}
}

// hashTag returns a hash of tag that is not 0.
func hashTag(tag []byte) uint64 {
	var word [8]byte
	h := uint64(len(tag))
	for len(tag) > 0 {
		clear(word[:])
		n := copy(word[:], tag)
		tag = tag[n:]
		hi, lo := bits.Mul64(h^binary.LittleEndian.Uint64(word[:])^0x9e3779b97f4a7c15, 0xbf58476d1ce4e5b9)
		h = hi ^ lo ^ bits.RotateLeft64(h, 29)
	}
	h ^= h >> 32
	h *= 0x94d049bb133111eb
	h ^= h >> 29
	return max(h, 1)
}

func contains(table []uint64, f uint64) bool { return table != nil && *slotOf(table, f) == f }

// slotOf returns the slot that has f, or else the free one for it. table must have a free slot.
func slotOf(table []uint64, f uint64) *uint64 {
	mask := uint64(len(table) - 1)
	i := f & mask
	for table[i] != 0 && table[i] != f {
		i = (i + 1) & mask
	}
	return &table[i]
}
