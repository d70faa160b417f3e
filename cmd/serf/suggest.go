package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"serf/agent/shared/typo"
)

// suggestion returns a hint about name, which is not a command, or "".
func suggestion(commands []*cli.Command, name string) string {
	var names []string
	for _, c := range visible(commands) {
		names = append(names, c.Name)
	}
	if best := nearest(name, names); best != "" {
		return fmt.Sprintf("unknown command %q; did you mean serf %s?", name, best)
	}
	return ""
}

// misplacedFlag returns a hint about a flag after the arguments, or "". Arguments after "--" are
// not flags. The agent prints its own warnings, before it starts.
func misplacedFlag(c *cli.Context, args []string) string {
	if c.Command.Name == "agent" {
		return ""
	}
	for _, a := range c.Args().Slice() {
		name, _, _ := strings.Cut(strings.TrimLeft(a, "-"), "=")
		known := slices.ContainsFunc(c.Command.Flags, func(f cli.Flag) bool { return slices.Contains(f.Names(), name) })
		if strings.HasPrefix(a, "-") && known && !slices.Contains(args, "--") {
			if takesSecret(name) {
				a = "-" + name
			}
			return fmt.Sprintf("put flags before arguments: %s was treated as an argument", printable(a))
		}
	}
	return ""
}

// nearestFlag returns the flag of command that the user probably meant, or "". err is the error of
// the flag parser.
func nearestFlag(command *cli.Command, err error) string {
	name, unknown := strings.CutPrefix(err.Error(), "flag provided but not defined: -")
	if !unknown {
		return ""
	}
	if command.Name == "tags" && name == "get" { // -set is nearer, but does the opposite
		return "list"
	}
	var names []string
	for _, f := range command.Flags {
		names = append(names, f.Names()[0])
	}
	return nearest(name, names)
}

// nearest returns the word that name abbreviates or misspells, or "" if there is none.
func nearest(name string, words []string) string {
	for _, word := range words {
		if len(name) > 1 && strings.HasPrefix(word, name) {
			return word
		}
	}
	return typo.Nearest(name, words)
}
