//go:build real

package http

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

const (
	dist = "../../../cmd/serf/dist"
	docs = "../../../docs"
)

func TestMain(m *testing.M) {
	if addr := os.Getenv(pingVariable); addr != "" {
		pingForever(addr)
		return
	}
	if err := process.CheckDefaultPorts(7946, 7373, 7380, 7353, 7950, 9099); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	process.Suite{Parallel: 8}.Main(process.WithEmptyHome(m.Run))
}

// startAgent starts an agent with an HTTP listener at ip:7380.
func startAgent(t testing.TB, name, ip string, args ...string) *process.Agent {
	t.Helper()
	a, err := process.NewAgent(process.Ours, name, ip, append([]string{"-http-addr=" + ip + ":7380"}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	a.MustStart(t)
	return a
}

// run runs a program and returns its output. It fails the test if the program fails.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
	return string(out)
}

func TestMetricsPassPromtool(t *testing.T) {
	var handlers []string
	for i := range 70 {
		handlers = append(handlers, fmt.Sprintf(`-event-handler=user:handler-%d"\=true`, i))
	}
	ip := process.LoopbackSubnet(t) + ".1"
	a := startAgent(t, "one", ip, append(handlers, "-dns-addr="+ip+":7353")...)
	names := []string{`a"b`, `a\b`, "ü", "plain", "\u202e"}
	for i := range 65 {
		names = append(names, fmt.Sprint(i)+strings.Repeat(`"`, 200))
	}
	for _, name := range names {
		run(t, process.Ours, "event", "-rpc-addr="+a.RPC, name)
	}
	var text string
	testutil.Eventually(t, "the metrics count the events", func() bool {
		text = run(t, "curl", "-sSf", "http://"+ip+":7380/metrics")
		return strings.Contains(text, `event="plain"`)
	})
	metrics := filepath.Join(t.TempDir(), "metrics")
	testutil.WriteFile(t, metrics, text)
	if out := run(t, "sh", "-c", "promtool check metrics <"+metrics); out != "" {
		t.Errorf("promtool: %s", out)
	}
	if series := strings.Count("\n"+text, "\nserf_"); series > 600 || len(text) > 64<<10 {
		t.Errorf("%d series and %d bytes, want 600 and 64 KiB at most", series, len(text))
	}
}

func TestAlertRulesPassPromtool(t *testing.T) {
	run(t, "promtool", "check", "rules", filepath.Join(dist, "serf.rules.yml"))
	run(t, "promtool", "test", "rules", filepath.Join(dist, "testdata/serf.rules.test.yml"))
}

// prometheus is the API of a server.
type prometheus struct{ url string }

// startMonitored is a script that starts three agents, and Prometheus with shorter times.
const startMonitored = `for i in 1 2 3; do
	"$SERF" agent -profile=local -node=web$i -bind=$NET.$i:7950 -rpc-addr=$NET.$i:7373 \
		-http-addr=$NET.$i:7380 -retry-join=$NET.1 -retry-interval=1s >web$i.log &
done
sed 's/for: [0-9]*m/for: 1s/' "$RULES" >serf.rules.yml
echo 'global: {scrape_interval: 1s, evaluation_interval: 1s}' >>prometheus.yml
prometheus --config.file=prometheus.yml --storage.tsdb.path=prometheus-data \
	--web.listen-address=$NET.9:9099 2>prometheus.log &
`

// monitor starts three agents, and Prometheus with the configuration of the page "Monitoring" of
// the manual. It returns their process ids in this order.
func monitor(t *testing.T, network string) (p prometheus, pids []int) {
	t.Helper()
	rules, err := filepath.Abs(dist + "/serf.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	config := strings.NewReplacer("127.0.0.1", network+".1", "/usr/share/doc/serf/examples/", "", "15s", "1s").
		Replace(testutil.ManualExample(t, docs+"/monitoring.md", "rule_files:"))

	dir := t.TempDir()
	testutil.WriteFile(t, filepath.Join(dir, "prometheus.yml"), config)
	var output process.Output
	cmd := exec.Command("bash", "-ec", startMonitored+"jobs -p >started\nmv started pids\nwait")
	cmd.Env = append(os.Environ(), "SERF="+process.Ours, "NET="+network, "RULES="+rules)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &output, &output
	shell, err := process.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-shell.PID(), syscall.SIGKILL) // with its jobs
		shell.Kill()
	})
	testutil.Eventually(t, "the commands have been executed", func() bool {
		if !shell.Running() {
			t.Fatalf("the commands failed: %s", &output)
		}
		text, _ := os.ReadFile(filepath.Join(dir, "pids"))
		for line := range strings.FieldsSeq(string(text)) {
			pid, err := strconv.Atoi(line)
			if err != nil {
				t.Fatal(err)
			}
			pids = append(pids, pid)
		}
		return len(pids) > 0
	})
	if len(pids) != 4 {
		t.Fatalf("got the processes %v, want three agents and Prometheus", pids)
	}
	return prometheus{"http://" + network + ".9:9099"}, pids
}

