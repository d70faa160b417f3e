package serf

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/sim/testutil"
)

func wantConstants[T interface {
	~int
	fmt.Stringer
}](t *testing.T, constants []T, names ...string) {
	t.Helper()
	for i, c := range constants {
		testutil.Want(t, "number of "+names[i], int(c), i)
		testutil.Want(t, "name", c.String(), names[i])
	}
	for _, invalid := range []T{-1, T(len(constants)), 256} {
		testutil.Want(t, "name of an invalid value", invalid.String(), "unknown")
	}
}

func TestConstantsKeepTheirNumbersAndNames(t *testing.T) {
	wantConstants(t, []MemberStatus{StatusNone, StatusAlive, StatusLeaving, StatusLeft, StatusFailed},
		"none", "alive", "leaving", "left", "failed")
	wantConstants(t, []SerfState{SerfAlive, SerfLeaving, SerfLeft, SerfShutdown}, "alive", "leaving", "left", "shutdown")
	wantConstants(t,
		[]EventType{EventMemberJoin, EventMemberLeave, EventMemberFailed, EventMemberUpdate, EventMemberReap, EventUser, EventQuery},
		"member-join", "member-leave", "member-failed", "member-update", "member-reap", "user", "query")
}

func TestMemberKeepsItsJSON(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.start(1).join(1)
		a := w.start(0, withTags("role=web"))
		a.join(1)
		text, err := json.Marshal(a.Members())
		testutil.Require(t, err)
		const versions = `"ProtocolMin":1,"ProtocolMax":5,"ProtocolCur":2,"DelegateMin":2,"DelegateMax":5,"DelegateCur":4}`
		testutil.Want(t, "JSON", string(text), `[{"Name":"n0","Addr":"10.0.0.0","Port":7946,"Tags":{"role":"web"},"Status":1,`+versions+
			`,{"Name":"n1","Addr":"10.0.0.1","Port":7946,"Tags":{},"Status":1,`+versions+`]`)
	})
}

func TestProgramMayModifyMembers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.start(0, withTags("role=web"))
		want := a.LocalMember()
		a.conf.Tags["role"] = "changed"
		for _, m := range []Member{a.LocalMember(), a.take()[0].(MemberEvent).Members[0]} {
			m.Tags["role"], m.Addr[0] = "changed", 99
		}
		a.Members()[0].Status = StatusFailed
		testutil.WantEqual(t, "members", a.Members(), []Member{want})
		testutil.Want(t, "role", want.Tags["role"], "web")
	})
}

func TestSetTagsReplacesAllTags(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, b := w.pair(withTags("old=1"))
		tags := testutil.Tags("new=1")
		testutil.Require(t, a.SetTags(tags))
		wantError(t, "long tags", a.SetTags(map[string]string{"k": strings.Repeat("x", 512)}), "512")
		testutil.WantEqual(t, "Config.Tags", a.conf.Tags, tags)
		tags["later"] = "1"
		for _, m := range []*member{a, b} {
			m.wantEvents("member-update n0:alive")
			testutil.WantEqual(t, "tags", m.Members()[0].Tags, testutil.Tags("new=1"))
		}
	})
}

func TestConfigHasTheTagsAfterATimeout(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, _ := w.pair(func(c *Config) { c.BroadcastTimeout = time.Millisecond })
		wantError(t, "SetTags", a.SetTags(testutil.Tags("v=1")), "timeout")
		testutil.WantEqual(t, "Config.Tags", a.conf.Tags, testutil.Tags("v=1"))
		testutil.WantEqual(t, "tags", a.LocalMember().Tags, a.conf.Tags)
	})
}

func TestConfigHasTheLastOfConcurrentTags(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, _ := w.pair()
		var wg sync.WaitGroup
		for i := range 20 {
			wg.Go(func() {
				if err := a.SetTags(testutil.Tags(fmt.Sprint("v=", i))); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		testutil.WantEqual(t, "Config.Tags", a.conf.Tags, a.LocalMember().Tags)
	})
}

func TestFailedMemberIsRemovedInTwoSteps(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, b := w.pair()
		testutil.Require(t, a.RemoveFailedNode("unknown"))
		testutil.Require(t, a.RemoveFailedNode("n1"))
		a.wantEvents()
		a.wantMembers("n0:alive", "n1:alive")
		testutil.Require(t, b.Shutdown())
		a.wantEvents("member-failed n1:failed")
		testutil.Want(t, "NumNodes", a.NumNodes(), 2)
		testutil.Require(t, a.RemoveFailedNode("n1"))
		a.wantEvents("member-leave n1:left")
		testutil.Require(t, a.RemoveFailedNodePrune("n1"))
		a.wantEvents("member-reap n1:left")
		a.wantMembers("n0:alive")
	})
}

func TestFailedMemberReturnsAtAnotherAddress(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, b := w.pair()
		testutil.Require(t, b.Shutdown())
		w.Pass(10 * time.Second)
		w.start(2, func(c *Config) { c.NodeName = "n1" }).join(0)
		w.Pass(time.Second)
		a.wantMembers("n0:alive", "n1:alive")
		testutil.Want(t, "address", a.Members()[1].Addr.String(), "10.0.0.2")
	})
}

func TestCoordinatesEstimateTheRoundTrip(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, _ := w.pair()
		w.Pass(5 * time.Minute)
		local, err := a.GetCoordinate()
		testutil.Require(t, err)
		if peer, ok := a.GetCachedCoordinate("n1"); !ok || local.DistanceTo(peer).Round(time.Millisecond) != 2*time.Millisecond {
			t.Errorf("got the coordinates %v and %v, want a distance of 2 ms", local, peer)
		}
		cached, _ := a.GetCachedCoordinate("n0")
		testutil.WantEqual(t, "coordinate of the local name", cached, local)
		if c, ok := a.GetCachedCoordinate("unknown"); c != nil || ok {
			t.Errorf("got %v and %v for an unknown name", c, ok)
		}
		testutil.Require(t, a.Shutdown())
		wantError(t, "after Shutdown", errorOf(a.GetCoordinate()), "closed")
		wantError(t, "disabled", errorOf(w.start(2, func(c *Config) { c.DisableCoordinates = true }).GetCoordinate()), "disabled")
	})
}
