package render

import (
	"context"
	"fmt"
	"reflect"
	"sync/atomic"
	"testing"

	"serf/agent/rpc"
	"serf/cmd/internal/render/serverlist"
	"serf/sim/testutil"
)

// newListedSite returns a site whose agent takes reports, and a function that waits until one has
// the given list.
func newListedSite(t *testing.T) (_ *site, awaitList func(service string, want rpc.RenderedList)) {
	var latest atomic.Pointer[rpc.RenderReport]
	s := newSite(t, func(c *rpc.ServerConfig) {
		c.TakeRenderReport = func(_ context.Context, _ rpc.RenderClient, r rpc.RenderReport) error {
			latest.Store(&r)
			return nil
		}
	})
	return s, func(service string, want rpc.RenderedList) {
		t.Helper()
		for range 2 { // the first may have been on its way before the call
			latest.Store(nil)
			testutil.Eventually(t, fmt.Sprintf("a report with %+v", want), func() bool {
				r := latest.Load()
				if r == nil {
					return false
				}
				got, hasList := r.Lists[service]
				return hasList && reflect.DeepEqual(got, want)
			})
		}
	}
}

func drained(members ...string) rpc.RenderedList { return rpc.RenderedList{Drained: members} }

func TestDrainsAreReportedWhileTheyAreCertain(t *testing.T) {
	s, awaitList := newListedSite(t)
	s.start()
	awaitList("http", drained())
	s.a.inDeploy.Store(true)
	awaitList("http", drained("a"))
	wantFile(t, s.options.Out, "b c ")

	s.state.Store("isolated") // a passes its check, and returns
	awaitList("http", drained())
	s.state.Store("joined")
	s.b.inDeploy.Store(true)
	awaitList("http", drained("a", "b"))
	s.c.inDeploy.Store(true)
	awaitList("http", rpc.RenderedList{Drained: []string{"a", "b"}, Kept: []string{"c"}})
}

func TestServerOfAnotherZoneCountsAsDrained(t *testing.T) {
	s, awaitList := newListedSite(t)
	s.options.Tags = map[string]string{"zone": "b"}
	s.a.inDeploy.Store(true)
	s.start()
	awaitList("http", rpc.RenderedList{Drained: []string{"a"}, Kept: []string{"b"}})
}

func TestOnlyServerIsKeptUnlessItsListIsOptional(t *testing.T) {
	s, awaitList := newListedSite(t)
	s.a.isDrained.Store(true)
	s.b.isDown.Store(true) // a release repairs it first
	s.start()
	s.awaitFile("out", "c ")
	awaitList("http", drained())
	s.b.isDown.Store(false)
	s.b.isDrained.Store(true)
	awaitList("http", rpc.RenderedList{Kept: []string{"c"}})
	s.edit(`{{range service "http" "optional"}}{{.Node}}{{end}}`)
	s.awaitFile("out", "c")
	awaitList("http", drained())
	s.c.inDeploy.Store(true)
	awaitList("http", drained("c"))
}

func TestOnlyAnAwaitedDeploySpeedsUpThePolls(t *testing.T) {
	deploying := map[string]string{"down_http": "80", "deploying_http": "release:http"}
	for _, c := range []struct {
		tag, status string
		want        bool
	}{{"lists_http", "alive", true}, {"lists_http", "failed", false}, {"lists_api", "alive", false}, {"role", "alive", false}} {
		v := serverlist.View{Self: "lb", Members: []serverlist.Member{
			{Name: "lb", Status: "alive", Tags: map[string]string{c.tag: "out"}}, {Name: "web", Status: c.status, Tags: deploying},
		}}
		testutil.Want(t, fmt.Sprint(c), isAwaited(v), c.want)
	}
}

func TestDrainCountsFromTheFirstLoadWithoutTheServer(t *testing.T) {
	withServers := func(names ...string) *page {
		p := &page{given: map[string][]serverlist.Server{}}
		for _, name := range names {
			p.given["http"] = append(p.given["http"], serverlist.Server{Name: name})
		}
		return p
	}
	with, without := withServers("a", "b"), withServers("b")
	d := drains{deploying: []serverKey{{"http", "a"}}}
	for _, step := range []struct {
		what               string
		file, next         *page
		isBehind, isEdited bool
		requested, loaded  uint64
		want               bool
	}{
		{what: "the file is unknown", next: without},
		{what: "the write is delayed", file: with, next: without, requested: 1, loaded: 1},
		{what: "the reload is in progress", file: without, next: without, requested: 2, loaded: 1},
		{what: "another write has followed", file: without, next: without, requested: 3, loaded: 2, want: true},
		{what: "the template runs", file: without, next: without, isBehind: true, requested: 3, loaded: 2, want: true},
		{what: "the file was edited", file: without, next: without, isEdited: true, requested: 4, loaded: 3},
		{what: "the edit is undone", file: without, next: without, requested: 4, loaded: 4, want: true},
		{what: "an addition is delayed", file: without, next: with, requested: 4, loaded: 4},
		{what: "an older page may come", file: without, next: without, isBehind: true, requested: 4, loaded: 4},
		{what: "the addition was never written", file: without, next: without, requested: 4, loaded: 4, want: true},
	} {
		if step.isEdited {
			d.forgetFile()
		}
		d.loaded = step.loaded
		got, _ := d.update(step.file, step.next, step.isBehind, step.requested)
		testutil.Want(t, step.what, len(got) == 1, step.want)
	}
}
