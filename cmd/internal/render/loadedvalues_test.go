package render

import (
	"errors"
	"slices"
	"testing"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

func TestValuesOfEachBranchAreKnownInAdvance(t *testing.T) {
	for template, want := range map[string][]string{
		`{{if value "a"}}x{{else}}{{value "b" "1"}}{{end}}`:        {"a", "b"},
		`{{define "part"}}{{value "a"}}{{end}}{{template "part"}}`: {"a"},
		`{{value (printf "db.%s" (value "site"))}}{{"c" | value}}`: {"", "", "site"},
		nodes: nil,
	} {
		l, err := layoutOf(t, template)
		testutil.Require(t, err)
		testutil.WantList(t, template, slices.Sorted(slices.Values(l.valueNames)), want...)
	}
}

func TestValueIsLoadedOnlyAfterItsOwnReload(t *testing.T) {
	former, current := map[string]string{"x": "db1"}, map[string]string{"x": "db2"}
	loaded := rpc.RenderedValue{Text: "db2", IsLoaded: true}
	pending := rpc.RenderedValue{Text: "db2"}
	failed := rpc.RenderedValue{Text: "db2", Failure: reloadFailed}
	for name, c := range map[string]struct {
		earlier, want rpc.RenderedValue
		p             valueProgress
	}{
		"not written":       {rpc.RenderedValue{Text: "db1", IsLoaded: true}, pending, valueProgress{inFile: former, isLoaded: true}},
		"written":           {pending, pending, valueProgress{inFile: current, isExecuted: true}},
		"reloaded":          {failed, loaded, valueProgress{inFile: current, isLoaded: true}},
		"another server":    {loaded, loaded, valueProgress{inFile: current}},
		"held":              {pending, failed, valueProgress{inFile: former, isExecuted: true, isTried: true, isLoaded: true}},
		"retried":           {failed, failed, valueProgress{inFile: current}},
		"another text":      {rpc.RenderedValue{Text: "typo", Failure: reloadFailed}, pending, valueProgress{inFile: former}},
		"branch to be used": {loaded, pending, valueProgress{inFile: map[string]string{}, wanted: current, isLoaded: true}},
		"full disk": {
			pending, rpc.RenderedValue{Text: "db2", Failure: "the file cannot be written"},
			valueProgress{inFile: former, isExecuted: true, problems: problems{file: errors.New("full")}},
		},
	} {
		c.p.latest, c.p.offered = current, current
		testutil.Want(t, name, valueReports{"x": c.earlier}.after(c.p)["x"], c.want)
	}
}

func TestCommandThatFailsAfterTheLoadIsNotApplied(t *testing.T) {
	earlier := valueReports{"x": {Text: "db2"}, "newer": {Text: "2"}, "loaded": {Text: "1", IsLoaded: true}}
	offered := &content{asked: map[string]string{"x": "db2", "newer": "1", "loaded": "1"}}
	testutil.WantEqual(t, "the reports", earlier.afterFailure(reloadResult{offered: offered, effect: effectLoaded}), valueReports{
		"x":     {Text: "db2", Failure: "the program has loaded it, but the reload command failed"},
		"newer": earlier["newer"], "loaded": earlier["loaded"],
	})
}
