// Package logtext writes the log lines for notices of the state machine. Scripts match on them. It
// has no state, and changes nothing but the log.
package logtext

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"serf/agent/internal/netaddr"
	"serf/agent/journal"
	"serf/agent/shared/file"
	"serf/eventbus"
	"serf/membership"
	"serf/swim"
	"serf/transport/envelope"
)

// Self describes this member.
type Self struct {
	Name       string
	Resolution bool // name conflicts are resolved
}

// keyFailures are the texts before the reason why the keyring has rejected a change.
var keyFailures = map[string]string{
	eventbus.QueryInstallKey: "Failed to install key: ",
	eventbus.QueryUseKey:     "Failed to change primary key: ",
	eventbus.QueryRemoveKey:  "Failed to remove key: ",
}

// Notice logs n from the view of the member self.
func Notice(log *journal.Journal, self Self, n membership.Notice) {
	switch n.Kind {
	case membership.NoticeMember:
		logMember(log, n)
	case membership.NoticeSwim:
		logSwim(log, self, n.Swim)
	case membership.NoticeReconnect:
		if n.Member.Name == "" { // a seed, which may no longer exist
			log.Printf(journal.Debug, "serf", "attempting reconnect to seed %v", netaddr.Unmap(n.Member.Addr))
			return
		}
		log.PrintfLimitedFor(n.Member.Name, "reconnect", journal.Info, "serf", "attempting reconnect to %s %v", journal.QuoteUnprintable(n.Member.Name), netaddr.Unmap(n.Member.Addr))
	case membership.NoticeDropped:
		log.PrintfLimited("dropped message", journal.Warn, "serf", "ignored message: %v", n.Err)
	case membership.NoticeQueueDepth:
		log.Printf(journal.Warn, "serf", "%s queue depth: %d", n.Queue, n.Depth)
	case membership.NoticeKeyQuery:
		log.Printf(journal.Info, "serf", "Received %s query", strings.TrimPrefix(n.Query, eventbus.InternalPrefix))
	case membership.NoticeKeyRefused:
		log.Printf(journal.Err, "serf", "%s%v", keyFailures[n.Query], n.Err)
	case membership.NoticeRejoin:
		if n.Target.Name == "" { // a seed, which is retried without limit
			log.PrintfLimitedFor(n.Target.Addr.String(), "rejoin seed", journal.Info, "serf", "Attempting re-join to seed %v", n.Target.Addr)
			return
		}
		log.Printf(journal.Info, "serf", "Attempting re-join to previously known node: %s", formatTarget(n.Target))
	case membership.NoticeRejoined:
		log.Printf(journal.Info, "serf", "Re-joined to previously known node: %s", formatTarget(n.Target))
	case membership.NoticeJoinedSelf:
		log.PrintfLimitedFor(n.Target.Addr.String(), "rejoined self", journal.Info, "serf", "join address %v is this agent; no other members found", n.Target.Addr)
	case membership.NoticeRejoinFailed:
		log.PrintfLimited("rejoin failed", journal.Warn, "serf", "Failed to re-join any previously known node: %v", n.Err)
	case membership.NoticeBadPattern:
		log.PrintfLimitedFor(n.Query, "bad pattern", journal.Warn, "serf", "failed to compile filter regex (%s): %v", journal.QuoteUnprintable(n.Query), n.Err)
	case membership.NoticeClock:
		log.PrintfLimited("clock", journal.Warn, "serf", "%v", n.Err)
	case membership.NoticeEventsUnsent, membership.NoticeEventsMissed:
		log.Printf(journal.Warn, "serf", "%v", n.Err)
	case membership.NoticeOtherCluster:
		log.PrintfLimitedFor(n.Target.Addr.String(), "other cluster", journal.Warn, "serf",
			"not merging with the agent at the former address of %s: %v", formatTarget(n.Target), n.Err)
	case membership.NoticeVoteResult:
		logVoteResult(log, n)
	case membership.NoticeLeaveTimeout:
		log.Printf(journal.Warn, "serf", "timeout waiting for leave broadcast: %v", n.Err)
	}
}

