package main

import (
	"github.com/urfave/cli/v2"

	"serf/sim/experiment"
)

func (p *program) planCommand() *cli.Command {
	return &cli.Command{
		Name: "plan", Usage: "estimate the behaviour of a cluster", UsageText: "serfsim plan [options]",
		Description: "Estimates detection and event latency, false failures, and traffic per member.\n\n" +
			"A plan combines the idle, crash and event scenarios, and applies -for and -faults to each;\n" +
			"see serfsim run -h. Partitions are measured after the faults end.\n\n" +
			"Example: serfsim plan -nodes 5000 -loss 1%\n" +
			"         serfsim plan -nodes 1000 -compare probe_interval=2s",
		Flags: paramFlags(), OnUsageError: p.usage,
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return badUsage(c, "too many arguments")
			}
			params, err := p.params(c, true, experiment.PlanFor)
			if err != nil {
				return err
			}
			return p.runAndWrite(c, params, experiment.PlanFor, experiment.Plan)
		},
	}
}
