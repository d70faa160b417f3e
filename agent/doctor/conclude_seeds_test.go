package doctor

import (
	"net"
	"net/netip"
	"slices"
	"testing"

	"serf/agent/internal/diag"
	"serf/sim/testutil"
)

func TestManyDeadJoinAddressesShareOneText(t *testing.T) {
	e := healthyEvidence()
	add := func(n int, outcome diag.Outcome) {
		for range n {
			p := &peer{addr: address(10 + len(e.seeds)), stream: streams(outcome, 6)}
			e.seeds = append(e.seeds, seed{text: p.addr.String(), addrs: []netip.Addr{p.addr.Addr()}, peers: []*peer{p}, others: 1})
		}
	}
	add(50, diag.NoAnswer)
	add(separateSeedsMax, diag.Refused)
	for _, name := range []string{"a", "b", "c", "d"} {
		e.seeds = append(e.seeds, seed{text: name, err: &net.DNSError{Name: name, Err: "no such host", IsNotFound: true}})
	}
	var addrs, texts []string
	for _, c := range conclude(e) {
		if c.ID == "seeds" {
			addrs = append(addrs, c.Address)
			texts = append(texts, c.Text+" => "+c.Remedy)
		}
	}
	testutil.Want(t, "addresses for scripts", len(slices.Compact(addrs)), len(e.seeds))
	texts = slices.Compact(texts)
	testutil.Want(t, "texts for people", len(texts), 1+separateSeedsMax+1)
	testutil.Want(t, "the last one", texts[len(texts)-1], "4 join addresses (a, b, c, d): the lookup failed: no such host => "+
		"these steps use a as an example; fix the address, or its entry in DNS or /etc/hosts")
}
