package rpc

import (
	"context"
	"testing"

	"serf/agent/auth"
	"serf/sim/testutil"
)

// slowValues passes the user of each write to users, and waits until that is read.
type slowValues struct {
	Values
	users chan string
}

func (v slowValues) Write(_ context.Context, _ map[string]string, user string) (ValueResult, error) {
	v.users <- user
	return ValueResult{}, nil
}

func TestWaitingChangeKeepsTheUserOfItsRequest(t *testing.T) {
	store := slowValues{users: make(chan string)}
	cfg := ServerConfig{AuthKey: "secret", Tokens: tokenWithRole(t, auth.Operator), Values: store}
	_, addr := startServer(t, &fakeBackend{}, cfg)
	nc := dialRaw(t, addr)
	change := encode(setValueRequest{"x", "1"})
	send(t, nc, handshake(1), authOf(2, roleToken),
		requestOf("set-value", 3, change), requestOf("set-value", 4, change), authOf(5, "secret"))
	r := newReplyReader(nc)
	for _, seq := range []uint64{1, 2, 5} {
		testutil.Want(t, "the reply", r.header(t), replyHeader{Seq: seq})
	}
	first := <-store.users
	testutil.Want(t, "the user of the second change", <-store.users, first)
}
