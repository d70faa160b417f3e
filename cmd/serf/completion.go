package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

func (p *program) completionCommand() *cli.Command {
	return &cli.Command{
		Name:      "completion",
		Usage:     "Print a shell completion script",
		UsageText: "serf completion bash|zsh|fish",
		Description: "Print a completion script for bash, zsh or fish. Source it in your shell's " +
			"startup file, or save it in the shell's completion directory.\n\n" +
			"Example: source <(serf completion bash)",
		Action: func(c *cli.Context) error {
			script, ok := shells[c.Args().First()]
			if !ok || c.NArg() != 1 {
				return usageFailure("Specify one shell: bash, zsh or fish.")
			}
			fmt.Fprint(p.stdout, script(visible(p.commands())))
			return nil
		},
	}
}

// shells are the functions that generate a script.
var shells = map[string]func([]*cli.Command) string{
	"bash": bashCompletion,
	"zsh":  zshCompletion,
	"fish": fishCompletion,
}

// visible returns the commands and flags that the help shows.
func visible(commands []*cli.Command) []*cli.Command {
	var list []*cli.Command
	for _, c := range commands {
		if !c.Hidden {
			list = append(list, withoutHiddenFlags(c))
		}
	}
	return list
}

func withoutHiddenFlags(c *cli.Command) *cli.Command {
	shown := *c
	shown.Flags = slices.DeleteFunc(slices.Clone(c.Flags), func(f cli.Flag) bool {
		v, ok := f.(cli.VisibleFlag)
		return ok && !v.IsVisible()
	})
	return &shown
}

// flagValues are the possible values of flags, for all commands.
var flagValues = map[string]string{
	"encrypt-cipher": "aes-gcm xchacha20-poly1305",
	"format":         "text json",
	"handler-stdin":  "text json",
	"log-format":     "text json",
	"log-level":      "trace debug info warn err",
	"profile":        "lan wan local",
	"status":         "alive leaving left failed",
}

// argumentValues are the possible arguments of commands.
var argumentValues = map[string]string{"completion": "bash zsh fish"}

// takesMembers reports whether the arguments of c are names of members.
func takesMembers(c *cli.Command) bool { return c.Name == "force-leave" || c.Name == "rtt" }

// takesProgram reports whether the argument of c is a program.
func takesProgram(c *cli.Command) bool { return c.Name == "prune" }

// takesMember reports whether the value of a flag is the name of a member.
func takesMember(f cli.Flag) bool { return f.(cli.DocGenerationFlag).GetDefaultText() == "<node>" }

// takesPath reports whether the value of a flag is a file or directory.
func takesPath(f cli.Flag) bool {
	return strings.Contains(f.(cli.DocGenerationFlag).GetDefaultText(), "path")
}

// flagNames returns the names of the flags of c that keep selects, with their dashes and separated
// by spaces.
func flagNames(c *cli.Command, keep func(cli.Flag) bool) string {
	var names []string
	for _, f := range c.Flags {
		if keep(f) {
			names = append(names, "-"+f.Names()[0])
		}
	}
	return strings.Join(names, " ")
}

func takesValue(f cli.Flag) bool { return f.(cli.DocGenerationFlag).TakesValue() }

// firstSentence returns the part of a description that a shell shows next to a flag.
func firstSentence(text string) string {
	for _, end := range []string{". ", ": ", "; "} {
		text, _, _ = strings.Cut(text, end)
	}
	return strings.TrimSuffix(text, ".")
}
