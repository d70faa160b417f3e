package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/urfave/cli/v2"

	"serf/sim/experiment"
)

func figuresFlag() cli.Flag {
	return &cli.StringFlag{Name: "figures", DefaultText: "none", Usage: "also write each chart as SVG and CSV to this directory"}
}

// checkFigures creates the directory of figuresFlag, so that a long run does not fail in the end.
func checkFigures(path string) error {
	if path == "" {
		return nil
	}
	if err := os.Mkdir(path, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	return checkDestination(filepath.Join(path, "chart.svg"))
}

// writeFigures writes each chart as REPORT-KEY.svg and REPORT-KEY.csv.
func (p *program) writeFigures(dir string, reports []*experiment.Report) error {
	for _, c := range experiment.Charts(reports...) {
		name := filepath.Join(dir, c.Report+"-"+c.FileKey())
		for _, file := range [][2]string{{name + ".svg", c.SVG(c.Origin)}, {name + ".csv", c.CSV(c.Origin)}} {
			err := p.writeTo("-figures", file[0], func(w io.Writer) error {
				_, err := io.WriteString(w, file[1])
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}
