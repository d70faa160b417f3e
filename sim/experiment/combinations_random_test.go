package experiment

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim"
	"serf/sim/experiment/internal/sweep"
	"serf/sim/testutil"
)

var (
	combinationSeed  = flag.Uint64("combination.seed", 1, "seed of the first random combination")
	combinationSeeds = flag.Uint64("combination.seeds", 30, "number of random combinations")
)

var planScenario = Scenario{Name: "plan", Run: Plan}

// Even the smallest form of a slow study takes seconds, so few seeds draw one.
var (
	quickStudies = []string{"serf", "storm", "flipflop"}
	slowStudies  = []string{"swim", "lifeguard", "lifeguard-reference", "hardening", "detection"}
)

// Each seed draws a run, a plan, a sweep or a study, with any options.
func TestRandomCombinationsHavePossibleFigures(t *testing.T) {
	testutil.Want(t, "studies", len(quickStudies)+len(slowStudies), len(Studies()))
	for k := range *combinationSeeds {
		seed := *combinationSeed + k
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			d := drawer{rand.New(rand.NewPCG(seed, randomStream("combination")))}
			scenario := pickOne(d, Scenarios()...)
			switch {
			case seed%200 == 0:
				checkStudy(t, d, slowStudies[seed/200%uint64(len(slowStudies))])
			case seed%1000 == 100:
				d.scaledPlan().check(t)
			case seed%10 == 0:
				checkStudy(t, d, quickStudies[seed/10%uint64(len(quickStudies))])
			case seed%10 == 1:
				checkRun(t, d, d.combination(planScenario))
			case seed%10 == 2:
				checkSweep(t, d.combination(scenario))
			default:
				checkRun(t, d, d.combination(scenario))
			}
		})
	}
}

// drawer draws the parts of a combination.
type drawer struct{ *rand.Rand }

func pickOne[T any](d drawer, values ...T) T { return values[d.IntN(len(values))] }

func (d drawer) kind() sim.FaultKind { return sim.FaultKind(d.IntN(int(sim.FaultKinds))) }

// settings returns up to three settings that are valid together, in each profile.
func (d drawer) settings() string {
	var list []string
	for range d.IntN(4) {
		list = append(list, pickOne(d,
			"probe_interval=3s", "probe_timeout=50ms", "suspicion_mult=1", "suspicion_mult=12",
			"indirect_checks=0", "disable_stream_pings=true", "restart_grace=0s",
			"tolerated_pause=20s", "gossip_interval=2s", "gossip_nodes=1", "retransmit_mult=1",
			"push_pull_interval=5s", "push_pull_interval=0s", "stream_timeout=1s",
			"reconnect_interval=5s", "reconnect_timeout=5s,reap_interval=1s",
			"tombstone_timeout=5s,reap_interval=1s", "coalesce_period=0s", "query_timeout_mult=1",
			"user_coalesce_period=5s,user_quiescent_period=2s", "event_order_wait=0s",
			"verify_departures=false", "leave_propagate_delay=10s"))
	}
	return strings.Join(list, ",")
}

// combination adds a load, settings, zones and repeated faults to the result of drawCombination.
func (d drawer) combination(s Scenario) combination {
	c := drawCombination(d.Rand, s, d.kind())
	c.options = append(c.options, "zones", "2", "set", d.settings(),
		"zone-latency", pickOne(d, "0s", "20ms"),
		"bandwidth", pickOne(d, "0", "0", "2kbit", "20kbit", "1Mbit"),
		"event-rate", pickOne(d, "0", "0", "0.2", "2"))
	if s.Name != "keys" {
		c.options = append(c.options, "for", pickOne(d, "7s", "20s", "1m"))
	}
	for i, fault := range c.faults {
		specs, _ := ParseFaults(fault) // Params.Check reports an error
		more := []string{"", "", "", " every=9s", " every=4s same", " every=5s in-turn", " zone=1"}
		if kind := specs[0].Kind; kind == sim.FaultRush || kind == sim.FaultReplace {
			more = []string{"", " zone=1"} // repetitions take long to simulate
		} else if concernsLinks(kind) {
			more = append(more, " to-zone=2", " zone=1 to-zone=2")
		}
		c.faults[i] += pickOne(d, more...)
	}
	if d.IntN(10) == 0 {
		c.faults = nil
	}
	return c
}

// scaledPlan returns a plan for more members than it simulates. It takes seconds.
func (d drawer) scaledPlan() combination {
	c := combination{scenario: planScenario, seed: 1 + d.Uint64N(100), options: []string{
		"nodes", pickOne(d, "101", "150"), "for", "7s", "set", d.settings(),
		"bandwidth", pickOne(d, "0", "1Mbit"), "event-rate", pickOne(d, "0", "0.2"),
	}}
	if d.IntN(4) > 0 {
		c.faults = []string{fmt.Sprint(d.kind(), " at=", pickOne(d, "0s", "1ms", "6s"))}
	}
	return c
}

func checkRun(t *testing.T, d drawer, c combination) {
	r := c.check(t)
	if r.Name == "faults" && len(c.faults) == 0 {
		return // another fault would replace the default one
	}
	neutral := fmt.Sprint(d.kind(), " hosts=0%")
	got, _ := c.run(t, neutral)
	wantEqualResults(t, neutral, got, r)

	// A fault whose note denies any effect can be omitted. Only the last one can be tried, because
	// the position of a fault decides which hosts it draws.
	if last := len(c.faults) - 1; r.Name == "idle" && last >= 0 {
		specs, _ := ParseFaults(c.faults[last]) // it has run
		isDenied := func(note string) bool {
			return strings.Contains(note, fmt.Sprintf("%q has no effect", specs[0].String()))
		}
		if slices.ContainsFunc(r.Notes, isDenied) {
			c.faults = c.faults[:last]
			without, _ := c.run(t)
			wantEqualResults(t, specs[0].String(), r, without)
		}
	}
}

