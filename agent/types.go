package agent

import (
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/membership/coordinate"
	"serf/transport"
	"serf/transport/envelope"
)

// Types of other packages that programs need to use an Agent. They are declared here so that one
// import is enough.
type (
	// Member is the state of a member at one point in time. It must not be modified. See
	// [eventbus.Member] for its fields.
	Member = eventbus.Member
	// Status is the status of a [Member], such as [StatusAlive].
	Status = eventbus.Status
	// View is a snapshot of the cluster: see [Agent.View]. It must not be modified. See
	// [membership.View] for its fields.
	View = membership.View
	// Absence describes a member of a [View] that has been absent since the start. Since is
	// when it departed, and TagsUnknown reports that it is from a snapshot without tags.
	Absence = membership.Absence
	// LocalState is the state of this member in a [View]: [StateAlive], [StateLeaving], [StateLeft]
	// or [StateShutdown].
	LocalState = membership.LocalState
	// Coordinate is the position of a member in the network: see [Agent.Coordinate]. Its method
	// DistanceTo estimates the round-trip time to another one.
	Coordinate = coordinate.Coordinate
	// Event is a change of members, a user event or a query: see [Agent.Subscribe]. It must not be
	// modified. See [eventbus.Event] for its fields.
	Event = eventbus.Event
	// EventType is the type of an [Event], such as [MemberJoin].
	EventType = eventbus.EventType
	// Filter selects events. The zero Filter selects all: see [FilterTypes] and [ParseFilter].
	Filter = eventbus.Filter
	// Policy is [DropOldest] or [DropNewest].
	Policy = eventbus.Policy
	// QueryID identifies a query: see [Agent.Respond].
	QueryID = eventbus.QueryID
	// QueryParams are the parameters of [Agent.Query]. All fields except Name are optional. The
	// default Timeout is 3.2 s, and 9.6 s with hundreds of members. See [eventbus.QueryParams] for
	// its fields.
	QueryParams = eventbus.QueryParams
	// KeyResult contains the replies of all members to a key operation: see [Agent.InstallKey]. See
	// [eventbus.KeyResult] for its fields.
	KeyResult = eventbus.KeyResult
	// Keyring is an ordered list of encryption keys: see [Config.Keyring].
	Keyring = envelope.Keyring
	// LabelMode is a step in introducing a label, such as [LabelAccept]: see [Agent.SetLabel].
	LabelMode = envelope.LabelMode
	// ClusterConfig has the settings of the protocol: see [Config.Cluster] and [DefaultLANConfig].
	ClusterConfig = membership.Config
	// EnvelopeConfig configures labels, compression and encryption: see [Config.Envelope].
	EnvelopeConfig = envelope.Config
	// Transport sends and receives packets and streams: see [Config.Transport].
	Transport = transport.Transport
	// Journal is a log in the format of the command line: see [Config.Log].
	Journal = journal.Journal
	// ClusterStats has the counters of the protocol: see [Metrics].
	ClusterStats = membership.Stats
	// TransportStats has the counters of the [Transport]: see [Metrics].
	TransportStats = transport.Stats
)

// Errors of other packages that the methods of [Agent] return, for use with errors.Is.
var (
	// ErrTooLarge: an event, query, response or message is too large. The text has the limit.
	ErrTooLarge = eventbus.ErrTooLarge
	// ErrName: the name of an event or query contains a zero byte.
	ErrName = eventbus.ErrName
	// ErrPattern: a regular expression in [QueryParams] is invalid or too expensive.
	ErrPattern = eventbus.ErrPattern
	// ErrTagsTooLong: the encoded tags have more than 512 bytes.
	ErrTagsTooLong = membership.ErrTagsTooLong
	// ErrQueueFull: events or broadcasts are sent faster than gossip can spread them.
	ErrQueueFull = eventbus.ErrQueueFull
	// ErrUnknownMember: no member has the name, or it has left or failed.
	ErrUnknownMember = membership.ErrUnknownMember
	// ErrQueryUnknown: the query was never received, or so long ago that it was removed.
	ErrQueryUnknown = eventbus.ErrQueryUnknown
	// ErrResponded: this member has already responded to the query.
	ErrResponded = eventbus.ErrResponded
	// ErrDeadline: the sender of the query no longer accepts responses.
	ErrDeadline = eventbus.ErrDeadline
)

