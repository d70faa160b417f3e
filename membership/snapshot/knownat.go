package snapshot

import (
	"bytes"
	"strconv"
)

// This file has the line that keeps the age of a snapshot while its agent meets no peer.

// neverKnown is the time of knownAt in a file that has never had current members.
const neverKnown = 1

// knownAt says until when the members of a file were current. The zero value means that a peer was
// met in the last run, so that they were current at the last write.
type knownAt struct {
	unixMs uint64
	clock  uint64 // the member clock at that time
}

func appendKnownAt(dst []byte, k knownAt) []byte {
	dst = append(dst, knownAtPrefix...)
	dst = strconv.AppendUint(dst, k.unixMs, 10)
	return appendClock(dst, " ", k.clock)
}

// recordKnownAt records the time, or with 0 that a peer was met.
func (s *State) recordKnownAt(dst []byte, unixMs uint64) []byte {
	if unixMs == s.knownAt.unixMs {
		return dst
	}
	s.setKnownAt(unixMs, s.clock)
	return appendKnownAt(dst, s.knownAt)
}

// applyKnownAt applies the text after knownAtPrefix.
func (s *State) applyKnownAt(rest []byte, intact bool) (reason string) {
	first, second, _ := bytes.Cut(rest, []byte(" "))
	unixMs, isTime := parseUint(first)
	clock, isClock := parseUint(second)
	if !isTime || !isClock || !intact {
		return numberReason(isTime && isClock)
	}
	s.setKnownAt(unixMs, clock)
	return ""
}

func (s *State) setKnownAt(unixMs, clock uint64) {
	if unixMs != 0 {
		s.knownAt = knownAt{unixMs: unixMs, clock: clock}
		return
	}
	s.knownAt = knownAt{}
	// A peer was met. If a compacted file already has it as alive, no other line shows that.
	s.leftWatch = false
}
