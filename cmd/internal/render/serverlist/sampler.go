package serverlist

import (
	"errors"
	"net/netip"
	"slices"
	"time"
)

// A warning about a single server clears within about 20 s of the fix. If you have fixed many
// servers, restart the unit to clear their warnings immediately.

// failuresToWarn is the number of failures in a row after which a server is reported. After the
// first, the server's own agent may be about to announce an outage.
const failuresToWarn = 2

// Sampler tests the check of one service on the servers that are announced as working, one server
// in each interval. A check that fails there is probably wrong, or blocked by a firewall.
//
// Pass each [Result.Samples] to Update, check the servers that Next returns, and pass the results
// to Record.
type Sampler struct {
	Interval time.Duration
	// FirstOnly limits the attempts to the first server. MySQL blocks a host after many
	// connections without a login, and a load balancer must not be blocked by all servers.
	FirstOnly bool

	samples      []*sample // of the last Update, in its order
	byName       map[string]*sample
	dueAt        time.Time
	current      *sample // its attempt is in progress
	wasRetest    bool    // the last attempt was for a server that had been reported
	hasResult    bool    // there was a result since the first server has changed
	isCheckWrong bool
}

// sample is a server with its latest results.
type sample struct {
	name     string
	addr     netip.AddrPort
	isLocal  bool
	testedAt time.Time // zero if it has not been tested
	failures int       // in a row, since it entered the list
	failure  error     // of the latest attempt, even from before it left the list
	counts   bool      // failure makes the check wrong

	hasResult bool // even from before it left the list
}

// Unreached is the failure of an attempt if the server's port does not accept connections.
type Unreached struct{ Err error }

func (u Unreached) Error() string { return u.Err.Error() }
func (u Unreached) Unwrap() error { return u.Err }

// SampleFailure is an announced server that keeps failing the check.
type SampleFailure struct {
	Name string
	Err  error
}

// Update sets the servers to test. They are from the latest update of l, and self is the name of
// the local member.
func (s *Sampler) Update(now time.Time, l *List, servers []Server, self string) {
	if s.FirstOnly {
		servers = servers[:min(len(servers), 1)]
	}
	previous, known := s.samples, s.byName
	s.samples, s.byName = nil, make(map[string]*sample, len(servers))
	for _, server := range servers {
		e := known[server.Name]
		if e == nil || e.addr != server.Addr {
			e = &sample{name: server.Name, addr: server.Addr}
		}
		e.isLocal = server.Name == self
		s.samples, s.byName[e.name] = append(s.samples, e), e
		// An attempt at the start of a cut fails seconds before the agent's probes do. If that
		// counted immediately, the servers behind the cut would not be checked early.
		e.counts = e.counts || (e.failure != nil && now.Sub(e.testedAt) >= s.Interval/2)
		s.isCheckWrong = s.isCheckWrong || e.counts
	}
	for name, e := range known { //order-free: each entry is handled by itself
		if s.byName[name] == nil && l.Known[name] != nil {
			// A firewall outlasts a deploy, so the check is wrong again when this server returns.
			// But the server may also have been down, so it is reported only after new failures.
			s.byName[name] = &sample{name: name, addr: e.addr, testedAt: e.testedAt, failure: e.failure, counts: e.counts, hasResult: e.hasResult}
		}
	}
	if s.current != nil && s.byName[s.current.name] != s.current {
		s.current = nil
	}
	hasNewFirst := len(s.samples) > 0 && (len(previous) == 0 || previous[0] != s.samples[0])
	if hasNewFirst && !s.isCheckWrong {
		// The earlier results may all be from servers that have gone, so this one must not wait.
		s.dueAt, s.samples[0].testedAt, s.hasResult = time.Time{}, time.Time{}, false
	}
}

// Next returns the server to check now, if an attempt is due.
func (s *Sampler) Next(now time.Time) (_ Server, isDue bool) {
	if len(s.samples) == 0 || s.current != nil || now.Before(s.dueAt) {
		return Server{}, false
	}
	e := s.choose()
	s.current, s.dueAt, s.wasRetest = e, now.Add(s.Interval), e.isReported()
	e.testedAt = now
	return Server{Name: e.name, Addr: e.addr}, true
}

// choose returns the server whose turn it is. After its first failure, a server gets the next
// attempt. Servers that have been reported get every second attempt, so that a repair is noticed
// soon, and a further server that fails is still found.
func (s *Sampler) choose() *sample {
	rank := func(e *sample) int {
		switch {
		case e.failure != nil && !e.isReported():
			return 0
		case e.isReported() != s.wasRetest:
			return 1
		}
		return 2
	}
	return slices.MinFunc(s.samples, func(a, b *sample) int {
		if rank(a) != rank(b) {
			return rank(a) - rank(b)
		}
		return a.testedAt.Compare(b.testedAt)
	})
}

func (e *sample) isReported() bool { return e.failures >= failuresToWarn }

// Record notes the result for a server that Next has returned; failure is nil for a pass. It
// reports whether the result counts. It does not if the server has left the list meanwhile.
func (s *Sampler) Record(server Server, failure error) bool {
	e := s.current
	if e == nil || e.name != server.Name || e.addr != server.Addr {
		return false
	}
	e.counts = failure != nil && (e.failure != nil || !s.hasResult)
	s.current, s.hasResult = nil, true
	e.failure, e.hasResult = failure, true
	e.failures++
	if failure == nil {
		e.failures = 0
	}
	// No firewall blocks the local server, so its pass says nothing about the others.
	if failure == nil && (!e.isLocal || len(s.samples) == 1) {
		s.isCheckWrong = slices.ContainsFunc(s.samples, func(e *sample) bool { return e.counts })
	}
	s.isCheckWrong = s.isCheckWrong || e.counts
	return true
}

// IsCheckWrong reports whether any server has failed its latest attempt. After other results, a
// single failure counts only when it is half an Interval old. If the server leaves the list, the
// check stays wrong until another server passes, because it may fail everywhere.
func (s *Sampler) IsCheckWrong() bool { return s.isCheckWrong }

// OnlyReached returns the name of the server that was reached in its latest attempt, if there are
// others and all of them were [Unreached]. Otherwise it returns "". Other failures do not count,
// because a server may deny its health path to other hosts, and still serve their requests.
func (s *Sampler) OnlyReached() string {
	var reached *sample
	for _, e := range s.samples {
		if _, isUnreached := errors.AsType[Unreached](e.failure); isUnreached {
			continue
		}
		if reached != nil {
			return ""
		}
		reached = e
	}
	if len(s.samples) < 2 || reached == nil || !reached.hasResult {
		return ""
	}
	return reached.name
}

// Failures returns the servers that have failed failuresToWarn attempts in a row.
func (s *Sampler) Failures() (failures []SampleFailure) {
	for _, e := range s.samples {
		if e.isReported() {
			failures = append(failures, SampleFailure{e.name, e.failure})
		}
	}
	return failures
}
