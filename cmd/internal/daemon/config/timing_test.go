package config

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/membership"
)

// withFile returns the default configuration with the content of a file.
func withFile(t *testing.T, content string) Config {
	t.Helper()
	layer, err := decode([]byte(content))
	if err != nil {
		t.Fatal(err)
	}
	return Default().Merge(layer)
}

func TestTimingKeysReplaceOnlyTheirPartOfTheProfile(t *testing.T) {
	for _, profile := range []string{"lan", "wan", "local"} {
		cluster, _ := membership.DefaultConfig(profile)
		want := cluster.Swim
		check := func(keys string) {
			got, err := withFile(t, `{"profile": "`+profile+`"`+keys+`}`).Agent(Resolved{}, nil, nil)
			if err != nil || !reflect.DeepEqual(got.Cluster.Swim, want) {
				t.Errorf("%s%s: got %+v, %v, want %+v", profile, keys, got.Cluster.Swim, err, want)
			}
		}
		check("")
		want.ToleratedPause = time.Minute
		check(`, "tolerated_pause": "1m"`)
		want.ToleratedPause, want.ProbeInterval, want.ProbeTimeout, want.SuspicionMult = 0, 7*time.Second, 2*time.Second, 8
		want.GossipInterval, want.GossipNodes, want.RetransmitMult, want.PushPullInterval = time.Second, 5, 6, time.Hour
		check(`, "probe_interval": "7s", "probe_timeout": "2s", "suspicion_mult": 8, "gossip_interval": "1s",
			"gossip_nodes": 5, "retransmit_mult": 6, "push_pull_interval": "1h"`)
	}
}

func TestFasterGossipDoesNotShortenQueries(t *testing.T) {
	for keys, want := range map[string]time.Duration{
		`{}`:                          3200 * time.Millisecond,
		`{"gossip_interval": "20ms"}`: 3200 * time.Millisecond,
		`{"gossip_interval": "30ms"}`: 3210 * time.Millisecond,
		`{"gossip_interval": "1s"}`:   16 * time.Second,
		`{"profile": "local"}`:        1600 * time.Millisecond,
	} {
		a, err := withFile(t, keys).Agent(Resolved{}, nil, nil)
		got := a.Cluster.Swim.GossipInterval * time.Duration(a.Cluster.QueryTimeoutMult)
		if err != nil || got != want {
			t.Errorf("%s: got %v, %v, want %v", keys, got, err, want)
		}
	}
}

func TestTimingErrorsNameTheRangeOrBothKeys(t *testing.T) {
	for keys, want := range map[string]string{
		`"tolerated_pause": "-4s"`:                        "invalid tolerated_pause -4s: must be between 100ms and 1h",
		`"tolerated_pause": "9999h"`:                      "invalid tolerated_pause 9999h: must be between 100ms and 1h",
		`"probe_interval": "1ms"`:                         "invalid probe_interval 1ms: must be between 50ms and 1m",
		`"probe_timeout": "1h"`:                           "invalid probe_timeout 1h: must be between 10ms and 30s",
		`"suspicion_mult": 65`:                            "invalid suspicion_mult 65: must be between 2 and 64",
		`"gossip_interval": "1ns"`:                        "invalid gossip_interval 1ns: must be between 10ms and 10s",
		`"gossip_nodes": -1`:                              "invalid gossip_nodes -1: must be between 1 and 16",
		`"retransmit_mult": 100`:                          "invalid retransmit_mult 100: must be between 1 and 16",
		`"push_pull_interval": "10ms"`:                    "invalid push_pull_interval 10ms: must be between 1s and 1h",
		`"probe_interval": "500ms"`:                       "probe_timeout 500ms must be less than probe_interval 500ms",
		`"gossip_interval": "6s"`:                         "gossip_interval 6s must be less than broadcast_timeout 5s",
		`"gossip_interval": "2s", "leave_timeout": "1s"`:  "gossip_interval 2s must be less than leave_timeout 1s",
		`"tolerated_pause": "4s", "profile": "wan"`:       "tolerated_pause 4s must be at least twice probe_interval 5s",
		`"tolerated_pause": "4s", "restart_grace": "10s"`: "tolerated_pause 4s must be at least restart_grace 10s",
		`"tolerated_pause": "4s", "suspicion_mult": 5`:    "tolerated_pause 4s and suspicion_mult 5 both set",
	} {
		c := withFile(t, "{"+keys+"}")
		_, resolveErr := c.Resolve()
		_, agentErr := c.Agent(Resolved{}, nil, nil)
		for _, err := range []error{resolveErr, agentErr} {
			if err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("%s: got %v, want only %q", keys, err, want)
			}
		}
	}
}

func TestTimingKeysNeedARestart(t *testing.T) {
	c := Default()
	got := c.ApplyReload(withFile(t, `{"tolerated_pause": "4s", "gossip_nodes": 5}`))
	if want := []string{"tolerated_pause", "gossip_nodes"}; !slices.Equal(got, want) || c.ToleratedPause != 0 {
		t.Errorf("got %v and a pause of %v, want %v and 0s", got, c.ToleratedPause, want)
	}
}

func TestLeaveTimeoutFollowsTheGossipInterval(t *testing.T) {
	if got := withFile(t, `{"gossip_interval": "1s"}`).LeaveTimeout; got != 15*time.Second {
		t.Errorf("got %v, want 15s", got)
	}
}