// EventName returns the name of an event in the log.
func EventName(e eventbus.Event) string {
	switch e.Type {
	case eventbus.User:
		return "user-event: " + journal.QuoteUnprintable(e.Name)
	case eventbus.Query:
		return "query: " + journal.QuoteUnprintable(e.Name)
	}
	return e.Type.String()
}

// logMember logs a change of a member.
func logMember(log *journal.Journal, n membership.Notice) {
	name, ip := journal.QuoteUnprintable(n.Member.Name), n.Member.Addr.Addr()
	forced := ""
	if n.Forced {
		forced = " (forced)"
	}
	switch n.Type {
	case eventbus.MemberJoin:
		log.Printf(journal.Info, "serf", "EventMemberJoin: %s %v", name, ip)
	case eventbus.MemberLeave:
		log.Printf(journal.Info, "serf", "EventMemberLeave%s: %s %v", forced, name, ip)
	case eventbus.MemberFailed:
		log.Printf(journal.Info, "serf", "EventMemberFailed: %s %v", name, ip)
	case eventbus.MemberUpdate:
		log.Printf(journal.Info, "serf", "EventMemberUpdate: %s", name)
	case eventbus.MemberReap:
		if n.Forced {
			log.Printf(journal.Info, "serf", "EventMemberReap (forced): %s %v", name, ip)
			return
		}
		log.Printf(journal.Info, "serf", "EventMemberReap: %s", name)
	}
}

// logSwim logs an event of the failure detector. Lines that a single packet can cause are
// rate-limited.
func logSwim(log *journal.Journal, self Self, e swim.Event) {
	const component = "memberlist"
	switch e.Kind {
	case swim.EventProbeFailed:
		log.Printf(journal.Info, component, "Suspect %s has failed, no acks received", infoName(e.Info))
	case swim.EventProbeLate:
		log.Printf(journal.Debug, component, "Failed UDP ping: %s (timeout reached)", infoName(e.Info))
	case swim.EventSuspicionExpired:
		log.Printf(journal.Info, component, "Marking %s as failed, suspect timeout reached (%d peer confirmations)",
			infoName(e.Info), e.Confirmations)
	case swim.EventRefused:
		log.Printf(journal.Info, component, "Marking %s as failed, connections refused for %.1fs (%d peer confirmations)",
			infoName(e.Info), e.RTT.Seconds(), e.Confirmations)
	case swim.EventRefuted:
		log.PrintfLimitedFor(e.FromName, "refuting "+messageName(e.Message), journal.Warn, component, "Refuting %s message (from: %s)",
			messageName(e.Message), journal.QuoteUnprintable(e.FromName))
	case swim.EventUDPFailed:
		log.PrintfLimitedFor(infoName(e.Info), "stream only", journal.Warn, component,
			"Was able to connect to %s over TCP but UDP probes failed, network may be misconfigured", infoName(e.Info))
	case swim.EventConflict:
		logConflict(log, self, e)
	case swim.EventReclaimed:
		log.Printf(journal.Info, component, "Updating address for left or failed node %s from %v to %v",
			infoName(e.Info), infoAddr(e.Info), infoAddr(e.Other))
	case swim.EventReaped:
		log.Printf(journal.Debug, component, "Removed dead node %s", infoName(e.Info))
	case swim.EventPushPull:
		log.Printf(journal.Debug, component, "Initiating push/pull sync with: %s", formatPeer(e))
	case swim.EventPushPullFailed:
		log.PrintfLimitedFor(formatPeer(e), "push/pull failed", journal.Err, component, "Push/Pull with %s failed: %v", formatPeer(e), e.Err)
	case swim.EventRejected:
		log.PrintfLimited("refused message", journal.Warn, component, "rejected message: %v", e.Err)
	}
}

// logConflict logs two lines about two addresses that use the same name.
func logConflict(log *journal.Journal, self Self, e swim.Event) {
	subject := infoName(e.Info) + " " + infoAddr(e.Other).String()
	log.PrintfLimitedFor(subject, "conflict", journal.Err, "memberlist", "Conflicting address for %s. Mine: %v Theirs: %v Old state: %d",
		infoName(e.Info), infoAddr(e.Info), infoAddr(e.Other), e.Status)
	if e.Info != nil && e.Info.Name == self.Name {
		log.PrintfLimitedFor(subject, "conflict self", journal.Err, "serf",
			"Node name conflicts with another node at %v. Names must be unique! (Resolution enabled: %v)",
			infoAddr(e.Other), self.Resolution)
		return
	}
	log.PrintfLimitedFor(subject, "conflict other", journal.Warn, "serf", "Name conflict for '%s' both %v and %v are claiming",
		infoName(e.Info), infoAddr(e.Info), infoAddr(e.Other))
}

