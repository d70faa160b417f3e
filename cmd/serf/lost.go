package main

import (
	"strings"

	"github.com/urfave/cli/v2"

	"serf/agent/rpc"
)

// This file is about lost members: those that were down when the agent restarted. The member list
// lacks them, and the agent's snapshot has only their names.

// lostIn returns the names of the lost members in the stats of an agent.
func lostIn(stats map[string]map[string]string) []string {
	if lost := stats["serf"]["lost_names"]; lost != "" {
		return strings.Split(lost, ", ")
	}
	return nil
}

// lostNames asks the agent for its lost members. After an error it returns none, because the
// command works without them.
func lostNames(c *cli.Context, client *rpc.Client) []string {
	stats, _ := client.Stats(c.Context)
	return lostIn(stats)
}

// hintAboutLost names the lost members for a command that selects by tags, and so may not concern
// them. It returns the hint, or "" if no member is lost.
func (p *program) hintAboutLost(c *cli.Context, client *rpc.Client) (hint string) {
	if lost := lostNames(c, client); len(lost) > 0 {
		hint = "the agent has not reached these members since it started, so their tags are unknown: " + joinNames(lost) +
			"; if a member is gone for good, run serf force-leave NAME"
	}
	p.hint(hint)
	return hint
}
