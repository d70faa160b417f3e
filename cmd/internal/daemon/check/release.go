package check

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/run/release"
)

// This file announces the drains and versions of "serf release".

// releasing is what "serf release" currently asks of a service.
type releasing struct {
	release.Announcement
	since time.Time // of Deploying
}

// Announce applies a to a service, without waiting for the agent. It may be called before the agent
// starts, so that a held service is never announced as up.
func (m *Monitor) Announce(service string, a release.Announcement) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !slices.Contains(m.released, service) {
		m.released = append(m.released, service)
		m.announceLater()
	}
	old := m.releases[service]
	if a == old.Announcement {
		return
	}
	if s := m.services[service]; s != nil {
		if old.Drained && !a.Drained {
			s.held = new(drain)
			s.halt() // an attempt in progress may have tested the previous version
		}
		if a.Watched && m.intervalOf(s) > IntervalMin {
			// With a check_interval of a minute, the release would wait that long for a result.
			// resume starts the check again, with the short interval.
			s.halt()
		}
	}
	since := time.Now()
	if old.Deploying {
		since = old.since
	}
	m.releases[service] = releasing{a, since}
	m.resume()
	m.announceLater()
}

// noteRelease adds r to s. isReturning reports that the service has not passed since a drain.
func (s *Status) noteRelease(r releasing, isReturning bool) {
	handler := servicetag.InstallHandler
	if r.Held {
		handler = servicetag.HeldInstallHandler
	}
	switch {
	case r.Drained && r.Deploying && !r.Held:
		s.Drain = cmp.Or(s.Drain, release.DrainReason)
	case r.Drained:
		s.Drain = cmp.Or(s.Drain, release.HoldReason)
	}
	if r.Deploying && (r.Drained || isReturning) {
		// Once the service is back, a failure during -healthy-for is an outage, and no longer a
		// deploy.
		s.noteDeploy(&drain{handler: handler, since: r.since})
	}
}

// dropProgress deletes from announced the user's tags that would describe a release. Suppose that
// an operator copies the tags of a dead host to its replacement. No release could clear failed_http
// there, and doctor would warn for good. The caller holds mu.
func (m *Monitor) dropProgress(announced map[string]string) {
	for _, name := range m.released {
		n := servicetag.Name(name)
		keys := []string{n.DeployKey(), n.InstallKey(), n.RevertKey(), n.FailedKey(), n.UndoneKey(), n.UncommittedKey()}
		for _, key := range keys {
			delete(announced, key)
		}
	}
}

// addVersions adds the tags that name a version, such as release_NAME, to announced for each
// service. The caller holds mu.
func (m *Monitor) addVersions(announced map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(m.releases)) {
		key, version := servicetag.Name(name).VersionKey(), m.releases[name].Version
		if own, isSet := announced[key]; isSet && version != "" && own != version {
			m.log.PrintfLimitedFor(key, "version tag", journal.Warn, "agent",
				"The tag %s hides the version that serf release installed; remove it from the configuration, or use serf tags -delete", key)
		}
		m.addTag(announced, key, version, "only serf release -list shows the version")
	}
	// These come last, so that they never take the room of a version.
	for _, name := range slices.Sorted(maps.Keys(m.releases)) {
		service := servicetag.Name(name)
		r := m.releases[name]
		// If only one tag fits, failed_NAME gets the room when the revert has ended.
		m.addTag(announced, service.RevertKey(), r.Reverting, "the web page does not show which version failed")
		m.addTag(announced, service.FailedKey(), r.Failed, "the web page does not show that the release failed")
		m.addTag(announced, service.UndoneKey(), r.Undone, "the web page does not show that the release was undone")
		m.addTag(announced, service.InstallKey(), r.Installing, "the web page does not show which version is being installed")
		m.addTag(announced, service.UncommittedKey(), r.UncommittedTag(), "the web page does not show that the version is not committed")
	}
}
