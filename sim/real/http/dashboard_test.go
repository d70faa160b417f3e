//go:build real

package http

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// dashboard returns the expressions of the Grafana dashboard by the title of their panel. Rendering
// in Grafana is not tested.
func dashboard(t *testing.T) map[string][]string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(dist, "serf.dashboard.json"))
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(content, &file); err != nil {
		t.Fatal(err)
	}
	variables := strings.NewReplacer("$job", "serf", "$instance", ".*", "$__rate_interval", "4m0s", "$__range", "21600s")
	panels := make(map[string][]string)
	for _, panel := range file.Panels {
		for _, target := range panel.Targets {
			panels[panel.Title] = append(panels[panel.Title], variables.Replace(target.Expr))
		}
	}
	if len(panels) == 0 {
		t.Fatal("the dashboard has no expressions")
	}
	return panels
}

// checkDashboard sends each expression to the Prometheus of a healthy cluster.
func checkDashboard(t *testing.T, p prometheus) {
	t.Helper()
	for title, expressions := range dashboard(t) {
		for _, e := range expressions {
			r, err := p.query(t.Context(), e)
			switch {
			case err != nil:
				t.Errorf("%s: %v", title, err)
			case strings.HasSuffix(title, "that are down"), title == "Releases": // without services
				if len(r.Result) > 0 {
					t.Errorf("%s: got %v, want nothing", title, r.Result)
				}
			case len(r.Result) == 0 && !strings.Contains(e, "[4m0s]") && !strings.Contains(e, "offset") && !strings.Contains(e, "increase("):
				t.Errorf("%s: %s has no result", title, e) // and needs no earlier scrape
			}
		}
	}
}

func TestDashboardShowsIncidents(t *testing.T) {
	type object = map[string]any
	var series []object
	for name, values := range map[string]string{ // one value for each minute
		// At the address a, deploys arrive in the minutes 10 and 20. Then a service fails.
		`up{instance="a"}`:                                    "1x30",
		`serf_responding{instance="a"}`:                       "1x30",
		`serf_node_info{instance="a",node="web1"}`:            "1x30",
		`serf_user_events_total{instance="a",event="deploy"}`: "_x10 1x9 2x10",
		`serf_check_up{instance="a",check="http"}`:            "1x24 0x5",
		`serf_check_up{instance="a",check="drained"}`:         "0x24 stale",
		// The address b is reused, and its second member fails. The member at c never responds.
		`up{instance="b"}`:                         "1x19 0x10",
		`serf_node_info{instance="b",node="old"}`:  "1x9 stale",
		`serf_node_info{instance="b",node="web2"}`: "_x10 1x9 stale",
		`up{instance="c"}`:                         "0x30",
		// Prometheus finds d in minute 15, long after its events.
		`serf_responding{instance="d"}`:                       "_x15 1x15",
		`serf_user_events_total{instance="d",event="deploy"}`: "_x15 50x15",
		// web3 is no longer a target. web1 has failed only in the list of d.
		`serf_member_departed{instance="d",member="web3",status="failed"}`: "_x15 1x15",
		`serf_member_departed{instance="d",member="web2",status="failed"}`: "_x20 1x10",
		`serf_member_departed{instance="d",member="web1",status="failed"}`: "_x20 1x10",
		`serf_member_departed{instance="a",member="web4",status="left"}`:   "1x30",
		`serf_member_departed{instance="d",member="web4",status="left"}`:   "_x15 1x15",
		// The second deploy fails at a.
		`serf_runs_total{instance="a",outcome="ok"}`:                  "0x9 1x20",
		`serf_runs_total{instance="a",outcome="unhealthy"}`:           "0x19 1x10",
		`serf_service_info{instance="a",service="http",release="v2"}`: "1x30",
		`serf_service_info{instance="d",service="http",release="v2"}`: "1x30",
		`serf_service_info{instance="e",service="http",release="v1"}`: "1x30",
	} {
		series = append(series, object{"series": strings.Replace(name, "{", `{job="serf",`, 1), "values": values})
	}
	panels := dashboard(t)
	var cases []object
	for _, tt := range []struct {
		expression, at string
		want           map[string]int
	}{
		{panels["Members that are down"][0], "30m", map[string]int{
			`{instance="b",node="web2"}`: 0, `{instance="c"}`: 0, `{node="web3",status="failed"}`: 0, `{node="web4",status="left"}`: 0,
		}},
		{panels["Releases"][0], "30m", map[string]int{`{service="http",release="v1"}`: 1, `{service="http",release="v2"}`: 2}},
		{"round(" + panels["Failed runs"][0] + ")", "11m", nil},
		{"round(" + panels["Failed runs"][0] + ")", "21m", map[string]int{`{instance="a",node="web1",outcome="unhealthy"}`: 1}},
		{panels["Services that are down"][0], "30m", map[string]int{`{instance="a",node="web1",check="http"}`: 0}},
		{panels["Agents"][0], "30m", map[string]int{`{instance="a",node="web1"}`: 1, `{instance="b",node="web2"}`: 0}},
		{panels["Agents"][5], "30m", map[string]int{`{instance="a"}`: 1, `{instance="b"}`: 0, `{instance="c"}`: 0}},
		{panels["Events and queries"][0], "11m", map[string]int{`{event="deploy"}`: 1}},
		{panels["Events and queries"][0], "16m", map[string]int{`{event="deploy"}`: 0}},
		{panels["Events and queries"][0], "21m", map[string]int{`{event="deploy"}`: 1}},
	} {
		var samples []object
		for labels, value := range tt.want {
			samples = append(samples, object{"labels": labels, "value": value})
		}
		cases = append(cases, object{"expr": tt.expression, "eval_time": tt.at, "exp_samples": samples})
	}
	content, err := json.Marshal(object{"tests": []object{{"interval": "1m", "input_series": series, "promql_expr_test": cases}}})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "test.yml")
	testutil.WriteFile(t, path, string(content))
	run(t, "promtool", "test", "rules", path)
}
