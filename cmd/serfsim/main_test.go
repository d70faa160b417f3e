package main

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"serf/sim/experiment"
	"serf/sim/testutil"
)

// call runs one command line. It checks the width of errors and notes, and joins their wrapped
// lines.
func call(t *testing.T, ctx context.Context, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	status = run(ctx, args, strings.NewReader(""), &out, &errs)
	for line := range strings.SplitSeq(errs.String(), "\n") {
		if len([]rune(line)) > experiment.LineWidth && len(strings.Fields(line)) > 1 {
			t.Errorf("serfsim %v: too long: %s", args, line)
		}
	}
	return status, out.String(), strings.ReplaceAll(errs.String(), "\n  ", " ")
}

// fullDisk is a writer that always fails.
type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func TestCommandsFailIfOutputCannotBeWritten(t *testing.T) {
	for _, line := range []string{
		"list", "help run", "run -nodes 3 -for 1s idle", "run -nodes 3 -for 1s -format json idle",
		"run -nodes 3 -for 1s -compare loss=1% idle", "plan -nodes 3 -for 1s", "swarm -seeds 1..1 -nodes 3",
	} {
		var errs bytes.Buffer
		status := run(t.Context(), strings.Fields(line), strings.NewReader(""), fullDisk{}, &errs)
		if status != 1 || !strings.Contains(errs.String(), "error: no space left on device\n") {
			t.Errorf("serfsim %s: exit status %d and %q, want 1 and the error", line, status, errs.String())
		}
	}
}

func TestListShowsScenariosStudiesAndFaults(t *testing.T) {
	status, out, _ := call(t, context.Background(), "list")
	if status != 0 {
		t.Fatalf("status %d", status)
	}
	named := make(map[string]string)
	for _, s := range experiment.Scenarios() {
		named["run "+s.Name] = s.Synopsis
	}
	for _, s := range experiment.Studies() {
		named["study "+s.Name] = s.Synopsis
	}
	for _, f := range experiment.Faults() {
		named["run -faults "+f.Name] = f.Synopsis
	}
	for name, synopsis := range named {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), name+" "+synopsis) {
			t.Errorf("%s is missing from\n%s", name, out)
		}
	}
}

func TestOutputFitsTheLineWidth(t *testing.T) {
	lines := []string{
		"list", "help", "plan -nodes 4 -for 1m -compare loss=5%", "study -nodes 8 -runs 1 serf", "study -nodes 8 -runs 1 storm",
		"run -nodes 6 -zones 3 -tag-bytes 100 -for 10s -faults power-off -compare hashicorp=50% faults",
	}
	for _, c := range new(program).app().Commands {
		lines = append(lines, "help "+c.Name)
	}
	for _, s := range experiment.Scenarios() {
		lines = append(lines, "run -nodes 4 -for 2m "+s.Name)
	}
	for _, args := range lines {
		status, out, errs := call(t, t.Context(), strings.Fields(args)...)
		if status != 0 {
			t.Errorf("serfsim %s: status %d: %s", args, status, errs)
		}
		for line := range strings.SplitSeq(out, "\n") {
			if len([]rune(line)) > experiment.LineWidth && !strings.HasPrefix(line, "command ") {
				t.Errorf("serfsim %s: too long: %s", args, line)
			}
		}
	}
}

// Scripts read the keys and names of figures. They are listed in testdata/figures.csv, which may
// only grow.
func TestScenariosPrintEveryFormat(t *testing.T) {
	var list strings.Builder
	for _, s := range experiment.Scenarios() {
		args := []string{"run", "-nodes", "8", "-for", "20s", "-loss", "2%", s.Name}
		status, text, errs := call(t, context.Background(), args...)
		if status != 0 || !strings.Contains(text, "8 members, profile lan, loss 2 %") {
			t.Errorf("%s: status %d, %s%s", s.Name, status, text, errs)
		}
		_, out, _ := call(t, context.Background(), append([]string{"run", "-format", "json"}, args[1:]...)...)
		var r experiment.Report
		if err := json.Unmarshal([]byte(out), &r); err != nil || r.Name != s.Name || len(r.Figures) == 0 {
			t.Errorf("%s: %v in %s", s.Name, err, out)
		}
		_, out, _ = call(t, context.Background(), append([]string{"run", "-format", "csv"}, args[1:]...)...)
		if rows, err := csv.NewReader(strings.NewReader(out)).ReadAll(); err != nil || len(rows) != len(r.Figures)+1 {
			t.Errorf("%s: %v, %d rows", s.Name, err, len(rows))
		}
		for _, f := range r.Figures {
			fmt.Fprintf(&list, "%s,%s,%q\n", s.Name, f.Key, f.Name)
		}
	}
	compareList(t, filepath.Join("testdata", "figures.csv"), list.String())
}

