// Package diag is the interface between an agent and package doctor. It lets a doctor exchange
// messages through the sockets and keys of the agent, past the state machine: tests then change no
// member and use up no limit of the protocol. Doctors and the causes of failures share its
// classification of streams, Outcome.
package diag

import (
	"context"
	"net/netip"
	"time"

	"serf/agent/journal"
	"serf/eventbus"
)

// Network sends and receives with the sockets, keys and label of an agent.
type Network interface {
	// Send sends a packet with one message, Facts.OverheadBytes longer than that.
	Send(to netip.AddrPort, message []byte) error
	// SendFromNewPort is like Send, but no firewall can take the packet for a reply. It fails if
	// the transport of the agent has no sockets.
	SendFromNewPort(to netip.AddrPort, message []byte) error
	// Tap passes each message of received packets to f, until stop is called.
	Tap(f Tap) (stop func())
	// Exchange sends a request over a new stream and waits for the reply. With closeWrite, the peer
	// then reads the end of the stream, which makes most other servers respond or close.
	Exchange(ctx context.Context, to netip.AddrPort, request []byte, closeWrite bool) Reply
}

// Access is what a doctor needs of an agent besides its public methods.
type Access interface {
	Network
	// Keyrings returns the keys of the members that respond before ctx ends, by name.
	Keyrings(ctx context.Context) map[string]eventbus.KeyResponse
	Facts() Facts
	// Failures returns how often a member has failed within FailuresAge.
	Failures(member string) int
	// HasStopped reports whether the member's host refused connections in one of these failures.
	HasStopped(member string) bool
	// TaggedSince returns when a member got a tag down_NAME, drain_NAME or deploying_NAME, or
	// the zero time if this agent has not seen that. For release_NAME, it returns when the member
	// was first outside a deploy with its present unfinished install.
	TaggedSince(member, tag string) time.Time
	// Outages returns how often each service of a member has gone down within OutagesAge. Drains
	// do not count.
	Outages(member string) map[string]int
}

// FailuresAge is how long the failures of a member are counted.
const FailuresAge = time.Hour

// OutagesAge is how long the outages of a service are counted.
const OutagesAge = 5 * time.Minute

// Tap reports whether it has consumed a message. It must not block or keep message.
type Tap func(from netip.AddrPort, at time.Time, message []byte) bool

// LongStall is the duration above which a single process stall is worth a warning.
const LongStall = 2 * time.Second

// Facts are what an agent knows about itself.
type Facts struct {
	Settings
	OverheadBytes int // of the envelope of a packet
	SendsLabel    bool
	// WrongLabels has the latest sources of packets that were dropped because of their label, and
	// the time of the last one.
	WrongLabels map[netip.AddrPort]time.Time
	// EventsMissedAt is when the agent last gave up fetching user events.
	EventsMissedAt time.Time
	// Stalled is the duration of the last process stall above LongStall, and StalledAt its end.
	Stalled   time.Duration
	StalledAt time.Time
	// SnapshotErr is the error of the last write of the snapshot. SnapshotReplacedAt is when
	// another process was last found to have changed the file.
	SnapshotErr        error
	SnapshotReplacedAt time.Time
	Uptime             time.Duration
	// StartWarnings were logged by agent.Start.
	StartWarnings []journal.Line
	// JoinErr is the error of one address of the last join.
	JoinErr error
	// RestartAddr is the address that a new start would advertise. It is valid only if that differs
	// from the present address, which the agent has chosen itself and members have reached.
	// KeepAdvertise is then the value of the setting advertise that keeps the present address.
	RestartAddr   netip.Addr
	KeepAdvertise string
	// ListedAddr is the last former address that led to this agent, and that the members had to
	// keep because none was known to reach the advertised address.
	ListedAddr netip.AddrPort
	// BetterAdvertise is what the log has advised for the flag -advertise, because a peer could not
	// reach the advertised address. It is empty without such advice.
	BetterAdvertise string
	// AdvertiseNetwork is agent.Config.AdvertiseNetwork.
	AdvertiseNetwork netip.Prefix
}

// Settings are the values that should be the same on all members.
type Settings struct {
	ProbeInterval  time.Duration
	ProbeTimeout   time.Duration
	RestartGrace   time.Duration
	ToleratedPause time.Duration
	SuspicionMult  int
	PacketBytes    int
}
