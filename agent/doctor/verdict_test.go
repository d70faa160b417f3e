package doctor

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/agent/internal/verdict"
	"serf/sim/testutil"
)

// siteTags are the states of a server. The first is healthy.
var siteTags = []map[string]string{
	{"port_http": "80", "release_http": "v1"},
	{"down_http": "80"},
	{"down_http": "80", "drain_http": "disk"},
	{"down_http": "80", "deploying_http": "release", "release_http": "unfinished"},
	{"port_http": "80", "release_http": "unfinished"},
	{"lists_http": "/etc/nginx/servers"},
	{"port_http": "80", "release_http": "unfinished", "installing_http": "v2"},
	{"port_http": "80", "release_http": "v1", "failed_http": "v2"},
	{"port_http": "80", "release_http": "v1", "undone_http": "v2"},
	{"port_http": "80", "release_http": "v2", "uncommitted_http": "installed"},
	{"port_http": "80", "release_http": "v2", "uncommitted_http": "interrupted"},
}

// changeSite makes one random change to the members of w. Member 0 has no service, and keeps running.
func changeSite(t *testing.T, w *agenttest.World, rng *rand.Rand, isDown []bool) {
	i := 1 + rng.IntN(len(isDown)-1)
	switch choice := rng.IntN(10); {
	case isDown[i]:
		w.Start(i)
		isDown[i] = false
	case choice == 0:
		w.Crash(i)
		isDown[i] = true
	case choice == 1:
		testutil.Require(t, w.Agents[i].Leave(t.Context()))
		w.Crash(i)
		isDown[i] = true
	case choice == 2 && !isDown[1] && !isDown[2]:
		w.Crash(0)
		w.Start(0)
	case choice == 4 && rng.IntN(2) == 0: // all servers are shut down
		for j := 1; j < len(isDown); j++ {
			if !isDown[j] {
				testutil.Require(t, w.Agents[j].Leave(t.Context()))
				w.Crash(j)
				isDown[j] = true
			}
		}
	case choice == 3:
		w.Pass(6 * time.Minute)
	default:
		tags := siteTags[rng.IntN(2)*rng.IntN(len(siteTags))]
		for j := 1; j < len(isDown); j++ {
			if !isDown[j] && (j == i || choice < 7) {
				testutil.Require(t, w.Agents[j].SetTags(t.Context(), tags))
			}
		}
	}
	w.Pass(30 * time.Second)
}

// troubleOf returns why a user would not call these members well, or "". It shares no code with the
// verdict.
func troubleOf(members []*agent.Member) string {
	hasServer, isOffered := false, false
	for _, m := range members {
		isAlive := m.Status == agent.StatusAlive
		hasServer = hasServer || m.Tags["port_http"]+m.Tags["down_http"] != ""
		isOffered = isOffered || (isAlive && m.Tags["port_http"] != "")
		switch {
		case m.Status == agent.StatusFailed:
			return "a failed member"
		case isAlive && m.Tags["failed_http"]+m.Tags["undone_http"] != "":
			return "a failed release"
		case isAlive && m.Tags["uncommitted_http"] == "interrupted":
			return "an interrupted release"
		}
	}
	if hasServer && !isOffered {
		return "no server"
	}
	return ""
}

// checkGuidance requires that a verdict which is not OK leads to its cause and a next step, and
// that each concern is a finding of doctor with the same remedy.
func checkGuidance(t *testing.T, v verdict.Verdict, findings []Check) {
	t.Helper()
	if (v.Result == verdict.OK) != (v.Remedy == "") {
		t.Errorf("the verdict %q has the remedy %q", v.Text, v.Remedy)
	}
	explains := func(c Check) bool { return (c.Result == Warn || c.Result == Fail) && c.Remedy != "" }
	if strings.Contains(v.Remedy, "run serf doctor on this host") && !slices.ContainsFunc(findings, explains) {
		t.Errorf("the verdict %q leads to doctor, which has no finding with a remedy", v.Text)
	}
	for _, concern := range v.Concerns {
		isSame := func(c Check) bool { return explains(c) && c.Text == concern.Text && c.Remedy == concern.Remedy }
		// The text of earlier failures has their age, and the verdict may be some seconds old.
		isAged := concern.ID == "failures" && concern.Remedy != ""
		if !isAged && !slices.ContainsFunc(findings, isSame) {
			t.Errorf("doctor has no finding with the text and remedy of %+v", concern)
		}
	}
}

