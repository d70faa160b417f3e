package discover

import (
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"serf/eventbus"
	"serf/sim/testutil"
)

// Responses of an agent of HashiCorp Serf, d1 of cluster x, on host vm at 10.91.0.1:7946. The names
// contain the type of the query.
const (
	debianPTR = "000084000000000400000000075f736572665f78045f746370056c6f63616c00000c0001000000780005026431c00cc02a0021000100000078000a000a0001" +
		"1f0a02766d00c041000100010000007800040a5b0001c02a0010000100000078001110536572662027782720636c7573746572"
	debianAny = "000084000000000300000000026431075f736572665f78045f746370056c6f63616c000021000100000078000a000a00011f0a02766d00c0330001000100000" +
		"07800040a5b0001c00c0010000100000078001110536572662027782720636c7573746572"
	debianSRV = "000084000000000200000000026431075f736572665f78045f746370056c6f63616c000021000100000078000a000a00011f0a02766d00c033000100010000007" +
		"800040a5b0001"
	debianA   = "00008400000000010000000002766d00000100010000007800040a5b0001"
	debianTXT = "000084000000000100000000026431075f736572665f78045f746370056c6f63616c000010000100000078001110536572662027782720636c7573746572"
	debianAll = "000084000000000100000000095f7365727669636573075f646e732d7364045f756470056c6f63616c00000c000100000078000f075f736572665f78045f746370c023"
)

func TestQuestionBytes(t *testing.T) {
	s := testService(t, "x", "d1", "10.91.0.1:7946")
	got, err := question(0x1234, s.name, dnsmessage.TypePTR)
	if err != nil {
		t.Fatal(err)
	}
	want := "12340000000100000000000007" + hex.EncodeToString([]byte("_serf_x")) + "04" + hex.EncodeToString([]byte("_tcp")) +
		"05" + hex.EncodeToString([]byte("local")) + "00000c0001"
	if hex.EncodeToString(got) != want {
		t.Errorf("got  %x\nwant %s", got, want)
	}
}

// Responses are compared byte by byte. Those with an SRV record are compared record by record,
// because this package does not compress its target.
func TestResponsesMatchHashiCorpSerf(t *testing.T) {
	s := testService(t, "x", "d1", "10.91.0.1:7946")
	for _, tt := range []struct {
		name  string
		typ   dnsmessage.Type
		class dnsmessage.Class
		want  string
	}{
		{"_serf_x._tcp.local.", dnsmessage.TypePTR, 1, debianPTR},
		{"_serf_x._tcp.local.", dnsmessage.TypePTR, 0x8001, "1234" + debianPTR[4:]},
		{"_serf_x._tcp.local.", dnsmessage.TypeALL, 1, debianPTR},
		{"d1._serf_x._tcp.local.", dnsmessage.TypeALL, 1, debianAny},
		{"d1._serf_x._tcp.local.", dnsmessage.TypeSRV, 1, debianSRV},
		{"d1._serf_x._tcp.local.", dnsmessage.TypeA, 1, debianA},
		{"d1._serf_x._tcp.local.", dnsmessage.TypeTXT, 1, debianTXT},
		{servicesName, dnsmessage.TypePTR, 1, debianAll},
		{"d1._serf_x._tcp.local.", dnsmessage.TypeAAAA, 1, ""},
		{"_SERF_x._tcp.local.", dnsmessage.TypePTR, 1, ""},
		{"_serf_y._tcp.local.", dnsmessage.TypePTR, 1, ""},
		{"vm.", dnsmessage.TypeA, 1, ""},
		{"_serf_x._tcp.local.", dnsmessage.TypePTR, 3, ""},
	} {
		name := dnsmessage.MustNewName(tt.name)
		got, _ := s.answer(pack(t, dnsmessage.Message{
			ID: 0x1234, Questions: []dnsmessage.Question{{Name: name, Type: tt.typ, Class: tt.class}},
		}), port)
		if tt.want == "" || !strings.Contains(tt.want, "0a00011f0a") {
			if hex.EncodeToString(got) != tt.want {
				t.Errorf("%s %v %x\ngot  %x\nwant %s", tt.name, tt.typ, uint16(tt.class), got, tt.want)
			}
			continue
		}
		if have, want := unpack(t, got), unpack(t, unhex(t, tt.want)); have.GoString() != want.GoString() {
			t.Errorf("%s %v\ngot  %s\nwant %s", tt.name, tt.typ, have.GoString(), want.GoString())
		}
	}
}

