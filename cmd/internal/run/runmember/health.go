package runmember

import (
	"fmt"
	"slices"
	"time"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/wire"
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

// judge returns OK, Unhealthy with the reason, or wire.StateChecking with what it waits for.
func (p *trialPeriod) judge(statuses []check.Status, now time.Time) *wire.Reply {
	problem := p.problem(statuses)
	if problem != nil {
		p.hasLapsed = p.hasLapsed || !p.passing.IsZero()
		p.passing = time.Time{}
		switch {
		case now.Before(p.deadline):
			problem.State = wire.StateChecking
		case p.hasLapsed:
			problem.Detail += release.DetailHadPassed
			problem.Cause.BrokeLate = true
		}
		return problem
	}
	if p.passing.IsZero() {
		p.passing = now
	}
	for _, c := range statuses {
		// A hung service has no failure until its attempt times out. Only a pass that began after
		// the period proves that the service has lasted.
		if p.duration > 0 && c.PassedAt.Before(p.passing.Add(p.duration)) {
			return wire.Refusal(wire.StateChecking, "its checks to keep passing for %s", runhost.FormatDuration(p.duration))
		}
	}
	return &wire.Reply{State: wire.OK}
}

// problem returns Unhealthy for a check that is not passing, or nil if there is none.
func (p *trialPeriod) problem(statuses []check.Status) (problem *wire.Reply) {
	if len(statuses) == 0 {
		return wire.Refusal(wire.Unhealthy, detailNoChecks)
	}
	for _, c := range statuses {
		switch {
		case c.Reason != "":
			return checkProblem(wire.Unhealthy, c)
		case !c.Up || !c.PassedAt.After(p.ended):
			// A pass from before the end of the script has tested the previous release.
			problem = wire.Refusal(wire.Unhealthy, "check %s: has not passed since the script ended", c.Name)
		case !p.passing.IsZero() && c.FailedAt.After(p.passing):
			// An attempt has timed out, and the next has passed since the last poll.
			problem = wire.Refusal(wire.Unhealthy, "check %s: an attempt failed", c.Name)
		}
	}
	return problem
}

// currentHealth returns the state of a member that was ok at the given time: OK, Unhealthy if a
// service has been down since then, or wire.StateChecking if one may be about to go down, is paused
// or has no result. The detail of OK names a check that has had failed attempts.
func currentHealth(statuses []check.Status, since time.Time) *wire.Reply {
	if len(statuses) == 0 {
		return wire.Refusal(wire.Unhealthy, detailNoChecks)
	}
	state := &wire.Reply{State: wire.OK}
	for _, c := range statuses {
		switch {
		case c.IsDown():
			return checkProblem(wire.Unhealthy, c)
		case c.DownAt.After(since):
			// A release that crashes and is restarted in a loop may be up at this moment.
			return wire.Refusal(wire.Unhealthy, "check %s: was down for a while", c.Name)
		case c.Reason != "":
			// One slow response must not fail a deploy. The next attempts decide.
			state = checkProblem(wire.StateChecking, c)
		case c.FailedAt.After(since) && state.State == wire.OK:
			state.Detail = fmt.Sprintf("check %s: an attempt failed, but the service stayed up", c.Name)
		}
	}
	return state
}

// checkProblem returns a reply with the reason why a check does not pass.
func checkProblem(o wire.Outcome, c check.Status) *wire.Reply {
	return wire.Refusal(o, "%s", DescribeCheck(c)).Because(wire.Cause{CheckPaused: c.Paused})
}

// DescribeCheck returns why a check does not pass. Maintenance is a likely cause, so it is named.
func DescribeCheck(c check.Status) string {
	text := fmt.Sprintf("check %s: %s", c.Name, c.Reason)
	if c.Maintenance != "" {
		text += fmt.Sprintf(" (in maintenance: tag %s=%s)", servicetag.Name(c.Name).DrainKey(), c.Maintenance)
	}
	return text
}

// health returns the state of a member whose run was ok.
func (s *Server) health(in *incoming) *wire.Reply {
	service := in.Run.Service()
	state := wire.Restarted(wire.Unknown)
	if s.issuer.isOwn(in.Challenge) {
		checks := s.ChecksOf(service)
		state = currentHealth(checks, s.outcomeTime(in))
		if name := staleCheck(checks, in.PassAgeMax); name != "" && state.State == wire.OK {
			// With a check_interval of 30 s, the service may have died long after its last pass.
			state = wire.Refusal(wire.StateChecking, "check %s: has not passed again yet", name)
			state.Stale = true
		}
	}
	if state.State == wire.StateChecking {
		// The command asks again until the checks have decided. In a large run its questions are
		// far apart, and each new watch would abort a slow attempt. So the watch grows with the
		// wait.
		duration := min(max(wire.HoldMax, in.PassAgeMax), wire.ContactTimeout)
		time.AfterFunc(duration, s.watchChecks(service, wire.ContactTimeout))
	}
	state.Down = s.describeOut(service, in.Awaited)
	return state
}

// staleCheck returns the name of a check whose last pass began more than ageMax ago, or "". An
// ageMax of 0 means no limit.
func staleCheck(statuses []check.Status, ageMax time.Duration) string {
	for _, c := range statuses {
		if ageMax > 0 && time.Since(c.PassedAt) > ageMax {
			return c.Name
		}
	}
	return ""
}

// outcomeTime returns when a run had its outcome. The command may have learned of that much later,
// so its estimate counts only if the run is forgotten.
func (s *Server) outcomeTime(in *incoming) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.ledger.records[in.digest]; r != nil {
		return r.ended
	}
	return time.Now().Add(-in.Age)
}

// describeOut returns wire.Reply.Down of this member.
func (s *Server) describeOut(service string, awaited []string) string {
	name := wire.ServiceOut(s.agent.View().Local.Tags, service, awaited)
	if name == "" {
		return ""
	}
	if checks := s.ChecksOf(name); slices.ContainsFunc(checks, isFailing) {
		return DescribeCheck(checks[0])
	}
	return name + " is down"
}

// ChecksOf returns the state of the check of a service, or of all checks if service is empty.
func (s *Server) ChecksOf(service string) []check.Status {
	return slices.DeleteFunc(slices.Clone(s.checks()), func(c check.Status) bool { return service != "" && c.Name != service })
}

// workingServices returns wire.Reply.Working of this member.
func (s *Server) workingServices() (names []string) {
	for _, c := range s.checks() {
		if c.Up {
			names = append(names, c.Name)
		}
	}
	return names
}
