package config

import (
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/daemon/handler"
	"serf/membership"
	"serf/transport/envelope"
)

// Config contains all settings. Fields are named after the keys of the configuration file.
type Config struct {
	NodeName string            // unique in the cluster; see SetDefaultNodeName
	Role     string            // deprecated: the tag "role"
	Tags     map[string]string // announced to all members

	Bind      string // gossip address: host, host:port, [v6] or [v6]:port; default port 7946
	Advertise string // advertised gossip address, as for Bind, or its network; empty: Bind
	Interface string // network interface whose address is bound if Bind has none
	Protocol  int    // Serf protocol version, 2 to 5
	Profile   string // timing: lan, wan or local

	EncryptKey     string // base64 of 16, 24 or 32 bytes; empty: no encryption
	EncryptKeyFile string // file that contains only EncryptKey; Secrets reads it
	EncryptCipher  string // aes-gcm or xchacha20-poly1305
	KeyringFile    string // JSON list of such keys; the first one is primary
	// EncryptKeySeeds reports that EncryptKey comes from a separate file or the environment, and
	// not from the configuration. Unlike the key in the configuration, such a key may differ from the
	// keys of a keyring file even if the agent has no record of it: see LoadKeys.
	EncryptKeySeeds bool

	ClusterLabel     string // label of all gossip; empty: none
	ClusterLabelMode string // require, send or accept

	RPCAddr         string   // listen address for RPC clients: host:port, host or unix:///path
	RPCAuth         string   // token that RPC clients must send; empty: none
	RPCAuthFile     string   // file that contains only RPCAuth; Secrets reads it
	RPCAuthOptional bool     // RPC clients may omit the token
	RPCAnonymous    string   // role of RPC clients without a token; empty: depends on RPCAuth
	RPCOtherUsers   string   // limit of that role for other users; empty: none
	RPCSocketMode   string   // mode of the Unix socket, in octal
	RPCSocketUIDs   []string // users that may connect to it; none: all that the mode permits
	RPCTLSCert      string   // PEM file with the certificate for RPC over TLS; empty: no TLS
	RPCTLSKey       string   // PEM file with the private key of RPCTLSCert
	RPCTLSClientCA  string   // PEM file with CAs for client certificates; empty: not needed

	HTTPAddr        string   // listen address of the HTTP API: host:port, host or unix:///path; empty: disabled
	HTTPSocketMode  string   // mode of the Unix socket, in octal
	HTTPTLSCert     string   // PEM file with the certificate for HTTPS; empty: no TLS
	HTTPTLSKey      string   // PEM file with the private key of HTTPTLSCert
	HTTPTLSClientCA string   // PEM file with CAs for client certificates; empty: not needed
	HTTPHosts       []string // host names that browsers may use, in addition to private ones
	HTTPAnonymous   string   // role of clients without a token; empty: depends on their address
	AuthTokensFile  string   // file with tokens and their roles

	DNSAddr      string        // listen address of the DNS server; empty: disabled
	DNSDomain    string        // domain that contains all names
	DNSTTL       time.Duration // how long answers may be cached
	DNSRateLimit int           // UDP responses to each other host in a second

	StartJoin        []string      // addresses to join at the start, which fails if none responds
	RetryJoin        []string      // addresses to join in the background until one responds
	RetryInterval    time.Duration // time between the attempts of RetryJoin; at least a second
	RetryMaxAttempts int           // maximum number of them after the first; 0: no limit
	ReplayOnJoin     bool          // deliver user events from before the join

	LeaveOnTerminate     bool          // SIGTERM leaves gracefully
	SkipLeaveOnInterrupt bool          // SIGINT does not leave gracefully
	LeaveTimeout         time.Duration // maximum duration of a graceful leave after a signal
	BroadcastTimeout     time.Duration // maximum wait for a broadcast, at least a second
	ReconnectInterval    time.Duration // time between attempts to reach failed members
	ReconnectTimeout     time.Duration // time after which a failed member is reaped
	TombstoneTimeout     time.Duration // time after which a member that left is reaped
	RestartGrace         time.Duration // time to restart without being reported; 0: disabled
	EnableCompression    bool          // compress gossip

	ToleratedPause time.Duration // time of silence that is not reported; 0: SuspicionMult decides

	// These replace the values of Profile, unless they are 0.
	ProbeInterval    time.Duration
	ProbeTimeout     time.Duration
	SuspicionMult    int
	GossipInterval   time.Duration
	GossipNodes      int
	RetransmitMult   int
	PushPullInterval time.Duration

	LogLevel       string // trace, debug, info, warn or err, in any case
	LogFormat      string // text or json
	EnableSyslog   bool
	SyslogFacility string
	StatsiteAddr   string
	StatsdAddr     string

	EventHandlers           []string      // "[FILTER,...=]SCRIPT"
	AllowedSignersFile      string        // SSH keys that may start run:NAME handlers
	HandlerTimeout          time.Duration // time after which a script is killed; 0: never
	HandlerWait             time.Duration // how long handlers wait for a running one; 0: not at all
	HandlerConcurrency      int           // scripts that one handler may run concurrently
	HandlerStdin            string        // standard input of scripts: text or json
	HandlerExtraEnvironment bool          // pass variables that HashiCorp Serf does not have
	HandlerAnswerStdoutOnly bool          // omit standard error from responses to queries
	HandlerAnswerTruncate   bool          // truncate responses that are too large

	Checks        []string      // "NAME=tcp", "NAME=/PATH" or "NAME=exec:COMMAND"
	CheckInterval time.Duration // time between two attempts of a check, and their time limit

	PacketSizeLimit        int // bytes of the largest gossip packet
	UserEventSizeLimit     int // bytes
	QuerySizeLimit         int // bytes
	QueryResponseSizeLimit int // bytes

	SnapshotPath     string
	RejoinAfterLeave bool
	TagsFile         string
	ReleaseFile      string // state of release:SERVICE handlers

	Discover string // mDNS cluster name; empty: no discovery
	MDNS     MDNS

	DisableNameResolution   bool
	DisableCoordinates      bool
	ValidateNodeNames       bool
	MsgpackUseNewTimeFormat bool // no effect: no message contains a time

	// SwitchedOff names the booleans that one file enables and a later one disables. HashiCorp Serf
	// ignores the later value.
	SwitchedOff []string
	// Ignored has the warnings of Load, such as about skipped text. InputWarnings includes them.
	Ignored []string

	skipped []skippedProtection // for CheckProtections
}

