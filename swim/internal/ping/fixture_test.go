package ping_test

import (
	"math"
	"net/netip"
	"testing"

	"serf/broadcast"
	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/wire"
)

func addr(i uint32) netip.AddrPort { return parttest.Info(i).Addr }

// pingFrom passes a ping of the member, which names source and comes from the host.
func pingFrom(p *parttest.Parts, member uint32, source netip.AddrPort, host uint32) {
	p.Pings.OnPing(addr(host), &wire.Ping{Sequence: 5, Source: source, SourceNode: []byte(parttest.Info(member).Name)}, false)
}

// askForHelp passes a request of m2 to ping the member at the address of host.
func askForHelp(t *testing.T, p *parttest.Parts, member, host uint32, wantNack bool) {
	m := wire.IndirectPing{
		Sequence: 5, Target: addr(host), Node: []byte(parttest.Info(member).Name), WantNack: wantNack,
		Source: addr(2), SourceNode: []byte("m2"),
	}
	testutil.Want(t, "error", p.Pings.OnIndirectPing(addr(2), wire.AppendIndirectPing(nil, &m)), nil)
}

// queueRepetition queues a broadcast that other packets may take along.
func queueRepetition(p *parttest.Parts) {
	p.Send.Push("x", []byte{byte(wire.TypeUser)}, false)
	p.Queue.TakeFor(netip.AddrPort{}, new(broadcast.Batch), 0, 100, 3, broadcast.Selection{Below: math.MaxInt, Copies: 1})
}
