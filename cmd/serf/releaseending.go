package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"serf/agent/config"
	"serf/agent/journal"
	"serf/agent/run"
	"serf/cmd/serf/internal/display"
)

// This file says what the servers serve after a release, and how to roll back.

// endingTimeout is how long a silent server delays the end of the command. A CI system kills a
// cancelled job a few seconds after its signal.
const endingTimeout = 2 * time.Second

// ending returns the last lines of a release that has started scripts.
func (a releaseAdvice) ending(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endingTimeout)
	defer cancel()
	overview, _ := a.request.Overview(ctx) // after an error, it has the servers that have replied
	lines := []string{describeServing(overview.Servers), a.fate(overview), a.wayBack(overview)}
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" })
}

// describeServing groups the servers by their versions and states.
func describeServing(servers []run.ReleaseStatus) string {
	if len(servers) == 0 {
		return "Serving now: not known, because the agent does not reply"
	}
	serving, others := make(map[string][]string), make(map[string][]string)
	for _, s := range servers {
		switch s.State {
		case "left":
			// It gets no requests, and has its own entry.
		case "serving":
			version := cmp.Or(s.Version, "an unknown version")
			if version == "unfinished" {
				version = "an unfinished install"
			}
			serving[version+" on "] = append(serving[version+" on "], s.Member)
		case "unreachable", "unsupported":
			others["no reply from "] = append(others["no reply from "], s.Member)
		default:
			others[s.State+": "] = append(others[s.State+": "], s.Member)
		}
	}
	var parts []string
	if len(serving) == 0 {
		parts = append(parts, "no server reports that it serves")
	}
	for _, groups := range []map[string][]string{serving, others} {
		for _, label := range slices.Sorted(maps.Keys(groups)) {
			parts = append(parts, printable(label+display.First(groups[label], hintedMembersMax, ", ")))
		}
	}
	return "Serving now: " + strings.Join(parts, "; ")
}

// fate says what becomes of a version that is not committed, and that servers may still have.
func (a releaseAdvice) fate(o run.ReleaseOverview) string {
	s, version := a.summary, printable(string(a.request.Payload))
	isCommitted := s.Committed || (len(o.History) > 0 && o.History[0].Version == version)
	switch {
	case isCommitted || s.ExitStatus == 0 || s.Cause.Superseded:
		return ""
	case s.IsRollback && s.Cause.Interrupted:
		return "The rollback is not committed, and nothing continues it. To finish it, repeat: " + a.releaseCommand(version)
	case s.IsRollback && len(s.Installed) > 0:
		return fmt.Sprintf("The rollback is not committed, and nothing continues it. Unless %s is the cause, repeat: %s", version, a.releaseCommand(version))
	case len(s.Installed) == 0 || len(o.History) == 0:
		return ""
	case a.hasWantedDied(o):
		return fmt.Sprintf("The wanted version %s has been down, so servers that work keep %s. Unless that is broken, repeat: %s",
			o.History[0].Version, version, a.releaseCommand(version, a.canaryFlags()...))
	case s.IsLeased && o.Rollback == "":
		return fmt.Sprintf("After a minute, servers with %s begin to return to the wanted version %s.", version, o.History[0].Version)
	}
	return ""
}

// hasWantedDied reports whether no server serves the wanted version, and one is down with it or all
// were down before the release. o must have a history.
func (a releaseAdvice) hasWantedDied(o run.ReleaseOverview) bool {
	has := func(state string) bool {
		return slices.ContainsFunc(o.Servers, func(s run.ReleaseStatus) bool { return s.State == state && s.Version == o.History[0].Version })
	}
	return !has("serving") && (has("down") || a.wereAllDown())
}

// wereAllDown reports whether no server had the service up when the command started.
func (a releaseAdvice) wereAllDown() bool {
	isUp := func(name string) bool {
		return config.ServiceTags(a.before[name].Tags).Service(a.request.Service).IsUp()
	}
	return len(a.before) > 0 && !slices.ContainsFunc(a.before.present(), isUp)
}

// wayBack names the command that goes back. The version comes from replies that are not signed, so
// the operator has to run it.
func (a releaseAdvice) wayBack(o run.ReleaseOverview) string {
	s := a.summary
	needsRepeat := s.IsRollback && !s.Committed && (s.Cause.Interrupted || len(s.Installed) > 0)
	if s.Cause.Superseded || needsRepeat || len(o.History) == 0 {
		return ""
	}
	wanted := o.History[0].Version
	switch {
	case o.Rollback != "":
		return "An earlier rollback is not committed. To finish it: " + a.releaseCommand(o.Rollback)
	case s.Committed && s.IsRollback && len(o.History) > 1:
		return fmt.Sprintf("This rollback has replaced %s. To return to that: %s", o.History[1].Version, a.releaseCommand(o.History[1].Version))
	case s.Committed && len(o.History) > 1 && a.wereAllDown():
		return fmt.Sprintf("All servers were down before this release. To return to %s all the same: %s", o.History[1].Version, a.releaseCommand(o.History[1].Version))
	case s.Committed && len(o.History) > 1:
		return "To roll back: " + a.releaseCommand(o.History[1].Version)
	case s.Committed:
		return "The servers remember no earlier version to roll back to."
	case a.hasWantedDied(o) && len(o.History) > 1 && o.History[1].Version != string(a.request.Payload):
		return fmt.Sprintf("To roll back to the version before %s: %s", wanted, a.releaseCommand(o.History[1].Version))
	case len(s.Installed) > 0 && string(a.request.Payload) != wanted && !a.hasWantedDied(o):
		return "To roll back now: " + a.releaseCommand(wanted, a.canaryFlags()...)
	}
	return fmt.Sprintf("The wanted version is still %s.", wanted)
}

// canaryFlags returns the flags that select the canaries of the release, if it has any.
func (a releaseAdvice) canaryFlags() (flags []string) {
	for _, name := range a.request.Canaries {
		flags = append(flags, "-node="+journal.ShellWord(name))
	}
	return flags
}

// releaseCommand returns the command line that releases a version in the same way. flags must be
// quoted.
func (a releaseAdvice) releaseCommand(version string, flags ...string) string {
	return printable(a.command("release", slices.Concat(a.sameFlags, []string{a.serviceFlag()}, flags, []string{journal.ShellWord(version)})...))
}
