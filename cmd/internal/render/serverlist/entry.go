package serverlist

import (
	"net/netip"
	"time"

	"serf/agent/shared/servicetag"
)

// The number of results in a row that change the verdict about a server, as in the agent.
const failuresToDown, passesToUp = 3, 2

// doubtUnanswered is the weakest doubt: it also follows a few lost packets. So only three failed
// checks take a server out, as they would in its own agent.
const doubtUnanswered = "the agent may be cut off"

const doubtFailed = "the member has failed"

// claim is what the tags of a member say about a service.
type claim string

const (
	up        claim = "announced"
	down      claim = "announced as down"
	drained   claim = "drained"
	deploying claim = "drained by a deploy"
)

// claimOf returns the claim of m and the address of its service. The port is 0 if m has none.
func claimOf(m Member, service string) (claim, netip.AddrPort) {
	s := servicetag.Tags(m.Tags).Service(service)
	addr := netip.AddrPortFrom(m.Addr.Addr(), s.Port)
	switch s.State {
	case servicetag.Up, servicetag.Invalid: // the log must name a mistyped port
		return up, addr
	case servicetag.Drained:
		return drained, addr
	case servicetag.Deploying:
		if s.Handler == servicetag.HeldInstallHandler {
			return drained, addr // during a cut, a check must not list its old version
		}
		return deploying, addr
	}
	return down, addr
}

// entry is a server that a trusted view has shown alive.
type entry struct {
	Server
	Gossip netip.AddrPort
	Claim  claim     // the latest
	Left   bool      // or was pruned
	Seen   time.Time // when a trusted view last showed the member alive
	Needed time.Time // when it was last listed or seen
	Passes bool      // the verdict of the checks; before their first result, that of its own agent

	listedAt   time.Time // when it was last listed, or kept in an outage
	connection int       // of the last view that had the member
	doubt      string    // why Claim may be outdated; empty if it is current
	settled    bool      // a result has decided
	against    int       // results in a row that contradict Passes
	failure    string    // of the check that made Passes false
	isSuspect  bool      // its member is
	early      attempt   // the latest since the member was last reported as failed

	watch  *stopwatch // nil unless the server is timed
	isBusy bool       // it is announced as down, but may only have a queue
	// usedAt is the last update that found it in List.Last, and addedAt the first of those in a row.
	// addedAt is zero for the servers of the first list.
	usedAt, addedAt time.Time
}

// attempt is the result of one check of a server.
type attempt struct {
	at      time.Time // when it ended; zero if there is none
	failure error
}

// believe takes c as the truth, until a check has a result.
func (e *entry) believe(c claim) {
	e.Claim, e.Passes = c, c == up
	e.settled, e.against, e.failure = false, 0, ""
}

// record applies the result of a check, and reports whether it has given a new verdict.
//
// For a failed member, or in a doubtful view, the first result decides immediately.
func (e *entry) record(failure error) bool {
	passed, needed := failure == nil, failuresToDown
	if passed {
		needed = passesToUp
	}
	e.against++
	if passed == e.Passes {
		e.against = 0
	}
	decidesAlone := !e.settled && e.doubt != doubtUnanswered
	if !decidesAlone && e.against < needed {
		return false
	}
	e.Passes, e.settled, e.against, e.failure = passed, true, 0, ""
	if !passed {
		e.failure = failure.Error()
	}
	return true
}

// recordEarly applies a recent result when the member is reported as failed. A new check of a dead
// host would keep it listed until the timeout. The next result still decides alone: the server may
// have stopped or recovered since.
func (e *entry) recordEarly(now time.Time) {
	isRecent := now.Sub(e.early.at) < resultAgeMax
	if !e.settled && isRecent && e.early.failure != nil {
		e.Passes, e.failure = false, e.early.failure.Error()
	}
	e.early = attempt{}
}

// wantsCheck reports whether the server must be checked, although the result may not count yet.
func (e *entry) wantsCheck() bool { return e.needsCheck() || (e.isSuspect && e.Claim == up) }

// needsCheck reports whether only a check can tell that the server works. A deploy ends its drain
// by itself, and a load balancer that is cut off would never see that.
func (e *entry) needsCheck() bool {
	mayHaveReturned := e.Claim == deploying && !e.Left
	return e.doubt != "" && (e.Claim == up || mayHaveReturned)
}

// isSick reports whether a check has taken the server out, and not a drain.
func (e *entry) isSick() bool { return !e.Passes && (e.Claim == up || e.Claim == down) }

func (e *entry) isReserve(now time.Time) bool {
	return e.Left || now.Sub(e.Seen) >= ReserveAfter
}

// verdict describes the results of the checks.
func (e *entry) verdict() string {
	switch {
	case !e.settled && e.failure == "":
		return "the check has no result yet"
	case e.Passes:
		return "its check passes"
	}
	return "its check fails: " + e.failure
}
