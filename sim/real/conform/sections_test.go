//go:build real

package conform

import (
	"os"
	"regexp"
	"strings"
)

// section is a heading of the manual.
type section struct {
	page    string // relative to the root of the repository
	heading string
}

var notInAnchors = regexp.MustCompile(`[^\w -]`)

// anchor returns the name of the heading in links.
func (s section) anchor() string {
	return strings.ReplaceAll(notInAnchors.ReplaceAllString(strings.ToLower(s.heading), ""), " ", "-")
}

func (s section) link() string { return s.page + "#" + s.anchor() }

// root returns the root of the repository. "make conform" runs there, and "go test" in this folder.
func root() string {
	if _, err := os.Stat(protocolPage); err == nil {
		return "."
	}
	return "../../.."
}

const (
	protocolPage    = "docs/internals/protocol.md"
	conformancePage = "docs/internals/conformance.md"
	rpcPage         = "docs/reference/rpc.md"
	commandsPage    = "docs/reference/commands.md"
	handlersPage    = "docs/reference/handlers.md"
	eventsPage      = "docs/events.md"
)

var (
	inTransport    = section{protocolPage, "Transport"}
	inPackets      = section{protocolPage, "Packets"}
	inCompounds    = section{protocolPage, "Compound messages"}
	inCompression  = section{protocolPage, "Compression"}
	inChecksums    = section{protocolPage, "Checksums"}
	inEncryption   = section{protocolPage, "Encryption"}
	inLabels       = section{protocolPage, "Labels"}
	inStreams      = section{protocolPage, "Streams"}
	inStreamLimits = section{protocolPage, "Stream limits"}
	inMessages     = section{protocolPage, "Messages"}
	inEncoding     = section{protocolPage, "Encoding"}
	inPings        = section{protocolPage, "Pings"}
	inJoins        = section{protocolPage, "Joins"}
	inStates       = section{protocolPage, "Member states"}
	inDetection    = section{protocolPage, "Failure detection"}
	inIndirect     = section{protocolPage, "Indirect pings"}
	inSuspicion    = section{protocolPage, "Suspicion"}
	inChecks       = section{protocolPage, "Checks"}
	inGossip       = section{protocolPage, "Gossip"}
	inAges         = section{protocolPage, "Event ages"}
	inDigests      = section{protocolPage, "Digests"}
	inHashes       = section{protocolPage, "Hashes"}
	inComparison   = section{protocolPage, "Comparison"}
	inLargeEvents  = section{protocolPage, "Large events"}
	inFetch        = section{protocolPage, "Fetch"}
	inPushPull     = section{protocolPage, "Push/pull"}
	inProfiles     = section{protocolPage, "Profiles"}
	inSerfMessages = section{protocolPage, "Serf messages"}
	inClocks       = section{protocolPage, "Lamport clocks"}
	inTags         = section{protocolPage, "Tags"}
	inUserEvents   = section{protocolPage, "User events"}
	inUserState    = section{protocolPage, "User state"}
	inQueries      = section{protocolPage, "Queries"}
	inFilters      = section{protocolPage, "Filters"}
	inRelays       = section{protocolPage, "Relays"}
	inInternal     = section{protocolPage, "Internal queries"}
	inCoordinates  = section{protocolPage, "Coordinates"}
	inIntents      = section{protocolPage, "Intents"}
	inLeaving      = section{protocolPage, "Leaving"}
	inConflicts    = section{protocolPage, "Name conflicts"}
	inReconnecting = section{protocolPage, "Reconnecting and reaping"}
	inLockOuts     = section{protocolPage, "Lock-outs"}

	inHandover      = section{protocolPage, "Handover"}
	inSnapshotLines = section{protocolPage, "Lines in the snapshot"}
	inValueTables   = section{protocolPage, "Tables"}
	inSpreading     = section{protocolPage, "Offers"}
	inValueRequests = section{protocolPage, "Requests"}

	inRPCExample    = section{rpcPage, "Example"}
	inFraming       = section{rpcPage, "Framing"}
	inLogin         = section{rpcPage, "Handshake and login"}
	inRPCErrors     = section{rpcPage, "Common errors"}
	inRPCMembers    = section{rpcPage, "Members"}
	inRPCCluster    = section{rpcPage, "Changing the cluster"}
	inRPCEvents     = section{rpcPage, "Events and queries"}
	inSubscriptions = section{rpcPage, "Subscriptions"}
	inRPCKeys       = section{rpcPage, "Keys"}
	inStats         = section{rpcPage, "Statistics and diagnosis"}

	inJoin            = section{commandsPage, "serf join"}
	inLeave           = section{commandsPage, "serf leave"}
	inForceLeave      = section{commandsPage, "serf force-leave"}
	inSetTags         = section{commandsPage, "serf tags"}
	inMembers         = section{commandsPage, "serf members"}
	inInfo            = section{commandsPage, "serf info"}
	inEvent           = section{commandsPage, "serf event"}
	inQuery           = section{commandsPage, "serf query"}
	inMonitor         = section{commandsPage, "serf monitor"}
	inReachability    = section{commandsPage, "serf reachability"}
	inRTT             = section{commandsPage, "serf rtt"}
	inKeygen          = section{commandsPage, "serf keygen"}
	inKeys            = section{commandsPage, "serf keys"}
	inConnectionFlags = section{commandsPage, "Connection flags"}

	inCommandLine   = section{conformancePage, "Command line"}
	inCommandErrors = section{conformancePage, "Command errors"}
	inConfiguration = section{conformancePage, "Merging the configuration"}
	inStartErrors   = section{conformancePage, "Startup errors"}
	inBanner        = section{conformancePage, "Banner"}
	inLog           = section{conformancePage, "Log"}
	inStartJoins    = section{conformancePage, "Joining at startup"}
	inSignals       = section{conformancePage, "Signals and exit statuses"}
	inFiles         = section{conformancePage, "Tags and keyring files"}
	inSnapshots     = section{conformancePage, "Snapshot"}
	inHandlers      = section{conformancePage, "Handler details"}

	inHandlerPage = section{handlersPage, "Handler reference"}
	inVariables   = section{handlersPage, "Variables"}
	inHandlerIO   = section{handlersPage, "Input and output"}

	inEventHandlers = section{eventsPage, "Event handlers"}
	inTogether      = section{handlersPage, "Can two scripts run together?"}
	inCoalescing    = section{eventsPage, "When every event matters"}

	inReload        = section{"docs/install.md", "Check and reload"}
	inStatsd        = section{"docs/monitoring.md", "statsd and statsite"}
	inConfigKeys    = section{"docs/reference/configuration.md", "Keys and flags"}
	inJoinAddresses = section{"docs/reference/configuration.md", "Join addresses"}
	inSerfCounters  = section{"docs/reference/counters.md", "serf"}
	inSizes         = section{"docs/reference/limits.md", "Sizes"}
	inStartMessages = section{"docs/reference/messages.md", "The agent does not start"}
	inMetrics       = section{"docs/reference/counters.md", "Metrics for statsd"}
)
