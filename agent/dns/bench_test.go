package dns

import (
	"fmt"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"serf/eventbus"
)

// BenchmarkRespond measures requests in a cluster of 10,000 members.
func BenchmarkRespond(b *testing.B) {
	var members []*eventbus.Member
	for i := range 10_000 {
		members = append(members, member(fmt.Sprintf("node-%d", i), fmt.Sprintf("10.0.%d.%d:7946", i/250, i%250+1),
			eventbus.StatusAlive, "role=web", "port_http=80", fmt.Sprint("id=", i)))
	}
	z := newZone(members...)
	for _, name := range []string{"node-5000.node", "none.node", "web.role.tag", "http.service", "5000.id.tag"} {
		b.Run(name, func(b *testing.B) {
			r, _ := parse(message(b, name+"."+z.domain, dnsmessage.TypeA, nil))
			for b.Loop() {
				z.respond(r, plainBytesMax)
			}
		})
	}
	for _, name := range []string{"_http._tcp", "_http._tcp.web.role.tag", "_sql._tcp.web.role.tag"} {
		b.Run(name, func(b *testing.B) {
			r, _ := parse(message(b, name+"."+z.domain, dnsmessage.TypeSRV, nil))
			for b.Loop() {
				z.respond(r, plainBytesMax)
			}
		})
	}
	b.Run("index", func(b *testing.B) {
		for b.Loop() {
			newIndex(members)
		}
	})
}
