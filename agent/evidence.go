package agent

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"serf/swim"
	"serf/transport"
	"serf/transport/envelope"
)

// evidenceMax is the number of addresses whose failed streams are remembered. It is several times
// the number of members that the failure detector checks concurrently.
const evidenceMax = 512

// outcome is what a stream to another member has shown.
type outcome uint8

const (
	outcomeUnknown     outcome = iota // nothing, for example because the stream was canceled early
	outcomeSilent                     // no answer to the connection
	outcomeUnreachable                // an error of the network or of a firewall
	outcomeHung                       // connected, but no reply in time
	outcomeClosed                     // connected, but closed or no valid reply
	outcomeRefused
	outcomeOtherKey  // this agent cannot decrypt the reply
	outcomeLacksKey  // the peer cannot decrypt the request
	outcomePlaintext // only this agent encrypts
	outcomeEncrypted // only the peer encrypts
	outcomes         // the number of outcomes that are stored

	outcomeReplied = outcomes
)

// connectOutcome returns what an error of Dial shows. expired reports that the stream has had
// almost all of its time.
func connectOutcome(err error, expired bool) outcome {
	timeout, isNet := errors.AsType[net.Error](err)
	switch {
	case transport.Refused(err):
		return outcomeRefused
	case isNet && timeout.Timeout():
		return outcomeSilent
	case transport.Unreachable(err), errors.Is(err, syscall.ENETUNREACH):
		return outcomeUnreachable
	case expired:
		return outcomeSilent
	}
	return outcomeUnknown
}

// replyOutcome returns what the reply on an open stream, or the error instead of it, shows.
func replyOutcome(reply []byte, err error, expired bool) outcome {
	switch {
	case errors.Is(err, envelope.ErrType):
		return outcomeClosed
	case errors.Is(err, envelope.ErrNoKey):
		return outcomeOtherKey
	case errors.Is(err, envelope.ErrNotEncrypted):
		return outcomePlaintext
	case errors.Is(err, envelope.ErrEncrypted):
		return outcomeEncrypted
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, net.ErrClosed) && expired:
		return outcomeHung
	case errors.Is(err, net.ErrClosed), errors.Is(err, ErrClosed), errors.Is(err, errBudget):
		return outcomeUnknown // this agent has closed it
	case err != nil:
		return outcomeClosed
	case len(reply) == 0 || swim.MessageType(reply[0]) != swim.TypeError:
		return outcomeReplied
	}
	switch text := strings.ToLower(string(reply)); {
	case strings.Contains(text, envelope.ErrNoKey.Error()):
		return outcomeLacksKey
	case strings.Contains(text, envelope.ErrEncrypted.Error()):
		return outcomePlaintext
	case strings.Contains(text, envelope.ErrNotEncrypted.Error()):
		return outcomeEncrypted
	}
	return outcomeClosed
}

// observations holds when streams to one address last had each outcome.
type observations [outcomes]time.Time

// best returns the latest outcome after since. Silence counts only if there is nothing else: a lost
// packet does not disprove an earlier answer.
func (s *observations) best(since time.Time) outcome {
	best := outcomeUnknown
	for o := outcomeSilent; o < outcomes; o++ {
		if s[o].After(since) && (best <= outcomeSilent || s[o].After(s[best])) {
			best = o
		}
	}
	return best
}

func (s *observations) latest() time.Time { return slices.MaxFunc(s[:], time.Time.Compare) }

// evidence holds the observations of addresses whose last stream has failed.
type evidence map[netip.AddrPort]observations

func (e evidence) note(now time.Time, to netip.AddrPort, o outcome) {
	to = unmap(to)
	switch o {
	case outcomeUnknown:
	case outcomeReplied:
		delete(e, to)
	default:
		seen, known := e[to]
		if !known && len(e) == evidenceMax {
			e.dropOldest(now)
		}
		seen[o] = now
		e[to] = seen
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
