package experiment

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/membership"
	"serf/sim/experiment/internal/setting"
	"serf/sim/testutil"
)

const smallSweep = `{"scenario": "event", "seeds": "3..4", "nodes": [5, 8], "loss": ["0%", 0.05, "20%"], "for": "30s"}`

func parseSweep(t *testing.T, text string) *Sweep {
	t.Helper()
	s, err := ParseSweep(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// runSweep returns the results of the sweep in text.
func runSweep(t *testing.T, text string) []byte {
	t.Helper()
	var b bytes.Buffer
	run := SweepRun{Sweep: parseSweep(t, text), Workers: 2}
	if done, err := run.Run(context.Background(), &b); err != nil || done != run.Points() {
		t.Fatalf("%d points, %v", done, err)
	}
	return b.Bytes()
}

func TestInvalidSweepFilesAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		`{"scenario": "nope"}`:                                             `unknown scenario "nope"; see serfsim list`,
		`{"scenario": "crash", "node": 3}`:                                 `unknown field "node"`,
		`{"scenario": "crash", "nodes": [1]}`:                              `nodes: 1 is not between 2`,
		`{"scenario": "crash", "nodes": [5, "5"]}`:                         `nodes: "5" is listed twice`,
		`{"scenario": "crash", "loss": "150%"}`:                            `loss: "150%" is not a share below 1`,
		`{"scenario": "crash", "for": "soon"}`:                             `for: "soon" is not a duration`,
		`{"scenario": "crash", "profile": ["lan", "moon"]}`:                `profile: "moon" is not one of lan, wan, local`,
		`{"scenario": "crash", "seeds": "9..3"}`:                           `invalid seeds "9..3"`,
		`{"scenario": "crash", "nodes": [[5]]}`:                            `[5] is not a string, a number`,
		`{"scenario": "crash", "seeds": "1..9999999", "nodes": [5, 6]}`:    "more than 10000000 points",
		`{"scenario": "crash", "set": "gossip_node=3"}`:                    `set: unknown parameter "gossip_node": use awareness_max_multiplier`,
		`{"scenario": "crash", "set": "probe_interval=100ms"}`:             "probe timeout 500ms exceeds the probe interval 100ms",
		`{"scenario": "crash", "nodes": [9, 5], "faults": "kill hosts=8"}`: "there are only 5 members",
		`{"scenario": "crash"} {}`:                                         "unexpected data",
		`[]`:                                                               "valid fields are scenario, study, seeds",
	} {
		if _, err := ParseSweep(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestFailedPointsAreReported(t *testing.T) {
	b := runSweep(t, `{"scenario": "crash", "nodes": 4, "latency": "5m", "for": "1m", "formed": false}`)
	if !strings.Contains(string(b), `"error":"experiment: the cluster did not form`) {
		t.Fatalf("%s", b)
	}
	_, reports, err := Summarize(bytes.NewReader(b))
	if err != nil || len(reports) != 1 || !strings.Contains(fmt.Sprint(reports[0].Notes), "1 of 1 seeds failed") {
		t.Errorf("%v, %v", reports, err)
	}
}

func TestSummaryHasTheMeanOfAllSeeds(t *testing.T) {
	b := runSweep(t, smallSweep)
	overview, reports, err := Summarize(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	if len(reports) != 6 || reports[5].Variant != "nodes 8, loss 20%" {
		t.Fatalf("%d reports, the last is %+v", len(reports), reports[len(reports)-1])
	}
	sum := 0.0
	for seed := range uint64(2) {
		p := Params{Seed: 3 + seed, Nodes: 8, Loss: 0.2, For: 30 * time.Second, Profile: "lan", Latency: time.Millisecond, Formed: true}
		r, err := runEvent(context.Background(), p)
		if err != nil {
			t.Fatal(err)
		}
		sum += r.Figures[0].Value
	}
	if got := reports[5].Figures[0].Value; got != sum/2 {
		t.Errorf("the mean is %v, not %v", got, sum/2)
	}
	if d := reports[5].Distributions[0]; d.Of != 2*2*8 || len(d.Values) != d.Count {
		t.Errorf("%d values of %d", d.Count, d.Of)
	}
	c := overview.Charts[0]
	if c.X.Label != "loss" || len(c.Series) != 2 || c.Series[1].Name != "nodes 8" || len(c.Series[1].Points) != 3 || c.Series[1].Points[2].X != 20 {
		t.Errorf("%+v", c)
	}
}

func TestChartFilesOfASweepNameTheirSeed(t *testing.T) {
	results := runSweep(t, `{"scenario": "idle", "seeds": "1..2", "nodes": 4, "for": "10s", "charts": true}`)
	_, reports, err := Summarize(bytes.NewReader(results))
	if err != nil {
		t.Fatal(err)
	}
	named := 0
	for _, c := range Charts(reports...) {
		if strings.Contains(c.CSV(c.Origin), "Only the first seed") {
			named++
		}
	}
	if want := len(reports[0].Charts) + len(reports[0].Bands); named != want || want == 0 {
		t.Errorf("%d of %d charts over time state that they show one seed", named, want)
	}
}

func TestInvalidStudySweepsAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		`{"study": "none"}`:                           `unknown study "none"; see serfsim list`,
		`{"study": "storm", "scenario": "crash"}`:     "a scenario or a study, not both",
		`{"study": "storm", "seeds": "1..3"}`:         "a study takes one seed",
		`{"study": "storm", "loss": "1%"}`:            "loss: not supported for studies",
		`{"study": "storm", "nodes": [3]}`:            "cluster size 3 is not between 4 and 100000",
		`{"study": "storm", "nodes": ["x"]}`:          `nodes: "x" is not a number`,
		`{"study": "lifeguard", "runs": 101}`:         "run count 101 is not between 0 and 100",
		`{"study": "storm", "charts": true}`:          "charts: not supported for studies",
		`{"scenario": "crash", "runs": 3}`:            "runs and full are only for studies",
		`{"scenario": "crash", "faults": ["melt"]}`:   `faults: unknown fault "melt"`,
		`{"scenario": "crash", "zones": [2, 1000]}`:   `zones: "1000" is not between 0 and 100`,
		`{"scenario": "crash", "loss": 0, "wind": 1}`: "valid fields are scenario, study, seeds, charts, runs, full, nodes, profile",
	} {
		if _, err := ParseSweep(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestSweepsCanVaryFaultsAndNetworks(t *testing.T) {
	text := `{"scenario": "faults", "nodes": 10, "for": "40s", "zones": [1, 2], "faults": ["slow hosts=30%", "freeze for=20s; late"]}`
	_, reports, err := Summarize(bytes.NewReader(runSweep(t, text)))
	if err != nil || len(reports) != 4 {
		t.Fatalf("%d reports, %v", len(reports), err)
	}
	if got, want := reports[3].Variant, "zones 2, faults freeze for=20s; late"; got != want {
		t.Errorf("variant %q, want %q", got, want)
	}
	if !strings.Contains(reports[3].Setting, "2 zones with 20ms more latency between them, faults: freeze hosts=1 for=20s; late hosts=1 for=30s delay=200ms") {
		t.Errorf("setting %q", reports[3].Setting)
	}
}

// FuzzParseSweep checks the parser of sweep files. Accepted sweeps have valid points and do not
// change when they are formatted and parsed again. The memory limit allows for an error of about a
// hundred bytes for each value of two bytes.
func FuzzParseSweep(f *testing.F) {
	for _, text := range []string{
		`{"scenario":"crash","seeds":"1..3","nodes":[10,"20"],"loss":["1%",0.5],"latency":"2ms","for":"10m","profile":["lan","wan"],"charts":true}`,
		`{"scenario":"crash","nodes":[` + strings.Repeat("1,", 2000) + `1]}`, `{"scenario":"crash","nodes":null,"loss":[null]}`, `{"scenario":"none"}`,
		`{"scenario":"crash","nodes":[` + strings.Repeat("10,", 900) + `10]}`, `{"scenario":"crash","seeds":"0..4294967295","loss":[0,0.1]}`, `{} {}`, `[]`,
		`{"scenario":"crash","probe_interval":["1s","2s"],"suspicion_mult":4,"set":"gossip_nodes=2"}`,
		`{"study":"storm","nodes":[100,"1000"],"runs":3}`, `{"study":"lifeguard","full":true,"runs":2,"seeds":"7"}`, `{"study":"swim","loss":"1%"}`,
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var s *Sweep
		var err error
		testutil.CheckMemoryLimit(t, len(text), 256*len(text)+512<<10, func() { s, err = ParseSweep(strings.NewReader(text)) })
		if err != nil {
			return
		}
		// Planning a study can create several hundred thousand runs. TestStudiesFitInASweep covers
		// it.
		if s.Study == "" && (s.Points() < 1 || s.Points() > 10_000_000) {
			t.Fatalf("%s: %d points", text, s.Points())
		}
		b, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		again, err := ParseSweep(bytes.NewReader(b))
		if err != nil {
			t.Fatalf("%s became %s: %v", text, b, err)
		}
		twice, err := json.Marshal(again)
		if err != nil || !bytes.Equal(twice, b) || (s.Study == "" && again.Points() != s.Points()) {
			t.Fatalf("%s became %s, then %s, %v", text, b, twice, err)
		}
	})
}

func TestSweepDrawsFiguresAgainstASetting(t *testing.T) {
	results := runSweep(t, `{"scenario": "power-off", "nodes": [4, 5, 6], "for": "1m", "probe_interval": ["2s", "500ms"]}`)
	overview, reports, err := Summarize(bytes.NewReader(results))
	if err != nil {
		t.Fatal(err)
	}
	p := Params{Seed: 1, Nodes: 4, For: time.Minute, Profile: "lan", Latency: time.Millisecond, Formed: true, Settings: Settings{{Name: "probe_interval", Value: "2s"}}}
	want := figureByKey(runScenario(t, runPowerOff, p), "first_report").Value
	if got := figureByKey(reports[0], "first_report").Value; got != want || reports[0].Variant != "nodes 4, probe_interval 2s" {
		t.Errorf("%s: %v s, want %v s as with -set", reports[0].Variant, got, want)
	}
	c := overview.Charts[0]
	if points := c.Series[0].Points; c.X.Label != "probe_interval" || c.X.Unit != "s" || len(c.Series) != 3 || points[0].X != 0.5 || points[1].Y != want {
		t.Errorf("%+v", c)
	}
	table := overview.Tables[0]
	if len(table.Rows) != 6 || !slices.Equal(table.Head[:2], []string{"nodes", "probe_interval"}) || !slices.Equal(table.Rows[5][:2], []string{"6", "500ms"}) {
		t.Errorf("%+v", table)
	}
}

func TestEverySettingCanHaveAList(t *testing.T) {
	defaults, _ := membership.DefaultConfig("lan")
	for _, s := range SettingsOf(defaults, "none") {
		text := fmt.Sprintf(`{"scenario": "idle", %q: [%q]}`, s.Name, s.Value)
		if got := parseSweep(t, text).SettingLists(); len(got) != 1 || !slices.Equal(got[0], Settings{s}) {
			t.Errorf("%s: %v", text, got)
		}
	}
	for _, name := range setting.Names() {
		_, err := ParseSweep(strings.NewReader(fmt.Sprintf(`{"scenario": "idle", %q: ["x"]}`, name)))
		if want := "sweep: " + name + `: "x" is not`; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestInvalidListsOfSettingsAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		`{"scenario": "crash", "probe_interval": ["1s", "1s"]}`:                     `probe_interval: "1s" is listed twice`,
		`{"scenario": "crash", "probe_interval": ["1s", "100ms"]}`:                  "probe timeout 500ms exceeds the probe interval 100ms",
		`{"scenario": "crash", "probe_interval": "1s,suspicion_mult=5"}`:            "is not a duration",
		`{"scenario": "crash", "probe_interval": {}}`:                               "probe_interval: {} is not a string",
		`{"scenario": "crash", "probe-interval": "1s"}`:                             "probe_interval",
		`{"scenario": "crash", "probe_interval": "1s", "set": "probe_interval=2s"}`: "probe_interval is specified both as a field and in set",
		`{"study": "storm", "probe_interval": ["1s", "2s"]}`:                        "probe_interval: not supported for studies",
	} {
		if _, err := ParseSweep(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestSweepsWithOtherSettingsAreNotMixed(t *testing.T) {
	const form = `{"scenario": "idle", "nodes": 3, "for": "2s", "suspicion_mult": [%d, 5]}`
	results := runSweep(t, fmt.Sprintf(form, 3))
	if n, _, err := parseSweep(t, fmt.Sprintf(form, 3)).Done(bytes.NewReader(results), Shard{}); n != 2 || err != nil {
		t.Errorf("the same sweep has %d points: %v", n, err)
	}
	if _, _, err := parseSweep(t, fmt.Sprintf(form, 4)).Done(bytes.NewReader(results), Shard{}); err == nil {
		t.Error("another sweep resumes from these results")
	}
	_, err := MergeSweep(io.Discard, []SweepFile{{Name: "a", R: bytes.NewReader(results)}, {Name: "b", R: bytes.NewReader(runSweep(t, fmt.Sprintf(form, 4)))}})
	if err == nil || !strings.Contains(err.Error(), "different sweeps") {
		t.Errorf("merged: %v", err)
	}
}

// No seed has the ten samples that a 90th percentile needs.
func TestSweepPoolsTheSamplesOfAllSeeds(t *testing.T) {
	for _, c := range []struct{ scenario, duration, percentile, count string }{
		{"crash", "3m", "first_report_p90", "crashes"},
		{"power-off", "3m", "first_report_p90", "hosts"},
		{"keys", "25s", "rotation_p90", "rotations"},
		{"query", "90s", "response_p90", "queries"},
	} {
		text := fmt.Sprintf(`{"scenario": %q, "seeds": "1..4", "nodes": 3, "for": %q}`, c.scenario, c.duration)
		_, reports, err := Summarize(bytes.NewReader(runSweep(t, text)))
		if err != nil {
			t.Fatal(err)
		}
		if f := figureByKey(reports[0], c.percentile); !(f.Value > 0) {
			t.Errorf("%s: %s is %v, want a time", c.scenario, c.percentile, f.Value)
		}
		// Scripts read the number as a mean, like all other counts.
		if each, all := figureByKey(reports[0], c.count), figureByKey(reports[0], c.count+"_total"); each.Value != 3 || all.Value != 12 {
			t.Errorf("%s: %v %s per seed and %v in total, want 3 and 12", c.scenario, each.Value, c.count, all.Value)
		}
	}
}

func TestPooledPercentileKeepsItsInterval(t *testing.T) {
	_, reports, err := Summarize(bytes.NewReader(runSweep(t, `{"scenario": "crash", "seeds": "1..3", "nodes": 3, "for": "10m"}`)))
	if err != nil {
		t.Fatal(err)
	}
	if f := figureByKey(reports[0], "first_report_p90"); !(f.Low < f.Value && f.Value < f.High) {
		t.Errorf("%v s, with an interval from %v to %v", f.Value, f.Low, f.High)
	}
}

func TestPercentileOfTwoSeedsHasAnIntervalWithinItsSamples(t *testing.T) {
	_, reports, err := Summarize(bytes.NewReader(runSweep(t, `{"scenario": "power-off", "seeds": "1..2", "nodes": 4}`)))
	if err != nil {
		t.Fatal(err)
	}
	// Of 40 sorted samples, the 32nd and the 40th enclose the 90th percentile.
	f, samples := figureByKey(reports[0], "first_report_p90"), reports[0].Distributions[0].Values
	if len(samples) != 40 || f.Low != samples[31] || f.High != samples[39] {
		t.Errorf("an interval from %v to %v for the samples %v", f.Low, f.High, samples)
	}
}

func TestRateThatNoSeedHasSeenKeepsAnInterval(t *testing.T) {
	high := func(text string) float64 {
		_, reports, err := Summarize(bytes.NewReader(runSweep(t, text)))
		if err != nil {
			t.Fatal(err)
		}
		return figureByKey(reports[0], "suspected").High
	}
	pooled, long := high(`{"scenario": "idle", "seeds": "1..4", "nodes": 3, "for": "10s"}`), high(`{"scenario": "idle", "nodes": 3, "for": "40s"}`)
	if !(math.Abs(pooled/long-1) < 1e-9) {
		t.Errorf("four seeds allow %v per day, and one that is four times as long %v", pooled, long)
	}
}

func TestErrorsOfSweepFilesPointToTheMistake(t *testing.T) {
	for _, c := range []struct {
		text, want string
		listsKeys  bool
	}{
		{"{\"scenario\": \"crash\",\n \"nodes\": [5, 8,]}", "line 2, column 17: invalid character ']'", false},
		{`{"scenario": "é" "nodes": 5}`, "line 1, column 18: invalid character", false},
		{`{“scenario”: "crash"}`, "line 1, column 2: invalid character", false},
		{`{"scenario": "C:\users"}`, "line 1, column 17: invalid", false},
		{"{\"scenario\": \"crash\"\n", "line 1, column 21: unexpected EOF", false},
		{"", "line 1, column 1: unexpected EOF", false},
		{"{\"scenario\": \"crash\"}\n }", "line 2, column 2: unexpected data", false},
		{`{"nodes": [[5]]}`, "[5] is not a string", false},
		{`{"probe-interval": "1s"}`, `unknown field "probe-interval" (did you mean "probe_interval"?)`, true},
		{`{"Seed": "1"}`, `(did you mean "seeds"?)`, true},
		{`{"weather": "1"}`, `unknown field "weather"; valid`, true},
	} {
		_, err := ParseSweep(strings.NewReader(c.text))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "valid fields") != c.listsKeys {
			t.Errorf("%s: %v, want %q", c.text, err, c.want)
		}
	}
}
