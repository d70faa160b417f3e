// Package daemon implements "serf agent", which runs one member of a cluster in the foreground.
//
// Start with Command.Run and agentProcess.run. An agent reads its configuration, starts the member
// and the RPC server, joins, waits for signals and stops. Each of the larger steps has a file. Log
// lines are buffered until the banner has been printed.
//
// One goroutine runs these steps and owns agentProcess. Anything that can block (start, join,
// leave, reading the configuration) runs in another one, so that the agent always reacts to
// signals.
package daemon

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"time"

	"serf/cmd/internal/daemon/config"
)

// exitFailure is the exit status unless the agent leaves gracefully or the configuration is valid.
const exitFailure = 1

// exitReplaced is the exit status under a service manager if another host has taken over the name
// of the agent. The packaged unit does not restart the agent then. It is EX_CONFIG of sysexits.h.
const exitReplaced = 78

// Command is one call of "serf agent". Each method returns the exit status.
type Command struct {
	// ConfigPaths are the configuration files and directories, in the order of the command line.
	ConfigPaths []string
	// Flag returns the value of a flag of config.Flags, and whether it was set.
	Flag func(name string) (value any, set bool)
	// Ignored has warnings about the parts of the command line that have no effect.
	Ignored []string
	// UnreadPaths are the ignored arguments that may name a configuration.
	UnreadPaths []string

	Stdout, Stderr io.Writer
	// Hint prints a hint for the user at the end of the command.
	Hint   func(text string)
	Getenv func(name string) string
	// Environ contains all environment variables as "NAME=VALUE", to find misspelled ones.
	Environ []string
	// Version is the version of the program, for "serf info".
	Version string

	// Signals replaces the signals of the operating system in tests and in a service of Windows.
	Signals <-chan os.Signal
	// SyslogPaths replaces journal.SyslogPaths in tests.
	SyslogPaths []string
	// ShortWaits replaces startTimeout, repeatWindow, printTimeout and flushTimeout in tests, which
	// a busy machine can delay for longer.
	ShortWaits time.Duration

	onReady func() // if not nil, it is called when the agent has started
}

// Run runs an agent until it leaves or is stopped. When ctx ends, it stops without leaving. Errors
// of Stdout are ignored: an agent continues if nothing reads its output.
func (c Command) Run(ctx context.Context) int {
	status, isService := c.runAsService(ctx)
	if isService {
		return status
	}
	return c.run(ctx)
}

func (c Command) run(ctx context.Context) int {
	a, err := c.process()
	a.out.json = config.Config{}.Merge(a.source.env.Values, a.source.flags).LogFormat == "json"
	if err != nil {
		return a.fail(err)
	}
	return a.run(ctx)
}

// process returns an agent that is not running yet. It is valid even if a flag or an environment
// variable has an invalid value.
func (c Command) process() (*agentProcess, error) {
	flags, err := config.FromFlags(c.Flag)
	a := &agentProcess{command: c, out: c.newConsole()}
	a.out.hidden = &a.source.hidden
	a.source.paths, a.source.unread, a.source.flags = c.ConfigPaths, c.UnreadPaths, flags
	a.source.ignored = slices.Concat(c.Ignored, config.FlagWarnings(c.Flag))
	return a, errors.Join(err, a.source.readEnv(c.Getenv, c.Environ))
}
