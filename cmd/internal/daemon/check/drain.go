package check

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/daemon/check/attempt"
	"serf/cmd/internal/run/runhost"
	"serf/membership"
)

// This file has the drains that exist only in memory, and what else a run needs from the checks.

// noReason stands for an empty reason of a drain.
const noReason = "no reason given"

// drain is the drain of a run.
type drain struct {
	service string // empty: all
	reason  string
	handler string // of the run
	since   time.Time
}

// watch is a run that waits for checks.
type watch struct {
	service  string // empty: all
	interval time.Duration
}

// isIn reports whether s is the named service. The empty name stands for all services.
func (s *service) isIn(name string) bool { return name == "" || name == s.check.name }

// drain announces the services of d as down, and returns when the agent has begun to gossip that.
// The checks go on. After endDrain, each service is tested immediately, and is announced as up when
// an attempt has passed and its check is up.
//
// Drains can overlap. They exist only in memory, so a restart ends them. Call drain after
// [Monitor.Start]. It returns an error, and nothing stays drained, if the tags cannot be announced.
func (m *Monitor) drain(d *drain) (endDrain func(), err error) {
	m.mu.Lock()
	m.drains = append(m.drains, d)
	m.mu.Unlock()
	endDrain = sync.OnceFunc(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.drains = slices.DeleteFunc(m.drains, func(other *drain) bool { return other == d })
		for _, s := range m.services {
			if s.isIn(d.service) {
				// The script may have broken the service, and the check needs several failures to
				// go down. Clients must not return before an attempt has passed.
				s.held = d
				s.halt() // an attempt in progress may have tested the previous release
			}
		}
		m.resume()
		m.announceLater()
	})
	if err := m.agent.RefreshTags(m.ctx); err != nil {
		endDrain()
		return nil, err
	}
	return endDrain, nil
}

// Drain implements [runhost.Services].
func (m *Monitor) Drain(handler, service string) (endDrain func(), err error) {
	return m.drain(&drain{service: service, reason: runhost.DrainReason(handler), handler: handler, since: time.Now()})
}

// Watch implements [runhost.Services].
func (m *Monitor) Watch(service string, interval time.Duration) (end func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	w := &watch{service, max(interval, IntervalMin)}
	for _, s := range m.services {
		if s.isIn(service) && w.interval < m.intervalOf(s) {
			// With a check_interval of 1h, the next attempt would come after the run has given up.
			s.halt()
		}
	}
	m.watches = append(m.watches, w)
	m.resume()
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.watches = slices.DeleteFunc(m.watches, func(other *watch) bool { return other == w })
		for _, s := range m.services {
			if s.held != nil && !m.isWatched(s) {
				// The run has given up. The service stays down, and alerts must now see an outage.
				s.held = new(drain)
				m.announceLater()
			}
		}
	}
}

// isWatched reports whether a run waits for s. The caller holds mu.
func (m *Monitor) isWatched(s *service) bool {
	return slices.ContainsFunc(m.watches, func(w *watch) bool { return s.isIn(w.service) })
}

// intervalOf returns the time between two attempts of s. The caller holds mu.
func (m *Monitor) intervalOf(s *service) time.Duration {
	if m.releases[s.check.name].Watched {
		return IntervalMin
	}
	interval := m.interval
	// With check_interval=1m, a hiccup of 4 s takes a service down only because a command watches
	// it. The service must return as quickly, even if the command has ended.
	if !s.status.Up && time.Since(s.hurriedAt)/attempt.FailuresToDown < m.interval {
		interval = min(interval, DefaultInterval)
	}
	for _, w := range m.watches {
		if s.isIn(w.service) {
			interval = min(interval, w.interval)
		}
	}
	return interval
}

// statusOf returns the complete status of s. The caller holds mu.
func (m *Monitor) statusOf(s *service) Status {
	status := s.status
	if s.port == 0 {
		return status
	}
	if reason, isSet := m.tags[s.check.keys().DrainKey()]; isSet {
		status.Maintenance = cmp.Or(reason, noReason)
	}
	status.Drain = status.Maintenance
	for _, d := range m.drains {
		if s.isIn(d.service) {
			status.Drain = cmp.Or(status.Drain, d.reason)
			status.noteDeploy(d)
		}
	}
	if s.held != nil && m.isWatched(s) {
		// The script has ended, and the service is still starting. Alerts must not see an outage
		// yet.
		status.noteDeploy(s.held)
	}
	status.noteRelease(m.releases[s.check.name], s.held != nil)
	return status
}

// noteDeploy notes d unless s has a deploy. Of two runs that overlap, the older one is shown.
func (s *Status) noteDeploy(d *drain) {
	if s.Deploy == "" {
		s.Deploy, s.DeploySince = d.handler, d.since
	}
}

// addDeploys adds the tag deploying_NAME to announced for each service in a deploy. The caller
// holds mu.
func (m *Monitor) addDeploys(announced map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(m.services)) {
		m.addTag(announced, servicetag.Name(name).DeployKey(), m.statusOf(m.services[name]).Deploy, "other members see the deploy as an outage")
	}
}

// addTag adds a tag to announced unless value is empty. It replaces no tag of the user. It omits a
// tag that does not fit, because the agent would reject all tags, and so keep a drained service up.
func (m *Monitor) addTag(announced map[string]string, key, value, consequence string) {
	if _, isSet := announced[key]; isSet || value == "" {
		return
	}
	announced[key] = value
	if len(membership.AppendTags(nil, membership.ProtocolVersionMax, announced)) > membership.TagsBytesMax {
		delete(announced, key)
		m.log.PrintfLimitedFor(key, "deploy tag", journal.Warn, "agent",
			"No room for the tag %s, so %s (tags are limited to %d bytes in total)", key, consequence, membership.TagsBytesMax)
	}
}
