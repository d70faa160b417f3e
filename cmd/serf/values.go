package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"serf/agent/rpc"
	"serf/cmd/internal/daemon/values"
	"serf/cmd/internal/display"
)

const (
	// exitUnconfirmed is the status of a change that may be in effect, but could still be lost.
	exitUnconfirmed = 2
	// valueMembersMax is the number of members that a line about a change names.
	valueMembersMax = 20
)

func (p *program) valuesCommand() *cli.Command {
	return &cli.Command{
		Name:      "values",
		Usage:     "Change or read the values that all members share",
		UsageText: "serf values [options]",
		Description: "A value is a line of text that reaches every member, including members that are down or " +
			"join later. Without options, the command lists the values. The exit status is 1 if " +
			"nothing was changed, and 2 if the change may be in effect but could still be lost.\n\n" +
			"Example: serf values -set maintenance=on",
		Flags: clientFlags(
			filterFlag("set", "<name>=<value>", "Value to set."),
			filterFlag("delete", "<name>", "Value to delete."),
			filterFlag("get", "<name>", "Print one value, or an empty line if it is not set."),
			formatFlag(),
		),
		Action: p.valuesAction,
	}
}

// valuesAction prints the errors of -get to standard error. A script with
// "primary=$(serf values -get primary)" would otherwise take an error for the value.
func (p *program) valuesAction(c *cli.Context) error {
	err := p.values(c)
	if e, ok := errors.AsType[exit](err); ok && c.IsSet("get") && c.String("format") != "json" {
		fmt.Fprintln(p.stderr, p.hidden.Hide(e.text))
		return exit{status: e.status, cause: e.cause}
	}
	return err
}

func (p *program) values(c *cli.Context) error {
	given := c.Count("set") + c.Count("delete") + c.Count("get")
	name, text := c.String("delete")+c.String("get"), ""
	if c.IsSet("set") {
		name, text, _ = strings.Cut(c.String("set"), "=")
	}
	switch err := values.CheckName(name); {
	case c.Args().Present(): // probably a forgotten -set, or a value without quotes
		return usageFailure("This command takes only options, as in -set 'motd=back at noon'.")
	case given > 1: // the status 0 would hide that only one has had an effect
		return usageFailure("Specify only one -set, -delete or -get.")
	case c.IsSet("set") && text == "": // probably an unset variable
		return usageFailure("-set requires NAME=VALUE. To remove a value, use -delete.")
	case given == 1 && err != nil:
		return failure("Error: %v", err)
	}
	client, err := p.open(c)
	if err != nil {
		return err
	}
	defer client.Close()
	if c.IsSet("set") || c.IsSet("delete") {
		return p.setValue(c, client, name, text)
	}
	all, err := client.Values(c.Context, name)
	if err != nil {
		return failure("Error reading values: %v", err)
	}
	if c.IsSet("get") {
		return p.show(c, all[name].Value, all[name])
	}
	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		rows = append(rows, []string{printable(name), printable(all[name].Value), printable(all[name].By)})
	}
	if len(rows) == 0 && c.String("format") == "text" {
		p.hint("set the first value with -set NAME=VALUE")
		return nil
	}
	return p.show(c, columns(rows), map[string]any{"values": all})
}

func (p *program) setValue(c *cli.Context, client *rpc.Client, name, text string) error {
	if text == "" {
		// The deletion is still made, because a host that is cut off may have the value.
		if all, err := client.Values(c.Context, name); err == nil && all[name].Value == "" {
			fmt.Fprintf(p.stderr, "warning: %s is not set; run serf values to list all values\n", name)
		}
	}
	r, err := client.SetValue(c.Context, name, text)
	if _, isRefused := errors.AsType[*rpc.RemoteError](err); isRefused {
		return failure("Error changing the value: %v", err)
	}
	if err != nil {
		p.hint("check the value with serf values -get " + name + ", or retry the change")
		return exit{status: exitUnconfirmed, text: fmt.Sprintf("The change may or may not be in effect: %v", err)}
	}
	report := fmt.Sprintf("Members that have the change: %d", r.Members) +
		memberLine("Members that will get it when they return", r.Unreached) +
		memberLine("Members that do not support values", r.Unsupported)
	if r.Replaced {
		report += "\nA concurrent change has already replaced it."
	}
	if !r.Confirmed {
		report += fmt.Sprintf("\nThe change could still be lost. Members that have saved it: %d", r.Saved)
		p.hint("run serf doctor on each host; agents need snapshot_path and a working disk to save values")
	}
	// The status 1 for an output that cannot be written would say that nothing has changed.
	if err := p.show(c, report, r); err != nil || !r.Confirmed {
		return exit{status: exitUnconfirmed}
	}
	return nil
}

// memberLine returns a further line with the names, or "" if there are none.
func memberLine(label string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	var shown []string
	for _, name := range names {
		shown = append(shown, printable(name))
	}
	return "\n" + label + ": " + display.First(shown, valueMembersMax, ", ")
}
