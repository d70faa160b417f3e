//go:build real

package interop

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// startSix starts a cluster with three agents of each side. All have a handler that responds to the
// query "up". They use the profile for LANs: with the local profile, Debian's serf sends each query
// only twice, and about one of a thousand queries does not reach this project's agents.
func startSix(t *testing.T, args ...string) []*agent {
	t.Helper()
	var all []*agent
	for i := range 6 {
		s, tag := ours, "web"
		if i%2 == 1 {
			s = theirs
		}
		if i >= 3 {
			tag = "db"
		}
		node := fmt.Sprintf("%s%d", s.name, i)
		extra := append([]string{"-profile=lan", "-tag", "role=" + tag, "-event-handler", "query:up=printf up-$SERF_SELF_NAME"}, args...)
		a := start(t, s, node, extra...)
		if i > 0 {
			checkJoined(t, a.must(t, s, "join", all[0].Bind))
		}
		all = append(all, a)
	}
	awaitMembers(t, all, statuses(all, nil, ""))
	return all
}

// TestEventsReachEveryMemberExactlyOnce sends events from each side, in plain and encrypted
// clusters.
func TestEventsReachEveryMemberExactlyOnce(t *testing.T) {
	t.Parallel()
	for _, n := range []network{networks[0], networks[4]} {
		t.Run(n.name, func(t *testing.T) {
			t.Parallel()
			all := startSix(t, n.args...)
			const events = 20
			for i := range events {
				a := all[i%len(all)]
				a.must(t, a.side, "event", "-coalesce=false", fmt.Sprintf("deploy-%02d", i), "v1.2.3")
			}
			for _, a := range all {
				for i := range events {
					line := fmt.Sprintf("agent: Received event: user-event: deploy-%02d", i)
					eventually(t, a.Node+" receives event "+line, func() error {
						if got := strings.Count(a.Log(), line); got != 1 {
							return fmt.Errorf("%d times, want once", got)
						}
						return nil
					})
				}
			}
		})
	}
}

// queryResult is the output of query -format=json.
type queryResult struct {
	Acks      []string
	Responses map[string]string
}

func (a *agent) query(t *testing.T, args ...string) queryResult {
	t.Helper()
	out := a.must(t, a.side, "query", append([]string{"-format=json", "-timeout=2s"}, args...)...)
	var got queryResult
	if err := json.Unmarshal([]byte(out), &got); err != nil {
		t.Fatalf("query on %s: %v in %s", a.Node, err, out)
	}
	slices.Sort(got.Acks)
	return got
}

func names(all []*agent, keep func(*agent) bool) []string {
	var list []string
	for _, a := range all {
		if keep(a) {
			list = append(list, a.Node)
		}
	}
	slices.Sort(list)
	return list
}

// TestBothSidesRespondToQueries sends queries from each side with every kind of filter, with and
// without relays.
func TestBothSidesRespondToQueries(t *testing.T) {
	t.Parallel()
	for _, n := range []network{networks[0], networks[4]} {
		t.Run(n.name, func(t *testing.T) {
			t.Parallel()
			all := startSix(t, n.args...)
			for _, sender := range all[:2] { // one of each side
				for _, relay := range []string{"-relay-factor=0", "-relay-factor=2"} {
					check := func(what string, args []string, keep func(*agent) bool) {
						got := sender.query(t, append([]string{relay}, args...)...)
						if want := names(all, keep); !slices.Equal(got.Acks, want) {
							t.Errorf("query %s %s from %s: acks of %v, want %v", what, relay, sender.Node, got.Acks, want)
						}
						for _, a := range all {
							if keep(a) && got.Responses[a.Node] != "up-"+a.Node {
								t.Errorf("query %s %s from %s: response of %s is %q", what, relay, sender.Node, a.Node, got.Responses[a.Node])
							}
						}
					}
					check("to all", []string{"up"}, func(*agent) bool { return true })
					check("with a tag filter", []string{"-tag", "role=^d", "up"}, func(a *agent) bool { return slices.Index(all, a) >= 3 })
					check("with a node filter", []string{"-node", all[1].Node, "-node", all[4].Node, "up"}, func(a *agent) bool { return a == all[1] || a == all[4] })
				}
			}
			for _, a := range all[:2] {
				out := a.must(t, a.side, "reachability")
				if !strings.Contains(out, "Successfully contacted all live nodes") {
					t.Errorf("%s: reachability says %s", a.Node, out)
				}
			}
		})
	}
}