// Statuses of a member. One that is leaving has announced a graceful leave; then it has left. One
// that does not respond has failed.
const (
	StatusAlive   = eventbus.StatusAlive
	StatusLeaving = eventbus.StatusLeaving
	StatusLeft    = eventbus.StatusLeft
	StatusFailed  = eventbus.StatusFailed
)

// States of this member. It is leaving during [Agent.Leave], has left after it, and is shut down
// after [Agent.Shutdown].
const (
	StateAlive    = membership.StateAlive
	StateLeaving  = membership.StateLeaving
	StateLeft     = membership.StateLeft
	StateShutdown = membership.StateShutdown
)

// Steps in introducing a label. Members in adjacent steps can communicate.
const (
	// LabelAccept sends no label, and accepts data with and without it.
	LabelAccept = envelope.LabelAccept
	// LabelSend sends the label, and also accepts data without a label.
	LabelSend = envelope.LabelSend
	// LabelRequire sends the label, and accepts only data with it.
	LabelRequire = envelope.LabelRequire
)

// Types of events.
//
//   - A member has joined or returned, left gracefully, failed, changed its tags or address, or was
//     removed from the list.
//   - A member has sent a user event or a query.
//
// If the address of the local member changes, subscribers get MemberFailed for the local member
// with its old address, and then MemberJoin with the new address. Code that replaces or switches
// off failed hosts must therefore skip the member whose name is [Agent.Name].
const (
	MemberJoin   = eventbus.MemberJoin
	MemberLeave  = eventbus.MemberLeave
	MemberFailed = eventbus.MemberFailed
	MemberUpdate = eventbus.MemberUpdate
	MemberReap   = eventbus.MemberReap
	UserEvent    = eventbus.User
	QueryEvent   = eventbus.Query
)

// Policies select which event is dropped when the buffer of a [Subscription] is full.
const (
	// DropOldest drops the oldest buffered event.
	DropOldest = eventbus.DropOldest
	// DropNewest drops the new event.
	DropNewest = eventbus.DropNewest
)

// FilterTypes returns a filter that matches events of the given types, or all events if there are
// no types.
func FilterTypes(types ...EventType) Filter { return eventbus.FilterTypes(types...) }

// ParseFilter parses a comma-separated filter such as "member-join,user:deploy".
func ParseFilter(text string) (Filter, error) { return eventbus.ParseFilter(text) }

// NewKeyring returns a keyring with primary, which encrypts messages, followed by the other keys.
// Keys have 16, 24 or 32 bytes: decode those of "serf keygen" from base64 first. An empty key, as
// from an unset variable, is an error. To run without encryption, leave [Config.Keyring] nil.
func NewKeyring(keys [][]byte, primary []byte) (*Keyring, error) {
	if len(primary) == 0 {
		return nil, envelope.ErrKeySize
	}
	return envelope.NewKeyring(keys, primary)
}

// DefaultLANConfig returns [Config.Cluster] as the command line uses it for a local network:
// without a name, and with coalesced events. Most programs need [Default] instead.
func DefaultLANConfig() ClusterConfig { return membership.DefaultLAN() }

// DefaultWANConfig is like [DefaultLANConfig]. Most programs need [DefaultWAN] instead.
func DefaultWANConfig() ClusterConfig { return membership.DefaultWAN() }

// DefaultLocalConfig is like [DefaultLANConfig]. Most programs need [DefaultLocal] instead.
func DefaultLocalConfig() ClusterConfig { return membership.DefaultLocal() }
