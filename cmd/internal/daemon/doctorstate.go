package daemon

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"serf/agent"
	"serf/agent/doctor"
	"serf/agent/journal"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/daemon/config"
	"serf/cmd/internal/daemon/handler"
	"serf/cmd/internal/display"
	"serf/cmd/internal/run/wire"
)

// This file has the findings of serf doctor about the parts of the process around the member.

// stateChecks returns what is wrong with the running agent. loaded is the configuration on disk, or
// nil if that cannot be used.
func (a *agentProcess) stateChecks(loaded *config.Config) (checks []doctor.Check) {
	if loaded != nil {
		checks = a.changeChecks(*loaded)
	} else {
		checks = append(a.restartRisks(*a.applied.Load()), restartRisk("the agent would exit after a restart, because its configuration has errors",
			`see the "config" findings`))
	}
	return slices.Concat(checks, a.tagsFileChecks(), handlerChecks(a.handlers.Status(), time.Now()),
		a.localFindings(a.releases.Statuses()), a.memberFindings(a.agent.Members()))
}

// localFindings returns the findings about the services, releases and rendered files of this agent.
func (a *agentProcess) localFindings(releases []wire.ReleaseStatus) []doctor.Check {
	view := a.agent.View()
	members := view.Known()
	if len(view.Private) > 0 { // as after a restart while all other hosts are down
		members = slices.Concat(members, view.Private)
	}
	return slices.Concat(a.serverFindings(releases), redirectChecks(a.checks),
		versionTagChecks(releases, view.Local.Tags), a.rendered.checks(), a.rendered.tagChecks(view.Local.Tags, members),
		valueChecks(a.values.Status()))
}

// verdictFindings returns the findings about this agent that count for its verdict.
func (a *agentProcess) verdictFindings() []doctor.Check {
	checks := a.localFindings(withoutErrorTexts(a.releases.Statuses()))
	for i, c := range checks {
		checks[i].Summary = summaryOf(c)
	}
	return append(checks, currentHandlerChecks(a.handlers.Status(), time.Now())...)
}

// withoutErrorTexts returns a copy of statuses whose errors do not quote scripts or servers.
func withoutErrorTexts(statuses []wire.ReleaseStatus) []wire.ReleaseStatus {
	statuses = slices.Clone(statuses)
	for i := range statuses {
		s := &statuses[i]
		s.Error = ""
		if s.FileError != "" {
			s.FileError = "release_file cannot be used"
		}
		if s.RecordError != "" {
			s.RecordError = "the wanted version cannot be verified"
		}
	}
	return statuses
}

// summaryOf returns the Summary for a finding of verdictFindings.
func summaryOf(c doctor.Check) string {
	file := journal.QuoteUnprintable(c.File)
	switch {
	case c.Summary != "":
		return c.Summary
	case c.ID == "release", c.ID == "values":
		// After withoutErrorTexts, these have only names, versions, paths and errors of the system.
		return c.Text
	case c.Code == "list-abandoned":
		return file + " is no longer being updated: serf render has exited or is frozen"
	case c.Code == "list-stale", c.Code == "list-rejected":
		return file + " is stale"
	case c.Code == "list-current":
		return file + " lists the current servers, but a change has not been applied"
	}
	return ""
}

// currentHandlerChecks is handlerChecks without the finding about dropped events. That finding never
// expires, so one burst of events would spoil the verdict until the agent restarts.
func currentHandlerChecks(handlers []handler.Status, now time.Time) []doctor.Check {
	handlers = slices.Clone(handlers)
	for i := range handlers {
		handlers[i].Dropped = 0
	}
	return handlerChecks(handlers, now)
}

// memberFindings returns the findings about the services that members announce.
func (a *agentProcess) memberFindings(members []*agent.Member) []doctor.Check {
	return slices.Concat(otherServices(members, a.agent.Name()), idleDrains(members))
}

const (
	// handlerHungAfter is how long a handler may run, and handlerBlockingAfter how long while
	// events wait for it.
	handlerHungAfter     = time.Minute
	handlerBlockingAfter = 5 * time.Second
	// runHungAfter replaces handlerHungAfter for "serf run", because deploys take some time.
	runHungAfter = 5 * time.Minute
	// handlerBehindAfter is how long an event may wait for a handler that does not hang.
	handlerBehindAfter = time.Minute
	// handlerFailuresAgeMax is how long failures are reported after the handler has succeeded
	// again.
	handlerFailuresAgeMax = 10 * time.Minute
)

