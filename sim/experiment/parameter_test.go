package experiment

import (
	"strings"
	"testing"
	"time"

	"serf/sim/experiment/internal/report"
)

func TestErrorsListValidSettings(t *testing.T) {
	for text, want := range map[string]string{
		"probe_intervall=2s":                 `unknown parameter "probe_intervall": use awareness_max_multiplier, `,
		"probe_interval":                     `probe_interval: "" is not a duration, such as 10m or 500ms`,
		"suspicion_mult=many":                `suspicion_mult: "many" is not a whole number`,
		"verify_departures=maybe":            `"maybe" is not true or false`,
		"suspicion_mult=0":                   "suspicion multiplier 0 is not between 1 and 64",
		"probe_timeout=3s":                   "probe timeout 3s exceeds the probe interval 1s",
		"gossip_nodes=99,retransmit_mult=-1": "gossip node count 99 is not between 0 and 16; retransmit multiplier -1 is negative",
	} {
		p := Params{Nodes: 10, Profile: "lan"}
		err := setSettings(&p, text)
		if err == nil {
			err = p.Check()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

// A setting changes the result as the protocol predicts.
func TestDoubledProbeIntervalHalvesPackets(t *testing.T) {
	p := Params{Nodes: 50, Seed: 1, For: 90 * time.Second, Profile: "lan", Latency: time.Millisecond, Formed: true}
	a := runScenario(t, runIdle, p)
	p.Settings, _ = ParseSettings("probe_interval=2s") // cannot fail: the text is valid
	b := runScenario(t, runIdle, p)
	if !strings.Contains(b.Setting, "probe_interval=2s") {
		t.Errorf("the setting is missing from %q", b.Setting)
	}
	d := Compare(a, b, "probe_interval=2s")[2]
	if f := report.Find(d, "packets a member sends"); !(f.High < -0.9 && f.Low > -1.1) {
		t.Errorf("the difference is %v (%v to %v) packets per second, want about -1", f.Value, f.Low, f.High)
	}
}

func TestSettingsAreBrokenAfterCommas(t *testing.T) {
	p := Params{Nodes: 50, Seed: 1234567, Profile: "lan", Latency: time.Millisecond, HashiCorp: 0.5, Formed: true}
	var b strings.Builder
	if err := WriteReports(&b, "text", &Report{Title: "title", Setting: p.setting()}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(b.String(), "Serf's rules,\nseed 1234567\n\n") {
		t.Errorf("the head is %q", b.String())
	}
}
