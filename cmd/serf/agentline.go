package main

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"serf/cmd/internal/daemon/config"
)

// agentLine is what the flag parser has ignored in the arguments of "serf agent". HashiCorp Serf
// starts all the same. Any argument may be a secret, so warnings quote only the names of flags and
// of files.
type agentLine struct {
	warnings []string // each in the form "problem; remedy"
	// These flags apply wherever they stand, because a check must never start an agent.
	validate, printConfig bool
	// lost names the skipped flags that protect the agent. They count as given, but empty.
	lost []string
	// unread are the ignored arguments and values of flags that may name a configuration.
	unread []string

	flags []cli.Flag
}

// examineAgentLine reads args in the same way as the parser of flags, which has accepted them.
func examineAgentLine(flags []cli.Flag, args []string) agentLine {
	l := agentLine{flags: flags}
	values := make(map[string]string)
	lastBool := "" // the previous argument, if it is a boolean flag without a value
	for len(args) > 0 {
		f, name, value, hasValue := l.cutFlag(args[0])
		if f == nil {
			l.ignoreRest(args, lastBool)
			break
		}
		_, isBool := f.(*cli.BoolFlag)
		args, lastBool = args[1:], ""
		switch {
		case hasValue:
			// The value follows "=" in the same argument.
		case isBool:
			value, lastBool = "true", name
		case len(args) > 0:
			value, args = args[0], args[1:]
			if next := l.noteSkipped(value); next != "" {
				l.warn("ignoring the flag %s because it was taken as the value of -%s; give -%[2]s a value, or check for an empty variable", next, name)
			}
		}
		if last, ok := values[name]; ok && last != value && !repeatable(f) {
			l.warn("-%s is repeated, so its earlier value is ignored; pass it once", name)
		}
		values[name] = value
	}
	if values["validate"] == "true" && values["print-config"] == "true" {
		l.warn("ignoring -print-config because of -validate; pass one of them")
	}
	return l
}

func (l *agentLine) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(l.warnings, text) {
		l.warnings = append(l.warnings, text)
	}
}

// cutFlag splits an argument of the form -name or -name=value. f is nil if it is not a flag of the
// agent.
func (l *agentLine) cutFlag(arg string) (f cli.Flag, name, value string, hasValue bool) {
	rest, dashed := strings.CutPrefix(arg, "-")
	name, value, hasValue = strings.Cut(strings.TrimPrefix(rest, "-"), "=")
	if dashed {
		f = flagNamed(l.flags, name)
	}
	return f, name, value, hasValue
}

// noteSkipped is called for an argument that the parser has not read as a flag. If it is one,
// noteSkipped returns its name with a dash, and otherwise "".
func (l *agentLine) noteSkipped(arg string) string {
	f, name, value, _ := l.cutFlag(typedDashes.Replace(arg))
	if f == nil {
		return ""
	}
	if slices.ContainsFunc(config.Flags(), func(f config.Flag) bool { return f.Protects && f.Name == name }) {
		l.lost = append(l.lost, name)
	}
	if (name == "config-file" || name == "config-dir") && value != "" {
		l.unread = append(l.unread, value)
	}
	on, err := strconv.ParseBool(value)
	if on || err != nil {
		l.validate = l.validate || name == "validate"
		l.printConfig = l.printConfig || name == "print-config"
	}
	return "-" + name
}

// typedDashes replaces the dashes that word processors and web pages make of hyphens.
var typedDashes = strings.NewReplacer("–", "-", "—", "-", "−", "-")

// ignoreRest warns about the arguments after the last flag.
func (l *agentLine) ignoreRest(rest []string, lastBool string) {
	first := rest[0]
	if first == "--" && len(rest) == 1 {
		return
	}
	var skipped []string
	for _, arg := range rest {
		switch name := l.noteSkipped(arg); {
		case name == "":
			l.unread = append(l.unread, arg)
		case !slices.Contains(skipped, name):
			skipped = append(skipped, name)
		}
	}
	what, remedy := "an argument that is not a flag", "remove it, or quote the value if it contains spaces"
	_, boolErr := strconv.ParseBool(first)
	info, statErr := os.Stat(first)
	switch {
	case boolErr == nil && lastBool != "":
		what, remedy = fmt.Sprintf("the argument %q", first), fmt.Sprintf("write -%s=%s", lastBool, first)
	case statErr == nil && info.IsDir():
		what, remedy = fmt.Sprintf("the argument %q", first), "pass a directory with -config-dir"
	case statErr == nil || strings.HasSuffix(first, ".json"):
		what, remedy = fmt.Sprintf("the argument %q", first), "pass a configuration file with -config-file"
	case strings.TrimSpace(first) == "":
		what, remedy = "an empty argument", "check for an empty variable or a space after a backslash"
	case first == "--":
		what, remedy = `the argument "--"`, "remove it"
	case l.noteSkipped(first) != "":
		what, remedy = "an argument that begins with a typographic dash", "retype it with a hyphen"
	case isAddress(first):
		what, remedy = fmt.Sprintf("the argument %q", first), "give each address its own flag, such as -join"
	}
	if len(rest) > 1 {
		what += " and everything after it"
	}
	if len(skipped) > 0 {
		what += " (" + strings.Join(skipped, ", ") + ")"
	}
	l.warn("ignoring %s; %s", what, remedy)
}

// isAddress reports whether text is an IP address with or without a port.
func isAddress(text string) bool {
	_, hostErr := netip.ParseAddr(text)
	_, portErr := netip.ParseAddrPort(text)
	return hostErr == nil || portErr == nil
}
