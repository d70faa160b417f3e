package health

import (
	"net/netip"
	"time"

	"serf/agent/internal/diag"
	"serf/agent/internal/netaddr"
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
//
// A firewall or NAT router can refuse connections for a running agent. Its failure must then not be
// explained as "stopped", which would send the operator to restart it.
func (s observations) isSending(since time.Time) bool {
	return s[pinged].After(since) || !s[pingedElsewhere].IsZero()
}

// best returns the latest outcome after since other than ignored, or "". Silence counts only if
// there is nothing else: a lost packet does not disprove an earlier answer.
//
// The latest answer wins, because an agent may stop and then restart with a wrong key.
func (s observations) best(since time.Time, ignored diag.Outcome) (best diag.Outcome) {
	latest := since
	for o, at := range s {
		isAnswer := o != ignored && o != diag.NoAnswer && o != pinged && o != pingedElsewhere
		// Clocks can be coarse. The order of the map must not decide between equal times.
		isLater := at.After(latest) || (at.Equal(latest) && o < best)
		if isAnswer && isLater {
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

// Evidence holds the observations of addresses whose last stream has failed. The zero value is
// ready for use. It is not safe for concurrent use.
type Evidence struct {
	byAddr map[netip.AddrPort]observations
}

// NoteStream notes the outcome of a stream.
func (e *Evidence) NoteStream(now time.Time, to netip.AddrPort, o diag.Outcome) {
	to = netaddr.Unmap(to)
	switch {
	case o == "", o == diag.Local: // shows nothing about the peer
	case o == diag.Replied:
		// The agent works, so earlier refusals must not explain a later failure.
		delete(e.byAddr, to)
	case e.byAddr[to] != nil:
		e.byAddr[to][o] = now
	default:
		if e.byAddr == nil {
			e.byAddr = make(map[netip.AddrPort]observations)
		} else if len(e.byAddr) == evidenceMax {
			e.dropOldest(now)
		}
		e.byAddr[to] = observations{o: now}
	}
}

// NotePacket notes a ping of a member whose address has refused a stream.
//
// The ping shows that the agent runs, and that a firewall or router may have caused the refusal:
// see isSending.
func (e *Evidence) NotePacket(from netip.AddrPort, message []byte) {
	if len(e.byAddr) == 0 || len(message) == 0 || swim.MessageType(message[0]) != swim.TypePing {
		return
	}
	ping, err := swim.DecodePing(message)
	seen := e.byAddr[netaddr.Unmap(ping.Source)]
	switch refused := seen[diag.Refused]; {
	case err != nil || refused.IsZero():
		// The ping is malformed, or there is no refusal that it could explain.
	case from.Port() == ping.Source.Port():
		seen[pinged] = refused
	default:
		seen[pingedElsewhere] = refused
	}
}

func (e *Evidence) dropOldest(now time.Time) {
	var oldest netip.AddrPort
	for addr, seen := range e.byAddr {
		if at := seen.latest(); !at.After(now) {
			oldest, now = addr, at
		}
	}
	delete(e.byAddr, oldest)
}
