package advice

import (
	"slices"
	"strconv"
	"strings"
)

// This file has the hints of a command that starts nothing, because of its arguments, its agent or
// its key.

// Other tools for deploys have subcommands with these names, which a user may try as the version.
var (
	guessesForRollback = []string{"rollback", "revert", "undo", "previous"}
	guessesForStop     = []string{"stop", "cancel", "abort", "pause"}
	guessesForList     = []string{"list", "ls", "status", "show", "history"}

	// Guesses are the versions that need "--" before them at a terminal.
	Guesses = slices.Concat(guessesForRollback, guessesForStop, guessesForList, []string{"help"})
)

// GuessHints returns the hints for a Version that is one of Guesses.
func (r Release) GuessHints() []Line {
	instead := linef("see %s", r.local(ShowHelp, "release").option("-h"))
	switch {
	case slices.Contains(guessesForStop, r.Version):
		instead = linef("to stop a rollout, use -stop instead of a version")
	case slices.Contains(guessesForList, r.Version):
		instead = linef("to see the versions, run %s", r.list())
	case slices.Contains(guessesForRollback, r.Version):
		instead = linef("to roll back, release the older version; to see the versions, run %s", r.list())
	}
	return lines(instead, linef("to release a version with that name, put -- before it, as in -- %s", r.Version))
}

// DoubtOfRelease returns the hint for a release whose agent has a doubtful view.
func (c Call) DoubtOfRelease() Line {
	return linef("this agent's server list may be incomplete; use another agent, or run %s to see why", c.doctor())
}

// DoubtOfRun returns the hint for a run whose agent has a doubtful view.
func (c Call) DoubtOfRun() Line {
	return linef("this agent's member list may be incomplete; use another agent, or run %s to see why; "+
		"until then, -node can select only the members that serf members lists", c.doctor())
}

func (c Call) doctor() Command { return c.command(DiagnoseView, "doctor") }

// KeyIsNotAFile returns the hint for an identity that is a pipe, or the key itself.
func KeyIsNotAFile() Line {
	load := Command{LoadKey, []string{`printf '%s\n' "$KEY" | ssh-add -`}}
	return linef("pass the path to a key file, or omit -i, unset SERF_IDENTITY and load the key into ssh-agent: %s", load)
}

// Key is an SSH key that a command has tried.
type Key struct {
	Name, Fingerprint string
	Public            string // "TYPE BASE64"
}

// KeysRejected returns the hints for members that allow none of the keys for a handler. user is the
// name of the local user.
func KeysRejected(handler, user string, tried []Key) []Line {
	if len(tried) == 0 {
		return lines(linef("no SSH key was found in ssh-agent or ~/.ssh; pass one with -i or SERF_IDENTITY"))
	}
	var names []string
	for _, key := range tried {
		names = append(names, key.Name+" ("+key.Fingerprint+")")
	}
	return lines(
		linef("tried %s", strings.Join(names, ", ")),
		linef("to allow the key, add this line to allowed_signers_file on the member: %s namespaces=%s %s",
			strings.Join(strings.Fields(user), "_"), strconv.Quote("serf:"+handler), tried[0].Public),
	)
}
