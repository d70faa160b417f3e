package main

import (
	"net"
	"strconv"
	"strings"

	"serf/agent"
	"serf/agent/rpc"
)

// ratedBackend is a fake agent that rates its view, which HashiCorp Serf does not.
type ratedBackend struct {
	rpc.Backend
	view agent.RatedView
}

// withView returns b with a view of this quality.
func withView(b rpc.Backend, quality agent.ViewQuality, missing ...string) rpc.Backend {
	return ratedBackend{b, agent.RatedView{View: new(agent.View), Quality: quality, Missing: missing}}
}

func (b ratedBackend) RatedView() agent.RatedView { return b.view }

func (b ratedBackend) Stats() map[string]map[string]string {
	groups := b.Backend.Stats()
	groups["view"] = map[string]string{
		"state": b.view.Quality.String(), "missing_members": strconv.Itoa(len(b.view.Missing)),
		"missing_names": strings.Join(b.view.Missing, ", "),
	}
	return groups
}

// hashiCorpListener renames the commands that HashiCorp Serf lacks, so that the server rejects them
// as unsupported. The client sends each request in one write, so a read has the whole name.
type hashiCorpListener struct{ net.Listener }

var unknownCommands = strings.NewReplacer(
	"\xaemembers-strict", "\xaeMEMBERS-STRICT", "\xa8failures", "\xa8FAILURES", "\xadrecent-events", "\xadRECENT-EVENTS")

func (l hashiCorpListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return hashiCorpConn{conn.(*net.TCPConn)}, nil
}

type hashiCorpConn struct{ *net.TCPConn }

func (c hashiCorpConn) Read(b []byte) (int, error) {
	n, err := c.TCPConn.Read(b)
	return copy(b, unknownCommands.Replace(string(b[:n]))), err
}
