package main

import (
	"testing"

	"serf/agent/rpc"
	"serf/cmd/internal/run/wire"
)

func TestTagOfTheUserIsNotAServiceThatADrainTakesOut(t *testing.T) {
	list := []wire.Member{{Name: "a", Status: "alive", Tags: map[string]string{"port_forwarding": "yes"}}}
	if got := describeOutage(list, map[string]string{"a": "alive"}, 0); got != "" {
		t.Errorf("got %q", got)
	}
}

func TestNamedServiceIsSelectedWithAnyValue(t *testing.T) {
	for tag, want := range map[[2]string]bool{
		{"port_job", "yes"}: true, {"down_job", "yes"}: true, {"port_job", ""}: false, {"drain_job", "disk"}: false,
	} {
		if got := (&selection{service: "job"}).matches(rpc.Member{Tags: map[string]string{tag[0]: tag[1]}}); got != want {
			t.Errorf("%q: got %v", tag, got)
		}
	}
}

func TestServerWithAMistypedPortWasNotUpBeforeARelease(t *testing.T) {
	for port, want := range map[string]bool{"80": false, "80,443": true} {
		c, err := parse(t.Context(), new(program).releaseCommand(), nil)
		if err != nil {
			t.Fatal(err)
		}
		call := new(releaseCall)
		call.request.Service = "http"
		before := serverList{"a": {Status: "alive", Tags: map[string]string{"port_http": port}}}
		if got := !releaseFacts(c, call, before, nil).WasUp["a"]; got != want {
			t.Errorf("port %q: got %v", port, got)
		}
	}
}

// Load balancers use such a server, so a deploy must not omit it.
func TestFilterOnAPortSelectsAServerThatIsUpInSpiteOfADownTag(t *testing.T) {
	s := &selection{service: "http"}
	if err := s.add("tag", "80", func(m rpc.Member) string { return m.Tags["port_http"] }); err != nil {
		t.Fatal(err)
	}
	for _, down := range []string{"yes", "81"} {
		if !s.matches(rpc.Member{Tags: map[string]string{"port_http": "80", "down_http": down}}) {
			t.Errorf("down_http=%s: the server is not selected", down)
		}
	}
}
