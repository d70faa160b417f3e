package dns

import (
	"cmp"
	"encoding/hex"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/dns/dnsmessage"

	"serf/agent/shared/servicetag"
	"serf/eventbus"
)

const (
	// recordsMax limits the records of an answer. Clients try only a few of them.
	recordsMax = 1000
	// recordHeadBytes is the length of a record in an answer without its data.
	recordHeadBytes = 12
	// srvHeadBytes is the length of the data of an SRV record without its target.
	srvHeadBytes = 6
	// negativeSeconds is how long resolvers may remember that a name or record does not exist.
	negativeSeconds = 5
	// textBytesMax is the maximum length of a string in a TXT record.
	textBytesMax                = 255
	labelBytesMax, nameBytesMax = 63, 253
)

// zone is the domain of the cluster at one moment.
type zone struct {
	domain string // in lower case, with a dot at the end
	ttl    uint32 // in seconds
	serial uint32
	local  *eventbus.Member
	// room is the number of bytes for the records of an answer. It is 0 except in the copy of the
	// zone that respond makes for one request.
	room int
	// onPartial, if set, is called for an answer that lacks members and is not marked as truncated.
	onPartial func()
	*index
}

// answer is the result of a question.
type answer struct {
	exists  bool // the name exists, perhaps only with other types or as the end of other names
	records []dnsmessage.Resource
	related []dnsmessage.Resource // addresses of the targets in records
	partial bool                  // not all records fit
	// group are the alive members that the name of a tag or service stands for.
	group set
}

// contains reports whether a name is in the domain. It returns the part before the domain in lower
// case.
func (z *zone) contains(name dnsmessage.Name) (rest string, ok bool) {
	rest, ok = strings.CutSuffix(lower(name.String()), z.domain)
	if !ok || rest == "" {
		return "", ok
	}
	return strings.CutSuffix(rest, ".")
}

// answer answers the question for a name in the domain, whose part before the domain is rest.
func (z *zone) answer(q dnsmessage.Question, rest string) answer {
	if rest == "" {
		return z.apex(q)
	}
	// A name with _tcp or _udp is first read as that of a service. If there is no such service, the
	// switch below may still find a member or a tag, unless the name begins with the protocol, or
	// with one label _SERVICE and the protocol.
	if owner, base, ok := cutProtocol(rest); ok {
		var a answer
		service, isService := strings.CutPrefix(owner, "_")
		isService = (isService && service != "") || owner == ""
		if isService {
			a = z.srv(q, service, base)
		}
		// The name of a member or the value of a tag can contain a protocol, too.
		a.exists = a.exists || z.portEnds[owner]
		if a.exists || (isService && !strings.Contains(owner, ".")) {
			return a
		}
	}
	before, kind := cutLast(rest)
	switch {
	case kind == "ns" && before == "":
		return z.addresses(q, []*eventbus.Member{z.local}, firstPositions(1))
	case kind == "addr":
		return z.encodedAddress(q, before)
	case kind == "node":
		return z.node(q, before)
	case kind == "service" && before != "":
		a := z.group(q, z.ports[before])
		a.exists = a.exists || z.portEnds[before]
		return a
	case kind == "tag" && before != "":
		a := z.group(q, z.tags[before]) // VALUE.KEY
		a.exists = a.exists || z.tagEnds[before]
		return a
	case kind == "tag", kind == "service":
		return answer{exists: true}
	case kind == "_tcp", kind == "_udp": // the last part of service names
		return answer{exists: before == ""}
	}
	return answer{}
}

// apex answers questions for the domain itself.
func (z *zone) apex(q dnsmessage.Question) answer {
	a := answer{exists: true}
	switch q.Type {
	case dnsmessage.TypeSOA:
		a.records = []dnsmessage.Resource{z.soa()}
	case dnsmessage.TypeNS:
		ns := z.name("ns")
		a.records = []dnsmessage.Resource{z.record(q.Name, &dnsmessage.NSResource{NS: ns})}
		a.related = []dnsmessage.Resource{z.address(ns, z.local.Addr.Addr())}
	}
	return a
}

// soa returns the record that also limits how long resolvers may cache negative answers.
func (z *zone) soa() dnsmessage.Resource {
	return z.record(z.name(""), &dnsmessage.SOAResource{
		NS: z.name("ns"), MBox: z.name("hostmaster"), Serial: z.serial,
		Refresh: 3600, Retry: 600, Expire: 86400, MinTTL: negativeSeconds,
	})
}

