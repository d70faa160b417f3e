package config

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"serf/agent/auth"
	"serf/agent/journal"
	"serf/cmd/internal/daemon/telemetry"
	"serf/membership"
	"serf/transport/envelope"
)

// Resolved contains values that depend on the Config and the host.
type Resolved struct {
	// Bind is the listen address for gossip.
	Bind netip.AddrPort
	// ByInterface reports that Bind was chosen because it belongs to Config.Interface.
	ByInterface bool
	// Advertise is the advertised address; not valid if it equals Bind. If Config.Advertise is a
	// network, it is the address that the host has there now, and not valid if there is none or
	// there are several.
	Advertise netip.AddrPort
	LogLevel  journal.Level
	// Facility is the number of Config.SyslogFacility. It is used only with Config.EnableSyslog.
	Facility int
	// Key is the decoded encryption key, of any length; nil without one.
	Key []byte
	// Cipher encrypts gossip.
	Cipher envelope.Cipher
	// LabelMode is the mode of Config.ClusterLabel.
	LabelMode envelope.LabelMode
	// SocketMode and SocketUIDs restrict access to the Unix socket of RPC.
	SocketMode fs.FileMode
	SocketUIDs []int
	// HTTPSocketMode is the mode of the Unix socket for HTTP; 0 means the default.
	HTTPSocketMode fs.FileMode
	// HTTPAnonymous is the role of Config.HTTPAnonymous.
	HTTPAnonymous auth.Role
	// RPCAnonymous is the role of RPC clients without a token.
	RPCAnonymous auth.Role
	// RPCOtherUsers is the role of Config.RPCOtherUsers; None means no limit.
	RPCOtherUsers auth.Role
}

// Resolve checks and decodes settings, and looks up host names and interfaces. It starts nothing.
// The error has a line for each problem.
func (c Config) Resolve() (Resolved, error) {
	var r Resolved
	iface, err := c.findInterface()
	errs := slices.Concat(c.checkHandlers(), []error{err, c.checkMDNS()}, r.resolveOutputs(c), r.resolveAddrs(c, iface),
		r.resolveEncryption(c), r.resolveAccess(c), c.checkRanges(), c.serviceErrors())
	return r, errors.Join(errs...)
}

// problems collects errors, which may be nil.
type problems []error

func (p *problems) fail(format string, args ...any) { *p = append(*p, fmt.Errorf(format, args...)) }

// resolveOutputs handles the settings of logs and metrics.
func (r *Resolved) resolveOutputs(c Config) (errs problems) {
	var err error
	r.LogLevel, err = journal.ParseLevel(c.LogLevel)
	errs = append(errs, err)
	if c.LogFormat != "text" && c.LogFormat != "json" {
		errs.fail("Invalid log format: %s. Valid log formats are: [text json]", c.LogFormat)
	}
	if c.EnableSyslog {
		if r.Facility, err = journal.ParseFacility(c.SyslogFacility); err != nil {
			errs.fail("Syslog setup failed: %w", err)
		}
	}
	return append(errs, telemetry.CheckStatsite(c.StatsiteAddr), telemetry.CheckStatsd(c.StatsdAddr))
}

// resolveAddrs handles the addresses for gossip. iface may be nil.
func (r *Resolved) resolveAddrs(c Config, iface *net.Interface) (errs problems) {
	var err error
	r.Bind, err = resolveAddr(c.Bind)
	switch {
	case err != nil:
		errs.fail("Invalid bind address: %w", withHints(err, c.misplacedHint("bind", c.Bind)))
	case iface != nil:
		r.Bind, r.ByInterface, err = bindInterface(iface, r.Bind)
		errs = append(errs, err)
	}
	switch {
	case c.Advertise == "":
		return errs
	case namesNetwork(c.Advertise):
		r.Advertise, err = c.resolveNetwork(r.Bind)
	default:
		if r.Advertise, err = resolveAddr(c.Advertise); err != nil {
			err = withHints(err, c.misplacedHint("advertise", c.Advertise))
		} else if _, _, noPort := net.SplitHostPort(c.Advertise); noPort != nil && r.Bind.Port() == 0 {
			r.Advertise = netip.AddrPortFrom(r.Advertise.Addr(), 0) // the agent announces the bound port
		}
	}
	return append(errs, prefixed("Invalid advertise address", err))
}

// resolveEncryption handles the key, the cipher and the cluster label.
func (r *Resolved) resolveEncryption(c Config) (errs problems) {
	var err error
	if c.EncryptKey != "" {
		if r.Key, err = base64.StdEncoding.DecodeString(c.EncryptKey); err != nil {
			hint := ""
			if strings.HasPrefix(c.EncryptKey, "[") {
				hint = "\nhint: this is a keyring, not a key: pass the file with 'keyring_file' (-keyring-file)"
			}
			errs.fail("Invalid encryption key: %w%s", err, hint)
		}
	}
	if r.Cipher, err = envelope.ParseCipher(c.EncryptCipher); err != nil {
		errs.fail("Invalid encryption cipher: %w", err)
	}
	r.LabelMode, err = c.labelMode()
	return append(errs, err)
}

