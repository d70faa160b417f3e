package main

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"serf/sim/experiment"
	"serf/sim/testutil"
)

func TestComparisonSaysIfOnlyOneClusterAgrees(t *testing.T) {
	for _, options := range []string{
		"-compare reconnect_interval=0s",
		"-set reconnect_interval=0s -compare reconnect_interval=30s",
	} {
		args := strings.Fields("run -nodes 10 -for 2m " + options)
		_, text, _ := call(t, t.Context(), append(args, "partition")...)
		for _, label := range []string{"all members agree", "still disagree after"} {
			if !regexp.MustCompile(label + ` +[\d.]+ m?s\n`).MatchString(text) {
				t.Errorf("%s: want %q with one time in\n%s", options, label, text)
			}
		}
		_, text, _ = call(t, t.Context(), append(args, "-format", "json", "partition")...)
		var reports []experiment.Report
		testutil.Require(t, json.Unmarshal([]byte(text), &reports))
		if f := reports[2].Figures[1]; f.Key != "agreement" || f.Measured() {
			t.Errorf("%s: got %+v, want no difference of the times to agreement", options, f)
		}
	}
}
