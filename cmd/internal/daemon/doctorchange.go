package daemon

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"

	"serf/agent/doctor"
	"serf/cmd/internal/daemon/config"
	"serf/transport/envelope"
	"serf/transport/sockerr"
)

// This file has the findings of serf doctor about what a reload or a restart would do.

// changeChecks compares the running agent with loaded, the valid configuration on disk. It advises
// a reload or a restart only if it knows of no harm.
func (a *agentProcess) changeChecks(loaded config.Config) []doctor.Check {
	applied := *a.applied.Load()
	before, _ := applied.Resolve() // only the label is needed, which has been checked
	after, _ := loaded.Resolve()   // examine has checked it
	label := labelChange(applied, loaded, before, after)
	harms := slices.Concat(label, unusableAddresses(listeners(applied, a.resolved), listeners(loaded, after)))
	if keys, _, err := loaded.LoadKeys(after.Key); err == nil {
		harms = append(harms, keysAfterRestart(a.agent.Keyring().Keys(), keys, loaded.KeyringFile)...)
	}
	present := a.agent.View().Local.Addr
	keepsAddress := after.Advertise == present
	return slices.Concat(harms, unusedKeyFile(a.agent.Keyring().Keys(), after.Key, loaded.KeyringFile),
		changedConfig(applied, loaded, len(label) == 0, len(harms) == 0, keepsAddress), asRisks(harms...), a.restartRisks(loaded),
		nextAddress(applied, loaded, after, present))
}

// nextAddress returns a finding if the operator has named the agent's address since its start.
// Package doctor then no longer warns of the address that a restart would choose.
func nextAddress(applied, loaded config.Config, after config.Resolved, present netip.AddrPort) []doctor.Check {
	isChanged := applied.Advertise != loaded.Advertise || applied.Bind != loaded.Bind || applied.Interface != loaded.Interface
	addr := cmp.Or(after.Advertise, after.Bind)
	switch {
	case !isChanged || addr.Addr().IsUnspecified():
		return nil
	case addr == present:
		return []doctor.Check{{ID: "address", Result: doctor.OK,
			Text: fmt.Sprintf("with the changed configuration, the agent will still announce %v after a restart", addr)}}
	}
	return []doctor.Check{{ID: "address", Result: doctor.Skip,
		Text: fmt.Sprintf("with the changed configuration, the agent will announce %v after a restart; whether members can reach it there was not tested", addr)}}
}

// unusedKeyFile returns a finding if the configured key is one of the current keys, but not the
// primary one. Either of the two can be the newer one.
func unusedKeyFile(current [][]byte, configured []byte, keyringFile string) []doctor.Check {
	if keyringFile == "" || slices.IndexFunc(current, func(k []byte) bool { return bytes.Equal(k, configured) }) < 1 {
		return nil
	}
	return []doctor.Check{{ID: "key", Result: doctor.Warn,
		Text: "the key in the key file is installed, but is not the primary key: a key change is incomplete",
		Remedy: "find the key file that holds the cluster's newest key; " +
			"unless a key change is in progress, finish the last one with that file: serf keys -rotate=- -key-file=FILE"}}
}

// reachKeys are the keys that decide whether other members can reach an agent and read its gossip.
var reachKeys = []string{"bind", "advertise", "interface", "encrypt_cipher"}

// changedConfig returns the findings about settings on disk that the agent does not use.
// keepsAddress reports that "advertise" in loaded stands for the address that the agent has now.
func changedConfig(applied, loaded config.Config,
	mayReload, mayRestart, keepsAddress bool) []doctor.Check {
	loaded.EncryptKey = applied.EncryptKey // see keysAfterRestart
	reload, restart := applied.Changes(loaded)
	findingsFor := func(keys []string, isSafe bool, remedy string) []doctor.Check {
		if len(keys) == 0 {
			return nil
		}
		if !isSafe {
			remedy = "start with the other findings about the configuration and keys, then run serf doctor again"
		}
		const text = "the configuration has changed, but the agent still uses the old values for: "
		return []doctor.Check{{ID: "config", Result: doctor.Warn, Remedy: remedy,
			Text: text + strings.Join(keys, ", ")}}
	}
	reloadRemedy, restartRemedy := "reload the agent: systemctl reload serf, or send it SIGHUP", "restart the agent, or undo the change"+restartsHere
	changesLabel := slices.Contains(reload, "cluster_label") || slices.Contains(reload, "cluster_label_mode")
	if changesLabel {
		reloadRemedy = "whether a reload is safe depends on the cluster_label_mode of all other members; " + seeLabels
		restartRemedy = reloadRemedy + restartsHere
	}
	changesReach := slices.ContainsFunc(restart, func(key string) bool {
		return slices.Contains(reachKeys, key) && (key != "advertise" || !keepsAddress)
	})
	if changesReach {
		restartRemedy = "whether the members can talk to this agent after a restart was not tested; see the manual: reference/doctor.md#addresses" + restartsHere
	}
	forReload := findingsFor(reload, mayReload, reloadRemedy)
	forRestart := findingsFor(restart, mayRestart, restartRemedy)
	var untested []doctor.Check
	if changesLabel && mayReload {
		untested = append(untested, forReload...)
	}
	if changesReach && mayRestart {
		untested = append(untested, forRestart...)
	}
	return slices.Concat(forReload, forRestart, asRisks(untested...))
}

