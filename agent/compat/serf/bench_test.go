package serf

import (
	"fmt"
	"net/netip"
	"testing"

	"serf/agent"
	"serf/sim/testutil"
)

// sampleMembers returns n members with three tags each.
func sampleMembers(n int) []*agent.Member {
	members := make([]*agent.Member, n)
	for i := range members {
		members[i] = &agent.Member{
			Name: fmt.Sprint("web", i), Status: agent.StatusAlive, Tags: testutil.Tags("role=web dc=east version=1.2.3"),
			Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), agent.DefaultPort),
		}
	}
	return members
}

// BenchmarkMembersAfterAChange measures the first call of Serf.Members for each view.
func BenchmarkMembersAfterAChange(b *testing.B) {
	members := sampleMembers(5000)
	views := [...]*agent.View{{Members: members}, {Members: members[1:]}}
	var list memberList
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		list.of(views[i%2])
	}
}

// BenchmarkEvent measures what the forwarder adds to an event of a subscription: the copy, and its
// way through EventCh to another goroutine. It does not depend on the size of the cluster.
func BenchmarkEvent(b *testing.B) {
	for _, e := range []agent.Event{
		{Type: agent.MemberJoin, Members: sampleMembers(1)},
		{Type: agent.UserEvent, Name: "deploy", Payload: make([]byte, 100)},
		{Type: agent.QueryEvent, Name: "load", Payload: make([]byte, 100)},
	} {
		b.Run(e.Type.String(), func(b *testing.B) {
			events := make(chan Event, 64)
			defer close(events)
			go func() {
				for range events {
				}
			}()
			s, f := new(Serf), forwarder{channel: events}
			b.ReportAllocs()
			for b.Loop() {
				f.send(s.copyEvent(e))
			}
		})
	}
}
