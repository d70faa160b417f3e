//go:build real

package interop

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/ugorji/go/codec"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// lateQuery sends a query like the C++ library serf-cpp, which reads for 50 ms and only then
// listens for the query's records. It returns the types of the records from the member other.
func lateQuery(t *testing.T, addr, other string) (types []string) {
	conn, err := net.Dial("tcp", addr)
	testutil.Require(t, err)
	defer conn.Close()
	type object = map[string]any
	handle := &codec.MsgpackHandle{WriteExt: true}
	var header struct{ Seq int }
	send := func(command string, body object) {
		for _, part := range []object{{"Command": command, "Seq": header.Seq + 1}, body} {
			testutil.Require(t, codec.NewEncoder(conn, handle).Encode(part))
		}
		testutil.Require(t, codec.NewDecoder(conn, handle).Decode(&header))
	}
	send("handshake", object{"Version": 1})
	listensAt := time.Now().Add(50 * time.Millisecond)
	send("query", object{"Name": "echo", "RequestAck": true, "Timeout": time.Second})
	testutil.Require(t, conn.SetDeadline(time.Now().Add(process.Timeout)))
	for {
		var record struct{ Type, From string }
		d := codec.NewDecoder(conn, handle)
		err := errors.Join(d.Decode(&header), d.Decode(&record))
		testutil.Require(t, err)
		switch {
		case record.Type == "done":
			return types
		case record.From == other && time.Now().After(listensAt):
			types = append(types, record.Type)
		}
	}
}

func TestClientThatListensLateGetsAllReplies(t *testing.T) {
	t.Parallel()
	const queries = 10
	replies := make(map[string]int)
	for _, s := range []side{ours, theirs} {
		agents := process.NewCluster(t).Start(2, s.path, "-event-handler=query:echo=echo here")
		for range queries {
			replies[s.name] += len(lateQuery(t, agents[0].RPC, agents[1].Node))
		}
	}
	t.Logf("acks and responses of the other member: %v of %d", replies, 2*queries)
	if replies[ours.name] < replies[theirs.name] {
		t.Errorf("got %v, want at least as many as with HashiCorp Serf", replies)
	}
}