func TestVerdictIsNotOKWhileDoctorWarns(t *testing.T) {
	results := make(map[string]int)
	for seed := range uint64(8) {
		snapshot := filepath.Join(t.TempDir(), "snapshot")
		synctest.Test(t, func(t *testing.T) {
			w := agenttest.Cluster(t, 4, func(i int, c *agent.Config) {
				if i == 0 {
					c.SnapshotPath = snapshot
				}
			})
			rng, isDown, d := rand.New(rand.NewPCG(seed, 0)), make([]bool, 4), New(Config{Agent: w.Agents[0]})
			for step := range 15 {
				changeSite(t, w, rng, isDown)
				if d.cfg.Agent != w.Agents[0] {
					d = New(Config{Agent: w.Agents[0]})
				}
				v := d.Verdict()
				results[v.Result]++
				// A peer has not restarted, so it knows what member 0 may have forgotten.
				for i, witness := range w.Agents {
					if isDown[i] {
						continue
					}
					trouble := troubleOf(witness.View().Known())
					results[trouble]++
					if trouble != "" && v.Result == verdict.OK {
						t.Errorf("seed %d, step %d: the verdict is %q, but n%d knows of %s", seed, step, v.Text, i, trouble)
					}
				}
				checks, err := d.Start(t.Context(), Options{Quick: true})
				testutil.Require(t, err)
				var warnings []string
				var findings []Check
				for c := range checks {
					findings = append(findings, c)
					if (c.Result == Warn || c.Result == Fail) && slices.Contains(strings.Fields("cluster peer failures service release render"), c.ID) {
						warnings = append(warnings, c.Text)
					}
				}
				checkGuidance(t, v, findings)
				if v.Result == verdict.OK && len(warnings) > 0 {
					t.Errorf("seed %d, step %d: the verdict is %q, but the doctor warns: %q", seed, step, v.Text, warnings)
				}
				if len(v.Concerns) > 0 && len(warnings) == 0 {
					t.Errorf("seed %d, step %d: the doctor does not warn about %v", seed, step, v.Concerns)
				}
			}
		})
	}
	for _, kind := range []string{verdict.OK, verdict.Warn, verdict.Bad, "a failed member", "a failed release", "an interrupted release", "no server"} {
		if results[kind] == 0 {
			t.Errorf("got the results %v, want some of the kind %q", results, kind)
		}
	}
}

func TestVerdictNoticesAHungDeployWithoutAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, passes := agenttest.Cluster(t, 2), 0
		d := New(Config{Agent: w.Agents[0], MemberFindings: func([]*agent.Member) []Check { passes++; return nil }})
		testutil.Require(t, w.Agents[0].SetTags(t.Context(), siteTags[0]))
		w.Pass(time.Minute)
		d.Verdict()
		w.Pass(time.Minute)
		d.Verdict()
		testutil.Want(t, "passes over the members of an idle cluster", passes, 1)

		testutil.Require(t, w.Agents[1].SetTags(t.Context(), siteTags[3]))
		w.Pass(time.Minute)
		testutil.Want(t, "during a deploy", d.Verdict().Result, verdict.OK)
		w.Pass(runDrainMax)
		testutil.Want(t, "when it hangs", d.Verdict().Result, verdict.Warn)
	})
}

func TestVerdictDoesNotQuoteLocalFindings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 2)
		finding := Check{ID: "release", Result: Warn, Text: "install failed: password=secret", Remedy: "unset secret"}
		v := New(Config{Agent: w.Agents[0], LocalFindings: func() []Check { return []Check{finding, finding} }}).Verdict()
		testutil.Want(t, "result", v.Result, verdict.Warn)
		testutil.Want(t, "text", v.Text, "Needs attention: n0: a release has a problem")
		testutil.Want(t, "remedy", v.Remedy, "serf doctor on n0 shows the details")
		testutil.Want(t, "concerns", len(v.Concerns), 1)
	})
}

