// Package lifeguard has the arithmetic of the Lifeguard extensions to SWIM: the local health score,
// and the length of a suspicion.
//
// Its state is that score, and the accusers of one suspect. It does not know the member table or
// any message, and does not decide what happens when a suspicion ends.
package lifeguard

import (
	"math"
	"slices"
	"time"
)

// Awareness is the local health score of Lifeguard. It grows when failures may be caused by this
// host. 0 is healthy. A higher score extends the probe window.
type Awareness struct{ score, max int }

// NewAwareness returns a healthy score that stays below max.
func NewAwareness(max int) Awareness { return Awareness{max: max} }

// Score returns the score.
func (a *Awareness) Score() int { return a.score }

// Adjust adds delta and keeps the score within 0 and max-1.
func (a *Awareness) Adjust(delta int) { a.score = min(max(a.score+delta, 0), a.max-1) }

// Scale returns window × (score + 1).
func (a *Awareness) Scale(window int64) int64 { return window * int64(a.score+1) }

// Suspicion is the time in which a suspect can refute. It starts long and gets shorter with each
// confirmation: a single member that suspects another may have a problem itself (Lifeguard §IV-B).
//
// Invariants: confirmed ≤ wanted unless wanted is 0; accusers contains the first accuser and one
// for each confirmation.
type Suspicion struct {
	start     int64
	min, max  time.Duration
	wanted    int // number of confirmations that shorten it to min
	confirmed int
	accusers  []string
	limit     int64 // see Limit; 0: none
}

// NewSuspicion returns a suspicion that lasts for most, or for least with the wanted confirmations.
func NewSuspicion(now int64, accuser string, least, most time.Duration, wanted int) Suspicion {
	return Suspicion{start: now, min: least, max: most, wanted: wanted, accusers: []string{accuser}}
}

// Start returns when the suspicion began.
func (s *Suspicion) Start() int64 { return s.start }

// Min returns the duration with all confirmations, in nanoseconds.
func (s *Suspicion) Min() int64 { return int64(s.min) }

// Max returns the duration without confirmations, in nanoseconds.
func (s *Suspicion) Max() int64 { return int64(s.max) }

// Accuser returns the member that was the first to suspect.
func (s *Suspicion) Accuser() string { return s.accusers[0] }

// Confirmations returns the number of further accusers that have shortened the suspicion.
func (s *Suspicion) Confirmations() int { return s.confirmed }

// Wanted returns the number of confirmations that shorten the suspicion to Min.
func (s *Suspicion) Wanted() int { return s.wanted }

// End returns the deadline of the suspicion.
func (s *Suspicion) End() int64 {
	end := s.start + int64(s.min)
	if s.wanted > 0 {
		end = s.start + int64(Timeout(s.confirmed, s.wanted, s.min, s.max))
	}
	if s.limit != 0 {
		return min(end, s.limit)
	}
	return end
}

// Confirm adds an accuser and reports whether it is new and shortens the suspicion.
//
// Gossip delivers one accusation many times. Counting each copy would let a single member with a
// bad link shorten the suspicion alone.
func (s *Suspicion) Confirm(from []byte) bool {
	if s.confirmed >= s.wanted {
		return false
	}
	if slices.Contains(s.accusers, string(from)) {
		return false
	}
	s.accusers = append(s.accusers, string(from))
	s.confirmed++
	return true
}

// LimitConfirmers makes s expect no confirmations if too few members can send them.
//
// In a cluster of two or three, each suspicion would otherwise last its maximum time.
func (s *Suspicion) LimitConfirmers(members int) {
	if members < s.wanted {
		s.wanted = 0
	}
}

// Limit lets the suspicion end at the given time at the latest.
func (s *Suspicion) Limit(end int64) { s.limit = end }

// MinTimeout returns the minimum duration of a suspicion:
//
//	mult · max(1, log10 members) · interval
//
// The logarithm is truncated to three decimals, so that all implementations agree.
func MinTimeout(mult, members int, interval time.Duration) time.Duration {
	scale := max(1, math.Log10(max(1, float64(members))))
	return time.Duration(mult) * time.Duration(scale*1000) * interval / 1000
}

// Timeout returns the duration of a suspicion with n of k confirmations. It decreases on a
// logarithmic scale from most, without confirmations, to least, with all of them, in whole
// milliseconds.
func Timeout(n, k int, least, most time.Duration) time.Duration {
	share := math.Log(float64(n)+1) / math.Log(float64(k)+1)
	seconds := most.Seconds() - share*(most.Seconds()-least.Seconds())
	return max(least, time.Duration(math.Floor(1000*seconds))*time.Millisecond)
}
