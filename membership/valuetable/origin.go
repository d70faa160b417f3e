package valuetable

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// Origin has sorted hashes of the encryption keys that a table has been used with.
//
// Members that can talk share a key, so the origin never divides a running cluster. Names,
// addresses or a random number would: hosts also make their first write before they have met.
type Origin []uint32

// NewOrigin returns the origin for installed keys. Having none counts as a key.
func NewOrigin(keys [][]byte) (o Origin) {
	if len(keys) == 0 {
		keys = [][]byte{nil}
	}
	for _, key := range keys {
		sum := sha256.Sum256(append([]byte("serf values origin\x00"), key...))
		o = append(o, binary.BigEndian.Uint32(sum[:]))
	}
	return o.union(nil)
}

// isApart reports whether the origins share no key. An empty one, as that of a new host or of a
// file without the field "origin", is apart from none.
func (o Origin) isApart(other Origin) bool {
	isShared := func(hash uint32) bool {
		_, found := slices.BinarySearch(other, hash)
		return found
	}
	return len(o) > 0 && len(other) > 0 && !slices.ContainsFunc(o, isShared)
}

// yieldsTo reports whether o has been brought from another cluster to that of other, which uses
// keys. After a key was replaced by hand, both still share the old one.
func (o Origin) yieldsTo(other, keys Origin) bool {
	return o.isApart(keys) && o.isApart(other) && !other.isApart(keys)
}

func (o Origin) union(other Origin) Origin {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(o, other))))
}
