package snapshot

// This file has the line which says that the members of a file were running when its agent left.

// recordLeftWatch records when a leave begins, if this run has met a peer.
//
// The time of the last write cannot replace that time, because clocks and events are written for as
// long as leave_timeout permits.
func (s *State) recordLeftWatch(dst []byte, unixMs uint64) []byte {
	hasMetPeer := s.knownAt == knownAt{}
	if s.watch == 0 || !hasMetPeer {
		return dst
	}
	s.leftWatch = true
	s.leftAt = unixMs
	return appendClock(dst, leftWatchPrefix, unixMs)
}

// applyLeftWatch applies the text after leftWatchPrefix.
func (s *State) applyLeftWatch(rest []byte, intact bool) (reason string) {
	reason = setClock(&s.leftAt, rest, intact)
	if reason == "" {
		s.leftWatch = true
	}
	return reason
}

// applyLeave applies a leave line. Without a preceding leftWatchPrefix, its time is not known.
func (s *State) applyLeave() {
	if !s.leftWatch {
		s.leftAt = 0
	}
	s.setLeave()
}
