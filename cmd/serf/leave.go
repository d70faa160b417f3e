package main

import (
	"regexp"

	"github.com/urfave/cli/v2"

	"serf/agent/rpc"
)

func (p *program) leaveCommand() *cli.Command {
	return &cli.Command{
		Name:        "leave",
		Usage:       "Leave the cluster gracefully and stop the agent",
		UsageText:   "serf leave",
		Description: "Make a running agent leave the cluster gracefully and exit.\n\nExample: serf leave",
		Flags:       clientFlags(formatFlag()),
		Action:      p.leave,
	}
}

func (p *program) leave(c *cli.Context) error {
	client, err := p.open(c)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := p.checkLeaveArgument(c, client); err != nil {
		return err
	}
	p.warnOfEach(unusedArguments(c))
	if err := client.Leave(c.Context); err != nil {
		return failure("Error leaving: %v", err)
	}
	return p.show(c, "Graceful leave complete", map[string]any{"left": true})
}

// checkLeaveArgument returns an error if the first argument is the name of another member, which
// the user probably wants to remove. All other arguments are ignored, like in HashiCorp Serf.
func (p *program) checkLeaveArgument(c *cli.Context, client *rpc.Client) error {
	name := c.Args().First()
	if name == "" {
		return nil
	}
	members, err := client.MembersFiltered(c.Context, nil, "", regexp.QuoteMeta(name))
	if err != nil || len(members) == 0 {
		return nil
	}
	if stats, err := client.Stats(c.Context); err != nil || stats["agent"]["name"] == name {
		return nil
	}
	p.hint("to remove a failed member, run serf force-leave NAME")
	return failure("Error leaving: this command stops the agent at %s, not %s", p.addr, printable(name))
}
