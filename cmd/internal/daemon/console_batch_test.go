package daemon

import (
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/journal"
)

// writeList records each write.
type writeList []string

func (w *writeList) Write(b []byte) (int, error) {
	*w = append(*w, string(b))
	return len(b), nil
}

// levelList is a writeList that records levels, like the event log of Windows.
type levelList struct{ writeList }

func (w *levelList) writeLevel(level journal.Level, _ string) error {
	w.writeList = append(w.writeList, level.String())
	return nil
}

func TestWaitingLogLinesShareWrites(t *testing.T) {
	var lines []journal.Line
	for _, size := range []int{10, 1500, 1500, 1500, 2 * batchBytesMax, 10} {
		lines = append(lines, journal.NewLine(time.Time{}, journal.Info, "agent", strings.Repeat("x", size)))
	}
	for _, c := range []*console{{}, {json: true}, {journald: true}} {
		var single, batched writeList
		c.w = &single
		for _, l := range lines {
			c.WriteLine(l)
		}
		c.w = &batched
		c.WriteLines(lines)
		want := writeList{single[0] + single[1] + single[2], single[3], single[4], single[5]}
		if !slices.Equal(batched, want) {
			t.Errorf("json %v, journald %v: got %.60q, want %.60q", c.json, c.journald, batched, want)
		}
	}
}

func TestWaitingLogLinesKeepTheirLevels(t *testing.T) {
	var got levelList
	c := console{w: &got}
	c.WriteLines([]journal.Line{{Level: journal.Warn}, {Level: journal.Info}})
	if want := (writeList{"WARN", "INFO"}); !slices.Equal(got.writeList, want) {
		t.Errorf("got %q, want %q", got.writeList, want)
	}
}