func TestOnlyQuestionsAreAnswered(t *testing.T) {
	s := testService(t, "x", "d1", "10.91.0.1:7946")
	q := dnsmessage.Question{Name: s.name, Type: dnsmessage.TypePTR, Class: 1}
	for name, b := range map[string][]byte{
		"nothing":      nil,
		"half":         pack(t, dnsmessage.Message{Questions: []dnsmessage.Question{q}})[:20],
		"an answer":    pack(t, dnsmessage.Message{Response: true, Questions: []dnsmessage.Question{q}}),
		"an update":    pack(t, dnsmessage.Message{OpCode: 5, Questions: []dnsmessage.Question{q}}),
		"no question":  pack(t, dnsmessage.Message{}),
		"own response": plainAnswer(s, pack(t, dnsmessage.Message{Questions: []dnsmessage.Question{q}})),
	} {
		if got := plainAnswer(s, b); got != nil {
			t.Errorf("%s is answered by %x", name, got)
		}
	}
	many := slices.Repeat([]dnsmessage.Question{q}, 100)
	if got := len(unpack(t, plainAnswer(s, pack(t, dnsmessage.Message{Questions: many}))).Answers); got != 4*questionsMax {
		t.Errorf("100 questions: %d records, want those of %d", got, questionsMax)
	}
}

func TestIPv6AddressIsAnAAAARecord(t *testing.T) {
	s := testService(t, "x", "d1", "[fd00::1]:7946")
	list, err := s.parse(plainAnswer(s, ask(t, s.name, dnsmessage.TypePTR)))
	if err != nil || len(list) != 1 || !slices.Equal(list[0].addrs, []netip.AddrPort{s.addr}) {
		t.Errorf("got %v, %v, want %v", list, err, s.addr)
	}
}

func TestInvalidDNSNamesAreRejected(t *testing.T) {
	long := strings.Repeat("x", 64)
	for _, tt := range []struct{ cluster, node, host, want string }{
		{long, "n", "h", "see -discover"},
		{"a..b", "n", "h", "see -discover"},
		{strings.Repeat("abcdefg.", 40), "n", "h", "see -discover"},
		{"x", long, "h", "see -node"},
		{"x", "a..b", "h", "see -node"},
		{"x", "", "h", "see -node"},
		{"x", "n", long, "host name"},
	} {
		if _, err := newService(tt.cluster, tt.node, tt.host); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%.10q %.10q %.10q: %v, want %q in it", tt.cluster, tt.node, tt.host, err, tt.want)
		}
	}
	for _, node := range []string{"web1.example.com", "node one", `a\b`, "ö"} {
		s, err := newService("x", node, "")
		if err != nil {
			t.Errorf("%q: %v", node, err)
			continue
		}
		s.addr = netip.MustParseAddrPort("10.0.0.1:1")
		list, err := s.parse(plainAnswer(&s, ask(t, s.name, dnsmessage.TypePTR)))
		if err != nil || len(list) != 1 || len(list[0].addrs) != 1 {
			t.Errorf("%q: understood as %v, %v", node, list, err)
		}
	}
}

func TestResponseHasCurrentAddress(t *testing.T) {
	w := newWorld(t)
	for _, addr := range []string{"10.0.0.1:7946", "10.0.0.22:7946"} {
		w.agent.view.Local = &eventbus.Member{Addr: netip.MustParseAddrPort(addr)}
		list, err := w.service.parse(plainAnswer(w.announced(), ask(t, w.service.name, dnsmessage.TypePTR)))
		if err != nil || len(list) != 1 || !slices.Equal(list[0].addrs, []netip.AddrPort{w.agent.view.Local.Addr}) {
			t.Errorf("%s is announced as %v, %v", addr, list, err)
		}
	}
}

// plainAnswer returns the response to a client of plain DNS.
func plainAnswer(s *service, b []byte) []byte {
	answer, _ := s.answer(b, port+1)
	return answer
}

func TestResponseToPlainDNSRepeatsQuestion(t *testing.T) {
	s := testService(t, "x", "d1", "10.91.0.1:7946")
	q := dnsmessage.Question{Name: s.name, Type: dnsmessage.TypePTR, Class: dnsmessage.ClassINET}
	answer, toAll := s.answer(pack(t, dnsmessage.Message{ID: 0x1234, Questions: []dnsmessage.Question{q}}), 40000)
	m := unpack(t, answer)
	if m.ID != 0x1234 || len(m.Questions) != 1 || m.Questions[0] != q || toAll {
		t.Errorf("got ID %#x, questions %v, to all %v", m.ID, m.Questions, toAll)
	}
	for _, r := range m.Answers {
		if r.Header.TTL > plainSeconds {
			t.Errorf("%v may be cached for %d s, want at most %d", r.Header.Name, r.Header.TTL, plainSeconds)
		}
	}
}

