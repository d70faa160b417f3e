package advice

import (
	"cmp"
	"slices"
	"time"

	"serf/cmd/internal/display"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
)

// Call has what the command line of a run or a release passes on to the next command.
type Call struct {
	// Connection has the flags that lead to the same agent, without secrets.
	Connection []Flag
	// Identity is the value of -identity. It may be empty.
	Identity string
	// Program replaces "serf" in commands for this computer, unless it is empty.
	Program string
	// AbsentSince has, by name, since when each remembered member has been absent.
	AbsentSince map[string]string
}

// command returns the start of a command line for the same agent.
func (c Call) command(purpose Purpose, subcommand string) Command {
	return c.local(purpose, subcommand).flags(c.Connection...)
}

// local returns the start of a command line for this computer.
func (c Call) local(purpose Purpose, subcommand string) Command {
	return Command{Purpose: purpose}.argument(cmp.Or(c.Program, "serf")).option(subcommand)
}

func (c Call) identityFlags() []Flag {
	if c.Identity == "" {
		return nil
	}
	return []Flag{{"identity", c.Identity}}
}

// Release has the facts about one call of "serf release".
type Release struct {
	Call
	Service, Version string
	Canaries         []string
	Batch, MinUp     int
	WaitHealthy      time.Duration
	DryRun           bool
	// Flags are the flags of the call that another release of the service needs too.
	Flags []Flag

	// Available is the number of servers that were alive and outside maintenance at the start.
	Available int
	// WasUp has each server at the start of the command, and whether its service was up. It omits
	// those that had left or were in maintenance.
	WasUp map[string]bool
	// Had has the versions of those servers whose own check had found the service up or down.
	Had map[string]string
	// Drains has the value of the tag drain_NAME of each alive server that was in maintenance.
	Drains map[string]string
	// AbsentBalancers are the members with the tag lists_NAME that had failed or left by then.
	AbsentBalancers []string

	Summary releasecmd.Summary
	Results []runcmd.Result // the last one of each server
	// Crashed are the servers on which Version is known to have crashed.
	Crashed []string
	// Overview is what the servers report after the command. Only endings need it.
	Overview releasecmd.Overview
}

// resultNamesMax limits the servers that a result names.
const resultNamesMax = 100

// Result says what has become of the release.
func (r Release) Result() []Line {
	s := r.Summary
	installed := display.First(s.Installed, resultNamesMax, ", ")
	failure := linef("Failed to release %s: %s", r.Version, s.Problem)
	switch {
	case s.Committed && s.ExitStatus == release.ExitNotCommitted:
		return lines(linef("The rollback to %s is committed, but has not finished: %s", r.Version, s.Problem))
	case s.Committed && s.Servers == 1:
		return lines(linef("Released %s on %d of 1 server", r.Version, len(s.Installed)))
	case s.Committed:
		return lines(linef("Released %s on %d of %d servers", r.Version, len(s.Installed), s.Servers))
	case s.ExitStatus == release.ExitNotStarted:
		return lines(linef("Nothing was started: %s", s.Problem))
	case s.ExitStatus != 0 && len(s.Installed) > 0:
		return lines(failure, linef("%s may remain on %s", r.Version, installed))
	case s.ExitStatus != 0:
		return lines(failure)
	case r.DryRun:
		return lines(linef("Ready to install %s; nothing was started", r.Version))
	}
	return lines(linef("Installed %s on %s; the wanted version has not changed", r.Version, installed))
}

// release returns the command that releases a version in the same way.
func (r Release) release(purpose Purpose, version string, canaries ...string) Command {
	// A repeat may need -min-up=0 at once, if only one server serves.
	isReturnToOutage := version != r.Version && r.describeOutage(version, canaries...) != ""
	if r.wereAllDown() || isReturnToOutage {
		// The command may be pasted after the outage, when the servers carry requests again.
		r = r.afterEmergency()
	}
	c := r.command(purpose, "release").flags(r.Flags...).flags(r.serviceFlag()).flags(nodeFlags(canaries)...)
	if slices.Contains(Guesses, version) {
		c = c.option("--")
	}
	return c.argument(version)
}

// afterEmergency returns r without the flags that take out half of the servers or more, or the last
// one. It is for a command that is run later, when the servers may carry requests again.
func (r Release) afterEmergency() Release {
	// With only one server that can install, no release starts without -min-up=0.
	hasSpare := len(r.servers(canInstall)) > 1
	if len(r.Overview.Servers) == 0 { // the agent does not reply
		hasSpare = r.Summary.Servers > 1
	}
	servers := r.Summary.Servers
	if r.Available > 0 {
		// The summary includes failed servers, which would make a large batch look small.
		servers = min(servers, r.Available)
	}
	isHurried := map[string]bool{"batch": r.Batch >= servers/2, "min-up": r.MinUp == 0 && hasSpare}
	r.Flags = slices.DeleteFunc(slices.Clone(r.Flags), func(f Flag) bool { return isHurried[f.Name] })
	return r
}

// repeat returns the command that repeats the release.
func (r Release) repeat(purpose Purpose) Command { return r.release(purpose, r.Version, r.Canaries...) }

func (r Release) list() Command {
	return r.command(ListVersions, "release").option("-list").flags(r.serviceFlag())
}

func (r Release) serviceFlag() Flag { return Flag{"service", r.Service} }

// members returns the sorted members whose results satisfy is.
func members(results []runcmd.Result, is func(runcmd.Result) bool) (names []string) {
	for _, r := range results {
		if is(r) {
			names = append(names, r.Member)
		}
	}
	slices.Sort(names)
	return names
}

func hasOutcome(o wire.Outcome) func(runcmd.Result) bool {
	return func(r runcmd.Result) bool { return r.Outcome == o }
}
