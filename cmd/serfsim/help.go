package main

import (
	"io"
	"regexp"
	"strings"

	"github.com/urfave/cli/v2"

	"serf/sim/experiment"
)

func init() { cli.HelpPrinter = printHelp }

// helpEntry matches an option or a command with its description.
var helpEntry = regexp.MustCompile(`^   (\S.*?)  +(\S.*)\n$`)

// printHelp prints a help text, and wraps the descriptions of its options and commands. The library
// would misalign them.
func printHelp(w io.Writer, template string, data any) {
	var text strings.Builder
	cli.HelpPrinterCustom(&text, template, data, nil)
	var entries [][]string
	for line := range strings.Lines(text.String()) {
		if m := helpEntry.FindStringSubmatch(line); m != nil {
			entries = append(entries, []string{" ", m[1], m[2]})
			continue
		}
		experiment.WriteColumns(w, entries)
		entries = nil
		_, _ = io.WriteString(w, line) // run checks the errors of all writes together
	}
	experiment.WriteColumns(w, entries)
}
