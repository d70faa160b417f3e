package agentcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"serf/agent/config"
	"serf/agent/doctor"
	"serf/agent/file"
	"serf/agent/journal"
	"serf/cmd/serf/internal/display"
)

// This file compares the tags in use with the stored ones.

// tagsFileChecks returns a finding if the tags file has other tags than the agent. A reload does
// not apply the file: after a failed write it is older than the tags, and could end a drain.
func (a *agentProcess) tagsFileChecks() []doctor.Check {
	applied := a.applied.Load()
	if applied.TagsFile == "" {
		return nil
	}
	stored, isKnown := startTags(*applied)
	keys := differingTags(a.agent.Tags(), stored, applied.Protocol)
	if !isKnown || len(keys) == 0 {
		return nil
	}
	return []doctor.Check{{ID: "config", Result: doctor.Warn,
		Text:   fmt.Sprintf("the tags file %s is read only at the start, and differs from the tags in use: %s", applied.TagsFile, listTags(keys)),
		Remedy: "if you have edited it, make the same changes with serf tags, which overwrites the file"}}
}

// startTags returns the tags with which an agent with the configuration c starts. They are not
// known if the tags file is unusable, which Config.Check reports, or is a pipe.
func startTags(c config.Config) (tags map[string]string, isKnown bool) {
	info, err := os.Stat(c.TagsFile)
	if c.TagsFile == "" || errors.Is(err, fs.ErrNotExist) {
		return c.Tags, true
	}
	if err != nil || !info.Mode().IsRegular() {
		return nil, false
	}
	content, err := file.Read(c.TagsFile, config.FileBytesMax)
	if err != nil {
		return nil, false
	}
	tags = make(map[string]string)
	err = file.EachValue(content, func(key, value string, _ bool) error {
		tags[key] = value
		return nil
	})
	return tags, err == nil
}

// protocolWithTags is the first protocol version that announces other tags than the role.
const protocolWithTags = 3

// differingTags returns the sorted keys of the tags that a and b do not have in common.
func differingTags(a, b map[string]string, protocol int) (keys []string) {
	if protocol < protocolWithTags {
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
	quoted := make([]string, len(keys))
	for i, key := range keys {
		quoted[i] = journal.QuoteUnprintable(key)
	}
	return display.First(quoted, shownMax, ", ")
}
