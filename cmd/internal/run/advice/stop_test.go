package advice

import (
	"testing"

	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// historyOf returns a history from its versions, latest first.
func historyOf(versions ...string) (history []releasecmd.WantedVersion) {
	for _, version := range versions {
		history = append(history, releasecmd.WantedVersion{Version: version})
	}
	return history
}

func TestEndingOfAStopNamesWhatStays(t *testing.T) {
	type summary = releasecmd.Summary
	type server = wire.ReleaseStatus
	const command = usualFlags + ": serf release -service=http "
	const back, stays = "To return to the wanted version" + command + "-node=b v2", "v3 is not committed: it stays on b until the next release."
	inDoubt := []string{
		stays, "No server is known to be serving the wanted version v2. Return to it only if you know it works" + command + "-node=b v2",
		"v2 may have gone down before the release. To roll back to the version before it" + command + "v1",
	}
	keeping, hasV3 := map[string][]string{"v3": {"b"}}, server{Version: "v3", State: "serving"}
	withOutlook := func(r *Release) { r.Overview.Outlook = map[string]string{"v3": "outlook"} }
	withNode := func(running releasecmd.RunningRelease) func(*Release) {
		return func(r *Release) { r.Canaries, r.Overview.Running = []string{"a"}, &running }
	}
	for name, c := range map[string]struct {
		summary summary
		b       server // a serves v2, which is wanted
		change  func(*Release)
		want    []string
	}{
		"command undoes all": {summary{Stopped: "v3", HasReacted: true, IsLeased: true}, hasV3, nil, nil},
		"command is killed":  {summary{Stopped: "v3", IsLeased: true}, hasV3, nil, []string{back}},
		"was down before":    {summary{Stopped: "v3", HasReacted: true, IsLeased: true, Keeping: keeping}, hasV3, nil, []string{stays, back}},
		"earlier canary":     {summary{Stopped: "v4", HasReacted: true, Keeping: keeping}, hasV3, nil, []string{stays, back}},
		"no lease": {summary{Stopped: "v3", HasReacted: true, Keeping: keeping}, hasV3, nil, []string{
			"v3 may stay on b: only the command that released it can undo it, and not where the service was already down.", back,
		}},
		"command has ended":     {summary{Stopped: "v3", HasReacted: true, Keeping: keeping}, hasV3, withOutlook, []string{"outlook", back}},
		"nothing was running":   {summary{Keeping: keeping}, hasV3, withOutlook, []string{back}},
		"install was cut off":   {summary{}, server{Version: "unfinished", State: "down"}, nil, []string{"An unfinished install stays on b for now.", back}},
		"revert is in progress": {summary{}, server{Version: "unfinished", State: "installing"}, nil, nil},
		"wanted one has failed": {summary{Keeping: keeping}, server{FailedVersion: "v2"}, nil, []string{
			stays, "v2 failed to install on b. To go back, release a version that works.",
		}},
		"wanted one has died": {summary{Keeping: keeping}, hasV3, func(r *Release) { r.Overview.Servers[0].State = "down" }, []string{
			stays, "The wanted version v2 has been down. To roll back to the version before it" + command + "v1",
		}},
		"all servers were drained": {summary{Keeping: keeping}, hasV3, func(r *Release) {
			r.WasUp, r.Overview.Servers = map[string]bool{"b": false}, r.Overview.Servers[1:]
		}, inDoubt},
		"one is down, and one reverts": {summary{Keeping: keeping}, server{Version: "unfinished", State: "installing"}, func(r *Release) { r.Overview.Servers[0].State = "down" }, inDoubt},
		"catch-up besides a release":   {summary{Stopped: "v3", HasReacted: true, CatchingUp: []string{"b"}}, server{}, nil, nil},
		"only a rejected version is left": {summary{Keeping: keeping}, hasV3, func(r *Release) {
			r.Overview.Servers[0].State, r.Overview.History = "down", historyOf("v2", "bad", "v2")
		}, []string{stays, "The wanted version v2 has been down. To go back, release a version that works."}},
		"catch-up after a rollback": {summary{CatchingUp: []string{"b"}}, server{}, func(r *Release) { r.Overview.History = historyOf("v2", "bad", "v2") }, []string{
			"v2 is the wanted version and is still rolling out to b. Only another release can stop it.",
			"bad was rolled back. Return to it only if that was a mistake" + command + "bad",
		}},
		"first release": {summary{Keeping: keeping}, hasV3, func(r *Release) { r.Overview.History = nil }, []string{
			stays, "No version is committed, so release the version that the servers should run.",
		}},
		"catch-up": {summary{CatchingUp: []string{"b"}}, server{Version: "unfinished", State: "down"}, nil, []string{
			"v2 is the wanted version and is still rolling out to b. Only another release can stop it.", "v1 was replaced by v2. Return to it only if that was a mistake" + command + "v1",
		}},
		"too late": {summary{Installed: []string{"a", "b"}}, server{}, nil, []string{
			"v2 is the wanted version and will stay until the next release.", "v1 was replaced by v2. Return to it only if that was a mistake" + command + "v1",
		}},
		"one server of a release": {summary{Keeping: keeping}, hasV3, withNode(releasecmd.RunningRelease{Version: "v3"}), []string{
			"With -node, the release of v3 continues unless an install fails. To stop it: serf release -stop -service=http",
		}},
		"one server of a committed rollback": {summary{}, server{}, withNode(releasecmd.RunningRelease{Version: "v2", IsRollback: true}), nil},
	} {
		c.b.Member = "b"
		r := Release{Service: "http", Summary: c.summary}
		r.Overview = releasecmd.Overview{Servers: []server{{Member: "a", Version: "v2", State: "serving"}, c.b}, History: historyOf("v2", "v1")}
		if c.change != nil {
			c.change(&r)
		}
		testutil.WantList(t, name, texts(r.EndingOfStop()), c.want...)
	}
}