// resolveAccess handles the rights of clients of RPC and HTTP.
func (r *Resolved) resolveAccess(c Config) (errs problems) {
	var err error
	r.SocketMode, r.SocketUIDs, err = c.socketAccess()
	errs = append(errs, err)
	r.HTTPSocketMode, err = parseMode("http_socket_mode", c.HTTPSocketMode)
	errs = append(errs, err)
	if c.HTTPAnonymous != "" {
		if r.HTTPAnonymous, err = auth.ParseRole(c.HTTPAnonymous); err != nil {
			errs.fail("http_anonymous: %w", err)
		}
	}
	r.RPCAnonymous, err = c.rpcAnonymous()
	errs = append(errs, err)
	if c.RPCOtherUsers != "" {
		if r.RPCOtherUsers, err = auth.ParseRole(c.RPCOtherUsers); err != nil || r.RPCOtherUsers < auth.Read {
			errs.fail("rpc_other_users: invalid role %q: want read, event or operator", c.RPCOtherUsers)
		}
	}
	return errs
}

// checkRanges checks the settings of the protocol that need no decoding.
func (c Config) checkRanges() problems {
	errs := append(c.checkTiming(), c.checkProfile())
	if c.PacketSizeLimit < packetBytesMin || c.PacketSizeLimit > packetBytesMax {
		errs.fail("invalid packet_size_limit %d: must be between %d and %d", c.PacketSizeLimit, packetBytesMin, packetBytesMax)
	}
	if c.LeaveTimeout < 0 {
		errs.fail("Invalid leave timeout: %v must not be negative", c.LeaveTimeout)
	}
	if c.RestartGrace < 0 {
		errs.fail("Invalid restart grace: %v must not be negative; use 0 to disable it", c.RestartGrace)
	}
	return errs
}

// labelMode checks the cluster label and returns its mode.
func (c Config) labelMode() (envelope.LabelMode, error) {
	mode, known := map[string]envelope.LabelMode{
		"require": envelope.LabelRequire, "send": envelope.LabelSend, "accept": envelope.LabelAccept,
	}[c.ClusterLabelMode]
	n := len(c.ClusterLabel)
	switch least := packetBytesMin + 2 + n; {
	case !known:
		return mode, fmt.Errorf("invalid cluster_label_mode %q: want accept, send or require", c.ClusterLabelMode)
	case n > envelope.LabelBytesMax:
		return mode, fmt.Errorf("invalid cluster_label of %d bytes: want at most %d", n, envelope.LabelBytesMax)
	case n > 0 && c.PacketSizeLimit < least:
		return mode, fmt.Errorf("invalid packet_size_limit %d: with this cluster_label, want at least %d", c.PacketSizeLimit, least)
	}
	return mode, nil
}

// rpcAnonymous returns the role of RPC clients without a token.
func (c Config) rpcAnonymous() (auth.Role, error) {
	switch {
	case c.RPCAnonymous == "" && c.RPCAuth != "" && !c.RPCAuthOptional:
		return auth.None, nil
	case c.RPCAnonymous == "":
		return auth.Operator, nil
	}
	role, err := auth.ParseRole(c.RPCAnonymous)
	switch {
	case err != nil || role == auth.Metrics:
		return role, fmt.Errorf("rpc_anonymous: invalid role %q: want none, read, event or operator", c.RPCAnonymous)
	case c.RPCAuthOptional && role != auth.Operator:
		return role, fmt.Errorf("rpc_auth_optional contradicts rpc_anonymous=%v: remove rpc_auth_optional", role)
	case role == auth.None && c.RPCAuth == "" && c.AuthTokensFile == "":
		return role, errors.New("rpc_anonymous=none requires a token: set rpc_auth_file or auth_tokens_file")
	}
	return role, nil
}

// findInterface returns the interface to bind to, or nil if none is configured.
func (c Config) findInterface() (*net.Interface, error) {
	if c.Interface == "" {
		return nil, nil
	}
	iface, err := net.InterfaceByName(c.Interface)
	if err != nil {
		return nil, withHints(scriptError("Invalid network interface: %w", err), c.misplacedHint("interface", c.Interface))
	}
	return iface, nil
}

// checkProfile returns an error unless the profile is lan, wan or local.
func (c Config) checkProfile() error {
	if _, ok := membership.DefaultConfig(c.Profile); ok {
		return nil
	}
	return scriptError("Unknown profile: %s", c.Profile)
}

// checkMDNS checks the settings of discovery.
func (c Config) checkMDNS() error {
	var errs []error
	switch {
	case c.Discover == "" && c.MDNS.Interface != "":
		return scriptError("mDNS interface specified without enabling mDNS discovery")
	case c.Discover == "":
		return nil
	}
	if _, err := net.InterfaceByName(c.MDNS.Interface); err != nil && c.MDNS.Interface != "" {
		errs = append(errs, scriptError("Invalid mDNS network interface: %w", err))
	}
	if c.MDNS.DisableIPv4 && c.MDNS.DisableIPv6 {
		errs = append(errs, scriptError("Invalid mDNS configuration: both IPv4 and IPv6 are disabled"))
	}
	return errors.Join(errs...)
}

// socketAccess returns the mode of the Unix socket of RPC, or 0 if it is not set, and the users
// that may connect.
func (c Config) socketAccess() (mode fs.FileMode, uids []int, err error) {
	mode, err = parseMode("rpc_socket_mode", c.RPCSocketMode)
	errs := []error{err}
	for _, text := range c.RPCSocketUIDs {
		uid, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			errs = append(errs, fmt.Errorf("invalid rpc_socket_uids entry %q: want a numeric user ID", text))
		}
		uids = append(uids, int(uid))
	}
	return mode, uids, errors.Join(errs...)
}

// parseMode returns the file mode that the key called name configures, or 0 if it is not set.
func parseMode(name, text string) (fs.FileMode, error) {
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(text, 8, 32)
	mode := fs.FileMode(n)
	if err != nil || n == 0 || mode != mode.Perm() {
		return 0, fmt.Errorf("invalid %s %q: want an octal mode such as 0600", name, text)
	}
	return mode, nil
}
