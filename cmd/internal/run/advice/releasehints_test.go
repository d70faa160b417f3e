package advice

import (
	"slices"
	"strings"
	"testing"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestHintRepairsOnlyABrokenBalancer(t *testing.T) {
	lastServer, exited := wire.Cause{Balancer: true, LastServer: true}, wire.Cause{Balancer: true}
	for _, c := range []struct {
		batch  int
		causes []wire.Cause
		want   string
	}{
		{2, []wire.Cause{lastServer, lastServer}, "lower -batch"},
		{1, []wire.Cause{lastServer}, "add a server"},
		{2, []wire.Cause{lastServer, exited}, "fix that load balancer"},
		{1, []wire.Cause{{Balancer: true, OthersUnreached: true}}, "let that load balancer connect"},
	} {
		r := Release{Service: "http", Batch: c.batch}
		for _, cause := range c.causes {
			r.Results = append(r.Results, runcmd.Result{Cause: cause})
		}
		if got := r.Hints()[0].String(); !strings.HasPrefix(got, c.want) {
			t.Errorf("the hint for %+v with -batch=%d is %q, want %q", c.causes, c.batch, got, c.want)
		}
	}
}

func TestDeadBalancerGetsItsPrune(t *testing.T) {
	const prune = "; if that host is gone for good, run serf force-leave -prune "
	silent := runcmd.Result{Cause: wire.Cause{Balancer: true, SilentBalancer: "lb2"}}
	// This agent may have started after lb2 had failed.
	r := Release{Summary: releasecmd.Summary{ExitStatus: 1}, Results: []runcmd.Result{silent, silent}}
	testutil.WantList(t, "after a refusal", texts(r.Hints()), "start the agent on lb2 and retry"+prune+"lb2")
	r = Release{Summary: releasecmd.Summary{Committed: true, IsRollback: true}, AbsentBalancers: []string{"lb1"}}
	testutil.WantList(t, "after a rollback", texts(r.Hints()), "start the agent on lb1 before the next release"+prune+"lb1")
}

func TestOnlyADrainThatRefusesAReleaseGetsAHint(t *testing.T) {
	const end = " is over, run this command there and retry: serf tags -delete drain_http"
	for name, c := range map[string]struct {
		summary  releasecmd.Summary
		canaries []string
		want     string
	}{
		"too few":         {releasecmd.Summary{ExitStatus: 1, TooFew: true}, nil, "if maintenance on a (drain_http=disk), b (drain_http=x\\n)" + end},
		"canary":          {releasecmd.Summary{ExitStatus: 1}, []string{"a"}, "if maintenance on a (drain_http=disk)" + end},
		"another refusal": {releasecmd.Summary{ExitStatus: 1}, []string{"c"}, ""},
		"success":         {releasecmd.Summary{Committed: true}, nil, ""},
	} {
		r := Release{Service: "http", Summary: c.summary, Canaries: c.canaries, Drains: map[string]string{"a": "disk", "b": "x\n"}}
		testutil.Want(t, name, r.drained().String(), c.want)
	}
}

func TestRollbackNamesTheSilentServersThatMissIt(t *testing.T) {
	const hint = "restart the agent on web3 or stop the application there; it may have missed this rollback and may still be getting requests"
	rollback := releasecmd.Summary{ExitStatus: release.ExitIncomplete, Committed: true, IsRollback: true}
	endedBy := func(cause wire.Cause) releasecmd.Summary {
		return releasecmd.Summary{ExitStatus: release.ExitNotCommitted, Committed: true, IsRollback: true, Cause: cause}
	}
	failed := wire.Cause{MemberFailed: true}
	for name, c := range map[string]struct {
		summary releasecmd.Summary
		outcome wire.Outcome
		cause   wire.Cause
		want    bool
	}{
		"listed as failed":      {rollback, wire.Unreachable, failed, true},
		"alive without a reply": {rollback, wire.Unreachable, wire.Cause{}, true},
		"left undrained":        {rollback, wire.Unreachable, wire.Cause{MemberLeft: true}, true},
		"failed in its install": {rollback, wire.Unknown, failed, true},
		"silent in its install": {rollback, wire.Unknown, wire.Cause{}, true},
		"failed, and Ctrl-C":    {endedBy(wire.Cause{Interrupted: true}), wire.Unreachable, failed, true},
		"Ctrl-C in its install": {endedBy(wire.Cause{Interrupted: true}), wire.Unknown, wire.Cause{}, false},
		"silent after its ok":   {rollback, wire.Unknown, wire.Cause{MemberFailed: true, BrokeLate: true}, false},
		"slow script":           {rollback, wire.Unknown, wire.Cause{MayGoOn: true}, false},
		"restarted agent":       {rollback, wire.Unknown, wire.Cause{AgentRestarted: true}, false},
		"left":                  {rollback, wire.Skipped, wire.Cause{MemberLeft: true}, false},
		"superseded":            {endedBy(wire.Cause{Superseded: true}), wire.Unreachable, failed, false},
		"dry run":               {releasecmd.Summary{IsRollback: true}, wire.Unreachable, failed, false},
		"not committed":         {releasecmd.Summary{ExitStatus: release.ExitNotCommitted, IsRollback: true}, wire.Unreachable, failed, false},
		"new version":           {releasecmd.Summary{ExitStatus: release.ExitIncomplete, Committed: true}, wire.Unreachable, failed, false},
	} {
		r := Release{Service: "http", Summary: c.summary, Drains: map[string]string{"web2": "disk"}, Results: []runcmd.Result{
			{Member: "web1", Outcome: wire.OK}, {Member: "web2", Outcome: wire.Unreachable}, {Member: "web3", Outcome: c.outcome, Cause: c.cause},
		}}
		testutil.Want(t, name, slices.Contains(texts(r.Hints()), hint), c.want)
	}
}
