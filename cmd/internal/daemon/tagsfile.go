package daemon

import (
	"fmt"
	"slices"

	"serf/agent/doctor"
	"serf/agent/journal"
	"serf/membership"
)

// This file compares the tags in use with the stored ones.

// tagsFileChecks returns a finding if the tags file has other tags than the agent. A reload does
// not apply the file: after a failed write it is older than the tags, and could end a drain.
func (a *agentProcess) tagsFileChecks() []doctor.Check {
	applied := a.applied.Load()
	if applied.TagsFile == "" {
		return nil
	}
	stored, _, isKnown := applied.ReadStartTags()
	keys := differingTags(a.agent.Tags(), stored, applied.Protocol)
	if !isKnown || len(keys) == 0 {
		return nil
	}
	return []doctor.Check{{ID: "config", Result: doctor.Warn,
		Text:   fmt.Sprintf("the tags file %s is only read at startup, and differs from the tags in use: %s", applied.TagsFile, listTags(keys)),
		Remedy: "if you have edited it, make the same changes with serf tags, which overwrites the file"}}
}

// differingTags returns the sorted keys of the tags that a and b do not have in common.
func differingTags(a, b map[string]string, protocol int) (keys []string) {
	if protocol < membership.ProtocolWithTags {
		a, b = map[string]string{"role": a["role"]}, map[string]string{"role": b["role"]}
	}
	for key, value := range a {
		if other, isSet := b[key]; !isSet || other != value {
			keys = append(keys, key)
		}
	}
	for key := range b {
		if _, isSet := a[key]; !isSet {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// listTags returns the keys of tags for a message.
func listTags(keys []string) string {
	const shownMax = 20
	return journal.JoinFirst(keys, shownMax, journal.QuoteUnprintable, ", ", " ")
}