// TestClientOfTheReferenceGetsAllResponses sends queries that end early. Without a delay before the
// end, that client drops responses to many of them. It can still do so if a busy machine stalls
// it for the whole delay.
func TestClientOfTheReferenceGetsAllResponses(t *testing.T) {
	t.Parallel()
	const queries, incompleteMax = 100, 3
	var all []*agent
	for i := range 5 {
		all = append(all, start(t, ours, fmt.Sprint("n", i), "-profile=lan", "-event-handler", "query:up=printf up"))
		checkJoined(t, all[i].must(t, ours, "join", all[0].Bind))
	}
	awaitMembers(t, all, statuses(all, nil, ""))
	var incomplete []string
	for range queries {
		out := all[0].must(t, theirs, "query", "-timeout=30s", "up")
		if !strings.HasSuffix(out, "Total Acks: 5\nTotal Responses: 5\n") {
			incomplete = append(incomplete, out)
		}
	}
	if len(incomplete) > incompleteMax {
		t.Errorf("%d of %d results are incomplete, for example:\n%s", len(incomplete), queries, incomplete[0])
	}
}

// TestKeysRotateFromEitherSide installs, uses and removes keys. Events that are sent in the
// meantime must reach all members.
func TestKeysRotateFromEitherSide(t *testing.T) {
	t.Parallel()
	first := base64.StdEncoding.EncodeToString([]byte("0123456789abcdef0123456789abcdef"))
	all := startSix(t, "-encrypt="+first)
	current := first
	sent := 0
	event := func() {
		a := all[sent%len(all)]
		a.must(t, a.side, "event", "-coalesce=false", fmt.Sprintf("turn-%02d", sent))
		sent++
	}
	for i, by := range []*agent{all[0], all[1]} { // one of each side
		next := base64.StdEncoding.EncodeToString([]byte(fmt.Sprintf("key number %d of sixteen bytes more", i)[:32]))
		event()
		by.must(t, by.side, "keys", "-install", next)
		event()
		by.must(t, by.side, "keys", "-use", next)
		event()
		by.must(t, by.side, "keys", "-remove", current)
		event()
		current = next
	}
	for _, by := range all[:2] {
		out := by.must(t, by.side, "keys", "-list")
		if !strings.Contains(out, current+"  [6/6]") || strings.Contains(out, first) {
			t.Errorf("keys on %s (%s):\n%s\nwant only %s", by.Node, by.name, out, current)
		}
	}
	for _, a := range all {
		for i := range sent {
			line := fmt.Sprintf("agent: Received event: user-event: turn-%02d", i)
			eventually(t, a.Node+" receives "+line, func() error {
				if got := strings.Count(a.Log(), line); got != 1 {
					return fmt.Errorf("%d times, want once", got)
				}
				return nil
			})
		}
		if strings.Contains(a.Log(), "EventMemberFailed") {
			t.Errorf("%s reported a failure while keys were rotated", a.Node)
		}
	}
}

