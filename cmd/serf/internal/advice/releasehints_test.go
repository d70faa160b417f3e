package advice

import (
	"strings"
	"testing"

	"serf/agent/run"
)

func TestHintRepairsOnlyABrokenBalancer(t *testing.T) {
	lastServer, exited := run.Cause{Balancer: true, LastServer: true}, run.Cause{Balancer: true}
	for _, c := range []struct {
		batch  int
		causes []run.Cause
		want   string
	}{
		{2, []run.Cause{lastServer, lastServer}, "lower -batch"},
		{1, []run.Cause{lastServer}, "add a server"},
		{2, []run.Cause{lastServer, exited}, "repair that load balancer"},
	} {
		r := Release{Service: "http", Batch: c.batch}
		for _, cause := range c.causes {
			r.Results = append(r.Results, run.Result{Cause: cause})
		}
		if got := r.Hints()[0].String(); !strings.HasPrefix(got, c.want) {
			t.Errorf("the hint for %+v with -batch=%d is %q, want %q", c.causes, c.batch, got, c.want)
		}
	}
}
