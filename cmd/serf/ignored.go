package main

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"serf/cmd/internal/display"
)

// This file finds the parts of a command line that have no effect. The command runs all the same,
// as with HashiCorp Serf. Any argument or value may be a secret, so warnings quote only the names
// of flags and the keys of tags.

// warnOfIgnored reports what the command ignores in args. A user at a terminal gets the warnings
// before the command starts, because it may run for long. Scripts get them only after a failure.
func (p *program) warnOfIgnored(c *cli.Context, args []string) {
	switch c.Command.Name {
	case "agent", "render":
		// These warn in their logs: see examineAgentLine and droppedFlags.
	case "leave":
		// It may reject its argument, and otherwise warns of it.
		p.warnOfEach(repeatedFlags(c, args))
	default:
		p.warnOfEach(slices.Concat(repeatedFlags(c, args), repeatedKeys(c), idleFlags(c), unusedArguments(c)))
	}
}

func (p *program) warnOfEach(warnings []string) {
	for _, text := range warnings {
		p.warn(text)
	}
}

const (
	passOnce      = "pass it once"
	useOneFilter  = "to select either value, write one expression, as in '(a|b)'"
	repeatWarning = "-%s is repeated, so its earlier value is ignored; %s"
)

// repeatedFlags returns a warning for each flag that keeps one value, and has got different ones.
func repeatedFlags(c *cli.Context, args []string) (warnings []string) {
	values := givenValues(c.Command, args)
	values["identity"] = append(values["identity"], values["i"]...)
	for _, f := range c.Command.Flags {
		name := f.Names()[0]
		_, isCounted := c.Generic(name).(*countedText) // the command rejects a repetition
		if isCounted || repeatable(f) || name == "i" || len(slices.Compact(values[name])) < 2 {
			continue
		}
		remedy := passOnce
		switch {
		case c.Command.Name == "members" && slices.Contains([]string{"name", "role", "status"}, name):
			remedy = useOneFilter
		case name == "event" || name == "columns":
			remedy = "pass it once, with commas between the values"
		}
		warnings = append(warnings, fmt.Sprintf(repeatWarning, name, remedy))
	}
	return warnings
}

// givenValues returns all values of each flag in args, which the parser has accepted.
func givenValues(command *cli.Command, args []string) map[string][]string {
	values := make(map[string][]string)
	set := flag.NewFlagSet(command.Name, flag.ContinueOnError)
	set.SetOutput(io.Discard)
	for _, f := range command.Flags {
		name, define := f.Names()[0], set.Func
		if _, isBool := f.(*cli.BoolFlag); isBool {
			define = set.BoolFunc
		}
		define(name, "", func(value string) error {
			values[name] = append(values[name], value)
			return nil
		})
	}
	_ = set.Parse(parsedOrder(command, set, args))
	return values
}

// repeatedKeys returns a warning for each tag that has got different values or expressions.
func repeatedKeys(c *cli.Context) (warnings []string) {
	name, remedy := "tag", useOneFilter
	switch c.Command.Name {
	case "members", "query", "watch":
		// These take filters. Run rejects a repeated one.
	case "doctor":
		remedy = passOnce
	case "tags":
		name, remedy = "set", passOnce
	default:
		return nil
	}
	pairs := texts(c, name)
	if role := c.String("role"); role != "" && c.Command.Name == "members" {
		pairs = append(slices.Clip(pairs), "role="+role)
	}
	values := make(map[string][]string)
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = append(values[key], value)
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if len(slices.Compact(values[key])) > 1 {
			warnings = append(warnings, fmt.Sprintf(repeatWarning, name+" "+printable(key), remedy))
		}
	}
	return warnings
}

// idleFlags returns a warning for each flag that is empty, or that another one overrides.
func idleFlags(c *cli.Context) (warnings []string) {
	overridden := func(name string, is bool, other string) {
		if is && c.IsSet(name) {
			warnings = append(warnings, fmt.Sprintf("ignoring -%s because of -%s; pass one of them", name, other))
		}
	}
	empty := func(names ...string) {
		for _, name := range names {
			if c.IsSet(name) && c.String(name) == "" {
				warnings = append(warnings, fmt.Sprintf("ignoring -%s because it has no value; check for an empty variable", name))
			}
		}
	}
	switch c.Command.Name {
	case "doctor":
		overridden("peers", c.Bool("quick"), "quick")
	case "keys":
		empty("install", "use", "remove", "rotate", "expect", "key-file")
	case "members":
		empty("name", "role", "status")
		overridden("columns", c.String("format") == "json", "format=json")
		overridden("detailed", c.IsSet("columns"), "columns")
	case "monitor":
		empty("event")
		overridden("event", c.Bool("no-events"), "no-events")
		overridden("log-level", c.Bool("no-log"), "no-log")
	case "tags":
		for _, key := range texts(c, "delete") {
			if slices.ContainsFunc(texts(c, "set"), func(pair string) bool { return strings.HasPrefix(pair, key+"=") }) {
				warnings = append(warnings, fmt.Sprintf("ignoring -delete %s because of -set; pass one of them", printable(key)))
			}
		}
	}
	return warnings
}

// unusedArguments returns a warning if the command has more arguments than it uses, and does not
// reject them.
func unusedArguments(c *cli.Context) []string {
	unused, remedy := c.Args().Slice(), "this command takes only options"
	switch c.Command.Name {
	case "members", "watch":
		remedy = "give each filter its own flag, as in -tag role=web -tag dc=east"
	case "tags":
		remedy = tagsArgumentRemedy(c)
	case "doctor":
		unused, remedy = c.Args().Tail(), "specify one member, after all options"
	case "keygen", "version":
		remedy = "this command takes only -format=json"
		unused = slices.DeleteFunc(unused, func(arg string) bool {
			return slices.Contains([]string{"format", "format=json", "format=text", "json", "text"}, strings.TrimLeft(arg, "-"))
		})
	case "info", "keys", "leave", "monitor", "reachability":
		// These use no argument.
	default:
		return nil
	}
	if len(unused) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("ignoring %s; %s", display.Count(len(unused), "argument"), remedy)}
}

// tagsArgumentRemedy returns the advice for the flag to which the first argument of tags belongs.
func tagsArgumentRemedy(c *cli.Context) string {
	switch {
	case c.Bool("list"):
		return "-list prints all tags"
	case len(texts(c, "delete")) > 0 && !strings.Contains(c.Args().First(), "="):
		return "give each tag its own flag, as in -delete role -delete dc"
	}
	return "give each tag its own flag, as in -set role=web -set dc=east"
}
