package experiment

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestCommandRepeatsEveryOption(t *testing.T) {
	options := []string{
		"nodes", "1200", "profile", "wan", "loss", "7%", "latency", "1500us", "for", "90s", "latency-tail", "5ms", "duplicate", "0.001%",
		"reorder", "3%", "refuse", "5%", "packet-limit", "600", "skew", "1h", "zones", "4", "zone-latency", "0s",
		"faults", "freeze hosts=10% for=3s every=1m; kill zone=2", "set", "probe_interval=6s,suspicion_mult=5", "formed", "false",
		"name-bytes", "19", "tag-bytes", "100", "event-rate", "0.5", "event-bytes", "100", "bandwidth", "200kbit", "hashicorp", "100%",
	}
	for _, m := range allParameters {
		if !slices.Contains(options, m.Name) {
			t.Errorf("add %s to this test", m.Name)
		}
	}
	want, err := withOptions(options...)
	if err != nil {
		t.Fatal(err)
	}
	command := want.command(partitionScenario)
	var printed []string
	for _, m := range regexp.MustCompile(` -([a-z-]+)[ =]("[^"]*"|\S+)`).FindAllStringSubmatch(command, -1) {
		printed = append(printed, m[1], strings.Trim(m[2], `"`))
	}
	if got, err := withOptions(printed...); err != nil || !reflect.DeepEqual(got, want) || len(printed) != len(options) {
		t.Errorf("%s gives %+v (%v), want %+v", command, got, err, want)
	}
}

func TestPlanAdvisesAPartitionOfTheSameCluster(t *testing.T) {
	testutil.Long(t)
	p, err := withOptions("nodes", "101", "for", "1s", "loss", "1%", "zones", "4", "zone-latency", "20ms", "name-bytes", "6")
	if err != nil {
		t.Fatal(err)
	}
	p.Seed = 7
	var text strings.Builder
	if err := WriteReports(&text, "text", runScenario(t, Plan, p)); err != nil {
		t.Fatal(err)
	}
	if want := "\nserfsim run -seed 7 -nodes 101 -loss 1% -for 40s -zones 4 partition\n"; !strings.Contains(text.String(), want) {
		t.Errorf("no line %q in:\n%s", want, &text)
	}
}