// compareList compares a recorded list with the present one, or records it with -update.
func compareList(t *testing.T, path, list string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, []byte(list), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(path); err != nil || string(want) != list {
		t.Errorf("%s is outdated (%v): run make update. The current list is\n%s", path, err, list)
	}
}

func TestChartsAreWrittenToFiles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	status, _, errs := call(t, context.Background(), "run", "-nodes", "10", "-for", "2m", "-seed", "7", "-figures", dir, "crash")
	if status != 0 {
		t.Fatalf("status %d: %s", status, errs)
	}
	for name, wants := range map[string][]string{
		"crash-first_report.svg": {"<svg xmlns=", "command serfsim run -nodes 10 -for 2m -seed 7", "time (s)"},
		"crash-first_report.csv": {"# command serfsim run", "seed 7", "series,x,y,low,high\nmeasured,"},
		"crash-members.csv":      {"row,from,to,level\nn00000,0,", "down or affected"},
		"crash-bandwidth.svg":    {">in packets</text>", ">in streams</text>"},
	} {
		content, err := os.ReadFile(filepath.Join(dir, name))
		for _, want := range wants {
			if err != nil || !strings.Contains(string(content), want) {
				t.Errorf("%s: %v, %q is missing from %.2000s", name, err, want, content)
			}
		}
		if strings.Contains(string(content), "var(") {
			t.Errorf("%s: the file uses CSS variables, which many programs do not support", name)
		}
	}
}

func TestRunCanFormItsCluster(t *testing.T) {
	for _, s := range experiment.Scenarios() {
		status, text, errs := call(t, context.Background(), "run", "-formed=false", "-nodes", "40", "-for", "90s", s.Name)
		if status != 0 || !strings.Contains(text, "40 members, profile lan, loss 0 %, latency 1ms one way, newly formed") {
			t.Errorf("%s: status %d, %s%s", s.Name, status, text, errs)
		}
	}
}

func TestRunsAreReproducible(t *testing.T) {
	hash := func(seed string) string {
		_, out, _ := call(t, context.Background(), "run", "-nodes", "10", "-for", "20s", "-seed", seed, "-loss", "0.1", "event")
		return out[strings.Index(out, "hash"):]
	}
	if a, b := hash("5"), hash("5"); a != b {
		t.Errorf("two runs with seed 5 have %s and %s", a, b)
	}
	if a, b := hash("5"), hash("6"); a == b {
		t.Error("another seed has the same hash")
	}
}

func TestSwarmCountsTrialsAndFaults(t *testing.T) {
	status, out, errs := call(t, context.Background(), "swarm", "-seeds", "3..5", "-nodes", "10", "-verbose")
	if status != 0 {
		t.Fatalf("status %d: %s", status, errs)
	}
	for _, want := range []string{"trials  ", "seed 3: 10 hosts", "faults injected", "hash"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing from\n%s", want, out)
		}
	}
}

func TestInterruptKeepsCompletedTrials(t *testing.T) {
	ctx, stop := context.WithCancel(context.Background())
	stop()
	status, out, _ := call(t, ctx, "swarm", "-seeds", "1..50", "-nodes", "10")
	if status != 0 || !strings.Contains(out, "interrupted: ") {
		t.Errorf("status %d\n%s", status, out)
	}
}

func TestPlanIsShort(t *testing.T) {
	testutil.Long(t)
	status, out, errs := call(t, context.Background(), "plan", "-nodes", "5000", "-loss", "1%", "-for", "5s")
	if status != 0 || strings.Count(out, "\n") > 40 || !strings.Contains(out, "5000 members") {
		t.Errorf("status %d\n%s%s", status, out, errs)
	}
}

