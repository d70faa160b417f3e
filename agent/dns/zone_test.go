package dns

import (
	"fmt"
	"hash/maphash"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"serf/agent"
	"serf/eventbus"
)

func member(name, addr string, status eventbus.Status, tags ...string) *eventbus.Member {
	m := &eventbus.Member{Name: name, Addr: netip.MustParseAddrPort(addr), Status: status, Tags: map[string]string{}}
	for _, tag := range tags {
		key, value, _ := strings.Cut(tag, "=")
		m.Tags[key] = value
	}
	return m
}

func newZone(members ...*eventbus.Member) *zone {
	return &zone{domain: "serf.internal.", ttl: 5, serial: 1, local: members[0], index: newIndex(members)}
}

var testMembers = []*eventbus.Member{
	member("web1", "10.0.0.1:7946", eventbus.StatusAlive, "role=web", "port_http=80"),
	member("web2.Example.com", "[fd00::2]:7947", eventbus.StatusAlive, "role=web", "port_http=8080", "dc=eu.west"),
	member("db_1", "10.0.0.3:7946", eventbus.StatusAlive, "Role=DB", "port_sql.read=5432"),
	member("down", "10.0.0.4:7946", eventbus.StatusFailed, "role=web", "port_http=80"),
	member("gone", "10.0.0.5:7946", eventbus.StatusLeft, "role=web", "port_http=80"),
}

var testZone = newZone(testMembers...)

