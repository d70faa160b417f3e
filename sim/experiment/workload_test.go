package experiment

import (
	"context"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim/experiment/internal/report"

	"serf/sim"
)

// withOptions returns the parameters of a small cluster, changed by pairs of names and values.
func withOptions(options ...string) (Params, error) {
	p := Params{Nodes: 21, Seed: 1, For: time.Minute, Profile: "lan", Latency: time.Millisecond, Formed: true}
	for pair := range slices.Chunk(options, 2) {
		if err := allParameters[slices.IndexFunc(allParameters, func(p Parameter) bool { return p.Name == pair[0] })].Set(&p, pair[1]); err != nil {
			return p, err
		}
	}
	return p, p.Check()
}

// runWithOptions runs a scenario with the parameters of withOptions.
func runWithOptions(t *testing.T, s Scenario, options ...string) *Report {
	t.Helper()
	p, err := withOptions(options...)
	if err != nil {
		t.Fatal(err)
	}
	return runScenario(t, s.Run, p)
}

func TestNamesTagsAndPayloadsHaveTheirSizes(t *testing.T) {
	for _, size := range []int{6, 19, 21, 128} {
		p := Params{NameBytes: size, TagBytes: size, EventBytes: size}
		tags := 0
		for key, value := range p.Tags(7) {
			tags += len(key) + len(value)
		}
		if len(p.Name(7)) != size || tags != size || len(p.Payload(7)) != size || p.Name(9) >= p.Name(10) {
			t.Errorf("size %d: name %q, tags %v, payload %q", size, p.Name(7), p.Tags(7), p.Payload(7))
		}
	}
}

func TestLargestSizesWork(t *testing.T) {
	largest := []string{"name-bytes", "128", "tag-bytes", "400", "event-bytes", "448", "event-rate", "1", "faults", "return"}
	for key, s := range map[string]Scenario{"changes": tagsScenario, "events": eventScenario} {
		if r := runWithOptions(t, s, largest...); figureByKey(r, key).Value != 4 || len(r.Notes) > 0 {
			t.Errorf("%s: %v, want 4; notes: %q", key, figureByKey(r, key).Value, r.Notes)
		}
	}
}

func TestInvalidWorkloadsAndZonesAreRejected(t *testing.T) {
	for want, options := range map[string][]string{
		"not between 6 and 128 bytes": {"name-bytes", "5"},
		"not between 0 and 400 bytes": {"tag-bytes", "401"},
		"use at most 448":             {"event-bytes", "449"},
		"events per second":           {"event-rate", "NaN"},
		"such as 10Mbit":              {"bandwidth", "10"},
		"from 0 to 100%":              {"hashicorp", "101%"},
		"numbered from 1":             {"faults", "kill zone=0"},
		"use -zones 1 or more":        {"faults", "kill zone=1"},
		"there is no zone 4":          {"zones", "3", "faults", "link zone=1 to-zone=4"},
		"use two different zones":     {"zones", "3", "faults", "link zone=1 to-zone=1"},
		"to-zone: unknown option":     {"zones", "3", "faults", "kill to-zone=1"},
		"only 7 members":              {"zones", "3", "faults", "kill zone=1 hosts=8"},
		"replace fewer":               {"faults", "replace hosts=100% every=10ms"},
	} {
		if _, err := withOptions(options...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", options, err, want)
		}
	}
}

func TestSilentHostsTakeLongerThanCrashes(t *testing.T) {
	first := func(s Scenario, hashiCorp string) float64 {
		return figureByKey(runWithOptions(t, s, "for", "5m", "hashicorp", hashiCorp), "first_report").Value
	}
	crash, silent, theirs := first(crashScenario, "0"), first(powerOffScenario, "0"), first(crashScenario, "100%")
	if !(silent > crash+2 && theirs > crash+2) {
		t.Errorf("crash %v s, loss of power %v s, crash with the rules of HashiCorp Serf %v s", crash, silent, theirs)
	}
}

func TestStoppedMembersAreCounted(t *testing.T) {
	for faults, want := range map[string]float64{
		"kill hosts=10%": 2, "power-off zone=2": 7, "crash zone=3 hosts=2": 2, "replace zone=1 for=5s every=25s": 21,
	} {
		r := runWithOptions(t, faultsScenario, "zones", "3", "faults", faults)
		first, last := figureByKey(r, "stopped_first_report").Value, figureByKey(r, "stopped_last_report").Value
		if figureByKey(r, "affected").Value != want || figureByKey(r, "stopped_members").Value != want ||
			!(0 < first && first < last) || report.Find(r, noAgreement).Name != "" {
			t.Errorf("%s: want %v members in %+v", faults, want, r.Figures)
		}
	}
}

