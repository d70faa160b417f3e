package render

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/rpc"
	"serf/cmd/internal/render/serverlist"
	"serf/eventbus"
	"serf/sim/testutil"
)

// countedAgent is a mock agent that reports the generation of its members. It has a site for the
// settings and files of a command.
type countedAgent struct {
	rpc.Backend
	*site

	mu         sync.Mutex
	server     *rpc.Server
	addr       string
	members    []*eventbus.Member
	failures   map[string]time.Time
	removed    []string
	stats      summary
	generation int
	afterList  func() // runs once, after the members were read
	requests   map[string]int
}

func newCountedAgent(t *testing.T, members ...*eventbus.Member) *countedAgent {
	a := &countedAgent{site: newSite(t), stats: summary{state: "joined"}, failures: map[string]time.Time{}, requests: map[string]int{}}
	a.options.Checks = []string{"http=none"}
	a.options.Connect = func(ctx context.Context) (*rpc.Client, error) {
		a.mu.Lock()
		addr := a.addr
		a.mu.Unlock()
		return rpc.Dial(ctx, rpc.Options{Addr: addr, Timeout: time.Hour})
	}
	a.restart(1, members...)
	return a
}

// restart replaces the agent. One with the generation 0 reports none.
func (a *countedAgent) restart(generation int, members ...*eventbus.Member) {
	if a.server != nil {
		a.server.Close()
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Require(a.t, err)
	server := rpc.NewServer(a, rpc.ServerConfig{LoginTimeout: testutil.HangTimeout, WriteTimeout: testutil.HangTimeout})
	a.change(func() {
		a.server, a.addr, a.generation, a.members = server, listener.Addr().String(), generation, members
	})
	go server.Serve(listener)
	a.t.Cleanup(func() { server.Close() })
}

func (a *countedAgent) change(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
}

func (a *countedAgent) set(members ...*eventbus.Member) {
	a.change(func() { a.members, a.generation = members, a.generation+1 })
}

func (a *countedAgent) count(request string) (n int) {
	a.change(func() { n = a.requests[request] })
	return n
}

func (a *countedAgent) RatedView() agent.RatedView {
	return agent.RatedView{View: &agent.View{Members: a.Members()}}
}

func (a *countedAgent) Members() (members []*eventbus.Member) {
	a.change(func() {
		a.requests["members"]++
		members = a.members
		if a.afterList != nil {
			a.afterList()
			a.afterList = nil
		}
	})
	return members
}

func (a *countedAgent) LastFailure(member string) (f agent.Failure, ok bool) {
	a.change(func() { f.Time, ok = a.failures[member] })
	f.Member = member
	return f, ok
}

func (a *countedAgent) Removed() (names []string) {
	a.change(func() {
		a.requests["removed"]++
		names = a.removed
	})
	return names
}

func (a *countedAgent) Stats() map[string]map[string]string     { return a.groups("stats") }
func (a *countedAgent) ViewStats() map[string]map[string]string { return a.groups("view-stats") }

func (a *countedAgent) groups(request string) (groups map[string]map[string]string) {
	a.change(func() {
		a.requests[request]++
		groups = map[string]map[string]string{"view": {"state": a.stats.state}, "suspects": a.stats.suspects}
		groups["view"]["key_switched"] = a.stats.keySwitched
		groups["view"]["watched_since"] = a.stats.watchedSince
		if a.generation > 0 {
			groups["view"]["generation"] = fmt.Sprint(a.generation)
		}
		if request == "view-stats" && a.removed != nil {
			groups["view"]["removals"] = fmt.Sprint(len(a.removed))
		}
		if a.stats.isUnanswered {
			groups["serf"] = map[string]string{"health_score": "1"}
		}
	})
	return groups
}

// newSource returns a function that polls until it has a view.
func (a *countedAgent) newSource() (poll func() reading) {
	s, err := newSource(a.options)
	testutil.Require(a.t, err)
	a.t.Cleanup(s.close)
	return func() (r reading) {
		testutil.Eventually(a.t, "a view", func() bool {
			r = s.poll(a.t.Context())
			return r.view.Connection != 0
		})
		return r
	}
}

// named returns a server whose address depends on its name.
func named(name string, status eventbus.Status) *eventbus.Member {
	ip := netip.AddrFrom4([4]byte{127, 0, 0, name[0]})
	return &eventbus.Member{Name: name, Addr: netip.AddrPortFrom(ip, 7946), Status: status, Tags: map[string]string{"port_http": "80"}}
}

var aliveA, aliveB = named("a", eventbus.StatusAlive), named("b", eventbus.StatusAlive)

func TestUnchangedMembersAreReadOnce(t *testing.T) {
	a := newCountedAgent(t, aliveA)
	poll := a.newSource()
	first := poll()
	for range 3 {
		testutil.Want(t, "version", poll().version, first.version)
	}
	testutil.Want(t, "lists", a.count("members"), 1)
	testutil.Want(t, "requests for all statistics", a.count("stats"), 2)
}

func TestPollShowsEachKindOfChange(t *testing.T) {
	hasB := func(v serverlist.View) bool { return len(v.Members) == 2 }
	for name, tt := range map[string]struct {
		change  func(*countedAgent)
		isShown func(serverlist.View) bool
	}{
		"members":           {func(a *countedAgent) { a.set(aliveA, aliveB) }, hasB},
		"reused generation": {func(a *countedAgent) { a.restart(1, aliveA, aliveB) }, hasB},
		"restart":           {func(a *countedAgent) { a.restart(1, aliveA) }, func(v serverlist.View) bool { return v.Connection == 2 }},
		"rating": {
			func(a *countedAgent) { a.change(func() { a.stats.state = "isolated" }) },
			func(v serverlist.View) bool { return !v.Trusted },
		},
		"health score": {
			func(a *countedAgent) { a.change(func() { a.stats.isUnanswered = true }) },
			func(v serverlist.View) bool { return v.Unanswered },
		},
		"suspect": {
			func(a *countedAgent) { a.change(func() { a.stats.suspects = map[string]string{"a": "127.0.0.1:1"} }) },
			func(v serverlist.View) bool { return v.Members[0].Suspect },
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newCountedAgent(t, aliveA)
			poll := a.newSource()
			poll()
			old := poll()
			tt.change(a)
			if r := poll(); !tt.isShown(r.view) || r.version == old.version {
				t.Errorf("got %+v after the version %d", r, old.version)
			}
		})
	}
}

