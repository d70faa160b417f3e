package main

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/urfave/cli/v2"

	"serf/agent"
	"serf/agent/rpc"
)

func (p *program) forceLeaveCommand() *cli.Command {
	return &cli.Command{
		Name:      "force-leave",
		Usage:     "Force a failed member into the \"left\" state",
		UsageText: "serf force-leave [options] name",
		Description: "Mark a failed member as left, so that the cluster stops trying to " +
			"reconnect to it. If the member is still alive, it rejoins automatically. " +
			"With -prune, you can give several names.\n\n" +
			"Example: serf force-leave -prune web3 web4",
		Flags: clientFlags(
			boolFlag("prune", "Also remove the member from all member lists immediately."),
			formatFlag(),
		),
		Action: p.forceLeave,
	}
}

// forceLeave prints nothing after a success, like HashiCorp Serf. The exception is a warning that
// the agent has not joined, because the command may then have had no effect.
func (p *program) forceLeave(c *cli.Context) error {
	names, err := p.namesToForce(c)
	if err != nil {
		return err
	}
	client, err := p.open(c)
	if err != nil {
		return err
	}
	defer client.Close()
	before, err := membersNamed(c, client, names...)
	if err != nil {
		return failure("Error force leaving: %v", err)
	}
	isUnlisted := func(name string) bool {
		m, known := before[name]
		return !known || m.Private // all members are private before the first join
	}
	var stats map[string]map[string]string
	if slices.ContainsFunc(names, isUnlisted) {
		stats, _ = client.Stats(c.Context) // the command works without them
	}
	if err := p.forceMembers(c, client, names); err != nil {
		return err
	}
	if isJoining(stats) {
		fmt.Fprintln(p.stderr, "warning: this agent has not joined, so the command may not have reached "+
			"any other member; if other members are running, rerun it on one of them")
	}
	prune := c.Bool("prune")
	mayHaveBeenMissing := sync.OnceValue(func() bool { return wasMissing(c, client, stats) })
	for _, name := range names {
		switch m, known := before[name]; {
		case prune && m.Status == "alive":
			// Scripts that shrink a cluster prune a member first and stop it afterwards.
			p.warn(fmt.Sprintf("%q was alive and will remain a member if its agent is still running; "+
				"stop the agent within two minutes, or run this command again once it has stopped", name))
		case known:
			p.hint(forceLeaveHint(name, m, prune))
		case !mayHaveBeenMissing():
			// It may have failed before this agent joined, and "serf keys" may have named it.
			p.warn(unknownNameWarning(name, stats, "the command takes effect only on members and server lists that have this name"))
		}
	}
	if c.String("format") == "text" {
		return nil
	}
	return p.printForced(names, before, prune)
}

// namesToForce returns the arguments without repetitions.
func (p *program) namesToForce(c *cli.Context) ([]string, error) {
	names := c.Args().Slice()
	// In "-prune web3 -rpc-addr=staging:7373", the flag is not parsed. Taking it for a name would
	// remove web3 from the wrong cluster.
	looksLikeFlag := func(name string) bool { return strings.HasPrefix(name, "-") }
	mayHaveFlag := slices.ContainsFunc(names, looksLikeFlag) && !slices.Contains(p.args, "--")
	if len(names) == 0 || (len(names) > 1 && (!c.Bool("prune") || mayHaveFlag)) {
		if len(names) > 1 && !mayHaveFlag {
			p.hint("add -prune to remove several members with one command")
		}
		return nil, usageFailure("A node name must be specified to force leave.")
	}
	return slices.Compact(slices.Sorted(slices.Values(names))), nil
}

// forceMembers sends the requests. There are several names only with -prune.
func (p *program) forceMembers(c *cli.Context, client *rpc.Client, names []string) error {
	if len(names) > 1 {
		return p.pruneMembers(c, client, names, io.Discard)
	}
	if err := client.ForceLeave(c.Context, names[0], c.Bool("prune")); err != nil {
		return failure("Error force leaving: %v", err)
	}
	return nil
}

// printForced prints an object for each name, so that a script reads any number of them alike.
func (p *program) printForced(names []string, before map[string]rpc.Member, prune bool) error {
	for _, name := range names {
		m, known := before[name]
		result := map[string]any{"node": name, "prune": prune, "known": known, "status_before": m.Status}
		if err := writeJSON(p.stdout, result); err != nil {
			return err
		}
	}
	return nil
}

// isJoining reports whether the agent with these stats is known to wait for its first join.
func isJoining(stats map[string]map[string]string) bool {
	state := stats["view"]["state"]
	return state == agent.ViewJoining.String() || state == agent.ViewRejected.String()
}

// wasMissing reports whether the force-leave has removed a missing member. An isolated agent misses
// a member even after it has reaped it. before has the stats from before the force-leave.
func wasMissing(c *cli.Context, client *rpc.Client, before map[string]map[string]string) bool {
	// The stats name only the first missing members.
	missing := before["view"]["missing_members"]
	if missing == "" || missing == "0" {
		return false
	}
	after, _ := client.Stats(c.Context)
	return after["view"]["missing_members"] != missing
}

// forceLeaveHint explains a force-leave of a listed member that has no lasting effect.
func forceLeaveHint(node string, before rpc.Member, prune bool) string {
	switch {
	case before.Status == "alive":
		return fmt.Sprintf("%q is alive and will rejoin; to remove it, run serf leave on its host", node)
	case before.Status == "left" && !prune:
		return fmt.Sprintf("%q has already left; use -prune to remove it from the member list", node)
	}
	return ""
}

// memberNamed returns the member called name. known is false if the agent has no such member.
func memberNamed(c *cli.Context, client *rpc.Client, name string) (m rpc.Member, known bool, err error) {
	members, err := membersNamed(c, client, name)
	m, known = members[name]
	return m, known, err
}

// filteredNamesMax is the number of names above which the whole member list is cheaper than an
// expression with all of them.
const filteredNamesMax = 100

// membersNamed returns, by name, at least those members of the agent that have one of the names.
func membersNamed(c *cli.Context, client *rpc.Client, names ...string) (map[string]rpc.Member, error) {
	if len(names) == 0 {
		return nil, nil
	}
	selection := rpc.Selection{Private: true}
	if len(names) <= filteredNamesMax {
		expressions := make([]string, len(names))
		for i, name := range names {
			expressions[i] = expressionFor(name)
		}
		// The agent puts ^ and $ only around the whole expression.
		selection.Name = strings.Join(expressions, "$|^")
	}
	list, err := client.Known(c.Context, selection)
	members := make(map[string]rpc.Member, len(list))
	for _, m := range list {
		members[m.Name] = m
	}
	return members, err
}

// expressionFor returns a regular expression that matches name. Expressions must be valid UTF-8 and
// names need not be, so it may match a few other names, too.
func expressionFor(name string) string {
	return strings.ToValidUTF8(regexp.QuoteMeta(name), ".+")
}
