package main

import (
	"github.com/urfave/cli/v2"

	"serf/sim/experiment"
)

func (p *program) listCommand() *cli.Command {
	return &cli.Command{
		Name: "list", Usage: "list scenarios, studies and faults", UsageText: "serfsim list",
		OnUsageError: p.usage,
		Action: func(*cli.Context) error {
			var rows [][]string
			for _, s := range experiment.Scenarios() {
				rows = append(rows, []string{"run " + s.Name, s.Synopsis})
			}
			for _, s := range experiment.Studies() {
				rows = append(rows, []string{"study " + s.Name, s.Synopsis})
			}
			for _, f := range experiment.Faults() {
				rows = append(rows, []string{"run -faults " + f.Name, f.Synopsis})
			}
			experiment.WriteColumns(p.stdout, rows)
			return nil
		},
	}
}