func TestChangeDuringAPollIsNotMissed(t *testing.T) {
	a := newCountedAgent(t, aliveA)
	poll := a.newSource()
	a.change(func() { a.afterList = func() { a.members, a.generation = []*eventbus.Member{aliveA, aliveB}, 2 } })
	testutil.Want(t, "members in the first poll", len(poll().view.Members), 1)
	testutil.Want(t, "members in the second poll", len(poll().view.Members), 2)

	a.set(aliveA)
	a.change(func() { a.afterList = func() { a.stats.state = "isolated" } })
	testutil.Want(t, "trusted during a doubt", poll().view.Trusted, false)
	a.change(func() { a.stats.state = "joined" })
	testutil.Want(t, "trusted after it", poll().view.Trusted, true)
}

func TestAgentWithoutGenerationsSendsEachList(t *testing.T) {
	a := newCountedAgent(t, aliveA)
	poll := a.newSource()
	poll()
	a.restart(0, aliveA)
	old := poll()
	testutil.Want(t, "version of the same list", poll().version, old.version)
	a.change(func() { a.members = []*eventbus.Member{aliveA, aliveB} })
	testutil.Want(t, "members", len(poll().view.Members), 2)
	testutil.Want(t, "requests that it does not support", a.count("view-stats"), 0)
}

func TestOnlyAFailureSinceTheLastPollShowsAForcedLeave(t *testing.T) {
	leftB := named("b", eventbus.StatusLeft)
	for name, tt := range map[string]struct {
		state     string
		before    eventbus.Status // in the last poll
		failedAgo time.Duration   // 0: never
		want      bool
	}{
		"between two polls": {"joined", eventbus.StatusAlive, time.Nanosecond, true},
		"in the last poll":  {"joined", eventbus.StatusFailed, time.Hour, true},
		"returned since":    {"joined", eventbus.StatusAlive, time.Hour, false},
		"no failure":        {"joined", eventbus.StatusAlive, 0, false},
		"HashiCorp Serf":    {"", eventbus.StatusAlive, time.Nanosecond, false}, // it must not be asked
	} {
		t.Run(name, func(t *testing.T) {
			a := newCountedAgent(t, aliveA, named("b", tt.before))
			a.change(func() { a.stats.state = tt.state })
			poll := a.newSource()
			poll()
			if tt.failedAgo > 0 {
				a.change(func() { a.failures["b"] = time.Now().Add(-tt.failedAgo) })
			}
			for range 2 { // the loop may get only the later reading
				a.set(aliveA, leftB)
				testutil.Want(t, "forced", poll().view.Members[1].WasForced, tt.want)
			}
		})
	}
}

