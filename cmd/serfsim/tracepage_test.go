//go:build real

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"serf/sim/testutil"
)

func TestTracePageShowsWhatHasHappened(t *testing.T) {
	testutil.NeedPrograms(t, "chromium")
	options := slices.Clone(chromedp.DefaultExecAllocatorOptions[:])
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	browser, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	defer cancel()
	browser, cancel = chromedp.NewContext(browser)
	defer cancel()
	// Each fault is selected in the list. The row of its member and the summary must then show it.
	const selectFaults = `[...document.querySelectorAll("#faults li")].map((e) => {
		e.click();
		return [...document.querySelectorAll(".truth i")].map((i) => i.title.split(",")[0]) + ": " + document.querySelector("#summary").textContent;
	}).join("\n")`
	for _, tt := range []struct {
		faults, scenario, script string
		want                     []string
	}{
		{"freeze at=5s for=12s", "faults", selectFaults, []string{"running,hit by freeze,running: At 5.000 s", "has the fault freeze for 12s."}},
		{"deaf at=5s for=20s", "faults", selectFaults, []string{"running,hit by deaf,running: At 5.000 s", "has the fault deaf for 20s."}},
		{"partition at=5s for=20s hosts=2", "faults", selectFaults, []string{"running,hit by partition,running", "has the fault partition for 20s."}},
		{"", "partition", selectFaults, []string{"hit by partition,running", "has the fault partition."}},
		{"crash at=5s for=10s", "faults", selectFaults, []string{"running,down,running", " is down."}},
		{"leave at=5s for=10s", "faults", selectFaults, []string{"running,leaving,down", " is leaving."}},
		{"", "idle", `document.querySelector("#scale").textContent + document.querySelector("#summary").textContent`,
			[]string{"0.00 s7.50 s15.00 s22.50 s30.00 s", "4 show it as alive"}},
	} {
		path := filepath.Join(t.TempDir(), "trace.html")
		if status, _, errs := call(t, t.Context(), "run", "-nodes=5", "-for=30s", "-faults="+tt.faults, "-trace", path, tt.scenario); status != 0 {
			t.Fatalf("status %d: %s", status, errs)
		}
		testutil.Require(t, chromedp.Do(browser, chromedp.Navigate("file://"+path)))
		got, err := chromedp.Run(browser, chromedp.Evaluate[string](tt.script))
		testutil.Require(t, err)
		for _, want := range tt.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s %s: got %q, want %q in it", tt.scenario, tt.faults, got, want)
			}
		}
	}
}
