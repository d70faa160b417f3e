package experiment

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim"
)

// hostsWith returns the numbers of hosts that the trial starts with a snapshot, and with seeds.
func hostsWith(t *Trial) (snapshots, seeds int) {
	o := t.options()
	for i := range t.Hosts {
		s := o.StartupOf(i)
		if s.Snapshot {
			snapshots++
		}
		if s.RetryJoin && len(o.Seeds) > 0 {
			seeds++
		}
	}
	return snapshots, seeds
}

func TestSnapshotsAndSeedsApplyToAllHosts(t *testing.T) {
	const hosts = 12
	for seed := range uint64(40) {
		trial := DrawTrial(seed, hosts)
		snapshots, seeds := hostsWith(&trial)
		if trial.Snapshots != (snapshots == hosts) || trial.Seeds != (seeds == hosts) {
			t.Errorf("Snapshots is %v and Seeds is %v in %v", trial.Snapshots, trial.Seeds, &trial)
		}
		if !slices.Equal(trial.startups(), trial.Startups) {
			t.Errorf("seed %d: the hosts do not have the drawn settings", seed)
		}
		trial.Snapshots, trial.Seeds = !trial.Snapshots, !trial.Seeds
		want := map[bool]int{true: hosts}
		snapshots, seeds = hostsWith(&trial)
		if snapshots != want[trial.Snapshots] || seeds != want[trial.Seeds] {
			t.Errorf("seed %d: Snapshots %v and Seeds %v apply to %d and %d hosts", seed, trial.Snapshots, trial.Seeds, snapshots, seeds)
		}
	}
}

func TestStartupsApplyWhileSnapshotsIsUnchanged(t *testing.T) {
	for seed := range uint64(40) {
		trial := DrawTrial(seed, 3)
		trial.Startups = []sim.Startup{{}, {Snapshot: true}, {RetryJoin: true}}
		if want := "snapshot [1], retry_join [2]"; !strings.Contains(trial.String(), want) {
			t.Errorf("got %v, want %s", &trial, want)
		}
	}
}

func TestTrialRunsWithoutStartups(t *testing.T) {
	hashes := make(map[string]bool)
	for _, on := range []bool{false, true} {
		trial := Trial{Seed: 1, Hosts: 3, Profile: "lan", Snapshots: on, Seeds: on, Chaos: 20 * time.Second, Direct: true}
		trial.Faults = []sim.Fault{{Kind: sim.FaultCrash, At: time.Second, For: 5 * time.Second, Hosts: []int{2}}}
		out, err := trial.Run()
		if err != nil || out.Violation != nil {
			t.Fatalf("%v: %v, %v", &trial, err, out.Violation)
		}
		list := map[bool][]int{true: {0, 1, 2}}[on]
		if want := fmt.Sprintf("snapshot %v, retry_join %v", list, list); !strings.Contains(trial.String(), want) {
			t.Errorf("got %v, want %s", &trial, want)
		}
		hashes[out.Hash] = true
	}
	if len(hashes) != 2 {
		t.Error("snapshots and seeds do not change the run")
	}
}