// node answers questions for a member by its name, which can contain dots.
func (z *zone) node(q dnsmessage.Question, name string) answer {
	found := z.names[name]
	a := z.addresses(q, found, firstPositions(len(found)))
	a.exists = a.exists || name == "" || z.nameEnds[name]
	if q.Type == dnsmessage.TypeTXT {
		for _, m := range found {
			if texts := tagTexts(m.Tags); len(texts) > 0 {
				a.records = append(a.records, z.record(q.Name, &dnsmessage.TXTResource{TXT: texts}))
			}
		}
	}
	return a
}

// tagTexts returns KEY=VALUE for each tag, without those that are too long for a TXT record.
func tagTexts(tags map[string]string) []string {
	var texts []string
	for key, value := range tags {
		if text := key + "=" + value; len(text) <= textBytesMax {
			texts = append(texts, text)
		}
	}
	slices.Sort(texts)
	return texts
}

// group answers questions for the addresses of the members with a tag or service.
func (z *zone) group(q dnsmessage.Question, members set) answer {
	candidates := members
	if q.Type != dnsmessage.TypeALL {
		// Resolvers ask for both families. The unused one must not cause a search of all members.
		candidates = members.intersect(z.types[q.Type])
	}
	a := z.addresses(q, z.alive, candidates)
	a.exists, a.group = len(members) > 0, members
	return a
}

// isDoubtful reports whether the answer a may be wrong because members are missing from the view.
// Resolvers keep their data or ask another agent after an error, but not after an empty answer.
//
// A nonempty answer is doubtful only if a missing member would have added a record, and this agent
// is not in the group.
func (z *zone) isDoubtful(q dnsmessage.Question, rest string, a answer) bool {
	switch {
	case z.missing == nil:
		return false
	case !a.exists:
		return true
	case len(a.group) == 0: // the name of a known member, or one that never has records
		return false
	case len(a.records) == 0: // some resolvers fail if only the question for an unused family does
		return z.families[q.Type]
	}
	for m := range pick(z.alive, a.group) {
		if m.Name == z.local.Name {
			return false // an agent always serves its own services
		}
	}
	others := *z
	others.index = z.missing
	return len(others.answer(q, rest).records) > 0
}

// srv answers questions for _SERVICE._tcp or _SERVICE._udp, followed by base, which is empty or a
// tag. service is empty if the name contains only the protocol.
func (z *zone) srv(q dnsmessage.Question, service, base string) answer {
	members := z.ports[cmp.Or(service, "serf")] // all members offer the service serf
	if base != "" {
		text, isTag := strings.CutSuffix(base, ".tag")
		if !isTag || !strings.Contains(text, ".") {
			return answer{}
		}
		members = members.intersect(z.tags[text])
	}
	a := answer{exists: len(members) > 0}
	if q.Type != dnsmessage.TypeSRV || service == "" {
		return a
	}
	a.group = members
	chosen, partial := z.choose(z.alive, members, func(m *eventbus.Member) int {
		return srvHeadBytes + int(z.host(m).Length) + 1 // targets are not compressed
	})
	a.partial = partial
	a.records, a.related = slices.Grow(a.records, len(chosen)), slices.Grow(a.related, len(chosen))
	for _, m := range chosen {
		target := z.host(m)
		a.records = append(a.records, z.record(q.Name, &dnsmessage.SRVResource{Weight: 1, Port: portOf(m, service), Target: target}))
		a.related = append(a.related, z.address(target, m.Addr.Addr()))
	}
	return a
}

// encodedAddress answers questions for an IP address in hexadecimal. This is the host name of
// members whose own names are not valid host names.
func (z *zone) encodedAddress(q dnsmessage.Question, text string) answer {
	if text == "" {
		return answer{exists: true}
	}
	b, err := hex.DecodeString(text)
	addr, ok := netip.AddrFromSlice(b)
	if err != nil || !ok {
		return answer{}
	}
	a := answer{exists: true}
	if matches(q.Type, typeOf(addr)) {
		a.records = append(a.records, z.address(q.Name, addr))
	}
	return a
}

// addresses answers questions for a name that stands for some members of a list.
func (z *zone) addresses(q dnsmessage.Question, list []*eventbus.Member, members set) answer {
	seen := make(map[netip.Addr]bool) // members can share a host
	chosen, partial := z.choose(list, members, func(m *eventbus.Member) int {
		addr := m.Addr.Addr().Unmap()
		if !matches(q.Type, typeOf(addr)) || seen[addr] {
			return 0
		}
		seen[addr] = true
		return addr.BitLen() / 8
	})
	a := answer{exists: len(members) > 0, records: make([]dnsmessage.Resource, 0, len(chosen)), partial: partial}
	for _, m := range chosen {
		a.records = append(a.records, z.address(q.Name, m.Addr.Addr()))
	}
	return a
}