// The third zone passes probes on, so that no member fails.
func TestLinkBetweenTwoZonesSparesTheThird(t *testing.T) {
	p, err := withOptions("zones", "3", "faults", "partition zone=1 to-zone=2")
	if err != nil {
		t.Fatal(err)
	}
	var fault string
	p.Trace = func(c *sim.Change) { fault += c.Fault }
	r := runScenario(t, runFaults, p)
	if !strings.HasSuffix(fault, " to [n00007 n00008 n00009 n00010 n00011 n00012 n00013]") || figureByKey(r, "failed_members").Value != 0 {
		t.Errorf("fault %q, figures %+v", fault, r.Figures)
	}
	if r := runWithOptions(t, faultsScenario, "zones", "3", "faults", "partition zone=1"); figureByKey(r, "failed_members").Value != 21 {
		t.Errorf("without to-zone: %+v", r.Figures)
	}
}

func TestBandwidthLimitsTraffic(t *testing.T) {
	sent := func(bandwidth string) float64 {
		r := runWithOptions(t, idleScenario, "for", "10s", "event-rate", "50", "event-bytes", "400", "bandwidth", bandwidth)
		return figureByKey(r, "packet_bytes").Value
	}
	if free, limited := sent("0"), sent("100kbit"); free < 25_000 || limited > 13_000 {
		t.Errorf("%v B/s without a limit, %v B/s with 12,500 B/s", free, limited)
	}
}

func TestUnsentEventsAreReported(t *testing.T) {
	r := runWithOptions(t, faultsScenario, "for", "10s", "event-rate", "1", "faults", "freeze hosts=100% for=3s")
	if !slices.ContainsFunc(r.Notes, func(note string) bool { return strings.HasPrefix(note, "3 of the ") }) {
		t.Errorf("notes: %q", r.Notes)
	}
}

// firstSamples are the figures that a scenario measures first, and that a load must raise.
var firstSamples = map[string]string{"event": "event_half", "query": "response_half", "tags": "tags_half", "keys": "rotation"}

func TestFirstSampleIsTakenUnderTheLoad(t *testing.T) {
	for name, key := range firstSamples {
		s, _ := FindScenario(name)
		sample := func(rate string) float64 {
			p, err := withOptions("nodes", "5", "for", "9s", "bandwidth", "200kbit", "event-bytes", "400", "event-rate", rate)
			if err != nil {
				t.Fatal(err)
			}
			if name == "keys" {
				p.Seed = 2 // with three of ten seeds, no rotation ends in time under the load
			}
			return figureByKey(runScenario(t, s.Run, p), key).Value
		}
		if idle, loaded := sample("0"), sample("10"); !(loaded > 3*idle) {
			t.Errorf("%s: %s is %v s under the load, and %v s without it", name, key, loaded, idle)
		}
	}
}

// Faults without the option at mark the start of the measured part.
func TestLoadPrecedesTheMeasurementOfEachScenario(t *testing.T) {
	for _, s := range append(Scenarios(), Scenario{Name: "plan", Run: Plan}) {
		start := func(rate string) (seconds float64, r *Report) {
			p, err := withOptions("nodes", "3", "for", "2s", "faults", "freeze for=1ms", "event-rate", rate)
			if err != nil {
				t.Fatal(err)
			}
			p.Formed, seconds = !s.Forms, math.Inf(1)
			p.Trace = func(c *sim.Change) {
				if c.Event == "fault" {
					seconds = min(seconds, c.At)
				}
			}
			r = runScenario(t, s.Run, p)
			return seconds, r
		}
		idle, _ := start("0")
		loaded, r := start("2")
		want := 15.0
		if s.Forms {
			want = 0
		}
		hasNote := slices.ContainsFunc(r.Notes, func(note string) bool { return strings.Contains(note, "begin with the joins") })
		if idle != 0 || loaded != want || hasNote != s.Forms {
			t.Errorf("%s starts at %v s without a load, and at %v s with one, want 0 and %v; notes: %q", s.Name, idle, loaded, want, r.Notes)
		}
	}
}

func TestInterruptDuringTheStartOfTheLoadGivesAReport(t *testing.T) {
	for _, s := range append(Scenarios(), Scenario{Name: "plan", Run: Plan}) {
		p, err := withOptions("nodes", "3", "event-rate", "2")
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		stop()
		if r, err := s.Run(ctx, p); err != nil || r.Partial == "" {
			t.Errorf("%s: %+v, %v, want a partial report", s.Name, r, err)
		}
	}
}

// Members that lose power at the start have not missed the first sample, and do not delay it.
func TestFirstSampleIsTakenAfterInitialFaults(t *testing.T) {
	for _, c := range []struct {
		scenario Scenario
		key      string
		want     float64
	}{{eventScenario, "event_missed", 0}, {queryScenario, "query_responses", 100}, {tagsScenario, "tags_missed", 0}} {
		r := runWithOptions(t, c.scenario, "nodes", "6", "for", "1s", "faults", "kill hosts=2")
		if got := figureByKey(r, c.key).Value; got != c.want {
			t.Errorf("%s is %v, want %v", c.key, got, c.want)
		}
	}
	for _, s := range []Scenario{crashScenario, powerOffScenario} {
		r := runWithOptions(t, s, "nodes", "6", "for", "1s", "faults", "kill hosts=2")
		if f := figureByKey(r, "last_report"); !f.Measured() {
			t.Errorf("%s: not all running members have reported the failure", s.Name)
		}
	}
}
