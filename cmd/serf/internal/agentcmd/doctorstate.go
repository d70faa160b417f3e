package agentcmd

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"serf/agent"
	"serf/agent/check"
	"serf/agent/config"
	"serf/agent/doctor"
	"serf/agent/handler"
	"serf/agent/journal"
	"serf/cmd/serf/internal/display"
)

// This file has the findings of serf doctor about the parts of the process around the member.

// stateChecks returns what is wrong with the running agent. loaded is the configuration on disk, or
// nil if that cannot be used.
func (a *agentProcess) stateChecks(loaded *config.Config) (checks []doctor.Check) {
	if loaded != nil {
		checks = changedConfig(*a.applied.Load(), *loaded)
		resolved, _ := loaded.Resolve() // examine has checked it
		if keys, _, err := loaded.LoadKeys(resolved.Key); err == nil {
			checks = append(checks, keysAfterRestart(a.agent.Keyring().Keys(), keys, loaded.KeyringFile)...)
		}
	}
	return slices.Concat(checks, handlerChecks(a.handlers.Status(), time.Now()), serviceChecks(a.checks.Statuses()),
		otherServices(a.agent.Members(), a.agent.Name()), idleDrains(a.agent.Members()))
}

// changedConfig returns the findings about settings on disk that the agent does not use.
func changedConfig(applied, loaded config.Config) (checks []doctor.Check) {
	loaded.EncryptKey = applied.EncryptKey // see keysAfterRestart
	reload, restart := applied.Changes(loaded)
	for _, c := range []struct {
		keys   []string
		remedy string
	}{{reload, "reload the agent: systemctl reload serf, or send it SIGHUP"}, {restart, "restart the agent, or undo the change"}} {
		if len(c.keys) > 0 {
			checks = append(checks, doctor.Check{ID: "config", Result: doctor.Warn, Remedy: c.remedy,
				Text: "the configuration has changed, but the agent still uses the old values of: " + strings.Join(c.keys, ", ")})
		}
	}
	return checks
}

// keysAfterRestart compares the keys in use with those that the agent would load at its next start.
// Both have the primary key first.
func keysAfterRestart(current, stored [][]byte, keyringFile string) []doctor.Check {
	lacks := func(keys [][]byte) func([]byte) bool {
		return func(key []byte) bool {
			return !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) })
		}
	}
	c := doctor.Check{ID: "key", Result: doctor.Warn}
	switch {
	case len(current) == 0 && len(stored) == 0:
		return nil
	case len(current) == 0:
		c.Text = "the configuration now has an encryption key: after a restart, this agent cannot reach members without it"
		c.Remedy = "give all agents the key and restart them together, or remove the key"
		return []doctor.Check{c}
	case len(stored) == 0 || lacks(stored)(current[0]) || lacks(current)(stored[0]):
		c.Text = "a restart would lock this agent out: it would not start with the encryption key that it uses now"
	case slices.ContainsFunc(current, lacks(stored)):
		c.Text = "a restart would lose an installed encryption key"
	default:
		return nil
	}
	c.Remedy = "write the primary key (primary_keys in serf keys -list -format=json) to the key file, " +
		"and set keyring_file, which keeps later changes"
	if keyringFile != "" {
		c.Remedy = "serf keys -install=KEY with a key from serf keys -list writes the keyring file again"
	}
	return []doctor.Check{c}
}

const (
	// handlerHungAfter is how long a handler may run, and handlerBlockingAfter how long while
	// events wait for it.
	handlerHungAfter     = time.Minute
	handlerBlockingAfter = 5 * time.Second
	// handlerFailuresAgeMax is how long failures are reported after the handler has succeeded
	// again.
	handlerFailuresAgeMax = 10 * time.Minute
)

// handlerChecks returns the findings about event handlers. They are named by their filters, because
// scripts may contain secrets.
func handlerChecks(handlers []handler.Status, now time.Time) (checks []doctor.Check) {
	var runs uint64
	blocked := 0 // events whose own handler is idle, so that they wait for another one
	for _, h := range handlers {
		if runs += h.Runs; h.RunningSince.IsZero() {
			blocked += h.Queued
		}
	}
	for _, h := range handlers {
		warn := func(remedy, format string, args ...any) {
			text := fmt.Sprintf("the handler for %s ", journal.QuoteUnprintable(h.Filters)) + fmt.Sprintf(format, args...)
			checks = append(checks, doctor.Check{ID: "handlers", Result: doctor.Warn, Text: text, Remedy: remedy})
		}
		const debug = `if it wrote any output, the log of the agent has it after "script output"; serf info shows the script`
		if h.FailedInRow > 0 || h.Failed > 1 && 2*h.Failed >= h.Runs && now.Sub(h.LastFailure) < handlerFailuresAgeMax {
			warn(debug, "has failed in %d of %d runs, last %v ago: %s", h.Failed, h.Runs, now.Sub(h.LastFailure).Round(time.Second), h.LastError)
		}
		running, waiting := now.Sub(h.RunningSince), h.Queued+blocked
		if !h.RunningSince.IsZero() && (running > handlerHungAfter || running > handlerBlockingAfter && waiting > 0) {
			warn("if it hangs, end its process, and set handler_timeout",
				"has been running for %v; events that wait: %d", running.Round(time.Second), waiting)
		}
		if h.Dropped > 0 {
			warn("make the script faster, or send fewer events", "is too slow: %d of its events were dropped", h.Dropped)
		}
	}
	if len(checks) == 0 && runs > 0 {
		checks = append(checks, doctor.Check{ID: "handlers", Result: doctor.OK, Text: "the last run of each event handler has succeeded"})
	}
	return checks
}

// serviceChecks returns a finding for each service whose check fails, unless it is drained.
func serviceChecks(services []check.Status) (checks []doctor.Check) {
	for _, s := range services {
		if s.IsDown() && s.Drain == "" {
			checks = append(checks, doctor.Check{ID: "service", Result: doctor.Warn, Remedy: "repair the service, or correct its check",
				Text: fmt.Sprintf("%s is announced as down: %s", journal.QuoteUnprintable(s.Name), s.Reason)})
		}
	}
	return checks
}

// otherServices returns one finding for the services that other members announce as down, except
// for maintenance.
func otherServices(members []*agent.Member, self string) []doctor.Check {
	const shownMax = 5
	down := make(map[string][]string) // members by service
	for _, m := range members {
		for tag := range m.Tags {
			service, isDown := strings.CutPrefix(tag, "down_")
			if _, isDrained := m.Tags["drain_"+service]; isDown && !isDrained && m.Name != self && m.Status == agent.StatusAlive {
				down[service] = append(down[service], journal.QuoteUnprintable(m.Name))
			}
		}
	}
	var texts []string
	for _, service := range slices.Sorted(maps.Keys(down)) {
		texts = append(texts, journal.QuoteUnprintable(service)+" on "+display.First(down[service], shownMax, ", "))
	}
	if len(texts) == 0 {
		return nil
	}
	return []doctor.Check{{
		ID: "service", Result: doctor.Warn, Text: "other members announce services as down: " + display.First(texts, shownMax, "; "),
		Remedy: "serf info on such a member shows the reason, under checks",
	}}
}
