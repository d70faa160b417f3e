package config

import (
	"errors"
	"slices"

	"serf/agent"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/transport/envelope"
)

// The range of packet_size_limit. A packet must have room for the longest name and tags of any
// member, even encrypted. Other agents may not accept larger packets.
const (
	packetBytesMin = 1000
	packetBytesMax = 1400
)

// Agent returns the configuration for agent.Start. r comes from Resolve, and keys from LoadKeys.
// The error has a line for each problem. Problems that HashiCorp Serf also reports have its texts.
func (c Config) Agent(r Resolved, keys [][]byte, log *journal.Journal) (agent.Config, error) {
	cluster, ok := membership.DefaultConfig(c.Profile)
	if !ok {
		return agent.Config{}, c.checkProfile()
	}
	ring, err := keyring(keys)
	if err := errors.Join(c.checkStart(), errors.Join(c.checkTiming()...), err); err != nil {
		return agent.Config{}, err
	}
	cluster.Swim.Name = c.NodeName
	if !namesNetwork(c.Advertise) { // otherwise the agent chooses the address, and follows it
		cluster.Swim.Advertise = r.Advertise
	}
	c.applyTiming(&cluster)
	cluster.Swim.PacketBytesMax = c.PacketSizeLimit
	cluster.Tags = c.Tags
	cluster.ProtocolVersion = uint8(c.Protocol)
	cluster.ValidateNodeNames = c.ValidateNodeNames
	cluster.BroadcastTimeout = c.BroadcastTimeout
	cluster.ReconnectInterval = c.ReconnectInterval
	cluster.ReconnectTimeout = c.ReconnectTimeout
	cluster.TombstoneTimeout = c.TombstoneTimeout
	cluster.UserEventSizeLimit = c.UserEventSizeLimit
	cluster.QuerySizeLimit = c.QuerySizeLimit
	cluster.QueryResponseSizeLimit = c.QueryResponseSizeLimit
	cluster.EnableNameConflictResolution = !c.DisableNameResolution
	cluster.DisableCoordinates = c.DisableCoordinates
	env := envelope.Default()
	env.Compression, env.Cipher = c.EnableCompression, r.Cipher
	env.Label, env.LabelMode = c.ClusterLabel, r.LabelMode
	out := agent.Config{Cluster: cluster, Bind: r.Bind, Envelope: env, Log: log, TagsFile: c.TagsFile, KeyringFile: c.KeyringFile,
		SnapshotPath: c.SnapshotPath, RejoinAfterLeave: c.RejoinAfterLeave, Seeds: slices.Concat(c.StartJoin, c.RetryJoin), Keyring: ring}
	out.AdvertiseNetwork = c.network()
	out.Cluster.IgnoreMissed = len(out.Seeds) > 0 && !c.ReplayOnJoin
	out.Cluster.ReplayMissed, out.Cluster.Discovers = c.ReplayOnJoin, c.Discover != ""
	// JoinWarnings names the invalid ones.
	out.Seeds = slices.DeleteFunc(out.Seeds, func(addr string) bool { return agent.ValidateJoinAddr(addr) != nil })
	return out, nil
}

// keyring returns a keyring with keys, or nil if there are none.
func keyring(keys [][]byte) (*envelope.Keyring, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	ring, err := envelope.NewKeyring(keys, keys[0])
	if err != nil {
		return nil, scriptError("Failed to create memberlist: %w", err)
	}
	return ring, nil
}

// checkStart checks the settings that HashiCorp Serf checks when it creates its node.
func (c Config) checkStart() error {
	var errs problems
	switch {
	case c.Protocol < membership.ProtocolVersionMin:
		errs.fail("Protocol version '%d' too low. Must be in range: [%d, %d]", c.Protocol, membership.ProtocolVersionMin, membership.ProtocolVersionMax)
	case c.Protocol > membership.ProtocolVersionMax:
		errs.fail("Protocol version '%d' too high. Must be in range: [%d, %d]", c.Protocol, membership.ProtocolVersionMin, membership.ProtocolVersionMax)
	default:
		errs = append(errs, c.CheckTags())
	}
	if c.UserEventSizeLimit > eventbus.UserBytesMax {
		errs.fail("user event size limit exceeds limit of %d bytes", eventbus.UserBytesMax)
	}
	return errors.Join(errs...)
}

// CheckTags returns an error if the encoded tags are too long for the gossip about a member.
func (c Config) CheckTags() error {
	if len(membership.AppendTags(nil, uint8(c.Protocol), c.Tags)) > membership.TagsBytesMax {
		return scriptError("Encoded length of tags exceeds limit of %d bytes", membership.TagsBytesMax)
	}
	return nil
}