func TestForcedMemberLeavesTheFileImmediately(t *testing.T) {
	a := newCountedAgent(t, aliveA, aliveB)
	testutil.WriteFile(t, a.options.Template, `{{range members}}{{.Node}} {{end}}`)
	a.start()
	a.awaitFile("out", "a b ")
	a.change(func() {
		a.failures["b"], a.generation = time.Now(), 2
		a.members = []*eventbus.Member{aliveA, named("b", eventbus.StatusLeft)}
	})
	a.awaitFile("out", "a ")
	a.awaitLog("is not listed: the member has left")
}

func TestRemovedMembersAreReadOnlyAfterARemoval(t *testing.T) {
	a := newCountedAgent(t, aliveA)
	poll := a.newSource()
	poll()
	poll()
	testutil.Want(t, "requests to an agent that does not report removals", a.count("removed"), 0)
	a.change(func() { a.removed = []string{"x"} })
	poll()
	a.set(aliveA, aliveB)
	testutil.WantEqual(t, "after another change", poll().view.Removed, map[string]bool{"x": true})
	poll()
	testutil.Want(t, "requests", a.count("removed"), 1)
	testutil.Want(t, "lists", a.count("members"), 3)

	a.change(func() { a.removed = []string{"y"} })
	a.restart(2, aliveA, aliveB)
	testutil.Want(t, "x after a restart", poll().view.Removed["x"], false)
	testutil.WantEqual(t, "with a reused count", poll().view.Removed, map[string]bool{"y": true})
}

func TestForgottenMemberLeavesTheFileWhenItIsRemoved(t *testing.T) {
	a := newCountedAgent(t, aliveA, aliveB, named("c", eventbus.StatusFailed), named("d", eventbus.StatusFailed))
	testutil.WriteFile(t, a.options.Template, `{{range members}}{{.Node}} {{end}}`)
	a.start()
	a.awaitFile("out", "a b c d ")
	a.restart(1, aliveA, aliveB, named("e", eventbus.StatusAlive))
	a.awaitFile("out", "a b c d e ")
	a.change(func() { a.removed = []string{"c"} })
	a.awaitFile("out", "a b d e ")
}

func TestFileAndTemplateAreFollowedWithoutNewLists(t *testing.T) {
	a := newCountedAgent(t, aliveA, aliveB)
	a.start()
	a.awaitFile("out", "a b ")
	testutil.Eventually(t, "the loop is idle", func() bool { return a.count("view-stats") > 5 })
	testutil.Require(t, os.Remove(a.options.Out))
	a.awaitFile("out", "a b ")
	a.edit(`{{range members}}{{.Node}},{{end}}`)
	a.awaitFile("out", "a,b,")
	testutil.Want(t, "lists", a.count("members"), 1)
}

func TestLockedOutServerLeavesTheFileEvenAsTheLastOne(t *testing.T) {
	lb := &eventbus.Member{Name: "lb", Addr: netip.MustParseAddrPort("127.0.0.2:7946"), Status: eventbus.StatusAlive}
	a := newCountedAgent(t, lb, aliveA)
	testutil.WriteFile(t, a.options.Template, `upstream web { `+nodes+`} {{range members}}{{.Node}} {{end}}`)
	stop := a.start()
	a.awaitFile("out", "upstream web { a } a lb ")
	a.change(func() {
		a.stats.keySwitched = time.Now().Format(time.RFC3339)
		a.removed = []string{"a"}
	})
	a.set(lb, named("a", eventbus.StatusLeaving))
	const empty = "upstream web {\n  server " + standIn + "; } "
	a.awaitFile("out", empty+"lb ")
	a.awaitLog("http: a (127.0.0.97:80) is not listed: the member was locked out")
	stop()

	a.set(lb, named("c", eventbus.StatusFailed))
	a.start()
	a.awaitFile("out", empty+"c lb ")
}

func TestServerGoesIfItWasPrunedWhileTheAgentWasDown(t *testing.T) {
	a := newCountedAgent(t, aliveA, aliveB)
	testutil.WriteFile(t, a.options.Template, nodes+`| {{range members}}{{.Node}} {{end}}`)
	a.change(func() { a.stats.watchedSince = time.Now().Add(-time.Hour).Format(time.RFC3339) })
	a.start()
	a.awaitFile("out", "a b | a b ")
	a.restart(1, aliveA)
	a.awaitFile("out", "a | a ")
	a.awaitLog("is not listed: the member was pruned while this command or its agent was not running")
}
