package agent

import (
	"net/netip"
	"time"

	"serf/agent/internal/diag"
	"serf/swim"
)

// evidenceMax is the number of addresses whose failed streams are remembered. It is several times
// the number of members that the failure detector checks concurrently.
const evidenceMax = 512

// observations holds when streams to one address last had each outcome.
type observations map[diag.Outcome]time.Time

// These keys of observations are not outcomes of streams. Their value is the time of the last
// refusal after which the member has sent a ping: from that port, or from another one.
const (
	pinged          diag.Outcome = "pinged"
	pingedElsewhere diag.Outcome = "pinged-elsewhere"
)

// isSending reports whether the agent runs although its address refuses streams. Pings from the
// same port count only if they follow a refusal after since: earlier ones show a restart.
func (s observations) isSending(since time.Time) bool {
	return s[pinged].After(since) || !s[pingedElsewhere].IsZero()
}

// best returns the latest outcome after since other than ignored, or "". Silence counts only if
// there is nothing else: a lost packet does not disprove an earlier answer.
func (s observations) best(since time.Time, ignored diag.Outcome) (best diag.Outcome) {
	latest := since
	for o, at := range s {
		isAnswer := o != ignored && o != diag.NoAnswer && o != pinged && o != pingedElsewhere
		if isAnswer && (at.After(latest) || at.Equal(latest) && o < best) {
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

// notePacket notes a ping of a member whose address has refused a stream.
func (e evidence) notePacket(from netip.AddrPort, message []byte) {
	if len(e) == 0 || len(message) == 0 || swim.MessageType(message[0]) != swim.TypePing {
		return
	}
	ping, err := swim.DecodePing(message)
	seen := e[unmap(ping.Source)]
	switch refused := seen[diag.Refused]; {
	case err != nil || refused.IsZero():
	case from.Port() == ping.Source.Port():
		seen[pinged] = refused
	default:
		seen[pingedElsewhere] = refused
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
