package dns

import (
	"fmt"
	"slices"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
	"pgregory.net/rapid"

	"serf/eventbus"
)

// The members come in runs, so that sets have full, partly filled and omitted words.
func TestGroupsHaveExactlyTheMatchingMembers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var members []*eventbus.Member
		var servers, addresses []string
		for range rapid.IntRange(1, 8).Draw(t, "runs") {
			role := rapid.SampledFrom([]string{"role=web", "Role=Web", "role=db"}).Draw(t, "role")
			port := rapid.SampledFrom([]string{"port_http=80", "port_http=none", "port_sql=80"}).Draw(t, "port")
			format := rapid.SampledFrom([]string{"10.0.%d.%d:1", "[fd00::%d:%d]:1"}).Draw(t, "address")
			status := rapid.SampledFrom([]eventbus.Status{eventbus.StatusAlive, eventbus.StatusFailed}).Draw(t, "status")
			for range rapid.SampledFrom([]int{1, 2, 63, 64, 100}).Draw(t, "length") {
				i := len(members)
				m := member(fmt.Sprint("m", i), fmt.Sprintf(format, i/250, i%250), status, role, port)
				members = append(members, m)
				isSelected := status == eventbus.StatusAlive && role != "role=db"
				if isSelected && port == "port_http=80" {
					servers = append(servers, m.Name+".node.serf.internal.")
				}
				if isSelected && m.Addr.Addr().Is6() {
					addresses = append(addresses, texts([]dnsmessage.Resource{testZone.address(testZone.name(""), m.Addr.Addr())}))
				}
			}
		}
		z := newZone(members...)
		z.room = streamBytesMax

		a := z.answer(dnsmessage.Question{Type: dnsmessage.TypeSRV}, "_http._tcp.web.role.tag")
		var got []string
		for _, r := range a.records {
			got = append(got, r.Body.(*dnsmessage.SRVResource).Target.String())
		}
		if !hasSameElements(got, servers) || a.exists != (len(servers) > 0) {
			t.Errorf("got the servers %v (exists: %v), want %v", got, a.exists, servers)
		}

		got = nil
		for _, r := range z.answer(dnsmessage.Question{Type: dnsmessage.TypeAAAA}, "web.role.tag").records {
			got = append(got, texts([]dnsmessage.Resource{r}))
		}
		if !hasSameElements(got, addresses) {
			t.Errorf("got the addresses %v, want %v", got, addresses)
		}
	})
}

func hasSameElements(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