// get returns the data of an API request, or an error.
func (p prometheus) get(ctx context.Context, path string, data any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url+path, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	reply := struct {
		Status, Error string
		Data          any
	}{Data: data}
	if err := json.NewDecoder(response.Body).Decode(&reply); err != nil {
		return err
	}
	if reply.Status != "success" {
		return fmt.Errorf("%s: %s", path, reply.Error)
	}
	return nil
}

type queryResult struct {
	Result []struct {
		Metric map[string]string
		Value  [2]any
	}
}

func (p prometheus) query(ctx context.Context, expression string) (r queryResult, err error) {
	err = p.get(ctx, "/api/v1/query?query="+url.QueryEscape(expression), &r)
	return r, err
}

func TestManualLeadsToAnAlert(t *testing.T) {
	t.Parallel()
	network := process.LoopbackSubnet(t)
	p, pids := monitor(t, network)
	count := func(expression string) int {
		r, err := p.query(t.Context(), expression)
		if err != nil {
			return 0
		}
		return len(r.Result)
	}
	testutil.Eventually(t, "three targets are up", func() bool { return count(`up{job="serf"} == 1`) == 3 })
	checkDashboard(t, p)
	testutil.Eventually(t, "all names are in the history", func() bool { return count(`count_over_time(serf_node_info[1h:]) > 0`) == 3 })

	if err := syscall.Kill(pids[2], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	for _, alert := range []string{"SerfAgentDown", "SerfMemberFailed"} {
		testutil.Eventually(t, alert+" fires", func() bool {
			return count(`ALERTS{alertname="`+alert+`",alertstate="firing"}`) == 1
		})
	}
	if count(`up{job="serf"} == 1`) != 2 || count(`up{job="serf"} == 0`) != 1 {
		t.Error("the failed member is no longer a target, or another one is down")
	}
	if r, err := p.query(t.Context(), dashboard(t)["Members that are down"][0]); len(r.Result) != 1 || r.Result[0].Metric["node"] != "web3" {
		t.Errorf("members that the dashboard shows as down: got %v, %v, want web3", r.Result, err)
	}

	// The agent that Prometheus asks returns with a wrong key.
	if err := syscall.Kill(pids[0], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "the first agent is down", func() bool { return count(`up{job="serf"} == 0`) == 2 })
	startAgent(t, "web1", network+".1", "-encrypt="+firstKey, "-retry-join="+network+".2:7950")
	testutil.Eventually(t, "SerfViewDoubtful fires", func() bool {
		return count(`ALERTS{alertname="SerfViewDoubtful",alertstate="firing",state="rejected"}`) == 1
	})
	for _, path := range []string{"/readyz", "/v1/targets?port=7380"} {
		if got := statusOf(t, "http://"+network+".1:7380"+path); got != "503" {
			t.Errorf("%s of the rejected agent: got status %s, want 503", path, got)
		}
	}
	if n := count(`up{job="serf"}`); n != 3 {
		t.Errorf("%d targets remain, want 3", n)
	}
}

// The dead member is named, and the one that was shut down raises an alert, although the agent that
// Prometheus asks has restarted since.
func TestDepartedMembersOutliveTheirTargets(t *testing.T) {
	t.Parallel()
	network := process.LoopbackSubnet(t)
	p, pids := monitor(t, network)
	await := func(what, expression, label string, want ...string) {
		t.Helper()
		testutil.Eventually(t, what, func() bool {
			r, err := p.query(t.Context(), expression)
			var got []string
			for _, series := range r.Result {
				got = append(got, series.Metric[label])
			}
			slices.Sort(got)
			return err == nil && slices.Equal(got, want)
		})
	}
	down := dashboard(t)["Members that are down"][0]
	const alerts = `ALERTS{alertname="SerfMemberLeft",alertstate="firing"}`
	args := []string{"-profile=local", "-retry-join=" + network + ".2:7950", "-retry-interval=1s"}
	web4 := startAgent(t, "web4", network+".4", args...)
	await("all are scraped", "serf_node_info", "node", "web1", "web2", "web3", "web4")

	web4.MustRun(t, "leave")
	testutil.Require(t, syscall.Kill(pids[2], syscall.SIGKILL))
	await("web3 has failed", `serf_member_departed{instance="`+network+`.2:7380",status="failed"}`, "member", "web3")
	testutil.Require(t, syscall.Kill(pids[0], syscall.SIGKILL))
	await("web1 is down", "serf_node_info", "node", "web2")
	web1 := startAgent(t, "web1", network+".1", args...)
	await("web1 is scraped again", "serf_node_info", "node", "web1", "web2")
	await("the failed member stays a target", "up", "instance", network+".1:7380", network+".2:7380", network+".3:7380")
	await("the dashboard names both", down, "node", "web3", "web4")
	await("web4 raises an alert", alerts, "member", "web4")

	web1.MustRun(t, "force-leave", "web3")
	web1.MustRun(t, "force-leave", "-prune", "web4")
	await("the dashboard names none", down, "node")
	await("the alert has ended", alerts, "member")
}
