package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"serf/agent/rpc"
	"serf/agent/shared/file"
	"serf/agent/shared/values"
	"serf/cmd/internal/display"
	"serf/membership/valuetable"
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
			listFlag("set", "<name>=<value>", "Value to set. Can be repeated; all names change together."),
			listFlag("delete", "<name>", "Value to delete. Can be repeated."),
			listFlag("undo", "<name>", "Give a name its previous value. Can be repeated."),
			filterFlag("import", "<path>", "Set the values in a file that -format=json has printed, or that an agent has saved."),
			filterFlag("get", "<name>", "Print one value, or an empty line if it is not set."),
			boolFlag("history", "List the latest change of each name, with its time, user and previous value."),
			boolFlag("strict", "Ask other members before reading, and fail if that is not possible."),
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

// valueChanges returns the texts of -import, -set and -delete by name. Those of -undo are empty.
func valueChanges(c *cli.Context) (map[string]string, error) {
	changes := map[string]string{}
	if path := c.String("import"); c.IsSet("import") {
		var exported struct {
			Values map[string]rpc.Value
			Table  valuetable.Table
		}
		content, err := file.Read(path, valuetable.BytesMax)
		if err == nil {
			err = file.UnmarshalText(content, &exported)
		}
		if exported.Values == nil {
			exported.Values = exported.Table.Values()
		}
		if err == nil && len(exported.Values) == 0 { // as after a backup that has failed
			err = errors.New("it has no values")
		}
		for name, v := range exported.Values {
			if changes[name] = v.Value; v.Value == "" {
				err = fmt.Errorf("%q has no value", name)
			}
		}
		if err != nil {
			return nil, failure("Error importing %q: %v", path, err)
		}
	}
	for _, flag := range []string{"set", "delete", "undo"} {
		for _, name := range texts(c, flag) {
			text := ""
			if flag == "set" {
				name, text, _ = strings.Cut(name, "=")
				if text = valuetable.Trim(text); text == "" { // probably an unset variable
					return nil, usageFailure("-set requires NAME=VALUE. To remove a value, use -delete.")
				}
			}
			if _, isRepeated := changes[name]; isRepeated {
				return nil, failure("Error: the name %q is given twice", name)
			}
			if err := values.CheckName(name); err != nil {
				return nil, failure("Error: %v", err)
			}
			changes[name] = text
		}
	}
	return changes, nil
}

func (p *program) values(c *cli.Context) error {
	if c.Args().Present() { // probably a forgotten -set, or a value without quotes
		return usageFailure("This command takes only options, as in -set 'motd=back at noon'.")
	}
	changes, err := valueChanges(c)
	name, isDetailed := c.String("get"), c.Bool("history") || c.Bool("strict")
	switch invalid := values.CheckName(name); {
	case err != nil:
		return err
	case c.Count("import") > 1, min(len(changes), 1)+c.Count("get")+c.Count("history") > 1:
		// The status 0 would hide that only one has had an effect.
		return usageFailure("Specify only one of a change, -get and -history.")
	case c.IsSet("get") && invalid != nil:
		return failure("Error: %v", invalid)
	}
	client, err := p.open(c)
	if err != nil {
		return err
	}
	defer client.Close()
	if len(changes) > 0 {
		return p.setValues(c, client, changes)
	}
	if isDetailed {
		history, err := client.ReadValues(c.Context, rpc.ValueQuery{Strict: c.Bool("strict")})
		if err != nil {
			return failure("Error reading values: %v", err)
		}
		if c.Bool("history") {
			return p.show(c, historyText(history), map[string]any{"changes": history})
		}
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

// historyText returns a line for each change, the latest last.
func historyText(history map[string]rpc.ValueChange) string {
	var rows [][]string
	for name, h := range history {
		row := []string{"-", printable(name), fmt.Sprintf("%q", h.Value), "", printable(h.By)}
		if h.Time != 0 {
			row[0], row[3] = time.Unix(h.Time, 0).UTC().Format(time.RFC3339), fmt.Sprintf("was %q", h.Previous)
			row[4] = printable(cmp.Or(h.User, "unknown user")) + " on " + row[4]
		}
		rows = append(rows, row)
	}
	slices.SortFunc(rows, slices.Compare)
	return columns(rows)
}

func (p *program) setValues(c *cli.Context, client *rpc.Client, changes map[string]string) error {
	for _, name := range texts(c, "delete") {
		// The deletion is still made, because a host that is cut off may have the value.
		if all, err := client.Values(c.Context, name); err == nil && all[name].Value == "" {
			fmt.Fprintf(p.stderr, "warning: %s is not set; run serf values to list all values\n", name)
		}
	}
	report := ""
	if undone := texts(c, "undo"); len(undone) > 0 {
		history, err := client.ReadValues(c.Context, rpc.ValueQuery{Strict: true})
		if err != nil {
			return failure("Error reading values: %v", err)
		}
		for _, name := range undone {
			if history[name].Time == 0 {
				return failure("Error: the previous value of %s is not known", name)
			}
			changes[name] = history[name].Previous
			report += fmt.Sprintf("%s is now %q\n", name, changes[name])
		}
	}
	r, err := client.SetValues(c.Context, changes)
	if _, isRefused := errors.AsType[*rpc.RemoteError](err); isRefused {
		return failure("Error changing the value: %v", err)
	}
	if err != nil {
		p.hint("check the value with serf values -get " + slices.Min(slices.Collect(maps.Keys(changes))) + ", or retry the change")
		return exit{status: exitUnconfirmed, text: fmt.Sprintf("The change may or may not be in effect: %v", err)}
	}
	report += fmt.Sprintf("Members that have the change: %d", r.Members)
	if r.Unasked > 0 {
		report += fmt.Sprintf("\nMembers that are getting it by gossip: %d", r.Unasked)
	}
	report += memberLine("Members that will get it when they return", r.Unreached) +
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
