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

// chartFile is a file of figuresFlag.
type chartFile struct{ path, content string }

// chartFiles returns each chart as REPORT-KEY.svg and REPORT-KEY.csv, or none if dir is empty.
func chartFiles(dir string, reports []*experiment.Report) (files []chartFile) {
	if dir == "" {
		return nil
	}
	for _, c := range experiment.Charts(reports...) {
		name := filepath.Join(dir, c.Report+"-"+c.FileKey())
		files = append(files,
			chartFile{name + ".svg", c.SVG(c.Origin)}, chartFile{name + ".csv", c.CSV(c.Origin)})
	}
	return files
}

func (p *program) writeFigures(files []chartFile) error {
	for _, file := range files {
		err := p.writeTo("-figures", file.path, func(w io.Writer) error {
			_, err := io.WriteString(w, file.content)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
