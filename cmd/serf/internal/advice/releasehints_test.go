package advice

import (
	"strings"
	"testing"

	"serf/agent/run"
	"serf/sim/testutil"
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

func TestDeadBalancerGetsItsPrune(t *testing.T) {
	const prune = "; if that host is gone for good, run serf force-leave -prune "
	silent := run.Result{Cause: run.Cause{Balancer: true, SilentBalancer: "lb2"}}
	// This agent may have started after lb2 had failed.
	r := Release{Summary: run.ReleaseSummary{ExitStatus: 1}, Results: []run.Result{silent, silent}}
	testutil.WantList(t, "after a refusal", texts(r.Hints()), "start the agent on lb2, and repeat"+prune+"lb2")
	r = Release{Summary: run.ReleaseSummary{Committed: true, IsRollback: true}, AbsentBalancers: []string{"lb1"}}
	testutil.WantList(t, "after a rollback", texts(r.Hints()), "start the agent on lb1 before the next release"+prune+"lb1")
}

func TestOnlyADrainThatRefusesAReleaseGetsAHint(t *testing.T) {
	const end = " is over, run this there and repeat: serf tags -delete drain_http"
	for name, c := range map[string]struct {
		summary  run.ReleaseSummary
		canaries []string
		want     string
	}{
		"too few":         {run.ReleaseSummary{ExitStatus: 1, TooFew: true}, nil, "if the maintenance of a (drain_http=disk), b (drain_http=x\\n)" + end},
		"canary":          {run.ReleaseSummary{ExitStatus: 1}, []string{"a"}, "if the maintenance of a (drain_http=disk)" + end},
		"another refusal": {run.ReleaseSummary{ExitStatus: 1}, []string{"c"}, ""},
		"success":         {run.ReleaseSummary{Committed: true}, nil, ""},
	} {
		r := Release{Service: "http", Summary: c.summary, Canaries: c.canaries, Drains: map[string]string{"a": "disk", "b": "x\n"}}
		testutil.Want(t, name, r.drained().String(), c.want)
	}
}