// handlerChecks returns the findings about event handlers. They are named by their filters, because
// scripts may contain secrets.
func handlerChecks(handlers []handler.Status, now time.Time) (checks []doctor.Check) {
	const seeEvents = "see the manual: reference/doctor.md#events-and-handlers"
	var runs uint64
	isHung := false
	blocked := 0 // events whose own handler is idle, so that they wait for another one
	for _, h := range handlers {
		runs += h.Runs
		if h.RunningSince.IsZero() {
			blocked += h.Queued
		}
	}
	for _, h := range handlers {
		warn := func(summary, remedy, format string, args ...any) {
			subject := fmt.Sprintf("the handler for %s ", journal.QuoteUnprintable(h.Filters))
			checks = append(checks, doctor.Check{ID: "handlers", Result: doctor.Warn, Remedy: remedy,
				Text: subject + fmt.Sprintf(format, args...), Summary: subject + summary})
		}
		const debug = `for any output it wrote, search the agent's log for "script output"; serf info shows the script`
		failsOften := h.Failed > 1 && 2*h.Failed >= h.Runs && now.Sub(h.LastFailure) < handlerFailuresAgeMax
		if h.FailedInRow > 0 || failsOften {
			warn("has failed", debug, "failed in %d of %d runs, most recently %v ago: %s", h.Failed, h.Runs, now.Sub(h.LastFailure).Round(time.Second), h.LastError)
		}
		running, waiting, limit := now.Sub(h.RunningSince), h.Queued+blocked, handlerHungAfter
		if h.ForRun {
			limit = runHungAfter
		}
		blocksEvents := running > handlerBlockingAfter && waiting > 0
		if h.Stuck {
			isHung = true
			warn("has processes that cannot be killed", `the agent's log lists them after "cannot be killed"; `+seeEvents,
				"should have stopped, but has processes that cannot be killed; until they exit, it stays busy and any drain for its run continues")
		} else if !h.RunningSince.IsZero() && (running > limit || blocksEvents) {
			isHung = true
			warn("may be hung", "if it is hung, set handler_timeout, reload the agent, and then kill the script",
				"has been running for %v; events waiting: %d", running.Round(time.Second), waiting)
		}
		if h.Dropped > 0 {
			warn("is too slow", seeEvents, "is too slow: %d of its events were dropped", h.Dropped)
		}
	}
	for _, h := range handlers {
		if age := now.Sub(h.WaitingSince); !isHung && !h.WaitingSince.IsZero() && age > handlerBehindAfter {
			checks = append(checks, doctor.Check{ID: "handlers", Result: doctor.Warn, Remedy: seeEvents,
				Summary: fmt.Sprintf("the handler for %s is behind", journal.QuoteUnprintable(h.Filters)),
				Text: fmt.Sprintf("the handler for %s is %v behind; events waiting: %d",
					journal.QuoteUnprintable(h.Filters), age.Round(time.Second), h.Queued)})
		}
	}
	if len(checks) == 0 && runs > 0 {
		checks = append(checks, doctor.Check{ID: "handlers", Result: doctor.OK, Text: "the last run of each event handler succeeded"})
	}
	return checks
}

// serviceChecks returns a finding for each service whose check fails, unless it is drained.
func serviceChecks(services []check.Status) (checks []doctor.Check) {
	for _, s := range services {
		if s.IsDown() && s.Drain == "" {
			checks = append(checks, doctor.Check{ID: "service", Result: doctor.Warn, Remedy: "fix the service or its check",
				Summary: journal.QuoteUnprintable(s.Name) + " is reported as down",
				Text:    fmt.Sprintf("%s is reported as down: %s", journal.QuoteUnprintable(s.Name), s.Reason)})
		}
	}
	return checks
}

// redirectChecks returns a finding for each service whose check passes only with a redirect. Django
// redirects to HTTPS before it loads any view, so a broken version would be released everywhere.
func redirectChecks(m *check.Monitor) (checks []doctor.Check) {
	targets := m.Redirects()
	for _, name := range slices.Sorted(maps.Keys(targets)) {
		checks = append(checks, doctor.Check{ID: "service", Result: doctor.Warn,
			Text:    fmt.Sprintf("the check for %s passes only with a redirect to %s, so a broken version may pass too", name, targets[name]),
			Summary: fmt.Sprintf("the check for %s passes only with a redirect, so a broken version may pass too", name),
			Remedy:  "see the manual: checks.md#choosing-a-check"})
	}
	return checks
}

// otherServices returns the finding about the services that other members announce as down, once
// for each of these members. Drains for maintenance and for a run do not count.
func otherServices(members []*agent.Member, self string) (checks []doctor.Check) {
	const shownMax = 5
	down := make(map[string][]string) // members by service
	for _, m := range members {
		if m.Name == self || m.Status != agent.StatusAlive {
			continue
		}
		isAffected := false
		for _, s := range servicetag.Tags(m.Tags).Services() {
			if s.IsOutage() {
				down[s.Name], isAffected = append(down[s.Name], journal.QuoteUnprintable(m.Name)), true
			}
		}
		if isAffected {
			checks = append(checks, doctor.Check{ID: "service", Result: doctor.Warn, Member: m.Name, Address: m.Addr.String(),
				Remedy: "serf doctor on an affected member shows the cause"})
		}
	}
	var texts []string
	for _, service := range slices.Sorted(maps.Keys(down)) {
		texts = append(texts, journal.QuoteUnprintable(service)+" on "+display.First(down[service], shownMax, ", "))
	}
	return withText(checks, "other members report services as down: "+display.First(texts, shownMax, "; "))
}

// withText sets the text of the entries that members have for a shared finding.
func withText(checks []doctor.Check, text string) []doctor.Check {
	for i := range checks {
		checks[i].Text = text
	}
	return checks
}