// formatTarget formats a former member or a seed.
func formatTarget(t membership.JoinTarget) string {
	if t.Name == "" {
		return netaddr.Unmap(t.Addr).String()
	}
	return journal.QuoteUnprintable(t.Name) + ": " + netaddr.Unmap(t.Addr).String()
}

// logVoteResult logs the result of a vote on the local name. Without a majority this member keeps
// its name, whereas HashiCorp Serf would exit.
func logVoteResult(log *journal.Journal, n membership.Notice) {
	switch {
	case n.Lost:
		log.Printf(journal.Warn, "serf", "minority in name conflict resolution, quiting [%d / %d]", n.VotesFor, n.Votes)
	case n.Target.Addr.IsValid():
		log.Printf(journal.Info, "serf", "minority in name conflict resolution [%d / %d], but %v is not responding; keeping the name",
			n.VotesFor, n.Votes, netaddr.Unmap(n.Target.Addr))
	case 2*n.VotesFor > n.Votes:
		log.Printf(journal.Info, "serf", "majority in name conflict resolution [%d / %d]", n.VotesFor, n.Votes)
	default:
		log.Printf(journal.Info, "serf", "no majority in name conflict resolution [%d / %d], keeping the name", n.VotesFor, n.Votes)
	}
}

// messageName returns the type of a refuted message with its article.
func messageName(t swim.MessageType) string {
	switch t {
	case swim.TypeSuspect:
		return "a suspect"
	case swim.TypeDead:
		return "a dead"
	case swim.TypeAlive:
		return "an alive"
	}
	return fmt.Sprintf("a type %d", t)
}

// formatPeer returns "NAME IP:PORT" of the peer of a push/pull, as far as known.
func formatPeer(e swim.Event) string {
	switch {
	case e.Info == nil:
		return netaddr.Unmap(e.From).String()
	case e.From.IsValid():
		return infoName(e.Info) + " " + netaddr.Unmap(e.From).String()
	}
	return infoName(e.Info) + " " + infoAddr(e.Info).String()
}

func infoName(i *swim.Info) string {
	if i == nil {
		return "?"
	}
	return journal.QuoteUnprintable(i.Name)
}

func infoAddr(i *swim.Info) netip.AddrPort {
	if i == nil {
		return netip.AddrPort{}
	}
	return netaddr.Unmap(i.Addr)
}

// QuoteAll returns names with unprintable ones quoted.
func QuoteAll(names []string) []string {
	out := make([]string, len(names))
	for i, name := range names {
		out[i] = journal.QuoteUnprintable(name)
	}
	return out
}

// Payload returns the part of payload that is logged. RPC clients may send a megabyte,
// which would take long to quote.
func Payload(payload []byte) []byte {
	return payload[:min(len(payload), eventbus.UserBytesMax)]
}

// loggedNamesMax limits the names in a log line.
const loggedNamesMax = 20

// SomeNames returns the first names for a log line, and the number of the others.
func SomeNames(names []string) string {
	return journal.JoinFirst(names, loggedNamesMax, journal.QuoteUnprintable, ", ", ", ")
}

// Reason returns err for a log line. For errors of package envelope it omits the wrapper that could
// not be decoded.
func Reason(err error) error {
	if e, ok := errors.AsType[*envelope.DecodeError](err); ok {
		return e.Err
	}
	return err
}

// Label describes a cluster label, which may be empty.
func Label(label string) string {
	if label == "" {
		return "no cluster label"
	}
	return fmt.Sprintf("the cluster label %q", label)
}

// Writes makes w log its errors and their end. what names the file.
func Writes(w *file.Writer, log *journal.Journal, what string) {
	w.Failed = func(err error) {
		log.PrintfLimited(what, journal.Err, "agent", "failed to write %s: %v", what, err)
	}
	w.Repaired = func() { log.Printf(journal.Info, "agent", "%s is up to date again", what) }
}
