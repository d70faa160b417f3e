package rpc

import (
	"fmt"
	"testing"
	"time"

	"serf/agent"
	"serf/eventbus"
)

func TestFailuresAreListed(t *testing.T) {
	backend, at := &fakeBackend{}, time.Now().Add(-time.Hour)
	for i := range 5000 {
		backend.members = append(backend.members, &eventbus.Member{Name: fmt.Sprint("n", i)})
	}
	backend.failure = func(member string) (agent.Failure, bool) {
		return agent.Failure{Member: member, Time: at, Cause: agent.CauseStopped, Detail: "refused", Reporter: "\xff"}, member != "n0"
	}
	_, addr := startServer(t, backend, ServerConfig{})
	list, err := dialClient(t, addr, "").Failures(t.Context())
	if err != nil || len(list) != 4999 {
		t.Fatalf("got %d failures and %v, want 4999", len(list), err)
	}
	got := list[0]
	if d := got.Time.Sub(at); d < 0 || d > time.Minute {
		t.Errorf("got the time %v, want %v", got.Time, at)
	}
	got.Time = at
	if want, _ := backend.failure("n1"); got != want {
		t.Errorf("got %#v, want %#v", got, want)
	}
}
