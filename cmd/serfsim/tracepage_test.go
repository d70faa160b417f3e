//go:build real

package main

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"serf/sim/testutil"
)

// newBrowser returns a tab of headless Chromium.
func newBrowser(t *testing.T) context.Context {
	testutil.NeedPrograms(t, "chromium")
	options := append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]), chromedp.Flag("disable-quic", true))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	browser, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(cancel)
	browser, cancel = chromedp.NewContext(browser)
	t.Cleanup(cancel)
	return browser
}

func TestTraceOfAThousandMembersLeadsToAReport(t *testing.T) {
	browser, path := newBrowser(t), filepath.Join(t.TempDir(), "large.html")
	status, text, errs := call(t, t.Context(), "run", "-nodes=1000", "-for=5m", "-faults=crash at=1m for=2m", "-trace", path, "faults")
	if status != 0 || !strings.Contains(text, "stopped members that were reported as failed") {
		t.Fatalf("status %d: %s%s", status, text, errs)
	}
	testutil.Require(t, chromedp.Do(browser, chromedp.Navigate("file://"+path)))
	got, err := chromedp.Run(browser, chromedp.Evaluate[string](`{
		const text = (selector) => document.querySelector(selector).innerText + "\n";
		document.querySelector("#faults li").click();
		const atCrash = text("#summary");
		document.querySelector("#list .state-failed").click();
		atCrash + text("#summary") + text("#omitted") + text("#listNote") + document.querySelector("#member").selectedOptions[0].text;
	}`))
	testutil.Require(t, err)
	want := regexp.MustCompile(`(?s) is down\. Of the other members, 999 show it as alive\..* 1 shows it as failed` +
		`.*It leaves out \d+ of the 1000 members.* None of those stopped.* member's (\d+) changes.* · (\d+) changes`)
	if match := want.FindStringSubmatch(got); match == nil || match[1] != match[2] {
		t.Errorf("got %q, want %q with equal numbers", got, want)
	}
}

func TestTracePageShowsWhatHasHappened(t *testing.T) {
	browser := newBrowser(t)
	// Each fault is selected in the list. The row of its member and the summary must then show it.
	const selectFaults = `[...document.querySelectorAll("#faults li")].map((e) => {
		e.click();
		return [...document.querySelectorAll(".truth i")].map((i) => i.title.split(",")[0]) + ": " + document.querySelector("#summary").textContent;
	}).join("\n")`
	const faultList = `document.querySelector("#injected").innerText`
	const useKeyboard = `{
		const press = (key) => document.activeElement.dispatchEvent(new KeyboardEvent("keydown", {key, bubbles: true}));
		document.querySelector("#list li[tabindex='0']").focus();
		press("ArrowDown");
		press("Enter");
		const second = document.querySelector("#list").children[1];
		String(document.activeElement === second && second.textContent.startsWith(document.querySelector("#clock").textContent));
	}`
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
		{"crash at=5s for=10s", "faults", faultList, []string{"5.000 s to 15.000 s"}},
		{"link at=5s for=10s zone=1 to-zone=2", "-zones=2 faults", faultList, []string{"to hosts [n0000"}},
		{"", "power-off", faultList, []string{" crash n0000"}},
		{"freeze at=5s for=12s", "faults", useKeyboard, []string{"true"}},
		{"", "idle", `document.querySelector("#scale").textContent + document.querySelector("#summary").textContent`,
			[]string{"0.00 s7.50 s15.00 s22.50 s30.00 s", "4 show it as alive"}},
	} {
		path := filepath.Join(t.TempDir(), "trace.html")
		args := append([]string{"run", "-nodes=5", "-for=30s", "-faults=" + tt.faults, "-trace", path}, strings.Fields(tt.scenario)...)
		if status, _, errs := call(t, t.Context(), args...); status != 0 {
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

	path := filepath.Join(t.TempDir(), "long.html")
	if status, _, errs := call(t, t.Context(), "run", "-nodes=300", "-for=30s", "-faults=crash for=1m", "-trace", path, "faults"); status != 0 {
		t.Fatalf("status %d: %s", status, errs)
	}
	testutil.Require(t, chromedp.Do(browser, chromedp.Navigate("file://"+path)))
	got, err := chromedp.Run(browser, chromedp.Evaluate[string](
		`document.querySelectorAll("#list .state-failed").length + " failures. " + document.querySelector("#listNote").textContent`))
	testutil.Require(t, err)
	if !strings.HasPrefix(got, "299 failures.") || !strings.Contains(got, "These are 500 of the ") {
		t.Errorf("a list that is too long: got %q, want all 299 failures and a note", got)
	}
}
