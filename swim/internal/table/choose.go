package table

import (
	"math/rand/v2"
	"slices"
)

// ChooseMax limits the number of members chosen at random at a time.
const ChooseMax = 16

// drawsPerMember is the number of random draws for each wanted member. In a large table with many
// eligible members, they suffice and the rest of the table is not searched.
const drawsPerMember = 4

// Choose appends up to k different random members for which eligible returns true, at most
// ChooseMax. If fewer are eligible, it appends all of them. eligible must be a pure function.
func (t *Table) Choose(dst []uint32, k int, rng *rand.Rand, eligible func(member uint32, r Record) bool) []uint32 {
	span := t.Cap()
	k = min(k, ChooseMax)
	first := len(dst)
	for range drawsPerMember * k {
		if len(dst)-first == k {
			return dst
		}
		member := rng.Uint32N(span)
		r := t.Get(member)
		if r.Known() && eligible(member, r) && !slices.Contains(dst[first:], member) {
			dst = append(dst, member)
		}
	}
	return t.chooseRest(dst, first, k, rng, eligible)
}

// chooseRest completes Choose if the random draws found too few members. It searches the whole
// table and keeps a uniform sample (reservoir sampling).
//
// If most members have failed, random draws could miss the few live ones, which then get no gossip.
func (t *Table) chooseRest(dst []uint32, first, k int, rng *rand.Rand, eligible func(member uint32, r Record) bool) []uint32 {
	chosen := len(dst)
	seen, room := 0, k-(chosen-first)
	for member := range t.Cap() {
		r := t.Get(member)
		if !r.Known() || !eligible(member, r) || slices.Contains(dst[first:chosen], member) {
			continue
		}
		seen++
		if len(dst)-chosen < room {
			dst = append(dst, member)
		} else if i := rng.IntN(seen); i < room {
			dst[chosen+i] = member
		}
	}
	tail := dst[chosen:] // the sample is uniform, but its order is not
	rng.Shuffle(len(tail), func(i, j int) { tail[i], tail[j] = tail[j], tail[i] })
	return dst
}

// Successors appends the first k members that follow the local one in the ring, are alive or
// suspect, and are not skipped. The ring has the same order on all nodes; see ringKey.
func (t *Table) Successors(dst []uint32, k int, skip func(member uint32) bool) []uint32 {
	ring, self := t.names.ring, t.names.ringIndex(t.Name(t.self), t.self)
	for i := 1; i < len(ring) && k > 0; i++ {
		member := uint32(ring[(self+i)%len(ring)])
		if r := t.Get(member); r.Known() && IsLive(r.Status()) && !skip(member) {
			dst = append(dst, member)
			k--
		}
	}
	return dst
}
