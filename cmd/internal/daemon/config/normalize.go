package config

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"serf/cmd/internal/daemon/telemetry"
)

// intervalMin is the minimum interval between attempts, and the minimum broadcast timeout. With
// shorter ones, failed attempts would keep a processor busy.
const intervalMin = time.Second

// SetDefaultNodeName sets an empty node name to the host name.
func (c *Config) SetDefaultNodeName() error { return c.setDefaultNodeName(os.Hostname) }

func (c *Config) setDefaultNodeName(hostname func() (string, error)) error {
	if c.NodeName != "" {
		return nil
	}
	name, err := hostname()
	if err != nil {
		return scriptError("Error determining hostname: %w", err)
	}
	c.NodeName = name
	return nil
}

// Notice is a message of Normalize for the operator.
type Notice struct {
	// Text lacks the prefix that String adds.
	Text string
	// IsDeprecation reports that the setting works, but has a successor.
	IsDeprecation bool
}

// String returns the line that the agent prints. Scripts match its prefix.
func (n Notice) String() string {
	if n.IsDeprecation {
		return "Deprecation warning: " + n.Text
	}
	return "Warning: " + n.Text
}

// Normalize replaces values that cannot be used: the role becomes a tag, short intervals are
// raised, and impossible values with which HashiCorp Serf starts get their defaults. It returns
// notices for the operator: first about files that HashiCorp Serf reads differently, then those
// that HashiCorp Serf also prints, in its order.
func (c *Config) Normalize() []Notice {
	var notices []Notice
	warn := func(format string, args ...any) {
		notices = append(notices, Notice{Text: fmt.Sprintf(format, args...)})
	}
	for _, name := range c.SwitchedOff {
		warn("'%s' is disabled by a later configuration file; "+
			"HashiCorp Serf 0.10 leaves it enabled", name)
	}
	if c.Role != "" {
		const text = "'Role' has been replaced with 'Tags'"
		notices = append(notices, Notice{Text: text, IsDeprecation: true})
		if tag, ok := c.Tags["role"]; ok && tag != c.Role {
			c.Ignored = append(slices.Clip(c.Ignored), fmt.Sprintf("ignoring the tag role=%q, because 'role' (-role) is %q; remove one of them", tag, c.Role))
		}
		c.Tags = maps.Clone(c.Tags)
		if c.Tags == nil {
			c.Tags = make(map[string]string)
		}
		c.Tags["role"] = c.Role
	}
	for _, d := range []struct {
		name  string
		value *time.Duration
	}{{"RetryInterval", &c.RetryInterval}, {"BroadcastTimeout", &c.BroadcastTimeout}, {"ReconnectInterval", &c.ReconnectInterval}} {
		if *d.value < intervalMin {
			warn("'%s' is too low. Setting to 1s", d.name)
			*d.value = intervalMin
		}
	}
	c.resetImpossible()
	if c.RejoinAfterLeave && c.SnapshotPath == "" {
		warn("'RejoinAfterLeave' enabled without snapshot file")
	}
	return notices
}

// resetImpossible gives keys their defaults, with a warning in Ignored, if their values can never
// work but do not keep HashiCorp Serf from starting.
func (c *Config) resetImpossible() {
	const negative = "it is negative; use a large value for no limit"
	const noPort = "it needs a port from 1 to 65535, as in HOST:8125"
	defaults := Default()
	for _, v := range []struct {
		key          string
		isImpossible bool
		reason       string
	}{
		{"reconnect_timeout", c.ReconnectTimeout < 0, negative},
		{"tombstone_timeout", c.TombstoneTimeout < 0, negative},
		{"query_size_limit", c.QuerySizeLimit < 0, negative},
		{"query_response_size_limit", c.QueryResponseSizeLimit < 0, negative},
		{"user_event_size_limit", c.UserEventSizeLimit < 0, "it is negative; use a value up to 9216"},
		{"retry_max_attempts", c.RetryMaxAttempts < 0, "it is negative; use 0 for no limit"},
		{"statsd_addr", telemetry.CheckStatsd(c.StatsdAddr) != nil, noPort},
		{"statsite_addr", telemetry.CheckStatsite(c.StatsiteAddr) != nil, noPort},
		{"snapshot_path", c.SnapshotPath == os.DevNull, "it stores nothing; remove it"},
	} {
		if !v.isImpossible {
			continue
		}
		k := keyNamed(v.key)
		value := k.in(c)
		c.Ignored = append(slices.Clip(c.Ignored),
			fmt.Sprintf("ignoring the value %q of %s, because %s", fmt.Sprint(value), k.displayName(), v.reason))
		value.Set(k.in(&defaults))
	}
}

// displayName returns the name of k in the configuration file and on the command line.
func (k key) displayName() string {
	if k.flag != "" {
		return fmt.Sprintf("'%s' (-%s)", k.name, k.flag)
	}
	return fmt.Sprintf("'%s'", k.name)
}
