package render

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"serf/agent/internal/serverlist"
)

// standInAddress is harmless with any port: the kernel refuses a TCP connection to a multicast
// address without sending a packet, and no group has this one.
const standInAddress = "224.0.0.0"

// standIn returns the entry that takes the place of the first server of a service. nginx rejects an
// upstream without servers, and would then miss the changes of all other services.
func (p *page) standIn(service string) []server {
	addr := netip.AddrPortFrom(netip.MustParseAddr(standInAddress), 1)
	servers := present(service, []serverlist.Server{{Name: "no-server-yet", Addr: addr}}, p.badTags)
	servers[0].Node = standInAddress // a template may use it as a host name
	servers[0].onTag = func() { p.standIns[service] = true }
	p.standIns[service] = false
	return servers
}

// checkStandIns returns an error if the text may be invalid because of a stand-in. A template that
// selects servers by a tag can leave an upstream empty, or with only backups.
func (p *page) checkStandIns() error {
	names := slices.Sorted(maps.Keys(p.standIns))
	for _, name := range names {
		if hasReadTag := p.standIns[name]; hasReadTag || !showsStandIns(string(p.text), len(names)) {
			return unknownList(fmt.Sprintf("%s; the stand-in %s does not fit the template; %s",
				noServer(name), standInAddress, emptyListAdvice(name)))
		}
	}
	return nil
}

var wordWithStandIn = regexp.MustCompile(`[\w.-]*` + regexp.QuoteMeta(standInAddress) + `[\w.-]*`)

// showsStandIns reports whether text has the address of the stand-in at least n times outside
// comments, and never with a domain, as from "{{.Node}}.example.com".
func showsStandIns(text string, n int) bool {
	for line := range strings.Lines(text) {
		code, _, _ := strings.Cut(line, "#")
		for _, word := range wordWithStandIn.FindAllString(code, -1) {
			if word == standInAddress {
				n--
			} else if strings.Count(word, ".") > strings.Count(standInAddress, ".") {
				return false
			}
		}
	}
	return n <= 0
}
