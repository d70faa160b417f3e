package agentcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"serf/agent/doctor"
	"serf/agent/httpapi"
	"serf/agent/journal"
)

const (
	// renderReportsMax and renderTextBytesMax limit what clients can make the agent remember.
	renderReportsMax   = 256
	renderTextBytesMax = 4096
	// renderSilenceMax is how long a connected "serf render" may send no report. It sends one each
	// second, unless its process is frozen.
	renderSilenceMax = 30 * time.Second
)

// renderedFiles has the latest report of each "serf render" that uses this agent. The zero value is
// ready for use, and the methods are safe for concurrent use.
type renderedFiles struct {
	mu      sync.Mutex
	reports []*renderReport
}

// renderReport is what one connection has reported about one file. Commands in different containers
// can have the same path, and a working one must not hide the problem of another.
type renderReport struct {
	closed        <-chan struct{} // identifies the connection
	file, problem string
	at, staleAt   time.Time
}

// isGone reports whether the command has exited or is frozen.
func (r *renderReport) isGone(now time.Time) bool {
	select {
	case <-r.closed:
		return true
	default:
		return now.Sub(r.at) > renderSilenceMax
	}
}

// report implements rpc.ServerConfig.ReportRender.
func (f *renderedFiles) report(connection context.Context, file, problem string) error {
	if file == "" || len(file) > renderTextBytesMax {
		return fmt.Errorf("invalid file: want a path of 1 to %d bytes", renderTextBytesMax)
	}
	now := time.Now()
	next := &renderReport{
		closed: connection.Done(), file: strings.ToValidUTF8(file, "\ufffd"), at: now, staleAt: now,
		problem: strings.Clone(problem[:min(len(problem), renderTextBytesMax)]),
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reports = slices.DeleteFunc(f.reports, func(r *renderReport) bool {
		isReplaced := r.file == next.file && (r.closed == next.closed || r.isGone(now))
		if isReplaced && r.problem != "" {
			next.staleAt = r.staleAt
		}
		return isReplaced
	})
	if len(f.reports) == renderReportsMax {
		oldest := slices.IndexFunc(f.reports, func(r *renderReport) bool { return r.isGone(now) })
		if oldest < 0 {
			return fmt.Errorf("too many rendered files (limit %d)", renderReportsMax)
		}
		f.reports = slices.Delete(f.reports, oldest, oldest+1)
	}
	f.reports = append(f.reports, next)
	return nil
}

// forgetGone removes the files whose commands have gone. The agent cannot tell a list that was
// retired from one whose command was stopped by mistake, so the operator asks for this by a reload.
func (f *renderedFiles) forgetGone(log *journal.Journal) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reports = slices.DeleteFunc(f.reports, func(r *renderReport) bool {
		isGone := r.isGone(time.Now())
		if isGone {
			log.Printf(journal.Info, "agent", "no longer watching a file that serf render does not keep: %s",
				journal.QuoteUnprintable(r.file))
		}
		return isGone
	})
}

// findings returns the worst finding for each file.
func (f *renderedFiles) findings() map[string]doctor.Check {
	f.mu.Lock()
	defer f.mu.Unlock()
	byFile := make(map[string]doctor.Check, len(f.reports))
	for _, r := range f.reports {
		if byFile[r.file].Result != doctor.Warn {
			byFile[r.file] = r.finding(time.Now())
		}
	}
	return byFile
}

func (r *renderReport) finding(now time.Time) doctor.Check {
	const seeManual = "see the manual: troubleshooting.md#a-list-of-servers-no-longer-changes"
	c, file := doctor.Check{ID: "render", Result: doctor.Warn}, journal.QuoteUnprintable(r.file)
	switch {
	case r.isGone(now):
		c.Text = fmt.Sprintf("%s is no longer kept current: its serf render has exited or is frozen, and last reported %v ago",
			file, now.Sub(r.at).Round(time.Second))
		c.Remedy = seeManual
	case r.problem != "":
		c.Text = fmt.Sprintf("%s has been stale for %v: %s", file, now.Sub(r.staleAt).Round(time.Second), journal.QuoteUnprintable(r.problem))
		c.Remedy = seeManual
	default:
		c.Result, c.Text = doctor.OK, "serf render keeps "+file+" current"
	}
	return c
}

// checks returns the findings for serf doctor, sorted by file.
func (f *renderedFiles) checks() (checks []doctor.Check) {
	byFile := f.findings()
	for _, file := range slices.Sorted(maps.Keys(byFile)) {
		checks = append(checks, byFile[file])
	}
	return checks
}

func (f *renderedFiles) collectMetrics(e *httpapi.Exposition) {
	e.Gauge("serf_render_current", "Whether serf render keeps this file current. 0 if the file is stale or the command has gone.")
	byFile := f.findings()
	for _, file := range slices.Sorted(maps.Keys(byFile)) {
		current := 0.0
		if byFile[file].Result == doctor.OK {
			current = 1
		}
		e.Sample(current, "file", file)
	}
}
