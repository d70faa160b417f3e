//go:build real

package interop

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"serf/sim/testutil"
)

// labeled is an agent with a configuration file for its cluster label.
type labeled struct {
	*agent
	path string
}

func startLabeled(t *testing.T, node string, args ...string) labeled {
	t.Helper()
	path := filepath.Join(t.TempDir(), "label.json")
	testutil.WriteFile(t, path, "{}")
	return labeled{start(t, ours, node, append([]string{"-profile=lan", "-config-file=" + path}, args...)...), path}
}

// step changes the label as the manual describes, and waits until it is in effect.
func (a labeled) step(t *testing.T, mode string) {
	t.Helper()
	testutil.WriteFile(t, a.path, fmt.Sprintf(`{"cluster_label": "prod", "cluster_label_mode": %q}`, mode))
	mustSucceed(t, a.Signal(syscall.SIGHUP))
	eventually(t, a.Node+" uses the mode "+mode, func() error {
		return contains(a.must(t, ours, "info"), "cluster_label_mode = "+mode)
	})
}

func contains(text, part string) error {
	if !strings.Contains(text, part) {
		return fmt.Errorf("no %q in\n%s", part, tail(text, 20))
	}
	return nil
}

// exchangeEvents sends an event from each agent, and waits until all agents have all of them.
func exchangeEvents(t *testing.T, all []*agent, name string) {
	t.Helper()
	for _, a := range all {
		a.must(t, a.side, "event", "-coalesce=false", name+"-"+a.Node)
	}
	for _, a := range all {
		for _, from := range all {
			eventually(t, a.Node+" receives the event", func() error {
				return contains(a.Log(), "Received event: user-event: "+name+"-"+from.Node+"\n")
			})
		}
	}
}

// Debian's serf is a member until the first step is complete.
func TestLabelIsIntroducedOneHostAtATime(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{"plain": nil, "encrypted": {"-encrypt=" + key32}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hosts := []labeled{startLabeled(t, "a", args...), startLabeled(t, "b", args...), startLabeled(t, "c", args...)}
			old := start(t, theirs, "old", append([]string{"-profile=lan"}, args...)...)
			all := []*agent{hosts[0].agent, hosts[1].agent, hosts[2].agent, old}
			old.must(t, theirs, "join", all[0].Bind, all[1].Bind, all[2].Bind)
			awaitMembers(t, all, statuses(all, nil, ""))
			for _, mode := range []string{"accept", "send", "require"} {
				for i, host := range hosts {
					host.step(t, mode)
					exchangeEvents(t, all, mode+host.Node)
					next := hosts[(i+1)%len(hosts)]
					checkJoined(t, host.must(t, ours, "join", next.Bind))
					checkJoined(t, next.must(t, ours, "join", host.Bind))
				}
				if mode == "accept" {
					old.must(t, theirs, "leave")
					old.waitExit(t)
					all = all[:len(hosts)]
				}
			}
			for _, a := range all {
				if log := a.Log(); strings.Contains(log, "EventMemberFailed") || strings.Contains(log, "label mismatch") {
					t.Errorf("%s has reported a failure or rejected data", a.Node)
				}
			}

			old.MustStart(t)
			out, _ := old.cli(t, theirs, "join", all[0].Bind)
			mustSucceed(t, contains(out, "wrong or missing cluster label"))
			out, _ = all[0].cli(t, ours, "join", old.Bind)
			mustSucceed(t, contains(out, `(this agent sends the cluster label "prod"`))
		})
	}
}

// The steps are those of the manual. The other cluster keeps its configuration.
func TestLabelSeparatesMergedClusters(t *testing.T) {
	t.Parallel()
	const often = "-reconnect-interval=1s"
	prod := []labeled{startLabeled(t, "prod1", often), startLabeled(t, "prod2", often)}
	all := []*agent{prod[0].agent, prod[1].agent, start(t, ours, "test1", "-profile=lan", often), start(t, theirs, "test2", "-profile=lan")}
	all[0].must(t, ours, "join", all[1].Bind, all[2].Bind, all[3].Bind)
	awaitMembers(t, all, statuses(all, nil, ""))
	for _, mode := range []string{"accept", "send", "require"} {
		for _, host := range prod {
			host.step(t, mode)
		}
	}
	sides := [][]*agent{all[:2], all[2:]}
	for i, side := range sides {
		want := statuses(all, nil, "")
		for _, other := range sides[1-i] {
			want[other.Node] = "failed"
		}
		awaitMembers(t, side, want)
		for _, other := range sides[1-i] {
			side[0].must(t, ours, "force-leave", "-prune", other.Node)
		}
		awaitMembers(t, side, statuses(side, nil, ""))
	}
	if _, status := all[2].cli(t, ours, "join", all[0].Bind); status == 0 {
		t.Error("the clusters can merge again")
	}
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
