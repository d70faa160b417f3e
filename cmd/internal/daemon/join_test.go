package daemon

import (
	"io"
	"testing"

	"serf/cmd/internal/daemon/config"
)

// All members of a cluster can have the same retry_join, so a join with itself proves nothing.
func TestAgentIsNotReadyAfterJoiningOnlyItself(t *testing.T) {
	a := &agentProcess{
		command: Command{Getenv: func(string) string { return "" }},
		out:     &console{w: io.Discard},
		source: configSource{flags: config.Layer{
			"bind": "127.0.0.1:0", "rpc_addr": "127.0.0.1:0",
			"retry_join": []string{"127.0.0.1", "exec:/bin/members -token=secret"},
		}},
	}
	if err := a.configure(); err != nil {
		t.Fatal(err)
	}
	a.openLog()
	if err := a.startMember(nil, false); err != nil {
		t.Fatal(err)
	}
	defer func() {
		a.stopHandlers()
		_ = a.agent.Shutdown()
	}()
	ready := a.readiness()
	if err := ready(); err == nil || err.Error() != "joining: no response from 127.0.0.1, exec:/bin/members yet" {
		t.Errorf("before the first join: got %v, want the addresses without arguments of programs", err)
	}
	if _, err := a.agent.Join(t.Context(), a.config.RetryJoin[:1], false); err != nil || ready() == nil {
		t.Errorf("got %v, or ready although another address may lead to a cluster", err)
	}
}
