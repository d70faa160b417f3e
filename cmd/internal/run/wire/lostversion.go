package wire

import (
	"slices"

	"serf/agent/journal"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/display"
	"serf/cmd/internal/run/release"
)

// Only the servers of a service know its wanted version, so the replacement of the only server
// installs nothing. Doctor and "serf release -list" say so, with this text.

// lastVersionsMax limits the versions that LastVersions names.
const lastVersionsMax = 5

// LastVersions returns a text such as "web1 last had v1", with one failed or left server for each
// version that such servers announce. It returns "" if there is none.
//
// The text is only for the operator: such a version may be a canary, or may have been replaced since.
func LastVersions(members []Member, service string) string {
	var versions, texts []string
	for _, m := range members {
		presence := AsServer(m, service).Presence
		version := m.Tags[servicetag.Name(service).VersionKey()]
		hasDeparted := presence == release.HasFailed || presence == release.HasLeft
		isVersion := version != release.Unfinished && release.CheckVersion(version) == nil
		if hasDeparted && isVersion && !slices.Contains(versions, version) {
			versions = append(versions, version)
			texts = append(texts, journal.QuoteUnprintable(m.Name)+" last had "+version)
		}
	}
	return display.First(texts, lastVersionsMax, ", ")
}
