package health

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"serf/agent/internal/diag"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

var peerAddr = netip.MustParseAddrPort("10.0.0.2:7946")

// failureAfter returns the failure of the member at peerAddr. The steps are a second apart, and
// "|" is the start of the suspicion. "ping" and "ping-nat" are packets of the member from its own
// port and from another one, and "ack" and "junk" other packets. The rest are outcomes of streams.
func failureAfter(steps string, v swim.Verdict) Failure {
	var e Evidence
	now, ping := time.Unix(100, 0), swim.AppendPing(nil, &swim.Ping{Source: peerAddr, SourceNode: []byte("b")})
	mapped := netip.AddrPortFrom(netip.AddrFrom16(peerAddr.Addr().As16()), peerAddr.Port())
	e.NoteStream(now, netip.MustParseAddrPort("10.0.0.3:7946"), diag.Refused)
	for step := range strings.FieldsSeq(steps) {
		now = now.Add(time.Second)
		switch step {
		case "|":
			v.Since = now
		case "ping":
			e.NotePacket(peerAddr, ping)
		case "ping-nat":
			e.NotePacket(netip.AddrPortFrom(peerAddr.Addr(), 1), ping)
		case "ack":
			e.NotePacket(peerAddr, swim.AppendAck(nil, &swim.Ack{}))
		case "junk":
			e.NotePacket(peerAddr, nil)
			e.NotePacket(peerAddr, ping[:len(ping)-1])
		case "none":
			e.NoteStream(now, mapped, "")
		default:
			e.NoteStream(now, mapped, diag.Outcome(step))
		}
	}
	var s Failures
	s.Note(now, &membership.Notice{Type: eventbus.MemberFailed, Member: &membership.Member{Name: "b", Addr: peerAddr}, Verdict: &v}, &e)
	f, _ := s.Last("b")
	return f
}

func TestLatestAnswerOfAHostExplainsItsFailure(t *testing.T) {
	for want, histories := range map[string][]string{
		"it did not answer pings": {
			"|", "refused |", "no-answer |", "| refused replied", "| local", "| refused ping", "refused ping-nat | refused",
		},
		"its host refused connections": {
			"| refused", "| refused no-answer", "| refused local", "| refused none", "| silent refused", "| refused ack junk",
			"refused ping | refused", "| ping refused", "| silent ping-nat refused",
		},
		"its host answered neither pings nor connections":               {"| no-answer", "refused | no-answer", "| no-answer refused ping"},
		"its host accepted a connection, but the agent did not reply":   {"| refused silent", "| silent refused ping", "| silent refused ping-nat"},
		"the network or a firewall reported its host as unreachable":    {"| rejected", "| host-down", "| no-route"},
		"it encrypts with a key that this agent does not have":          {"| other-key"},
		"it does not have this agent's primary key":                     {"| lacks-key"},
		"it has no key, but this agent has one":                         {"| unencrypted"},
		"it has a key, but this agent has none":                         {"| encrypted"},
		"a program at its address closed the connection without an ack": {"| closed"},
	} {
		for _, steps := range histories {
			for range 10 { // the order of a map must not matter
				testutil.Want(t, steps, failureAfter(steps, swim.Verdict{Checked: true}).Detail, want)
			}
		}
	}
}

// Clocks can be coarse.
func TestSimultaneousAnswersGiveAStableCause(t *testing.T) {
	since := time.Unix(100, 0)
	at := since.Add(time.Second)
	for range 50 {
		seen := observations{diag.Silent: at, diag.Refused: at, diag.Closed: at.Add(-time.Millisecond)}
		testutil.Want(t, "cause", newFailure(at, &swim.Verdict{Since: since}, seen).Cause, Stopped)
	}
}

func TestAddressesThatStillFailKeepTheirEvidence(t *testing.T) {
	var e Evidence
	now := time.Unix(100, 0)
	addr := func(i int) netip.AddrPort { return netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i)) }
	note := func(from, to int, o diag.Outcome) {
		for i := from; i < to; i++ {
			now = now.Add(time.Second)
			e.NoteStream(now, addr(i), o)
		}
	}
	const retried = evidenceMax - 20
	note(0, evidenceMax, diag.Refused)
	note(0, retried, diag.NoAnswer)
	note(evidenceMax, evidenceMax+20, diag.Refused)
	var s Failures
	for i := range evidenceMax {
		s.Note(now, &membership.Notice{Type: eventbus.MemberFailed, Member: &membership.Member{Addr: addr(i)}, Verdict: new(swim.Verdict)}, &e)
		if f, _ := s.Last(""); (f.Cause == Stopped) != (i < retried) {
			t.Fatalf("address %d: got %+v", i, f)
		}
	}
}
