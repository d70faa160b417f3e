package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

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
			"reconnect to it. If the member is still alive, it rejoins automatically.\n\n" +
			"Example: serf force-leave -prune web3",
		Flags: clientFlags(
			boolFlag("prune", "Also remove the member from all member lists immediately."),
			formatFlag(),
		),
		Action: p.forceLeave,
	}
}

// forceLeave prints nothing after a success, like HashiCorp Serf, unless it prunes an alive member,
// or the agent has not joined.
func (p *program) forceLeave(c *cli.Context) error {
	if c.NArg() != 1 {
		return usageFailure("A node name must be specified to force leave.")
	}
	client, err := p.open(c)
	if err != nil {
		return err
	}
	defer client.Close()
	node, prune := c.Args().First(), c.Bool("prune")
	before, known, err := memberNamed(c, client, node)
	if err != nil {
		return failure("Error force leaving: %v", err)
	}
	missing, isLost := "", false
	if !known && p.interactive() {
		missing, isLost = missingCount(c, client), slices.Contains(lostNames(c, client), node)
	}
	// Scripts can rely on an empty standard error without -prune. The agent logs a warning too.
	wasJoining := !known && (prune || p.interactive()) && isJoining(c, client)
	if err := client.ForceLeave(c.Context, node, prune); err != nil {
		return failure("Error force leaving: %v", err)
	}
	if wasJoining {
		fmt.Fprintln(p.stderr, "warning: this agent has not joined, so the command may have reached "+
			"no other member; if others are running, repeat it on one of them")
	}
	if prune && before.Status == "alive" {
		// Scripts that shrink a cluster prune a member first and stop it afterwards.
		fmt.Fprintf(p.stderr, "warning: %q was alive, and stays a member if its agent still runs; "+
			"run serf leave on its host, or stop the agent, then run this command again\n", node)
	} else if !isLost && (missing == "" || missing == missingCount(c, client)) {
		// A member that was lost or missing is not in the list, but the command has removed it.
		p.hint(forceLeaveHint(node, before, known, prune))
	}
	if c.String("format") == "text" {
		return nil
	}
	return writeJSON(p.stdout, map[string]any{
		"node": node, "prune": prune, "known": known, "status_before": before.Status,
	})
}

// isJoining reports whether the agent is known to wait for its first join.
func isJoining(c *cli.Context, client *rpc.Client) bool {
	stats, _ := client.Stats(c.Context)
	state := stats["view"]["state"]
	return state == agent.ViewJoining.String() || state == agent.ViewRejected.String()
}

// missingCount returns the number of members that the view of the agent misses, or "" if it does
// not tell.
func missingCount(c *cli.Context, client *rpc.Client) string {
	stats, _ := client.Stats(c.Context)
	return stats["view"]["missing_members"]
}

// forceLeaveHint explains a force-leave without a lasting effect.
func forceLeaveHint(node string, before rpc.Member, known, prune bool) string {
	switch {
	case !known:
		// It may have failed before this agent joined, and "serf keys" may have named it.
		return fmt.Sprintf("unknown member %q on this agent; the command affects only members that know this name", node)
	case before.Status == "alive":
		return fmt.Sprintf("%q is alive and will rejoin; to remove it, run serf leave on its host", node)
	case before.Status == "left" && !prune:
		return fmt.Sprintf("%q has already left; use -prune to remove it from the member list", node)
	}
	return ""
}

// memberNamed returns the member called name. known is false if the agent has no such member.
func memberNamed(c *cli.Context, client *rpc.Client, name string) (m rpc.Member, known bool, err error) {
	list, err := client.MembersFiltered(c.Context, nil, "", expressionFor(name))
	if err != nil {
		return m, false, err
	}
	for _, m := range list {
		if m.Name == name {
			return m, true, nil
		}
	}
	return m, false, nil
}

// expressionFor returns a regular expression that matches name. Expressions must be valid UTF-8 and
// names need not be, so it may match a few other names, too.
func expressionFor(name string) string {
	return strings.ToValidUTF8(regexp.QuoteMeta(name), ".+")
}
