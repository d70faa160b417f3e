package run

import (
	"fmt"
	"time"

	"serf/agent/check"
	"serf/agent/internal/diag"
	"serf/agent/internal/runlink"
)

// This file judges the checks of a member. It ignores drains, which do not change their results.

const detailNoChecks = "its checks were removed"

// trialPeriod decides whether a member is healthy after its script. Its checks must begin to pass
// within a timeout, and then keep passing. A failure before the timeout lets them begin again,
// because the first passes may have reached a process that was about to be replaced.
type trialPeriod struct {
	ended     time.Time // of the script
	deadline  time.Time // for passing
	duration  time.Duration
	passing   time.Time // since when all checks have been passing; zero if they are not
	hasLapsed bool      // the checks have passed, and then failed
}

func newTrialPeriod(ended time.Time, timeout, duration time.Duration) *trialPeriod {
	return &trialPeriod{ended: ended, deadline: ended.Add(timeout), duration: duration}
}

// judge returns OK, Unhealthy with the reason, or stateChecking with what it waits for.
func (p *trialPeriod) judge(statuses []check.Status, now time.Time) (Outcome, string) {
	problem := p.problem(statuses)
	if problem != "" {
		p.hasLapsed, p.passing = p.hasLapsed || !p.passing.IsZero(), time.Time{}
		switch {
		case now.Before(p.deadline):
			return stateChecking, problem
		case p.hasLapsed:
			return Unhealthy, problem + ", after it had passed"
		}
		return Unhealthy, problem
	}
	if p.passing.IsZero() {
		p.passing = now
	}
	for _, c := range statuses { // only a later attempt proves that the service has lasted
		if p.duration > 0 && c.PassedAt.Before(p.passing.Add(p.duration)) {
			return stateChecking, "its checks to keep passing for " + runlink.FormatDuration(p.duration)
		}
	}
	return OK, ""
}

// problem describes a check that is not passing. It returns "" if there is none.
func (p *trialPeriod) problem(statuses []check.Status) (problem string) {
	if len(statuses) == 0 {
		return detailNoChecks
	}
	for _, c := range statuses {
		switch {
		case c.Reason != "":
			return describeCheck(c)
		case !c.Up || !c.PassedAt.After(p.ended):
			problem = fmt.Sprintf("check %s: has not passed since the script ended", c.Name)
		case !p.passing.IsZero() && c.FailedAt.After(p.passing): // between two looks
			problem = fmt.Sprintf("check %s: an attempt has failed", c.Name)
		}
	}
	return problem
}

// currentHealth returns the state of a member that was ok at the given time: OK, Unhealthy if a
// service has been down since then, or stateChecking if one may be about to go down, is paused or
// has no result. The detail of OK names a check that has had failed attempts.
func currentHealth(statuses []check.Status, since time.Time) *reply {
	if len(statuses) == 0 {
		return refusal(Unhealthy, detailNoChecks)
	}
	state := &reply{State: OK}
	for _, c := range statuses {
		switch {
		case c.IsDown():
			return refusal(Unhealthy, "%s", describeCheck(c))
		case c.DownAt.After(since):
			return refusal(Unhealthy, "check %s: was down for a while", c.Name)
		case c.Reason != "":
			state = refusal(stateChecking, "%s", describeCheck(c))
		case c.FailedAt.After(since) && state.State == OK:
			state.Detail = fmt.Sprintf("check %s: an attempt has failed, but the service has stayed up", c.Name)
		}
	}
	return state
}

// describeCheck returns why a check does not pass. Maintenance is a likely cause, so it is named.
func describeCheck(c check.Status) string {
	text := fmt.Sprintf("check %s: %s", c.Name, c.Reason)
	if c.Maintenance != "" {
		text += fmt.Sprintf(" (in maintenance: tag %s%s=%s)", diag.DrainPrefix, c.Name, c.Maintenance)
	}
	return text
}