// message returns a request.
func message(t testing.TB, name string, kind dnsmessage.Type, change func(*dnsmessage.Message)) []byte {
	t.Helper()
	m := dnsmessage.Message{
		ID: 7, RecursionDesired: true,
		Questions: []dnsmessage.Question{{Name: dnsmessage.MustNewName(name), Type: kind, Class: dnsmessage.ClassINET}},
	}
	if change != nil {
		change(&m)
	}
	b, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// ask sends a request to a zone and returns the response.
func ask(t testing.TB, z *zone, b []byte) dnsmessage.Message {
	t.Helper()
	r, ok := parse(b)
	if !ok {
		t.Fatal("the request has no response")
	}
	response := z.respond(r, r.size)
	if len(response) > r.size {
		t.Errorf("size of the response: got %d, want %d at most", len(response), r.size)
	}
	var m dnsmessage.Message
	if err := m.Unpack(response); err != nil {
		t.Fatal(err)
	}
	return m
}

// texts returns the data of records in alphabetical order.
func texts(records []dnsmessage.Resource) string {
	var list []string
	for _, r := range records {
		switch b := r.Body.(type) {
		case *dnsmessage.AResource:
			list = append(list, netip.AddrFrom4(b.A).String())
		case *dnsmessage.AAAAResource:
			list = append(list, netip.AddrFrom16(b.AAAA).String())
		case *dnsmessage.TXTResource:
			list = append(list, b.TXT...)
		case *dnsmessage.SRVResource:
			list = append(list, fmt.Sprintf("%d:%d:%d:%v", b.Priority, b.Weight, b.Port, b.Target))
		case *dnsmessage.NSResource:
			list = append(list, b.NS.String())
		case *dnsmessage.SOAResource:
			list = append(list, b.NS.String()+b.MBox.String())
		}
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

func TestNames(t *testing.T) {
	const a, aaaa, srv, txt, all = dnsmessage.TypeA, dnsmessage.TypeAAAA, dnsmessage.TypeSRV, dnsmessage.TypeTXT, dnsmessage.TypeALL
	const noData, noName = "no data", "no name"
	for _, tt := range []struct {
		name string
		kind dnsmessage.Type
		want string
	}{
		{"web1.node", a, "10.0.0.1"},
		{"WEB1.Node", all, "10.0.0.1"},
		{"web1.node", aaaa, noData},
		{"web1.node", txt, "port_http=80 role=web"},
		{"web2.example.com.node", aaaa, "fd00::2"},
		{"example.com.node", a, noData}, // the last part of member names
		{"node", a, noData},
		{"down.node", a, "10.0.0.4"},
		{"gone.node", a, noName},
		{"web3.node", a, noName},
		{"web.role.tag", a, "10.0.0.1"},
		{"web.role.tag", all, "10.0.0.1 fd00::2"},
		{"db.role.tag", a, "10.0.0.3"},
		{"eu.west.dc.tag", aaaa, "fd00::2"},
		{"west.dc.tag", aaaa, noData},
		{"role.tag", a, noData},
		{"mail.role.tag", a, noName},
		{"color.tag", a, noName},
		{"http.service", a, "10.0.0.1"},
		{"smtp.service", a, noName},
		{"_http._tcp", srv, "0:1:8080:web2.Example.com.node.serf.internal. 0:1:80:web1.node.serf.internal."},
		{"_http._udp.web.role.tag", srv, "0:1:8080:web2.Example.com.node.serf.internal. 0:1:80:web1.node.serf.internal."},
		{"_http._tcp", a, noData},
		{"_http._tcp.db.role.tag", srv, noName},
		{"_tcp.web.role.tag", srv, noData},
		{"_tcp", srv, noData},
		{"_http", srv, noName},
		{"_smtp._tcp", srv, noName},
		{"sql.read.service", a, "10.0.0.3"},
		{"read.service", a, noData}, // the last part of service names
		{"_sql.read._tcp", srv, "0:1:5432:0a000003.addr.serf.internal."},
		{"_sql.read._tcp.db.role.tag", srv, "0:1:5432:0a000003.addr.serf.internal."},
		{"read._tcp", srv, noData},
		{"read._tcp.db.role.tag", srv, noData},
		{"_sql.write._tcp", srv, noName},
		// db_1 is not a valid host name.
		{"_serf._udp.db.role.tag", srv, "0:1:7946:0a000003.addr.serf.internal."},
		{"0a000003.addr", a, "10.0.0.3"},
		{"fd000000000000000000000000000002.addr", aaaa, "fd00::2"},
		{"0a0000.addr", a, noName},
		{"ns", a, "10.0.0.1"},
		{"", dnsmessage.TypeNS, "ns.serf.internal."},
		{"", dnsmessage.TypeSOA, "ns.serf.internal.hostmaster.serf.internal."},
		{"", a, noData},
		{"www", a, noName},
	} {
		name := strings.TrimPrefix(tt.name+".serf.INTERNAL.", ".")
		m := ask(t, testZone, message(t, name, tt.kind, nil))
		got := texts(m.Answers)
		switch {
		case m.RCode == dnsmessage.RCodeNameError:
			got = noName
		case len(m.Answers) == 0:
			got = noData
		}
		if got != tt.want || m.Questions[0].Name.String() != name || !m.Authoritative || m.RecursionAvailable || m.Truncated {
			t.Errorf("%s %v: got %s, want %s; header %+v", name, tt.kind, got, tt.want, m.Header)
		}
		if negative := len(m.Answers) == 0; negative != (len(m.Authorities) == 1 && m.Authorities[0].Header.Type == dnsmessage.TypeSOA) {
			t.Errorf("%s %v: authorities %v, want the SOA record only without an answer", name, tt.kind, m.Authorities)
		}
	}
}

func TestTagsThatDifferOnlyInCaseAreOneTag(t *testing.T) {
	z := newZone(member("a", "10.0.0.1:7946", eventbus.StatusAlive, "Role=web", "ROLE=web", "Port_http=80", "PORT_http=81"))
	for name, want := range map[string]string{
		"web.role.tag": "10.0.0.1", "http.service": "10.0.0.1", "_http._tcp": "0:1:81:a.node.serf.internal.",
	} {
		kind := dnsmessage.TypeA
		if strings.HasPrefix(name, "_") {
			kind = dnsmessage.TypeSRV
		}
		if got := texts(ask(t, z, message(t, name+".serf.internal.", kind, nil)).Answers); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestAddressesOfTargetsAreIncluded(t *testing.T) {
	m := ask(t, testZone, message(t, "_http._tcp.serf.internal.", dnsmessage.TypeSRV, nil))
	if got := texts(m.Additionals); got != "10.0.0.1 fd00::2" {
		t.Errorf("additional records: got %s, want both addresses", got)
	}
}

func TestUnsuitableRequestsAreRejected(t *testing.T) {
	option := func(version uint32) func(*dnsmessage.Message) {
		return func(m *dnsmessage.Message) {
			var h dnsmessage.ResourceHeader
			_ = h.SetEDNS0(4096, 0, false)
			h.TTL |= version << 16
			m.Additionals = append(m.Additionals, dnsmessage.Resource{Header: h, Body: &dnsmessage.OPTResource{}})
		}
	}
	for _, tt := range []struct {
		what, name string
		kind       dnsmessage.Type
		change     func(*dnsmessage.Message)
		want       dnsmessage.RCode
	}{
		{"another domain", "example.com.", dnsmessage.TypeA, nil, dnsmessage.RCodeRefused},
		{"a domain with the same end", "notserf.internal.", dnsmessage.TypeA, nil, dnsmessage.RCodeRefused},
		{"a zone transfer", "serf.internal.", typeAXFR, nil, dnsmessage.RCodeRefused},
		{"another class", "serf.internal.", dnsmessage.TypeSOA, func(m *dnsmessage.Message) { m.Questions[0].Class = dnsmessage.ClassCHAOS }, dnsmessage.RCodeRefused},
		{"no question", "serf.internal.", dnsmessage.TypeA, func(m *dnsmessage.Message) { m.Questions = nil }, dnsmessage.RCodeFormatError},
		{"two questions", "serf.internal.", dnsmessage.TypeA, func(m *dnsmessage.Message) { m.Questions = append(m.Questions, m.Questions[0]) }, dnsmessage.RCodeFormatError},
		{"an update", "serf.internal.", dnsmessage.TypeSOA, func(m *dnsmessage.Message) { m.OpCode = 5 }, dnsmessage.RCodeNotImplemented},
		{"two OPT records", "serf.internal.", dnsmessage.TypeSOA, func(m *dnsmessage.Message) { option(0)(m); option(0)(m) }, dnsmessage.RCodeFormatError},
		{"EDNS version 1", "serf.internal.", dnsmessage.TypeSOA, option(1), badVersion},
		{"EDNS version 0", "serf.internal.", dnsmessage.TypeSOA, option(0), dnsmessage.RCodeSuccess},
	} {
		m := ask(t, testZone, message(t, tt.name, tt.kind, tt.change))
		code := m.RCode
		for _, r := range m.Additionals {
			code = r.Header.ExtendedRCode(code)
		}
		if code != tt.want || m.ID != 7 || (tt.want != 0 && len(m.Answers) > 0) {
			t.Errorf("%s: got %v, %v, want %v", tt.what, code, m.Answers, tt.want)
		}
	}
	if _, ok := parse(message(t, "serf.internal.", dnsmessage.TypeA, func(m *dnsmessage.Message) { m.Response = true })); ok {
		t.Error("a response is answered, which can cause a loop")
	}
}

func TestIncompleteAnswersAreMarked(t *testing.T) {
	var members []*eventbus.Member
	for i := range 2000 {
		members = append(members, member(fmt.Sprintf("web%d", i), fmt.Sprintf("10.0.%d.%d:7946", i/250, i%250+1), eventbus.StatusAlive, "role=web"))
	}
	r, _ := parse(message(t, "web.role.tag.serf.internal.", dnsmessage.TypeA, nil))
	srv, _ := parse(message(t, "_serf._tcp.serf.internal.", dnsmessage.TypeSRV, nil))
	for _, tt := range []struct {
		request             request
		members, size, want int
		truncated           bool
	}{
		{r, 20, plainBytesMax, 20, false},
		{r, 200, plainBytesMax, 29, true}, // (512 − 12 header − 33 question) / 16
		{r, 200, streamBytesMax, 200, false},
		{r, 2000, streamBytesMax, recordsMax, false},
		{srv, 8, plainBytesMax, 8, false}, // without all addresses
	} {
		var m dnsmessage.Message
		if err := m.Unpack(newZone(members[:tt.members]...).respond(tt.request, tt.size)); err != nil {
			t.Fatal(err)
		}
		if len(m.Answers) != tt.want || m.Truncated != tt.truncated {
			t.Errorf("%d members in %d bytes: got %d records, truncated %v, want %d, %v",
				tt.members, tt.size, len(m.Answers), m.Truncated, tt.want, tt.truncated)
		}
	}
}

func TestLongAnswersHaveTheSameMembersEachTime(t *testing.T) {
	var members []*eventbus.Member
	for i := range 200 {
		members = append(members, member(strings.Repeat("w", 1+i%40)+fmt.Sprint(i), fmt.Sprintf("10.0.0.%d:7946", i+1), eventbus.StatusAlive))
	}
	z := newZone(members...)
	for name, kind := range map[string]dnsmessage.Type{"_serf._tcp": dnsmessage.TypeSRV, "serf.service": dnsmessage.TypeA} {
		sets, firsts := map[string]bool{}, map[string]bool{}
		for range 50 {
			m := ask(t, z, message(t, name+".serf.internal.", kind, nil))
			sets[texts(m.Answers)], firsts[texts(m.Answers[:1])] = true, true
		}
		if len(sets) != 1 || len(firsts) == 1 {
			t.Errorf("%s: got %d sets with %d first records, want one set in changing order", name, len(sets), len(firsts))
		}
	}
}

func TestKeysWithDotsAndSharedAddresses(t *testing.T) {
	z := newZone(member("a", "10.0.0.1:7946", eventbus.StatusAlive, "app.example.com=web"),
		member("b", "10.0.0.1:7947", eventbus.StatusAlive, "app.example.com=web", "com=web.app.example"))
	if got := texts(ask(t, z, message(t, "web.app.example.com.tag.serf.internal.", dnsmessage.TypeA, nil)).Answers); got != "10.0.0.1" {
		t.Errorf("got %s, want one address", got)
	}
	if got := ask(t, z, message(t, "_serf._tcp.web.app.example.com.tag.serf.internal.", dnsmessage.TypeSRV, nil)).Answers; len(got) != 2 {
		t.Errorf("got %s, want both members", texts(got))
	}
}

func TestDoubtfulAnswersAreErrors(t *testing.T) {
	members := []*eventbus.Member{
		member("lb", "10.0.0.1:7946", eventbus.StatusAlive, "port_lb=80", "down_mail=25"),
		member("db", "10.0.0.2:7946", eventbus.StatusAlive, "port_db=5432"),
		member("web1", "10.0.0.3:7946", eventbus.StatusAlive, "port_http=80"),
		member("web2", "10.0.0.4:7946", eventbus.StatusFailed, "port_http=80", "port_lb=80", "role=mail"),
	}
	z := newZone(members...)
	z.index = indexOf(agent.RatedView{
		View: &agent.View{Members: members}, Quality: agent.ViewIsolated, Missing: []string{"web2"},
	}, maphash.MakeSeed())
	const a, aaaa, srv = dnsmessage.TypeA, dnsmessage.TypeAAAA, dnsmessage.TypeSRV
	for _, c := range []struct {
		name  string
		kind  dnsmessage.Type
		fails bool
	}{
		{"web3.node", a, true}, {"mail.role.tag", a, true}, {"_smtp._tcp", srv, true},
		{"_http._tcp", srv, true}, {"http.service", a, true}, // would lack web2
		{"_mail._tcp", srv, true}, // down on all members that this agent can reach
		{"_lb._tcp", srv, false}, {"lb.service", a, false}, {"lb.service", aaaa, false},
		{"_db._tcp", srv, false}, {"web2.node", a, false}, {"_tcp", a, false}, {"_lb._tcp", a, false},
	} {
		m := ask(t, z, message(t, c.name+".serf.internal.", c.kind, nil))
		if failed := m.RCode == dnsmessage.RCodeServerFailure; failed != c.fails || (!failed && m.RCode != 0) {
			t.Errorf("%s %v: got %v, want an error: %v", c.name, c.kind, m.RCode, c.fails)
		}
	}
}

// While many members join, a new index for each request would take too long.
func TestIndexIsReusedWhileMembersChange(t *testing.T) {
	start := time.Unix(1, 0)
	x := &index{generation: 1, builtAt: start, took: 10 * time.Millisecond}
	for _, tt := range []struct {
		after      time.Duration
		generation uint64
		want       bool
	}{
		{199 * time.Millisecond, 2, false}, {200 * time.Millisecond, 2, true}, {time.Hour, 1, false},
	} {
		if got := x.isDue(start.Add(tt.after), tt.generation); got != tt.want {
			t.Errorf("after %v at generation %d: due %v, want %v", tt.after, tt.generation, got, tt.want)
		}
	}
	if !(*index)(nil).isDue(start, 0) {
		t.Error("the first index is not due")
	}
}

func TestStallDuringABuildDoesNotKeepTheIndex(t *testing.T) {
	start := time.Unix(1, 0)
	for _, took := range []time.Duration{200 * time.Millisecond, 3 * time.Second, time.Hour} {
		if x := (&index{generation: 1, builtAt: start, took: took}); !x.isDue(start.Add(took+time.Second), 2) {
			t.Errorf("an index that took %v is still used a second later", took)
		}
	}
}

func FuzzRequest(f *testing.F) {
	f.Add(message(f, "web1.node.serf.internal.", dnsmessage.TypeA, nil))
	f.Add(message(f, "_http._tcp.web.role.tag.serf.internal.", dnsmessage.TypeSRV, nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, ok := parse(b)
		if !ok {
			return
		}
		for _, response := range [][]byte{testZone.respond(r, r.size), r.truncate()} {
			var m dnsmessage.Message
			if err := m.Unpack(response); err != nil || !m.Response || m.ID != r.header.ID || len(response) > r.size {
				t.Errorf("response to %x: %x, %v", b, response, err)
			}
		}
	})
}
