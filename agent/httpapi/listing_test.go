package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"serf/agent"
	"serf/eventbus"
	"serf/membership"
)

// ratedFake is a fakeAgent that rates its views, and keeps them all.
type ratedFake struct {
	*fakeAgent
	mu      sync.Mutex
	views   []agent.RatedView
	changed chan struct{}
}

func newRatedFake(q agent.ViewQuality, members ...*eventbus.Member) *ratedFake {
	f := &ratedFake{fakeAgent: newFake(members...), changed: make(chan struct{})}
	f.rate(q, members...)
	return f
}

func (f *ratedFake) use(c *Config) { c.Agent = f }

// rate replaces the members. Those that have failed are missing in an isolation.
func (f *ratedFake) rate(q agent.ViewQuality, members ...*eventbus.Member) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.set(members...)
	v := agent.RatedView{View: f.View(), Quality: q}
	for _, m := range members {
		if q == agent.ViewIsolated && m.Status == eventbus.StatusFailed {
			v.Missing = append(v.Missing, m.Name)
		}
	}
	f.views = append(f.views, v)
	close(f.changed)
	f.changed = make(chan struct{})
}

func (f *ratedFake) RatedView() agent.RatedView {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.views[len(f.views)-1]
}

func (f *ratedFake) Changed(ctx context.Context, since *membership.View) (*membership.View, error) {
	for {
		f.mu.Lock()
		views, changed := f.views, f.changed
		f.mu.Unlock()
		for _, v := range views {
			if v.Generation > since.Generation {
				return v.View, nil
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func TestDoubtfulListsAreErrorsOnRequest(t *testing.T) {
	web3 := newMember("web3", eventbus.StatusFailed)
	for _, c := range []struct {
		quality     agent.ViewQuality
		members     []*eventbus.Member
		own, absent int // status
	}{
		{agent.ViewJoined, []*eventbus.Member{web1}, 200, 200},
		{agent.ViewJoining, []*eventbus.Member{web1}, 503, 503},
		{agent.ViewRejected, []*eventbus.Member{web1}, 503, 503},
		{agent.ViewIsolated, []*eventbus.Member{web1, web2, web3}, 503, 503},
		{agent.ViewIsolated, []*eventbus.Member{web1, web2}, 200, 503}, // the survivor of two
	} {
		f := newRatedFake(c.quality, c.members...)
		var refused atomic.Bool
		url := serve(t, f.fakeAgent, f.use, func(c *Config) { c.OnRefusal = func() { refused.Store(true) } })
		for path, want := range map[string]int{
			"/v1/members?name=none": 200, "/v1/members/none": 404,
			"/v1/members?strict": c.own, "/v1/members/web1?strict": c.own, "/v1/targets?port=1": c.own,
			"/v1/members?strict=true&name=none": c.absent, "/v1/targets?service=none": c.absent,
			"/v1/members/none?strict": max(404, c.absent),
		} {
			response, text := request(t, "GET", url+path, "")
			if response.StatusCode != want || response.Header.Get(viewHeader) != c.quality.String() {
				t.Errorf("%v: %s: got status %d, %v and %s, want %d", c.quality, path, response.StatusCode, response.Header, text, want)
			}
			if got := refused.Swap(false); got != (want == 503 && strings.Contains(path, "strict")) {
				t.Errorf("%v: %s: call of OnRefusal: got %v", c.quality, path, got)
			}
		}
		if _, text := request(t, "GET", url+"/metrics", ""); !strings.Contains(text, fmt.Sprintf("serf_view{state=%q} 1", c.quality)) {
			t.Errorf("%v is not in the metrics", c.quality)
		}
	}
}

func TestDoubtsNameMembersThatCanBeRemoved(t *testing.T) {
	f := newRatedFake(agent.ViewIsolated, web1)
	f.views[0].Missing = []string{"db1", "db2"} // they were reaped
	url := serve(t, f.fakeAgent, f.use)
	for _, path := range []string{"/v1/members?strict", "/v1/members/x", "/v1/members/x?strict", "/v1/targets?port=1"} {
		if _, text := request(t, "GET", url+path, ""); !strings.Contains(text, "missing: db1, db2") {
			t.Errorf("%s does not name the missing members: %s", path, text)
		}
	}
	if _, text := request(t, "GET", url+"/readyz", ""); strings.Contains(text, "db1") || !strings.Contains(text, "serf doctor") {
		t.Errorf("/readyz needs no token, and must only lead to the names: %s", text)
	}
	for name, want := range map[string]int{"db1": 204, "db3": 404} {
		if response, text := request(t, "POST", url+"/v1/members/"+name+"/force-leave", "", asOperator); response.StatusCode != want {
			t.Errorf("force-leave of %s: got status %d, want %d: %s", name, response.StatusCode, want, text)
		}
	}
}

func TestShortChangesAreInTheHistory(t *testing.T) {
	alive, left := newMember("web2", eventbus.StatusAlive), newMember("web2", eventbus.StatusLeft)
	f := newRatedFake(agent.ViewJoined, web1, alive)
	h := newHistory(f, nil)
	f.rate(agent.ViewJoined, web1, left)
	f.rate(agent.ViewJoined, web1, alive)
	h.compare()
	if list, _ := h.all(); len(list) != 2 || list[0].kind != "member-leave" || list[1].kind != "member-join" {
		t.Errorf("got %d records, want a leave and a join: %+v", len(list), list)
	}
}

func TestVersionIsTheSameOnAllAgents(t *testing.T) {
	other := newFake(web1)
	url := serve(t, other)
	other.set(web1, web2) // so that only this agent knows since when web2 has failed
	response, _ := request(t, "GET", serve(t, newFake(web1, web2))+"/v1/members", "")
	tag := response.Header.Get("ETag")
	for header, want := range map[string]int{tag: 304, `"x", ` + tag: 304, "*": 304, `"x"`: 200} {
		if response, _ := request(t, "GET", url+"/v1/members", "", "If-None-Match: "+header); response.StatusCode != want {
			t.Errorf("If-None-Match: %s: got status %d, want %d", header, response.StatusCode, want)
		}
	}
}

func TestInvalidPortsAreNoTargets(t *testing.T) {
	url := serve(t, newFake(newMember("a", eventbus.StatusAlive, "port_http", "80800")))
	if response, text := request(t, "GET", url+"/v1/targets?service=http", ""); response.StatusCode != http.StatusOK || text != "[]\n" {
		t.Errorf("got status %d and %s, want no target", response.StatusCode, text)
	}
}

func TestClientsShareEncodedMembers(t *testing.T) {
	f := newFake(web1, web2)
	s := New(Config{Agent: f})
	selected := func() []*entry {
		_, found, err := s.selectMembers(t.Context(), memberFilter{name: "web.*", key: "web"})
		if err != nil {
			t.Fatal(err)
		}
		return found.entries
	}
	first := selected()
	if second := selected(); &first[0] != &second[0] {
		t.Error("the filter ran twice for one view")
	}
	f.set(web1, newMember("web2", eventbus.StatusAlive))
	if third := selected(); &third[0].json()[0] != &first[0].json()[0] || third[1] == first[1] {
		t.Error("want the same encoding for the unchanged member only")
	}
}

func TestDifferentFiltersDoNotShareAResult(t *testing.T) {
	url := serve(t, newFake(
		newMember("a", eventbus.StatusAlive, "shard", "1"),
		newMember("b", eventbus.StatusAlive, "shard", "11"),
	))
	for query, want := range map[string]string{"tag=shard=1&limit=10": "a", "tag=shard=11": "b"} {
		_, text := request(t, "GET", url+"/v1/members?"+query, "")
		if !strings.Contains(text, `"name":"`+want+`"`) {
			t.Errorf("%s: got %s, want the member %s", query, text, want)
		}
	}
}

// failingService is an agent whose tags differ from those that it announces.
type failingService struct{ *fakeAgent }

func (failingService) Tags() map[string]string { return map[string]string{"port_http": "80"} }

func TestServiceThatIsDownKeepsItsTargetAndTag(t *testing.T) {
	f := newFake(newMember("web1", eventbus.StatusAlive, "down_http", "80"))
	url := serve(t, f, func(c *Config) { c.Agent = failingService{f} })
	for path, want := range map[string]string{
		"/v1/targets?service=http": `:80"]`, "/v1/tags": `{"port_http":"80"}`, "/v1/members": `{"down_http":"80"}`,
	} {
		if _, text := request(t, "GET", url+path, ""); !strings.Contains(text, want) {
			t.Errorf("%s: got %s, want %s", path, text, want)
		}
	}
}

func TestDrainedServiceIsNotATarget(t *testing.T) {
	drained := newMember("web1", eventbus.StatusAlive, "down_http", "81", "drain_http", "disk")
	unchecked := newMember("web2", eventbus.StatusAlive, "port_http", "82", "drain_http", "disk")
	_, text := request(t, "GET", serve(t, newFake(drained, unchecked))+"/v1/targets?service=http", "")
	if strings.Contains(text, `:81"]`) || !strings.Contains(text, `:82"]`) {
		t.Errorf("got %s, want only web2", text)
	}
}

func TestOutageAfterADeployHasItsOwnTime(t *testing.T) {
	start, now := time.Unix(100, 0).UTC(), time.Unix(200, 0).UTC()
	deploying := newMember("web1", eventbus.StatusAlive, "down_http", "80", "deploying_http", "deploy")
	before := &entry{member: deploying, downSince: map[string]time.Time{"http": start}}
	for m, want := range map[*eventbus.Member]time.Time{deploying: start, newMember("web1", eventbus.StatusAlive, "down_http", "80"): now} {
		if got := downSince(before, m, now)["http"]; !got.Equal(want) {
			t.Errorf("%v: got %v, want %v", m.Tags, got, want)
		}
	}
}