// TestSidesExchangeCoordinatesAndTags estimates round-trip times between members of both sides, and
// changes the tags of a member of each side.
func TestSidesExchangeCoordinatesAndTags(t *testing.T) {
	t.Parallel()
	all := startSix(t)
	for _, by := range all[:2] {
		for _, pair := range [][2]*agent{{all[0], all[1]}, {all[0], all[2]}, {all[1], all[3]}} {
			eventually(t, fmt.Sprintf("%s estimates the rtt between %s and %s", by.Node, pair[0].Node, pair[1].Node), func() error {
				out, code := by.cli(t, by.side, "rtt", pair[0].Node, pair[1].Node)
				if code != 0 || !strings.HasPrefix(out, "Estimated "+pair[0].Node+" <-> "+pair[1].Node+" rtt: ") {
					return fmt.Errorf("exit %d: %s", code, out)
				}
				return nil
			})
		}
	}
	for i, a := range all[:2] {
		value := fmt.Sprintf("v%d", i)
		a.must(t, all[1-i].side, "tags", "-set", "release="+value, "-delete", "role")
		for _, v := range all {
			eventually(t, v.Node+" lists the new tags of "+a.Node, func() error {
				got, err := v.members(t, v.side)
				if err != nil {
					return err
				}
				if tags := got[a.Node].Tags; tags["release"] != value || len(tags) != 1 {
					return fmt.Errorf("tags %v", tags)
				}
				return nil
			})
		}
	}
}

// TestSidesReadEachOthersSnapshots restarts a member with the binary of the other side. It must
// rejoin with the snapshot.
func TestSidesReadEachOthersSnapshots(t *testing.T) {
	t.Parallel()
	for _, sides := range [][2]side{{ours, theirs}, {theirs, ours}} {
		t.Run(sides[0].name+" writes", func(t *testing.T) {
			// The seed must not reconnect: that would work without a snapshot.
			config := filepath.Join(t.TempDir(), "seed.json")
			testutil.WriteFile(t, config, `{"reconnect_interval": "1h"}`)
			seed := start(t, theirs, "seed-"+sides[0].name, "-config-file="+config)
			path := filepath.Join(t.TempDir(), "snapshot")
			a := start(t, sides[0], "restarted-"+sides[0].name, "-snapshot="+path)
			checkJoined(t, a.must(t, a.side, "join", seed.Bind))
			both := []*agent{seed, a}
			awaitMembers(t, both, statuses(both, nil, ""))
			sent := 0
			eventually(t, "the snapshot contains the seed", func() error {
				// Debian's serf does not flush the last lines before it writes further ones.
				a.must(t, a.side, "event", "-coalesce=false", fmt.Sprint("before-", sent))
				sent++
				b, err := os.ReadFile(path)
				if err == nil && (!strings.Contains(string(b), "alive: "+seed.Node+" "+seed.Bind+"\n") || !strings.Contains(string(b), "event-clock: ")) {
					err = fmt.Errorf("snapshot:\n%s", b)
				}
				return err
			})
			seed.AwaitLog(t, "user-event: before-0")
			a.Kill()
			awaitMembers(t, []*agent{seed}, statuses(both, a, "failed"))
			a.side, a.Path = sides[1], sides[1].path
			a.MustStart(t)
			awaitMembers(t, both, statuses(both, nil, ""))
			a.must(t, a.side, "event", "-coalesce=false", "after")
			a.AwaitLog(t, "user-event: after")
			if strings.Contains(a.Log(), "user-event: before-0") {
				t.Errorf("the first event of %d was delivered again, although the snapshot has an event clock", sent)
			}
		})
	}
}

// TestDuplicateNameStopsTheNewMember starts a second member with the name of an existing one.
func TestDuplicateNameStopsTheNewMember(t *testing.T) {
	t.Parallel()
	for _, s := range []side{ours, theirs} {
		t.Run("duplicate of "+s.name, func(t *testing.T) {
			all := startSix(t)
			duplicate := start(t, s, all[2].Node)
			duplicate.cli(t, s, "join", all[0].Bind) // may already be rejected
			duplicate.waitExit(t)
			awaitMembers(t, all, statuses(all, nil, ""))
			if got, err := all[0].members(t, all[0].side); err != nil || got[all[2].Node].Addr != all[2].Bind {
				t.Errorf("%s is at %s (%v), want %s", all[2].Node, got[all[2].Node].Addr, err, all[2].Bind)
			}
		})
	}
}
