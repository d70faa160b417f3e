// Package advice decides what "serf release" and "serf run" tell their user in the end: the result,
// what the servers do next, and the way out. Facts go in, and lines come out. It reads no clock,
// file or connection, and searches no sentence: a reason is a field of release.Cause.
//
// Start with [Release.Ending]. The notes on the progress of a release are in package releasecmd.
//
// # Commands
//
// A command in a line is a [Command] with a [Purpose], and becomes text only when the line is
// printed. TestPrintedCommandsWork in package main runs one of each purpose as printed, in the
// situation that has printed it. It fails for a purpose without such a case. That test needs the
// build tag real, so "make test" does not notice a missing case. Contributing has the recipe "Add a
// printed command".
package advice

import (
	"fmt"
	"slices"
	"strings"

	"serf/agent/journal"
	"serf/cmd/internal/display"
)

// Line is a sentence or two for the user, with any commands. The zero value says nothing.
type Line struct {
	format string
	args   []any
}

// linef returns a line. A command must be one of args, with the verb %s.
func linef(format string, args ...any) Line { return Line{format, args} }

// String returns the line without a newline. Texts of other hosts cannot control a terminal.
func (l Line) String() string {
	args := slices.Clone(l.args)
	for i, arg := range args {
		if text, ok := arg.(string); ok {
			args[i] = display.Printable(text)
		}
	}
	return fmt.Sprintf(l.format, args...)
}

// Commands returns the commands in the line.
func (l Line) Commands() (commands []Command) {
	for _, arg := range l.args {
		if c, ok := arg.(Command); ok {
			commands = append(commands, c)
		}
	}
	return commands
}

// lines returns those of all that say something.
func lines(all ...Line) []Line {
	return slices.DeleteFunc(all, func(l Line) bool { return l.format == "" })
}

// namesMax limits the members that a hint or an ending names.
const namesMax = 10

func listNames(names []string) string { return display.First(names, namesMax, ", ") }

// oneOrSeveral returns the wording that fits the number of names.
func oneOrSeveral(names []string, one, several string) string {
	if len(names) == 1 {
		return one
	}
	return several
}

// Flag is a flag of a command line. Its name has no dash.
type Flag struct{ Name, Value string }

func (f Flag) String() string { return "-" + f.Name + "=" + journal.ShellWord(f.Value) }

// Command is a command line for the user to paste into a shell, or the flags to add to one.
type Command struct {
	Purpose Purpose
	words   []string // quoted
}

// serf returns the start of a command line for another host.
func serf(purpose Purpose, subcommand string) Command {
	return Command{purpose, []string{"serf", subcommand}}
}

// option adds words that need no quotes, such as a flag without a value.
func (c Command) option(words ...string) Command {
	return Command{c.Purpose, slices.Concat(c.words, words)}
}

func (c Command) flags(flags ...Flag) Command {
	words := make([]string, len(flags))
	for i, f := range flags {
		words[i] = f.String()
	}
	return c.option(words...)
}

// argument adds the last arguments, which must not be taken for flags.
func (c Command) argument(texts ...string) Command {
	if slices.ContainsFunc(texts, func(text string) bool { return strings.HasPrefix(text, "-") }) {
		c = c.option("--")
	}
	for _, text := range texts {
		c = c.option(journal.ShellWord(text))
	}
	return c
}

func (c Command) String() string { return strings.Join(c.words, " ") }

// nodeFlags returns the flags that select the members.
func nodeFlags(names []string) (flags []Flag) {
	for _, name := range names {
		flags = append(flags, Flag{"node", name})
	}
	return flags
}