const seeLabels = "see the manual: joining.md#add-a-label-to-a-running-cluster"

// labelChange returns a finding if members with the applied label could not talk to an agent with
// the loaded one.
func labelChange(applied, loaded config.Config, before, after config.Resolved) []doctor.Check {
	last := envelope.Config{Label: applied.ClusterLabel, LabelMode: before.LabelMode}
	next := envelope.Config{Label: loaded.ClusterLabel, LabelMode: after.LabelMode}
	if last.AcceptsLabel(next.SentLabel()) && next.AcceptsLabel(last.SentLabel()) {
		return nil
	}
	return []doctor.Check{{ID: "config", Result: doctor.Warn,
		Text: "this cluster label change skips a step: a reload or restart would cut this agent off from members that use its current setting",
		Remedy: "compare cluster_label and cluster_label_mode with serf info on another member; " +
			"reload the agent only if the other members have the new values; otherwise " + seeLabels}}
}

// listener is a socket of an agent.
type listener struct {
	key, network string
	addr         netip.AddrPort
}

// listeners returns the sockets that c has at IP addresses.
func listeners(c config.Config, r config.Resolved) (list []listener) {
	cfg := doctorConfig(c, r)
	add := func(key, address string, networks ...string) {
		addr, err := net.ResolveTCPAddr("tcp", address)
		if address == "" || err != nil { // none, or a Unix socket
			return
		}
		ip := netip.IPv6Unspecified()
		if addr.IP != nil {
			ip = addr.AddrPort().Addr().Unmap()
		}
		for _, network := range networks {
			list = append(list, listener{key, network, netip.AddrPortFrom(ip, uint16(addr.Port))})
		}
	}
	add("bind", cfg.Bind.String(), "udp", "tcp")
	add("rpc_addr", cfg.RPCAddr, "tcp")
	add("http_addr", cfg.HTTPAddr, "tcp")
	add("dns_addr", cfg.DNSAddr, "udp", "tcp")
	return list
}

// overlaps reports whether the two sockets cannot be open together.
func (l listener) overlaps(other listener) bool {
	a, b := l.addr.Addr(), other.addr.Addr()
	return l.network == other.network && l.addr.Port() == other.addr.Port() && l.addr.Port() != 0 &&
		(a == b || a.IsUnspecified() || b.IsUnspecified())
}

// try opens the socket and closes it immediately.
func (l listener) try() (err error) {
	var socket io.Closer
	if l.network == "udp" {
		socket, err = net.ListenPacket(l.network, l.addr.String())
	} else {
		socket, err = net.Listen(l.network, l.addr.String())
	}
	if err != nil {
		return err
	}
	return socket.Close()
}

// unusableAddresses returns a finding for each key whose new address an agent could not open after
// it has closed the current ones.
func unusableAddresses(current, next []listener) (checks []doctor.Check) {
	// One finding is enough for a key. listeners returns the sockets of a key next to each other.
	failed := ""
	for i, l := range next {
		if l.key == failed {
			continue
		}
		var err error
		if j := slices.IndexFunc(next[:i], l.overlaps); j >= 0 {
			err = fmt.Errorf("%s uses the same port", next[j].key)
		} else if !slices.Contains(current, l) {
			err = l.try()
		}
		// The running agent may itself hold the port, and frees it when it stops.
		isOwnPort := err != nil && sockerr.InUse(err) && slices.ContainsFunc(current, l.overlaps)
		if err != nil && !isOwnPort {
			failed = l.key
			checks = append(checks, doctor.Check{ID: "config", Result: doctor.Fail,
				Text:   fmt.Sprintf("the next start would fail because of %s: %v", l.key, err),
				Remedy: "undo the change, or use a free address on this host; run serf doctor again before restarting"})
		}
	}
	return checks
}

// keysAfterRestart compares the keys in use with those that the agent would load at its next start.
// Both have the primary key first. Either of them can be the newer ones.
func keysAfterRestart(current, stored [][]byte, keyringFile string) []doctor.Check {
	lacks := func(keys [][]byte) func([]byte) bool {
		return func(key []byte) bool {
			return !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) })
		}
	}
	c := doctor.Check{ID: "key", Result: doctor.Warn, Remedy: "see the manual: reference/doctor.md#keys-that-would-change-after-a-restart" + restartsHere}
	switch {
	case len(current) == 0 && len(stored) == 0:
		return nil
	case len(current) == 0:
		c.Text = "the configuration now has an encryption key: after a restart, this agent will be unable to reach members that do not have it"
		c.Remedy = "give all agents the key and restart them together" + restartsHere
	case len(stored) == 0 || lacks(stored)(current[0]) || lacks(current)(stored[0]):
		c.Text = "a restart would lock this agent out, unless it has missed a rotation: it would not start with the encryption key that it uses now"
		if keyringFile == "" && len(stored) > 0 {
			c.Remedy = "on a member that has not missed a rotation, look up primary_keys: serf keys -list -format=json; " +
				"write that member's primary key to the key file, or to encrypt_key if that is set; to keep later changes, " + c.Remedy
		}
	case slices.ContainsFunc(current, lacks(stored)):
		c.Text = "a restart would lose an installed encryption key"
	default:
		return nil
	}
	return []doctor.Check{c}
}
