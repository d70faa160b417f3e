package advice

import (
	"slices"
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
		{1, []run.Cause{{Balancer: true, OthersUnreached: true}}, "let that load balancer connect"},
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

func TestRollbackNamesTheSilentServersThatMissIt(t *testing.T) {
	const hint = "restart the agent on web3, or stop the application there, which may still get requests without this rollback"
	rollback := run.ReleaseSummary{ExitStatus: exitIncomplete, Committed: true, IsRollback: true}
	endedBy := func(cause run.Cause) run.ReleaseSummary {
		return run.ReleaseSummary{ExitStatus: exitFailed, Committed: true, IsRollback: true, Cause: cause}
	}
	failed := run.Cause{MemberFailed: true}
	for name, c := range map[string]struct {
		summary run.ReleaseSummary
		outcome run.Outcome
		cause   run.Cause
		want    bool
	}{
		"listed as failed":      {rollback, run.Unreachable, failed, true},
		"alive without a reply": {rollback, run.Unreachable, run.Cause{}, true},
		"left undrained":        {rollback, run.Unreachable, run.Cause{MemberLeft: true}, true},
		"failed in its install": {rollback, run.Unknown, failed, true},
		"silent in its install": {rollback, run.Unknown, run.Cause{}, true},
		"failed, and Ctrl-C":    {endedBy(run.Cause{Interrupted: true}), run.Unreachable, failed, true},
		"Ctrl-C in its install": {endedBy(run.Cause{Interrupted: true}), run.Unknown, run.Cause{}, false},
		"silent after its ok":   {rollback, run.Unknown, run.Cause{MemberFailed: true, BrokeLate: true}, false},
		"slow script":           {rollback, run.Unknown, run.Cause{MayGoOn: true}, false},
		"restarted agent":       {rollback, run.Unknown, run.Cause{AgentRestarted: true}, false},
		"left":                  {rollback, run.Skipped, run.Cause{MemberLeft: true}, false},
		"superseded":            {endedBy(run.Cause{Superseded: true}), run.Unreachable, failed, false},
		"dry run":               {run.ReleaseSummary{IsRollback: true}, run.Unreachable, failed, false},
		"not committed":         {run.ReleaseSummary{ExitStatus: exitFailed, IsRollback: true}, run.Unreachable, failed, false},
		"new version":           {run.ReleaseSummary{ExitStatus: exitIncomplete, Committed: true}, run.Unreachable, failed, false},
	} {
		r := Release{Service: "http", Summary: c.summary, Drains: map[string]string{"web2": "disk"}, Results: []run.Result{
			{Member: "web1", Outcome: run.OK}, {Member: "web2", Outcome: run.Unreachable}, {Member: "web3", Outcome: c.outcome, Cause: c.cause},
		}}
		testutil.Want(t, name, slices.Contains(texts(r.Hints()), hint), c.want)
	}
}
