package main

import (
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"serf/agent/run"
)

// Other tools for deploys have subcommands with these names, which a user may try as the version.
var (
	guessesForRollback = []string{"rollback", "revert", "undo", "previous"}
	guessesForStop     = []string{"stop", "cancel", "abort", "pause"}
	guessesForList     = []string{"list", "ls", "status", "show", "history"}
	guesses            = slices.Concat(guessesForRollback, guessesForStop, guessesForList, []string{"help"})
)

// rejectGuessedCommand returns an error if the version is one of guesses, and the servers know no
// version of that name.
func (p *program) rejectGuessedCommand(c *cli.Context, r run.Release) error {
	word := string(r.Payload)
	if !slices.Contains(guesses, word) {
		return nil
	}
	o, err := r.Overview(c.Context)
	if err != nil {
		return p.releaseFailure(err)
	}
	wasWanted := slices.ContainsFunc(o.History, func(w run.WantedVersion) bool { return w.Version == word })
	isInstalled := slices.ContainsFunc(o.Servers, func(s run.ReleaseStatus) bool { return s.Version == word })
	if wasWanted || isInstalled {
		return nil
	}
	p.hint(newReleaseAdvice(c, &releaseCall{request: r}, nil, nil).insteadOf(word, o))
	return failure("%q is not a subcommand, and the servers of %s know no version of that name.", word, printable(r.Service))
}

// insteadOf returns the hint for one of guesses.
func (a releaseAdvice) insteadOf(word string, o run.ReleaseOverview) string {
	switch {
	case slices.Contains(guessesForStop, word):
		return "to stop a rollout, use -stop instead of a version"
	case slices.Contains(guessesForList, word):
		return "to see the versions, run " + a.command("release", "-list", a.serviceFlag())
	case !slices.Contains(guessesForRollback, word):
		return "see serf release -h"
	case o.Rollback != "":
		return "to finish the rollback that has begun, run " + a.releaseCommand(o.Rollback)
	case len(o.History) > 1:
		return fmt.Sprintf("to roll back from %s, release the version before it: %s", o.History[0].Version, a.releaseCommand(o.History[1].Version))
	}
	return "to roll back, release the older version; the servers remember none"
}
