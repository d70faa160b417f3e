package render

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"serf/cmd/internal/render/serverlist"
)

// What the log says about a server. Only the first two claim that the file follows the rule.
const (
	isListed    = "is listed"
	isNotListed = "is not listed"

	staysAsLast      = "stays listed because no other server works; it would otherwise be removed"
	staysInRecovery  = "stays listed while the servers recover from an outage; it would otherwise be removed"
	staysUnwritten   = "stays listed because the file cannot be updated; it would otherwise be removed"
	isUnused         = "would be listed if the template used its service"
	wouldBeListed    = "would be listed if the file could be updated"
	wouldNotBeListed = "would not be listed if the file could be updated"
)

func phraseOfRule(listed bool) string {
	if listed {
		return isListed
	}
	return isNotListed
}

// verdicts holds the latest decision about each server, and logs it when the file shows it. A write
// can be seconds away or fail, and a list keeps its last servers although the rule takes them out.
type verdicts struct {
	byServer map[serverKey]*verdict
	// The arguments of the last report. It is repeated only if they or the decisions have changed.
	file, next *page
	isStuck    bool
	isOutdated bool
}

type serverKey struct{ list, member string }

type verdict struct {
	serverlist.Change
	logged string // the phrase; empty if this decision has not been logged
}

func (v *verdicts) add(changes []change) {
	if v.byServer == nil {
		v.byServer = map[serverKey]*verdict{}
	}
	for _, c := range changes {
		v.byServer[serverKey{c.key, c.Name}], v.isOutdated = &verdict{Change: c.Change}, true
	}
}

// report logs what has become true. file is the page that the file has, and next is the page of the
// latest decisions; each is nil if it is unknown. isStuck reports that the file cannot be updated.
func (v *verdicts) report(log *reporter, s *state, file, next *page, isStuck bool) {
	if !v.isOutdated && file == v.file && next == v.next && isStuck == v.isStuck {
		return
	}
	v.file, v.next, v.isStuck, v.isOutdated = file, next, isStuck, false
	inFile, inNext := file.addresses(), next.addresses()
	keys := slices.SortedFunc(maps.Keys(v.byServer), func(a, b serverKey) int {
		return cmp.Or(strings.Compare(a.list, b.list), strings.Compare(a.member, b.member))
	})
	for _, key := range keys {
		d := v.byServer[key]
		addr, isInFile := inFile[key]
		_, isInNext := inNext[key]
		phrase := ""
		isOmittedByNext := next != nil && !isInNext
		isRemoved := file != nil && !d.Listed && !isInFile
		isAdded := d.Listed && isInFile && addr == d.Addr
		// A reason that would hold even after an update of the file comes before isStuck. Without a
		// case, the write is still due, and the log waits.
		switch {
		case isRemoved, isAdded:
			phrase = phraseOfRule(d.Listed)
		case !d.Listed && isInFile && isInNext && next.kept[key.list]:
			phrase = staysAsLast
		case !d.Listed && isInFile && isInNext:
			phrase = staysInRecovery
		case !d.Listed && isInFile && isStuck:
			phrase = staysUnwritten
		case d.Listed && isOmittedByNext:
			phrase = isUnused
		case d.Listed && isStuck:
			phrase = wouldBeListed
		case isStuck:
			phrase = wouldNotBeListed
		}
		if phrase != "" && phrase != d.logged {
			log.change(key.list, d.Change, phrase)
			d.logged = phrase
		}
		if phrase != "" && !isInFile && !isInNext && !s.knows(key) {
			delete(v.byServer, key)
		}
	}
}

// addresses returns the servers that the template has got. p may be nil.
func (p *page) addresses() map[serverKey]netip.AddrPort {
	if p == nil {
		return nil
	}
	if p.addrs != nil {
		return p.addrs // each step needs them during a deploy
	}
	p.addrs = map[serverKey]netip.AddrPort{}
	for key, servers := range p.given {
		for _, s := range servers {
			p.addrs[serverKey{key, s.Name}] = s.Addr
		}
	}
	return p.addrs
}

// serversDigest identifies the servers that the template has got.
func (p *page) serversDigest() string { return digest(fmt.Append(nil, p.addresses())) }

// knows reports whether the rule still has an entry for a server.
func (s *state) knows(key serverKey) bool {
	if key.list == membersKey {
		_, isKnown := s.Hosts.Known[key.member]
		return isKnown
	}
	return s.Services[key.list].Known[key.member] != nil
}
