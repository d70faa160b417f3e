package serverlist

import (
	"net/netip"
	"time"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/daemon/check/attempt"
)

// doubtUnanswered is the weakest doubt: it also follows a few lost packets. So only three failed
// checks take a server out, as they would in its own agent.
const doubtUnanswered = "the agent may be cut off"

// doubtFailed is the doubt about a member that the agent reports as failed.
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

// entry is a server that a trusted view has shown alive. Its exported fields are stored.
type entry struct {
	Server
	Gossip netip.AddrPort
	// Claim is from the latest view that had the member. Change it only with believe.
	Claim claim
	// Left reports that the member has left or was pruned, and has not been alive since.
	Left bool
	// Seen is when a trusted view last showed the member alive.
	Seen time.Time
	// Needed is when the server was last listed or seen. The entry is removed ForgetAfter later.
	Needed time.Time
	// Passes is the verdict of the checks. Before their first result, it is that of the server's
	// own agent.
	Passes bool
	// WasBusy reports that the server was kept for its late responses when its agent last announced
	// it as down. It is set only while Claim is down.
	WasBusy bool `json:",omitzero"`

	// listedAt is when the server was last listed, or kept in an outage. It is zero for a server
	// that must not return if the others go down.
	listedAt time.Time
	// connection is View.Connection of the last view that had the member.
	connection int
	// doubt is why Claim may be outdated. It is empty if Claim is current.
	doubt string
	// isSuspect reports that the member is alive, but has missed a probe.
	isSuspect bool

	// settled reports that a result has decided since the last call of believe.
	settled bool
	// against counts the results in a row that contradict Passes. It is less than
	// attempt.FailuresToDown.
	against int
	// failure is the result that has made Passes false. It is the zero value while Passes is true,
	// and if only the claim has made Passes false.
	failure attempt.Result
	// early is the latest result since the member was last reported as failed, and earlyAt is when
	// its attempt ended. earlyAt is zero without such a result.
	early   attempt.Result
	earlyAt time.Time

	// watch is set exactly if the entry is in List.timed.
	watch *stopwatch
	// isBusy reports that the server seems down, but may only have a queue. It requires watch.
	isBusy bool
	// usedAt is the last update that found the server in List.Last, and addedAt the first of those
	// in a row. addedAt is zero for the servers of the first list.
	usedAt, addedAt time.Time
}

// believe takes c as the truth, until a check has a result.
func (e *entry) believe(c claim) {
	e.Claim = c
	e.Passes = c == up
	e.WasBusy = false
	e.settled = false
	e.against = 0
	e.failure = attempt.Result{}
}

// record applies the result of a check, and reports whether it has given a new verdict.
func (e *entry) record(r attempt.Result) bool {
	if r.HasPassed() == e.Passes {
		e.against = 0
	} else {
		e.against++
	}
	needed := attempt.FailuresToDown
	if r.HasPassed() {
		needed = attempt.PassesToUp
	}
	// If the member has failed, or the view is doubtful, the host may be dead, and must not get
	// requests for two more checks.
	decidesAlone := !e.settled && e.doubt != doubtUnanswered
	if !decidesAlone && e.against < needed {
		return false
	}
	e.Passes = r.HasPassed()
	e.failure = r
	e.settled = true
	e.against = 0
	return true
}

// recordEarly applies a recent result when the member is reported as failed. A new check of a dead
// host would keep it listed until the timeout. The next result still decides alone: the server may
// have stopped or recovered since.
func (e *entry) recordEarly(now time.Time) {
	isRecent := now.Sub(e.earlyAt) < resultAgeMax
	if !e.settled && isRecent && !e.early.HasPassed() {
		e.Passes = false
		e.failure = e.early
	}
	e.forgetEarly()
}

func (e *entry) forgetEarly() {
	e.early = attempt.Result{}
	e.earlyAt = time.Time{}
}

// wantsCheck reports whether the server must be checked, although the result may not count yet.
func (e *entry) wantsCheck() bool { return e.needsCheck() || (e.isSuspect && e.Claim == up) }

// needsCheck reports whether only a check can tell that the server works.
func (e *entry) needsCheck() bool {
	switch {
	case e.doubt == "":
		return false
	case e.Claim == up:
		return true
	case e.Left:
		// It was out when its operator retired it.
		return false
	}
	// A deploy ends its drain, and a peak its queue, without an operator. If the server's agent has
	// died or is cut off, the load balancer would never see that.
	return e.Claim == deploying || e.WasBusy
}

// seemsDown reports whether a queue may have made the server fail the check that decides about it:
// that of its agent, or that of the load balancer in its place.
func (e *entry) seemsDown() bool {
	if e.Passes {
		return false
	}
	// An announcement does not say how the check has failed.
	return e.Claim == down || (e.Claim == up && e.failure.Kind == attempt.Slow)
}

// isWitness reports whether the server can show how long those take that count as working.
func (e *entry) isWitness() bool { return !e.isDrained() && !e.seemsDown() }

func (e *entry) isDrained() bool { return e.Claim == drained || e.Claim == deploying }

// isSick reports whether a check has taken the server out, and not a drain.
func (e *entry) isSick() bool { return !e.Passes && !e.isDrained() }

// isReserve reports whether the server counts as retired.
func (e *entry) isReserve(now time.Time) bool {
	return e.Left || now.Sub(e.Seen) >= ReserveAfter
}

// verdict describes the results of the checks.
func (e *entry) verdict() string {
	switch {
	case !e.settled && e.failure.HasPassed():
		return "the check has no result yet"
	case e.Passes:
		return "the server's check is passing"
	}
	return "the server's check is failing: " + e.failure.Err.Error()
}
