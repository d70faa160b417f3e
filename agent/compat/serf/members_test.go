package serf

import (
	"slices"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"serf/agent"
	"serf/sim/testutil"
)

// Views may arrive in any order, as they do from concurrent calls.
func TestMemberListEqualsAFreshCopyOfEachView(t *testing.T) {
	// Each name has two versions.
	var versions [][]*agent.Member
	for _, m := range sampleMembers(8) {
		changed := *m
		changed.Status, changed.Tags = agent.StatusFailed, testutil.Tags("v=2")
		versions = append(versions, []*agent.Member{nil, m, &changed})
	}
	rapid.Check(t, func(rt *rapid.T) {
		var list memberList
		var before []Member
		last := new(agent.View)
		for range 10 {
			view := new(agent.View)
			for _, choices := range versions {
				if m := rapid.SampledFrom(choices).Draw(rt, "member"); m != nil {
					view.Members = append(view.Members, m)
				}
			}
			got := list.of(view)
			testutil.WantEqual(t, "members", got, copyMembers(view.Members))
			for i, m := range view.Members {
				if k := slices.Index(last.Members, m); k >= 0 && &got[i].Addr[0] != &before[k].Addr[0] {
					rt.Errorf("%s was copied again without a change", m.Name)
				}
			}
			last, before = view, got
		}
	})
}

func TestMembersShowsEachChangeDuringOtherCalls(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.start(0)
		var wg sync.WaitGroup
		defer wg.Wait()
		for i := range 200 {
			wg.Go(func() { a.Members() })
			tags := map[string]string{"v": MemberStatus(i % 5).String()}
			testutil.Require(t, a.SetTags(tags))
			testutil.WantEqual(t, "tags", a.Members()[0].Tags, tags)
		}
	})
}

func TestWritesIntoListedTagsDoNotReachTheCluster(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.start(0, withTags("role=web"))
		want, listed := a.LocalMember(), a.Members()[0]
		listed.Tags["role"], listed.Addr[0] = "changed", 99
		b := w.start(1)
		b.join(0)
		testutil.WantEqual(t, "local member", a.LocalMember(), want)
		testutil.WantEqual(t, "member at a peer", b.Members()[0], want)
		testutil.Require(t, a.SetTags(testutil.Tags("v=2")))
		testutil.WantEqual(t, "member after a change", a.Members()[0], a.LocalMember())
	})
}