func TestAgentConfigurationCanBeSimulated(t *testing.T) {
	path := filepath.Join(t.TempDir(), "agent.json")
	if err := os.WriteFile(path, []byte(`{"profile": "wan", "reconnect_interval": "2m", "bind": "unknown.invalid", "event_handlers": ["/none"]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	status, text, errs := call(t, context.Background(), "run", "-config", path, "-set", "suspicion_mult=5", "-nodes", "5", "-for", "10s", "idle")
	if status != 0 || !strings.Contains(text, "5 members, profile wan, loss 0 %, latency 1ms one way, reconnect_interval=2m0s, suspicion_mult=5,") {
		t.Errorf("status %d, %s%s", status, text, errs)
	}
	status, text, errs = call(t, context.Background(), "run", "-nodes", "5", "-for", "10s", "-compare", "config="+path+",loss=1%", "idle")
	if status != 0 || !strings.Contains(text, "B: 5 members, profile wan, loss 1 %") {
		t.Errorf("status %d, %s%s", status, text, errs)
	}
}

func TestParametersThatAgentsCannotSetAreMarked(t *testing.T) {
	path := filepath.Join(t.TempDir(), "agent.json")
	if err := os.WriteFile(path, []byte(`{"tolerated_pause": "4s", "gossip_nodes": 4, "disable_name_resolution": true}`), 0o600); err != nil {
		t.Fatal(err)
	}
	status, text, errs := call(t, context.Background(), "run", "-config", path, "-set", "probe_timeout=400ms,indirect_checks=2",
		"-compare", "packet_bytes_max=1200,loss=1%", "-nodes", "5", "-for", "10s", "idle")
	const want = "note: agents cannot set indirect_checks; only Go programs can\n" +
		"note: in an agent's configuration, packet_bytes_max is called packet_size_limit\n"
	if status != 0 || errs != want || !strings.Contains(text, "tolerated_pause=4s") || !strings.Contains(text, "gossip_nodes=4") {
		t.Errorf("status %d, %s%s", status, text, errs)
	}
}

func TestValuesThatAgentsTreatDifferentlyAreMarked(t *testing.T) {
	for set, want := range map[string]string{
		"tolerated_pause=4s,restart_grace=0s": "",
		"tolerated_pause=0s":                  "",
		"tolerated_pause=4s,suspicion_mult=5": "an agent would reject this: tolerated_pause 4s and suspicion_mult 5 both set",
		"retransmit_mult=100":                 "an agent would reject this: invalid retransmit_mult 100",
		"gossip_interval=8s":                  "an agent would reject this: gossip_interval 8s must be less than broadcast_timeout 5s",
		"gossip_nodes=0":                      "agents treat gossip_nodes=0 as the default",
		"push_pull_interval=0s":               "agents treat push_pull_interval=0s as the default",
	} {
		sweep := filepath.Join(t.TempDir(), "sweep.json")
		if err := os.WriteFile(sweep, fmt.Appendf(nil, `{"scenario": "idle", "nodes": 3, "for": "1s", "set": %q}`, set), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{
			{"run", "-nodes", "3", "-for", "1s", "-set", set, "-compare", "loss=1%", "idle"},
			{"run", "-nodes", "3", "-for", "1s", "-compare", set, "idle"},
			{"sweep", sweep},
		} {
			status, _, errs := call(t, t.Context(), args...)
			if status != 0 || strings.Count(errs, "note: ") != min(1, len(want)) || !strings.Contains(errs, want) {
				t.Errorf("%v: status %d and %q, want the note %q", args, status, errs, want)
			}
		}
	}
}

func TestDescriptionsFollowTheOptions(t *testing.T) {
	for args, want := range map[string]string{
		"run -nodes 4 -for 1m -hashicorp 100% crash":  "expected: time to the first probe + probe interval + suspicion",
		"run -nodes 4 -for 1s -bandwidth 64kbit idle": "bandwidth 64 kbit/s",
		"run -nodes 4 -for 1s -zone-latency 5ms idle": "note: -zone-latency has no effect unless -zones",
		"run -nodes 4 -for 1s -loss 7% idle":          "loss 7 %",
		"plan -nodes 4 -for 1s":                       "To measure streams, use -for 30s or more.",
	} {
		if status, out, errs := call(t, t.Context(), strings.Fields(args)...); status != 0 || !strings.Contains(out+errs, want) {
			t.Errorf("serfsim %s: status %d, and %q is missing from\n%s%s", args, status, want, out, errs)
		}
	}
}

func TestComparisonHasDifferencesInEveryFormat(t *testing.T) {
	args := []string{"run", "-nodes", "10", "-for", "60s", "-compare", "probe_interval=2s", "-out", filepath.Join(t.TempDir(), "page.html")}
	status, text, errs := call(t, context.Background(), append(args, "idle")...)
	if status != 0 || !regexp.MustCompile(`packets sent .* -(4[5-9]|50) %`).MatchString(text) || !strings.Contains(text, "probe_interval=2s") {
		t.Errorf("status %d, %s%s", status, text, errs)
	}
	_, out, _ := call(t, context.Background(), append(args, "-format", "json", "idle")...)
	var reports []experiment.Report
	if err := json.Unmarshal([]byte(out), &reports); err != nil || len(reports) != 3 || reports[2].Figures[0].Value > -0.9 {
		t.Errorf("%v in %s", err, out)
	}
}

func TestInvalidCommandLinesAreReported(t *testing.T) {
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"nope"}, `unknown command "nope"`},
		{[]string{"run"}, "specify one scenario"},
		{[]string{"run", "nope"}, `unknown scenario "nope"`},
		{[]string{"study", "nope"}, `unknown study "nope"`},
		{[]string{"run", "-x", "crash"}, "-x"},
		{[]string{"run", "-loss", "150%", "crash"}, `"150%" is not a share below 1`},
		{[]string{"run", "-profile", "moon", "crash"}, `"moon" is not one of lan, wan, local`},
		{[]string{"run", "-faults", "crash hosts=many", "crash"}, `-faults: crash: hosts: "many" is not a number of hosts`},
		{[]string{"plan", "-packet-limit", "5"}, `-packet-limit: "5" is not between 128`},
		{[]string{"run", "-nodes", "1", "crash"}, "1 is not between 2"},
		{[]string{"run", "-latency", "50", "crash"}, `-latency: "50" is not a duration, such as 10m or 500ms`},
		{[]string{"plan", "-faults", "freeze hosts=400", "-nodes", "10"}, "there are only 10 members"},
		{[]string{"run", "-faults", "freeze at=10m", "-for", "1m", "faults"}, "must begin within -for, which is 1m0s"},
		{[]string{"run", "-zones", "20", "-nodes", "10", "crash"}, "too many zones (20) for 10 members"},
		{[]string{"run", "-set", "probe_intervall=2s", "crash"}, `-set: unknown parameter "probe_intervall": use awareness_max_multiplier, `},
		{[]string{"plan", "-set", "probe_interval=100ms"}, "probe_timeout 500ms must be less than probe_interval 100ms"},
		{[]string{"plan", "-compare", "tolerated_pause=2s"}, "tolerated_pause 2s must be at least restart_grace 3s"},
		{[]string{"plan", "-set", "gossip_nodes=99"}, "invalid gossip_nodes 99: must be between 1 and 16"},
		{[]string{"plan", "-set", "suspicion_mult=1", "-zones", "5", "-nodes", "4"}, "too many zones (5)"},
		{[]string{"plan", "-compare", "loss=200%"}, `-compare: "200%" is not a share below 1`},
		{[]string{"run", "-config", filepath.Join(t.TempDir(), "none.json"), "crash"}, "no such file"},
		{[]string{"run", "-format", "xml", "crash"}, `"xml" is not one of text, json, csv`},
		{[]string{"swarm", "-seeds", "9..3"}, `invalid seeds "9..3"`},
		{[]string{"swarm", "3"}, `unexpected argument "3"`},
		{[]string{"run", "-out", t.TempDir(), "crash"}, "report.html"},
		{[]string{"run", "-out", "/proc/report.html", "crash"}, "-out: "}, // not writable
		{[]string{"plan", "more"}, "too many arguments"},
	} {
		status, out, errs := call(t, context.Background(), test.args...)
		if status != statusUsage || out != "" || !strings.Contains(errs, test.want) || !strings.Contains(errs, "hint: serfsim help") {
			t.Errorf("%v: status %d, output %q, errors %q, want %q", test.args, status, out, errs, test.want)
		}
	}
}
