package agent

import (
	"net/netip"
	"time"

	"serf/agent/internal/diag"
)

// evidenceMax is the number of addresses whose failed streams are remembered. It is several times
// the number of members that the failure detector checks concurrently.
const evidenceMax = 512

// observations holds when streams to one address last had each outcome.
type observations map[diag.Outcome]time.Time

// best returns the latest outcome after since other than ignored, or "". Silence counts only if
// there is nothing else: a lost packet does not disprove an earlier answer.
func (s observations) best(since time.Time, ignored diag.Outcome) (best diag.Outcome) {
	latest := since
	for o, at := range s {
		if o != ignored && o != diag.NoAnswer && (at.After(latest) || at.Equal(latest) && o < best) {
			best, latest = o, at
		}
	}
	if best == "" && s[diag.NoAnswer].After(since) {
		return diag.NoAnswer
	}
	return best
}

func (s observations) latest() (latest time.Time) {
	for _, at := range s {
		if at.After(latest) {
			latest = at
		}
	}
	return latest
}

// evidence holds the observations of addresses whose last stream has failed.
type evidence map[netip.AddrPort]observations

func (e evidence) note(now time.Time, to netip.AddrPort, o diag.Outcome) {
	to = unmap(to)
	switch {
	case o == "", o == diag.Local: // shows nothing about the peer
	case o == diag.Replied:
		delete(e, to)
	case e[to] != nil:
		e[to][o] = now
	default:
		if len(e) == evidenceMax {
			e.dropOldest(now)
		}
		e[to] = observations{o: now}
	}
}

func (e evidence) dropOldest(now time.Time) {
	var oldest netip.AddrPort
	for addr, seen := range e {
		if at := seen.latest(); !at.After(now) {
			oldest, now = addr, at
		}
	}
	delete(e, oldest)
}
