package httpapi

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"serf/agent"
	"serf/eventbus"
)

// recordingFake is a fakeAgent with failures.
type recordingFake struct {
	*fakeAgent
	failures map[string]agent.Failure
}

func (f recordingFake) LastFailure(member string) (agent.Failure, bool) {
	failure, ok := f.failures[member]
	return failure, ok
}

// withFailures makes the server of a fakeAgent report failures.
func withFailures(failures ...agent.Failure) func(*Config) {
	return func(c *Config) {
		f := recordingFake{c.Agent.(*fakeAgent), make(map[string]agent.Failure)}
		for _, failure := range failures {
			f.failures[failure.Member] = failure
		}
		c.Agent = f
	}
}

func withHandlers(list ...HandlerStatus) func(*Config) {
	return func(c *Config) { c.Handlers = func() []HandlerStatus { return list } }
}

func TestResponsesExplainChangesOfMembers(t *testing.T) {
	const failure = `"last_failure":{"time":"1970-01-01T00:01:00Z","cause":"stopped","detail":"refused","reporter":"c"}`
	a, c := newMember("a", eventbus.StatusAlive), newMember("c", eventbus.StatusAlive, "v", "1")
	f := newFake(a, newMember("b", eventbus.StatusAlive), c)
	url := serve(t, f, withFailures(agent.Failure{
		Member: "b", Time: time.Unix(60, 0), Cause: agent.CauseStopped, Detail: "refused", Reporter: "c",
	}))
	f.set(a, newMember("b", eventbus.StatusFailed), newMember("c", eventbus.StatusAlive, "v", "2"))
	for _, c := range []struct{ path, want, unwanted string }{
		{"/v1/members/b", failure, "previous"},
		{"/v1/members/c", `"v":"2"`, "last_failure"},
		{"/v1/events?member=b", failure, "member-update"},
		{"/v1/events?member=c", `"tags":{"v":"2"},"previous":{"address":"10.0.0.1","port":7946,"tags":{"v":"1"}}`, "member-failed"},
		{"/v1/events?member=c&filter=member-failed", `"events":[]`, "previous"},
	} {
		if _, body := request(t, "GET", url+c.path, ""); !strings.Contains(body, c.want) || strings.Contains(body, c.unwanted) {
			t.Errorf("%s: got %s, want %s and no %s", c.path, body, c.want, c.unwanted)
		}
	}
}

func TestStatusCountsEventsThatHandlersHaveMissed(t *testing.T) {
	s := serveListener(t, newFake(web1), listen(t, "127.0.0.1:0"), func(c *Config) {
		c.EachErrorCounter = func(yield func(string, uint64)) {
			yield("handler_events_dropped", 7)
			yield("handler_runs_failed", 1)
		}
	})
	const want = `"trouble":{"handler_events_dropped":7}`
	got := string(s.status(httptest.NewRequest("GET", "/v1/stream", nil)).text)
	if !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestStatusHasHandlersWithoutTheirScripts(t *testing.T) {
	failing := HandlerStatus{Filters: "user:deploy", Runs: 3, Failed: 2, FailedInRow: 1, LastError: "exit status 1"}
	f := newFake(newMember("a", eventbus.StatusAlive))
	s := serveListener(t, f, listen(t, "127.0.0.1:0"), withHandlers(failing))
	const want = `"handlers":[{"filter":"user:deploy","runs":3,"failed":2,"failed_in_row":1,"last_error":"exit status 1","queued":0}]`
	if got := string(s.status(httptest.NewRequest("GET", "/v1/stream", nil)).text); !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}
