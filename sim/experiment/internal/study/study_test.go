package study

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"serf/sim/experiment/internal/harness"
	"serf/sim/experiment/internal/report"
	"serf/sim/experiment/internal/setting"

	"serf/sim/testutil"
)

// runStudy runs a small version of a study.
func runStudy(t *testing.T, s Study, setup Setup) *report.Report {
	t.Helper()
	r, err := s.Run(context.Background(), setup)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// checkExpected checks that all figures whose name contains part deviate from the expected value by
// at most the given share.
func checkExpected(t *testing.T, r *report.Report, part string, share float64) {
	t.Helper()
	found := 0
	for _, f := range r.Figures {
		if !strings.Contains(f.Name, part) || f.Source == "" {
			continue
		}
		found++
		if math.Abs(f.Value-f.Expected) > share*f.Expected {
			t.Errorf("%s: %.4g (%.4g to %.4g), want %.4g within %.0f %%", f.Name, f.Value, f.Low, f.High, f.Expected, 100*share)
		}
	}
	if found == 0 {
		t.Errorf("no figure has a name with %q", part)
	}
}

func TestSWIMStudyMatchesThePaper(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	r := runStudy(t, swimStudy, Setup{Seed: 1, Nodes: []int{8, 32}, Runs: 400})
	checkExpected(t, r, "first detection", 0.08)
	checkExpected(t, r, "packets that a member", 0.02)
	checkExpected(t, r, "until half", 0.4)
	checkExpected(t, r, "until all", 0.25)
}

func TestExpectedDetectionTime(t *testing.T) {
	if got, want := firstDetection(4096, 1), math.E/(math.E-1); math.Abs(got-want) > 0.002 {
		t.Errorf("%v periods, want %v", got, want)
	}
	if got := firstDetection(2, 1); math.Abs(got-1) > 1e-9 {
		t.Errorf("%v periods with two members, want 1", got)
	}
}

func TestSerfStudyMatchesItsModels(t *testing.T) {
	testutil.Slow(t)
	r := runStudy(t, serfStudy, Setup{Seed: 1, Nodes: []int{30}, Runs: 60})
	checkExpected(t, r, "member-failed", 0.1)
	checkExpected(t, r, "quantile", 0.15)
	if f := report.Find(r, "until half").Value; f <= 0 || f > math.Log(31)/7.5 {
		t.Errorf("half of the members have an event after %v s, want less than in the model", f)
	}
}

func TestSerfStudyWaitsForSlowReports(t *testing.T) {
	run := func(name, value string) (*report.Report, error) {
		// The timeout ends only a hang.
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		settings := setting.Settings{{Name: name, Value: value}}
		return serfStudy.Run(ctx, Setup{Seed: 1, Nodes: []int{4}, Runs: 1, Settings: settings})
	}
	r, err := run("tolerated_pause", "40s")
	testutil.Require(t, err)
	if f := report.Find(r, "first member-failed"); r.Partial != "" || !(f.Value > 40) {
		t.Errorf("first report after %v s, want more than 40; partial: %q", f.Value, r.Partial)
	}
	_, err = run("probe_interval", "0s")
	if err == nil || !strings.Contains(err.Error(), "no member reports") {
		t.Errorf("without any report: %v", err)
	}
}

func TestSerfStudyHasNoModelWithoutGossip(t *testing.T) {
	settings := setting.Settings{{Name: "gossip_nodes", Value: "0"}}
	r := runStudy(t, serfStudy, Setup{Seed: 1, Nodes: []int{4}, Runs: 1, Settings: settings})
	if f := report.Find(r, "until half"); !f.Measured() || f.Source != "" {
		t.Errorf("got %+v, want a value without an expected one", f)
	}
	testutil.Require(t, report.Write(io.Discard, "json", r))
	testutil.Require(t, report.WriteHTML(io.Discard, r))
}

func TestSWIMStudyEndsWithoutProbes(t *testing.T) {
	ctx, stop := context.WithTimeout(t.Context(), time.Minute) // ends only a hang
	defer stop()
	settings := setting.Settings{{Name: "probe_interval", Value: "0s"}}
	_, err := swimStudy.Run(ctx, Setup{Seed: 1, Nodes: []int{4}, Runs: 1, Settings: settings})
	if err == nil || !strings.Contains(err.Error(), "probe_interval") {
		t.Errorf("got %v, want an error that names the setting", err)
	}
}

func TestPeriodicGossipOfFewMembersHasNoInterval(t *testing.T) {
	bounded := make(map[string]bool)
	for _, f := range runStudy(t, serfStudy, Setup{Seed: 1, Nodes: []int{8, 9}, Runs: 9}).Figures {
		bounded[f.Key] = f.Bounded()
	}
	for suffix, want := range map[string]bool{"_8": true, "_8_periodic": false, "_9_periodic": true} {
		for _, key := range []string{"event_half", "event_p99", "event_last"} {
			if got, found := bounded[key+suffix]; !found || got != want {
				t.Errorf("%s%s: found %t, has an interval %t, want %t", key, suffix, found, got, want)
			}
		}
	}
}

func TestWorkersDoNotAffectStudies(t *testing.T) {
	one := runStudy(t, swimStudy, Setup{Seed: 5, Nodes: []int{8, 16}, Runs: 8, Workers: 1})
	three := runStudy(t, swimStudy, Setup{Seed: 5, Nodes: []int{8, 16}, Runs: 8, Workers: 3})
	if !reflect.DeepEqual(one, three) {
		t.Errorf("one worker: %+v\nthree: %+v", one, three)
	}
	if other := runStudy(t, swimStudy, Setup{Seed: 6, Nodes: []int{8, 16}, Runs: 8}); reflect.DeepEqual(one.Figures, other.Figures) {
		t.Error("another seed has the same results")
	}
}

func TestInterruptedStudyKeepsCompletedRuns(t *testing.T) {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	over := -1
	r, err := swimStudy.Run(ctx, Setup{Seed: 1, Nodes: []int{8}, Runs: 8, Workers: 1, Progress: func(now harness.Progress) {
		over++
		if over == chunks {
			stop()
		}
		if (now.Done > 0) != (over > 0) || now.Done > 1 || !strings.HasPrefix(now.What, fmt.Sprintf("%d of ", over)) {
			t.Errorf("progress %q, %v after %d runs", now.What, now.Done, over)
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(r.Partial, "after 4 of ") || len(r.Figures) != 1 || report.Find(r, "first detection").Value == 0 {
		t.Errorf("partial %q, figures %+v", r.Partial, r.Figures)
	}
}

// A study that was interrupted before its first run was complete must not report positive results.
func TestStudyWithoutRunsHasNoVerdicts(t *testing.T) {
	ctx, stop := context.WithCancel(context.Background())
	stop()
	for _, s := range All() {
		r, err := s.Run(ctx, Setup{Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(r.Partial, "after 0 of ") || len(r.Figures) > 0 {
			t.Errorf("%s: partial %q, figures %+v", s.Name, r.Partial, r.Figures)
		}
		for _, table := range r.Tables {
			if len(table.Rows) == 0 {
				t.Errorf("%s: %s: the table is empty", s.Name, table.Title)
			}
			for _, row := range table.Rows {
				if verdict := row[len(row)-1]; verdict != "not measured" {
					t.Errorf("%s: %s: %q without a run", s.Name, table.Title, verdict)
				}
			}
		}
	}
}

func TestFailedRunEndsTheStudy(t *testing.T) {
	broken := errors.New("broken")
	s := Setup{Workers: 2}
	_, err := s.do(context.Background(), []job{
		{"fine", 1, func(context.Context) error { return nil }, nil},
		{"bad", 1, func(context.Context) error { return broken }, nil},
	})
	if !errors.Is(err, broken) || !strings.Contains(err.Error(), "bad") {
		t.Errorf("got %v, want the error of the failed run", err)
	}
}

func TestMembersAgreeSoonAfterJoinStorm(t *testing.T) {
	r := runStudy(t, stormStudy, Setup{Seed: 1, Nodes: []int{200}, Runs: 1})
	if s := report.Find(r, "until 200 agree").Value; s <= 0 || s > 5 {
		t.Errorf("the members agree after %v s, want at most 5", s)
	}
	if report.Find(r, "called failed").Value > 0 {
		t.Error("members were reported as failed")
	}
}

func TestStormIsComparedWithRapidOnlyAtItsSizes(t *testing.T) {
	for nodes, want := range map[int][2]float64{100: {}, 1000: {0, 901}, 1500: {0, 1383}, 2000: {95, 1858}} {
		r := new(report.Report)
		stormFigures(r, []storm{{nodes: nodes, Done: true}})
		if got := [2]float64{report.Find(r, "agree").Expected, report.Find(r, "different sizes").Expected}; got != want {
			t.Errorf("%d members: the expected time and number of sizes are %v, want %v", nodes, got, want)
		}
	}
}

func TestUnstableNetworkFailsOnlyFaultyMembers(t *testing.T) {
	r := runStudy(t, flipflopStudy, Setup{Seed: 1, Nodes: []int{60}, Runs: 1})
	if len(r.Figures) != 8 {
		t.Fatalf("%d figures", len(r.Figures))
	}
	if f := report.Find(r, "one in trouble failed (60, nothing heard").Value; f < 0.5 {
		t.Errorf("each member reported a deaf member as failed %v times, want at least 0.5", f)
	}
	if well := report.Find(r, "a healthy one failed (60, 80 %").Value; well > 0 {
		t.Errorf("healthy members were reported as failed %v times because another one had 80 %% loss", well)
	}
}

// Programs that read results identify figures by their keys or names.
func TestFiguresOfStudiesHaveUniqueNamesAndKeys(t *testing.T) {
	testutil.Long(t)
	for _, s := range []Study{swimStudy, serfStudy, stormStudy, flipflopStudy, lifeguardStudy, hardeningStudy} {
		names, keys := make(map[string]bool), make(map[string]bool)
		for _, f := range runStudy(t, s, Setup{Seed: 1, Nodes: []int{8, 16}, Runs: 1}).Figures {
			if names[f.Name] && s.Name != "lifeguard" { // its names are older than the keys
				t.Errorf("%s has two figures %q", s.Name, f.Name)
			}
			if keys[f.Key] || f.Key == "" {
				t.Errorf("%s: figure %q has the key %q, want a unique one", s.Name, f.Name, f.Key)
			}
			names[f.Name], keys[f.Key] = true, true
		}
	}
}