// typeOf returns the type of the record for an address.
func typeOf(addr netip.Addr) dnsmessage.Type {
	if addr.Unmap().Is4() {
		return dnsmessage.TypeA
	}
	return dnsmessage.TypeAAAA
}

// matches reports whether a question asks for records of type t.
func matches(asked, t dnsmessage.Type) bool { return asked == t || asked == dnsmessage.TypeALL }

// choose returns the first members whose records fit, in random order, so that clients share the
// load. dataBytes returns the length of the data in the record of a member, or 0 if it has none.
func (z *zone) choose(list []*eventbus.Member, members set, dataBytes func(*eventbus.Member) int) (some []*eventbus.Member, partial bool) {
	room := z.room
	for m := range pick(list, members) {
		n := dataBytes(m)
		if n == 0 {
			continue
		}
		room -= recordHeadBytes + n
		if room < 0 || len(some) == recordsMax {
			partial = true
			break
		}
		some = append(some, m)
	}
	rand.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	return some, partial
}

// portOf returns the port of a service, which is in the tag port_SERVICE, or 0.
func portOf(m *eventbus.Member, service string) uint16 {
	if service == "serf" {
		return m.Addr.Port()
	}
	_, text := tagOf(m, servicetag.Name(service).PortKey())
	port, _ := servicetag.ParsePort(text)
	return port
}

// tagOf returns the name and the value of a tag. key is in lower case, because names in DNS have no
// case. If several tags differ only in case, the one in lower case or else the first has
// precedence.
func tagOf(m *eventbus.Member, key string) (name, value string) {
	if v, ok := m.Tags[key]; ok {
		return key, v
	}
	for k, v := range m.Tags {
		if lower(k) == key && (name == "" || k < name) {
			name, value = k, v
		}
	}
	return name, value
}

// host returns a valid host name for a member.
func (z *zone) host(m *eventbus.Member) dnsmessage.Name {
	if name := m.Name + ".node"; isHostName(m.Name) && len(name)+1+len(z.domain) <= nameBytesMax {
		return z.name(name)
	}
	return z.name(hex.EncodeToString(m.Addr.Addr().AsSlice()) + ".addr")
}

// isHostName reports whether programs accept name as the name of a host.
func isHostName(name string) bool {
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || len(label) > labelBytesMax || label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}
	}
	return strings.IndexFunc(name, func(r rune) bool {
		return r != '-' && r != '.' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	}) < 0
}

// name returns a name in the domain. It must not be too long.
func (z *zone) name(rest string) dnsmessage.Name {
	if rest != "" {
		rest += "."
	}
	return dnsmessage.MustNewName(rest + z.domain)
}

// address returns an A or AAAA record.
func (z *zone) address(name dnsmessage.Name, addr netip.Addr) dnsmessage.Resource {
	addr = addr.Unmap()
	if addr.Is4() {
		return z.record(name, &dnsmessage.AResource{A: addr.As4()})
	}
	return z.record(name, &dnsmessage.AAAAResource{AAAA: addr.As16()})
}

// record returns a record without its type, which writer takes from the body.
func (z *zone) record(name dnsmessage.Name, body dnsmessage.ResourceBody) dnsmessage.Resource {
	return dnsmessage.Resource{Header: dnsmessage.ResourceHeader{Name: name, Class: dnsmessage.ClassINET, TTL: z.ttl}, Body: body}
}

// cutProtocol splits a name at its first label _tcp or _udp, unless that is the only one. The name
// of a service before it can contain dots.
func cutProtocol(name string) (owner, base string, ok bool) {
	for rest, more := name, true; more; {
		var label string
		start := len(name) - len(rest)
		label, rest, more = strings.Cut(rest, ".")
		if isProtocol(label) {
			return name[:max(start-1, 0)], rest, label != name
		}
	}
	return "", "", false
}

func isProtocol(label string) bool { return label == "_tcp" || label == "_udp" }

// cutLast splits a name before its last label.
func cutLast(name string) (before, last string) {
	i := strings.LastIndexByte(name, '.')
	return name[:max(i, 0)], name[i+1:]
}

// lower replaces ASCII capitals. All other bytes are significant in DNS.
func lower(s string) string {
	if !strings.ContainsFunc(s, func(r rune) bool { return 'A' <= r && r <= 'Z' }) {
		return s
	}
	b := []byte(s)
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] = c + 'a' - 'A'
		}
	}
	return string(b)
}