func TestResponseIsMulticastUnlessUnicastRequested(t *testing.T) {
	s := testService(t, "x", "d1", "10.91.0.1:7946")
	for _, tt := range []struct {
		classes []dnsmessage.Class
		toAll   bool
	}{
		{[]dnsmessage.Class{dnsmessage.ClassINET}, true},
		{[]dnsmessage.Class{dnsmessage.ClassINET | unicastBit}, false},
		{[]dnsmessage.Class{dnsmessage.ClassINET | unicastBit, dnsmessage.ClassINET}, true},
	} {
		m := dnsmessage.Message{ID: 7}
		for _, class := range tt.classes {
			m.Questions = append(m.Questions, dnsmessage.Question{Name: s.name, Type: dnsmessage.TypePTR, Class: class})
		}
		answer, toAll := s.answer(pack(t, m), port)
		wantID := uint16(7)
		if tt.toAll {
			wantID = 0
		}
		if got := unpack(t, answer); toAll != tt.toAll || got.ID != wantID || len(got.Questions) > 0 {
			t.Errorf("%x: to all %v, ID %d, %d questions; want %v, %d, 0", tt.classes, toAll, got.ID, len(got.Questions), tt.toAll, wantID)
		}
	}
}

func TestKnownAnswersAreOmitted(t *testing.T) {
	s := testService(t, "x", "d1", "10.91.0.1:7946")
	ptr, srv := s.records(dnsmessage.Question{Name: s.name, Type: dnsmessage.TypePTR, Class: 1})[0], s.srv()[0]
	old := ptr
	old.Header.TTL = answerSeconds/2 - 1
	for _, tt := range []struct {
		name  dnsmessage.Name
		known []dnsmessage.Resource
		want  int // records
	}{
		{s.name, nil, 4}, {s.name, []dnsmessage.Resource{ptr}, 0}, {s.name, []dnsmessage.Resource{old}, 4},
		{s.name, []dnsmessage.Resource{srv}, 3}, {s.instance, []dnsmessage.Resource{ptr, srv}, 2},
	} {
		q := dnsmessage.Question{Name: tt.name, Type: dnsmessage.TypeALL, Class: 1}
		got := 0
		if b := plainAnswer(s, pack(t, dnsmessage.Message{Questions: []dnsmessage.Question{q}, Answers: tt.known})); b != nil {
			got = len(unpack(t, b).Answers)
		}
		if got != tt.want {
			t.Errorf("%v with %d known answers: got %d records, want %d", tt.name, len(tt.known), got, tt.want)
		}
	}
}

// The length is declared by the record itself.
func TestDeclaredRecordLengthAllocatesNothing(t *testing.T) {
	s := testService(t, "x", "d1", "10.91.0.1:7946")
	q := dnsmessage.Question{Name: s.name, Type: dnsmessage.TypePTR, Class: dnsmessage.ClassINET}
	unknown := dnsmessage.Resource{
		Header: dnsmessage.ResourceHeader{Name: s.name, Class: dnsmessage.ClassINET, TTL: answerSeconds},
		Body:   &dnsmessage.UnknownResource{Type: 99},
	}
	b := pack(t, dnsmessage.Message{Questions: []dnsmessage.Question{q}, Answers: []dnsmessage.Resource{unknown}})
	copy(b[len(b)-2:], "\xff\xff")
	var reply []byte
	testutil.CheckMemoryLimit(t, len(b), 16<<10, func() { reply = plainAnswer(s, b) })
	if reply == nil {
		t.Error("got no answer to the question")
	}
}

func TestGoodbyeIsNotAnInstance(t *testing.T) {
	s := testService(t, "x", "d1", "10.91.0.1:7946")
	m := unpack(t, s.goodbye())
	if len(m.Answers) != 1 || m.Answers[0].Header.TTL != 0 || m.Answers[0].Header.Name != s.name {
		t.Errorf("got %v", m.Answers)
	}
	if list, err := s.parse(s.goodbye()); len(list) != 0 || err != nil {
		t.Errorf("understood as %v, %v", list, err)
	}
}

func testService(t testing.TB, cluster, node, addr string) *service {
	t.Helper()
	s, err := newService(cluster, node, "vm")
	if err != nil {
		t.Fatal(err)
	}
	s.addr = netip.MustParseAddrPort(addr)
	return &s
}

func ask(t testing.TB, name dnsmessage.Name, typ dnsmessage.Type) []byte {
	t.Helper()
	b, err := question(1, name, typ)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func pack(t testing.TB, m dnsmessage.Message) []byte {
	t.Helper()
	b, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func unpack(t testing.TB, b []byte) dnsmessage.Message {
	t.Helper()
	var m dnsmessage.Message
	if err := m.Unpack(b); err != nil {
		t.Fatalf("%v in %x", err, b)
	}
	return m
}

func unhex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(s)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