func TestVerdictLeadsToTheCauseOfAServiceThatIsDown(t *testing.T) {
	const isDown, askDoctor = "Both members are alive, but http is down on n1.", "serf doctor on n1 shows the cause"
	lost := Check{ID: "release", Result: Warn, Summary: "no server knows the wanted version", Remedy: "release again", ExplainsOutage: true}
	harmless := Check{ID: "release", Result: Warn, Summary: "no server knows the wanted version of api", Remedy: "release api"}
	failing := Check{ID: "service", Result: Warn, Summary: "http is reported as down", Remedy: "fix it"}
	unsaved := Check{ID: "values", Result: Warn, Summary: "values are not saved", Remedy: "add a snapshot"}
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 2)
		testutil.Require(t, w.Agents[1].SetTags(t.Context(), siteTags[1]))
		w.Pass(time.Minute)
		for name, c := range map[string]struct {
			agent        int
			findings     []Check
			text, remedy string
		}{
			"a lost version": {
				1, []Check{unsaved, harmless, lost}, isDown + " n1: no server knows the wanted version.",
				"release again; serf doctor on n1 shows the details",
			},
			"a failing check":          {1, []Check{harmless, failing}, isDown, askDoctor},
			"an unrelated finding":     {1, []Check{unsaved, harmless}, isDown, askDoctor},
			"another member's service": {0, []Check{lost}, isDown, askDoctor},
		} {
			v := New(Config{Agent: w.Agents[c.agent], LocalFindings: func() []Check { return c.findings }}).Verdict()
			testutil.Want(t, name+": result", v.Result, verdict.Bad)
			testutil.Want(t, name+": text", v.Text, c.text)
			testutil.Want(t, name+": remedy", v.Remedy, c.remedy)
		}
	})
}

func TestVerdictNamesStaleValuesBeforeAFailedRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 2)
		testutil.Require(t, w.Agents[1].SetTags(t.Context(), siteTags[7]))
		w.Pass(time.Minute)
		findings := []Check{{ID: "values", Result: Warn, Text: "secret", Summary: "its values may be outdated", Remedy: "allow TCP"}}
		v := New(Config{Agent: w.Agents[0], LocalFindings: func() []Check { return findings }}).Verdict()
		testutil.Want(t, "text", v.Text, "Needs attention: n0: its values may be outdated (and 1 more)")
		testutil.Want(t, "remedy", v.Remedy, "allow TCP; serf doctor on n0 shows the details")
	})
}

// A server returns to service before -healthy-for, and gets its version only afterwards.
func TestOnlyALastingUnfinishedInstallIsAConcern(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 2)
		d, installed, installing, serving := New(Config{Agent: w.Agents[0]}), siteTags[0], siteTags[3], siteTags[4]
		testutil.Require(t, w.Agents[0].SetTags(t.Context(), installed))
		for i, step := range []struct {
			tags map[string]string
			wait time.Duration
			want string
		}{
			{installing, time.Minute, verdict.OK}, {serving, 10 * time.Second, verdict.OK}, {installed, time.Minute, verdict.OK},
			{installing, time.Minute, verdict.OK}, {serving, 10 * time.Second, verdict.OK}, {serving, 10 * time.Second, verdict.Warn},
			{installing, 10 * time.Second, verdict.Warn}, {installed, 10 * time.Second, verdict.OK},
			{siteTags[6], 10 * time.Minute, verdict.OK}, // a long -healthy-for
		} {
			testutil.Require(t, w.Agents[1].SetTags(t.Context(), step.tags))
			w.Pass(step.wait)
			if v := d.Verdict(); v.Result != step.want {
				t.Errorf("step %d: got %v, want %s", i, v, step.want)
			}
		}
	})
}