// MDNS is the object "mdns" of the configuration file.
type MDNS struct {
	Interface   string
	DisableIPv4 bool
	DisableIPv6 bool
}

// DefaultRPCAddr is the default address of an agent for RPC clients.
const DefaultRPCAddr = "127.0.0.1:7373"

// Default returns the default configuration.
func Default() Config {
	return Config{
		Bind:                   "0.0.0.0",
		Protocol:               membership.ProtocolVersionMax,
		Profile:                "lan",
		EncryptCipher:          envelope.AESGCM.String(),
		ClusterLabelMode:       "require",
		RPCAddr:                DefaultRPCAddr,
		RetryInterval:          30 * time.Second,
		LeaveTimeout:           Config{}.defaultLeaveTimeout(),
		BroadcastTimeout:       5 * time.Second,
		ReconnectInterval:      30 * time.Second,
		ReconnectTimeout:       24 * time.Hour,
		TombstoneTimeout:       24 * time.Hour,
		RestartGrace:           3 * time.Second,
		EnableCompression:      true,
		LogLevel:               "INFO",
		LogFormat:              "text",
		SyslogFacility:         "LOCAL0",
		DNSDomain:              "serf.internal",
		DNSRateLimit:           200,
		DNSTTL:                 5 * time.Second,
		HandlerWait:            handler.WaitDefault,
		HandlerConcurrency:     1,
		HandlerStdin:           "text",
		CheckInterval:          check.DefaultInterval,
		PacketSizeLimit:        packetBytesMax,
		UserEventSizeLimit:     512,
		QuerySizeLimit:         1024,
		QueryResponseSizeLimit: 1024,
	}
}
