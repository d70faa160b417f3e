package dns

import (
	"iter"
	"math/bits"
)

// set is a set of positions in a list of members. It is a bitmap without its empty words, so that
// a tag of one member takes little memory, and an intersection compares 64 members in each step.
type set []word

// word has the positions from first to first+63.
type word struct {
	first int
	bits  uint64
}

// firstPositions returns the positions from 0 to n-1.
func firstPositions(n int) (s set) {
	for position := range n {
		s = s.with(position)
	}
	return s
}

// with adds a position, like append. The set must not contain a higher one.
func (s set) with(position int) set {
	first := position &^ 63
	if len(s) == 0 || s[len(s)-1].first != first {
		s = append(s, word{first: first})
	}
	s[len(s)-1].bits |= 1 << (position - first)
	return s
}

// intersect returns the positions that are in both sets.
func (s set) intersect(t set) set {
	both := make(set, 0, min(len(s), len(t)))
	for len(s) > 0 && len(t) > 0 {
		switch {
		case s[0].first < t[0].first:
			s = s[1:]
		case s[0].first > t[0].first:
			t = t[1:]
		default:
			if common := s[0].bits & t[0].bits; common != 0 {
				both = append(both, word{s[0].first, common})
			}
			s, t = s[1:], t[1:]
		}
	}
	return both
}

// pick returns the elements of list at the positions in s, in the order of the list.
func pick[E any](list []E, s set) iter.Seq[E] {
	return func(yield func(E) bool) {
		for _, w := range s {
			for rest := w.bits; rest != 0; rest &= rest - 1 {
				if !yield(list[w.first+bits.TrailingZeros64(rest)]) {
					return
				}
			}
		}
	}
}
