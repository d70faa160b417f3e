package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"serf/cmd/internal/tty"
	"serf/sim/experiment"
)

// progressInterval is the minimum interval between updates of the progress line.
const progressInterval = 200 * time.Millisecond

// barWidth is the width of the progress bar in characters.
const barWidth = 24

// columnsDefault is the assumed width of a terminal that does not report its own.
const columnsDefault = 80

// progress shows the progress and the remaining time of a run on one line of a terminal. It writes
// nothing to other outputs, or while the program runs in the background.
type progress struct {
	w        io.Writer
	terminal bool
	began    time.Time
	shown    time.Time // time of the last update
	dirty    bool      // the line is visible
}

func newProgress(w io.Writer) *progress {
	return &progress{w: w, terminal: isTerminal(w), began: time.Now()}
}

// show updates the line, at most once per progressInterval.
func (p *progress) show(now experiment.Progress) {
	if !p.terminal {
		return
	}
	t := time.Now()
	if t.Sub(p.shown) < progressInterval {
		return
	}
	p.shown, p.dirty = t, !tty.InBackground(p.w)
	if !p.dirty {
		return
	}
	// Only the last row of a wrapped line could be erased, so each update would leave a row behind.
	// Some terminals wrap as soon as the last column is filled.
	fmt.Fprintf(p.w, "\r\x1b[K%.*s", p.columns()-1, progressLine(now, t.Sub(p.began)))
}

// columns returns the current width of the terminal.
func (p *progress) columns() int {
	if f, ok := p.w.(*os.File); ok {
		return cmp.Or(terminalColumns(f), columnsDefault)
	}
	return columnsDefault
}

// clear removes the line.
func (p *progress) clear() {
	if p.dirty && !tty.InBackground(p.w) {
		fmt.Fprint(p.w, "\r\x1b[K")
	}
	p.dirty = false
}

// progressLine formats the line for a run that has taken some time so far.
func progressLine(now experiment.Progress, took time.Duration) string {
	if now.Done <= 0 {
		return now.What
	}
	filled := int(now.Done * barWidth)
	line := fmt.Sprintf("[%s%s] %3.0f %%", strings.Repeat("=", filled), strings.Repeat(" ", barWidth-filled), 100*now.Done)
	if took >= time.Second {
		left := time.Duration(float64(took) * (1 - now.Done) / now.Done)
		line += fmt.Sprintf(", about %v left", left.Round(time.Second))
	}
	return line + "  " + now.What
}

// isTerminal reports whether w is a terminal that supports escape sequences.
func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok || os.Getenv("TERM") == "dumb" {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
