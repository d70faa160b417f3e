package agent

import (
	"maps"

	"serf/agent/shared/servicetag"
	"serf/membership/snapshot"
)

// This file keeps the drains of an operator across restarts, if there is a snapshot but no tags
// file. Drains of the configuration are not kept, because it may no longer have them.

// restoreDrains returns tags with the drains of the previous run.
func (t *tags) restoreDrains(tags map[string]string, r *snapshot.Recovered) map[string]string {
	t.drains = make(map[string]string)
	if r == nil || len(r.Drains) == 0 || t.file.Path != "" {
		return tags
	}
	with := orEmpty(maps.Clone(tags))
	maps.Copy(with, r.Drains)
	if t.tooLong(with) {
		// The configuration has more tags now, and the agent must still start.
		return tags
	}
	maps.Copy(t.drains, r.Drains)
	return with
}

// dropDrains removes the drains from the snapshot if the tags file has taken over. They would
// otherwise return when that file is given up.
func (a *Agent) dropDrains() {
	if a.snapshot != nil && a.tags.file.Path != "" {
		a.writeDrains()
	}
}

func (a *Agent) writeDrains() {
	about := snapshot.About{Tags: a.tags.drains}
	a.snapshot.Append(snapshot.Record{Kind: snapshot.RecordDrains, About: &about})
}

// recordDrains writes the drains that remain after a change. byClient are the tags that a client
// has set in it. Only the event loop calls it.
func (a *Agent) recordDrains(byClient map[string]string) {
	t := &a.tags
	if a.snapshot == nil || t.file.Path != "" {
		return
	}
	current := *t.stored.Load()
	if t.filter != nil { // without checks, such a tag is an ordinary one
		for _, service := range servicetag.Tags(byClient).Drains() {
			key := servicetag.Name(service).DrainKey()
			t.drains[key] = byClient[key]
		}
	}
	maps.DeleteFunc(t.drains, func(key, reason string) bool {
		now, isSet := current[key]
		return !isSet || now != reason
	})
	a.writeDrains()
}
