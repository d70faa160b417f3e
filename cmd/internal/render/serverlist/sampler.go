package serverlist

import (
	"net/netip"
	"slices"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
)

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

	// samples are the servers of the last Update, in its order.
	samples []*sample
	// byName has all samples, and the known servers that have left the list since they were
	// samples.
	byName map[string]*sample
	// dueAt is the earliest start of the next attempt. It is zero if that must not wait.
	dueAt time.Time
	// current is the sample whose attempt is in progress, or nil. It is one of samples.
	current *sample
	// wasRetest reports that the last attempt was for a server that had been reported.
	wasRetest bool
	// hasResult reports that there was a result since the first server has changed.
	hasResult bool
	// isCheckWrong is set while any of samples counts, and until another server passes. Only
	// updateVerdict writes it, which must follow each change of samples or of sample.counts.
	isCheckWrong bool
}

// sample is a server with its latest results.
type sample struct {
	name    string
	addr    netip.AddrPort
	isLocal bool
	// failures counts the failures in a row since the server entered the list.
	failures int

	// The other fields outlast the server's absence from the list.

	// testedAt is the start of the latest attempt, which may be in progress. It is zero without one.
	testedAt time.Time
	// isUrgent is set when the server becomes the first one, and until its next attempt starts.
	isUrgent  bool
	hasResult bool
	result    attempt.Result // of the latest attempt; the zero value without one
	// counts reports that result makes the check wrong. It is set only for a failure. noteResult
	// decides it for each result, and countOldFailure can set it later.
	counts bool
}

// noteResult takes the result of an attempt. isFirst reports that no server had a result since the
// first server has changed.
func (e *sample) noteResult(r attempt.Result, isFirst bool) {
	if r.HasPassed() {
		e.failures = 0
		e.counts = false
	} else {
		e.failures++
		// A single failure after passes may be the start of a cut; see countOldFailure.
		isRepeated := !e.result.HasPassed()
		e.counts = isRepeated || isFirst
	}
	e.result = r
	e.hasResult = true
}

// countOldFailure makes a single failure count once delay has passed, or the server is urgent.
//
// An attempt at the start of a cut fails seconds before the agent's probes do. If that counted
// immediately, the servers behind the cut would not be checked early.
func (e *sample) countOldFailure(now time.Time, delay time.Duration) {
	isOld := now.Sub(e.testedAt) >= delay
	if !e.result.HasPassed() && (isOld || e.isUrgent) {
		e.counts = true
	}
}

// waitingSince orders the servers of one rank in choose. An urgent server is like an untested one.
func (e *sample) waitingSince() time.Time {
	if e.isUrgent {
		return time.Time{}
	}
	return e.testedAt
}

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
	previous := s.samples
	known := s.byName
	s.samples = nil
	s.byName = make(map[string]*sample, len(servers))
	for _, server := range servers {
		e := known[server.Name]
		if e == nil || e.addr != server.Addr {
			e = &sample{name: server.Name, addr: server.Addr}
		}
		e.isLocal = server.Name == self
		s.samples = append(s.samples, e)
		s.byName[e.name] = e
		e.countOldFailure(now, s.Interval/2)
	}
	s.updateVerdict(false)
	for name, e := range known { //order-free: each entry is handled by itself
		if s.byName[name] == nil && l.Known[name] != nil {
			// A firewall outlasts a deploy, so the check is wrong again when this server returns.
			// But the server may also have been down, so it is reported only after new failures.
			absent := *e
			absent.failures = 0
			s.byName[name] = &absent
		}
	}
	if s.current != nil && s.byName[s.current.name] != s.current {
		// The server has left the list or has moved, so its attempt may fail for that reason.
		s.current = nil
	}
	hasNewFirst := len(s.samples) > 0 && (len(previous) == 0 || previous[0] != s.samples[0])
	if hasNewFirst && !s.isCheckWrong {
		// The earlier results may all be from servers that have gone, so this one must not wait.
		s.dueAt = time.Time{}
		s.samples[0].isUrgent = true
		s.hasResult = false
	}
	s.check()
}

// Next returns the server to check now, if an attempt is due.
func (s *Sampler) Next(now time.Time) (_ Server, isDue bool) {
	if len(s.samples) == 0 || s.current != nil || now.Before(s.dueAt) {
		return Server{}, false
	}
	e := s.choose()
	s.current = e
	s.dueAt = now.Add(s.Interval)
	s.wasRetest = e.isReported()
	e.testedAt = now
	e.isUrgent = false
	return Server{Name: e.name, Addr: e.addr}, true
}

// choose returns the server whose turn it is. After its first failure, a server gets the next
// attempt. Servers that have been reported get every second attempt, so that a repair is noticed
// soon, and a further server that fails is still found.
func (s *Sampler) choose() *sample {
	rank := func(e *sample) int {
		switch {
		case !e.result.HasPassed() && !e.isReported():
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
		return a.waitingSince().Compare(b.waitingSince())
	})
}

func (e *sample) isReported() bool { return e.failures >= failuresToWarn }

// Record notes the result for a server that Next has returned. It reports whether the result
// counts. It does not if the server has left the list meanwhile.
func (s *Sampler) Record(server Server, r attempt.Result) bool {
	e := s.current
	if e == nil || e.name != server.Name || e.addr != server.Addr {
		return false
	}
	e.noteResult(r, !s.hasResult)
	s.current = nil
	s.hasResult = true
	// No firewall blocks the local server, so its pass says nothing about the others.
	speaksForOthers := !e.isLocal || len(s.samples) == 1
	s.updateVerdict(r.HasPassed() && speaksForOthers)
	s.check()
	return true
}

// updateVerdict sets isCheckWrong. hasWorked reports that the check has just passed on a server
// that speaks for the others.
func (s *Sampler) updateVerdict(hasWorked bool) {
	if slices.ContainsFunc(s.samples, func(e *sample) bool { return e.counts }) {
		s.isCheckWrong = true
		return
	}
	// It is not enough that the failing servers have left, because the check may fail everywhere.
	if hasWorked {
		s.isCheckWrong = false
	}
}

// IsCheckWrong reports whether any server has failed its latest attempt. After other results, a
// single failure counts only when it is half an Interval old. If the server leaves the list, the
// check stays wrong until another server passes, because it may fail everywhere.
func (s *Sampler) IsCheckWrong() bool { return s.isCheckWrong }

// OnlyReached returns the name of the server that was reached in its latest attempt, if there are
// others and all of them were unreached. Otherwise it returns "". Other failures do not count,
// because a server may deny its health path to other hosts, and still serve their requests.
func (s *Sampler) OnlyReached() string {
	var reached *sample
	for _, e := range s.samples {
		if e.result.IsUnreached() {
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
			failures = append(failures, SampleFailure{e.name, e.result.Err})
		}
	}
	return failures
}