// wantEqualResults checks that a change has left the hash and all figures as they were.
func wantEqualResults(t *testing.T, change string, got, want *Report) {
	t.Helper()
	if got.Hash != want.Hash {
		t.Errorf("%s changes the hash", change)
	}
	for _, f := range want.Figures {
		g := figureByKey(got, f.Key)
		isEqual := g.Value == f.Value && g.Low == f.Low && g.High == f.High
		if !f.Clocked && !isEqual && (f.Measured() || g.Measured()) {
			t.Errorf("%s changes %s from %v (%v to %v) to %v (%v to %v)",
				change, f.Key, f.Value, f.Low, f.High, g.Value, g.Low, g.High)
		}
	}
}

// checkSweep compares a sweep of two seeds with the two runs.
func checkSweep(t *testing.T, c combination) {
	file := map[string]string{
		"scenario": c.scenario.Name, "seeds": fmt.Sprintf("%d..%d", c.seed, c.seed+1),
		"faults": strings.Join(c.faults, ";"),
	}
	file["for"] = time.Minute.String() // as in withOptions
	for pair := range slices.Chunk(c.options, 2) {
		file[pair[0]] = pair[1]
	}
	text, _ := json.Marshal(file) // strings cannot fail
	t.Logf("%s", text)
	results := runSweep(t, string(text))
	overview, reports, err := Summarize(bytes.NewReader(results))
	if err != nil || len(reports) != 1 {
		t.Fatalf("%d reports, %v", len(reports), err)
	}
	wantPossibleValues(t, reports[0])
	wantWritable(t, overview, reports[0])

	var runs []*Report
	for _, line := range bytes.Split(bytes.TrimSpace(results), []byte("\n"))[1:] {
		var point sweep.Result
		if err := json.Unmarshal(line, &point); err != nil || point.Found == nil {
			t.Fatalf("%s: %v", line, err)
		}
		c.seed = point.Seed
		run := c.check(t)
		// A sweep stores no interval for a figure that is not an estimate.
		for i, f := range run.Figures {
			if !f.Bounded() {
				run.Figures[i].Low, run.Figures[i].High = 0, 0
			}
		}
		wantEqualResults(t, "the sweep", point.Found, run)
		runs = append(runs, run)
	}
	wantPooledFigures(t, reports[0], runs)
}

// wantPooledFigures checks that each figure of a sweep lies between those of its seeds.
func wantPooledFigures(t *testing.T, pooled *Report, runs []*Report) {
	t.Helper()
	for _, f := range pooled.Figures {
		if strings.HasSuffix(f.Key, "_p90") {
			continue // the seeds together can have enough samples, even if one alone has not
		}
		key, isTotal := strings.CutSuffix(f.Key, "_total")
		low, high, sum := math.Inf(1), math.Inf(-1), 0.0
		for _, r := range runs {
			if g := figureByKey(r, key); g.Measured() && (isTotal || g.Name == f.Name) {
				low, high, sum = min(low, g.Value), max(high, g.Value), sum+g.Value
			}
		}
		if isTotal {
			low, high = sum, sum
		}
		isBetween := f.Value >= low*(1-errorMax) && f.Value <= high*(1+errorMax)
		if !isBetween && (f.Measured() || low <= high) {
			t.Errorf("%s is %v, but its seeds give %v to %v", f.Key, f.Value, low, high)
		}
	}
}

// checkStudy runs the smallest form of a study, directly and as a sweep.
func checkStudy(t *testing.T, d drawer, name string) {
	s, _ := FindStudy(name)
	seed, nodes, set := 1+d.Uint64N(1000), SizeMin+d.IntN(3), d.settings()
	text := fmt.Sprintf(`{"study": %q, "seeds": "%d", "nodes": %d, "runs": 1, "set": %q}`,
		s.Name, seed, nodes, set)
	t.Log(text)
	settings, err := ParseSettings(set)
	if err != nil {
		t.Fatal(err)
	}
	r, err := s.Run(t.Context(), Setup{Seed: seed, Nodes: []int{nodes}, Runs: 1, Settings: settings})
	if err != nil {
		t.Fatal(err)
	}
	wantPossibleValues(t, r)
	wantWritable(t, r)
	_, swept, err := Summarize(bytes.NewReader(runSweep(t, text)))
	if err != nil {
		t.Fatal(err)
	}
	wantEqualResults(t, "the sweep", swept[0], r)
	if !reflect.DeepEqual(swept[0].Tables, r.Tables) {
		t.Errorf("the sweep changes the tables from %v to %v", r.Tables, swept[0].Tables)
	}
}

// wantWritable checks that each format shows the reports, without a value that is not a number.
func wantWritable(t *testing.T, reports ...*Report) {
	t.Helper()
	for _, format := range Formats {
		var b strings.Builder
		if err := WriteReports(&b, format, reports...); err != nil {
			t.Errorf("%s: %v", format, err)
		}
		for line := range strings.Lines(b.String()) {
			if format == "text" && (strings.Contains(line, "NaN") || strings.Contains(line, "Inf")) {
				t.Errorf("the text has the line %q", line)
			}
		}
	}
	if err := WriteHTML(io.Discard, reports...); err != nil {
		t.Errorf("html: %v", err)
	}
}
