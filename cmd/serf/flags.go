package main

import (
	"context"
	"flag"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// textList is the value of a flag that can be repeated. Each value is kept as it is: "-tag a=1,2"
// is one tag.
type textList []string

var _ flag.Getter = (*textList)(nil)

func (l *textList) String() string { return "" }
func (l *textList) Get() any       { return []string(*l) }
func (l *textList) Set(text string) error {
	*l = append(*l, text)
	return nil
}

func boolFlag(name, usage string) cli.Flag { return &cli.BoolFlag{Name: name, Usage: usage} }

func textFlag(name, placeholder, usage string) cli.Flag {
	return &cli.StringFlag{Name: name, DefaultText: placeholder, Usage: usage}
}

// listFlag returns a flag that can be repeated. cli.StringSliceFlag is not used because it splits
// values at commas.
func listFlag(name, placeholder, usage string) cli.Flag {
	return &cli.GenericFlag{Name: name, Value: new(textList), DefaultText: placeholder, Usage: usage}
}

// flagNamed returns the flag called name, or nil.
func flagNamed(flags []cli.Flag, name string) cli.Flag {
	if i := slices.IndexFunc(flags, func(f cli.Flag) bool { return f.Names()[0] == name }); i >= 0 {
		return flags[i]
	}
	return nil
}

// repeatable reports whether f keeps all values that it is given, not only the last one.
func repeatable(f cli.Flag) bool {
	g, ok := f.(*cli.GenericFlag)
	if !ok {
		return false
	}
	_, list := g.Value.(*textList)
	return list
}

// texts returns the values of a flag that can be repeated.
func texts(c *cli.Context, name string) []string { return c.Value(name).([]string) }

// parse parses the flags of command. It replaces cli.App, whose help and errors differ from those
// of HashiCorp Serf.
func parse(ctx context.Context, command *cli.Command, args []string) (*cli.Context, error) {
	set, err := newFlagSet(command)
	if err != nil {
		return nil, err
	}
	if err := set.Parse(parsedOrder(command, set, args)); err != nil {
		return nil, usageError{redactParseError(err)}
	}
	if command.Name != "agent" {
		redactFlags(set)
	}
	if command.Name == "join" || command.Name == "rtt" {
		redactArguments(set)
	}
	c := cli.NewContext(nil, set, nil)
	c.Context, c.Command = ctx, command
	return c, nil
}

// parsedOrder returns a copy of args as the flag parser of command gets them.
func parsedOrder(command *cli.Command, set *flag.FlagSet, args []string) []string {
	switch {
	case command.SkipFlagParsing:
		return slices.Concat([]string{"--"}, args)
	case startsScripts(command.Name): // a flag after its name must never become the payload
		return flagsFirst(set, slices.Clone(args))
	}
	return slices.Clone(args)
}

func newFlagSet(command *cli.Command) (*flag.FlagSet, error) {
	set := flag.NewFlagSet(command.Name, flag.ContinueOnError)
	set.SetOutput(io.Discard)
	for _, f := range command.Flags {
		if err := f.Apply(set); err != nil {
			return nil, err
		}
	}
	return set, nil
}

// namesHandler reports whether the arguments of run contain more than flags.
func namesHandler(run *cli.Command, args []string) bool {
	set, err := newFlagSet(run)
	if err != nil {
		return false
	}
	args = flagsFirst(set, args)
	i := slices.Index(args, "--")
	return i >= 0 && i < len(args)-1
}

// flagsFirst moves the flags before "--", with their values, to the beginning.
func flagsFirst(set *flag.FlagSet, args []string) []string {
	var flags, others []string
	for len(args) > 0 && args[0] != "--" {
		arg := args[0]
		args = args[1:]
		if len(arg) < 2 || arg[0] != '-' {
			others = append(others, arg)
			continue
		}
		flags = append(flags, arg)
		if f := set.Lookup(strings.TrimLeft(arg, "-")); f == nil || isBoolFlag(f) {
			continue
		}
		if len(args) == 0 {
			return flags // the parser reports the missing value
		}
		flags, args = append(flags, args[0]), args[1:]
	}
	return slices.Concat(flags, []string{"--"}, others, args[min(1, len(args)):])
}

func isBoolFlag(f *flag.Flag) bool {
	b, ok := f.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}
