package discover

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"serf/sim/real/process"
)

// openSender returns a socket with the port of multicast DNS and its own loopback address.
func openSender(t *testing.T, host string) *net.UDPConn {
	t.Helper()
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.ParseIP(host), Port: port})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// newQuerySocket returns a querySocket and its address.
func newQuerySocket(t *testing.T) (querySocket, netip.AddrPort) {
	t.Helper()
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 77, 53, 1)})
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.SetReadBuffer(4 << 20)
	to := conn.LocalAddr().(*net.UDPAddr).AddrPort()
	return querySocket{family: family{group: to}, conn: conn}, to
}

// partialAnswer returns a response that names an instance without its other records.
func partialAnswer(t *testing.T, i int) []byte {
	instance := dnsmessage.MustNewName(fmt.Sprintf("i%d._serf_x._tcp.local.", i))
	return pack(t, dnsmessage.Message{Header: dnsmessage.Header{Response: true},
		Answers: []dnsmessage.Resource{record(dnsmessage.MustNewName("_serf_x._tcp.local."), &dnsmessage.PTRResource{PTR: instance})}})
}

func TestPacketsOfOneSourceAreBounded(t *testing.T) {
	w := newWorld(t)
	m, to := newQuerySocket(t)
	for host, packets := range map[string]int{"127.77.53.2": sourcePacketsMax + 5, "127.77.53.3": 3} {
		s := openSender(t, host)
		for range packets {
			if _, err := s.WriteToUDPAddrPort(partialAnswer(t, 1), to); err != nil {
				t.Fatal(err)
			}
		}
	}
	out := make(chan answer, answersMax)
	w.readAnswers(m, out)
	by := make(map[string]int)
	for len(out) > 0 {
		by[(<-out).source.String()]++
	}
	if by["127.77.53.2"] != sourcePacketsMax || by["127.77.53.3"] != 3 || w.Stats().PacketsSource != 5 {
		t.Errorf("received %v, and %d packets above the limit of one source", by, w.Stats().PacketsSource)
	}
}

// The responses to a query are not processed.
func TestWaitingResponsesAreBounded(t *testing.T) {
	w := newWorld(t)
	m, to := newQuerySocket(t)
	const sources, each = 5, sourcePacketsMax
	for i := range sources {
		s := openSender(t, fmt.Sprintf("127.77.53.%d", 10+i))
		for range each {
			if _, err := s.WriteToUDPAddrPort(partialAnswer(t, 1), to); err != nil {
				t.Fatal(err)
			}
		}
	}
	out := w.readAll([]querySocket{m})
	if !process.Poll(30*time.Second, time.Millisecond, func() bool { return w.Stats().PacketsDropped == sources*each-answersMax }) || len(out) != answersMax {
		t.Errorf("%d answers wait, %d were dropped", len(out), w.Stats().PacketsDropped)
	}
	for range out {
	}
}

func TestTooLongResponsesAreDropped(t *testing.T) {
	w := newWorld(t)
	m, to := newQuerySocket(t)
	s := openSender(t, "127.77.53.20")
	for _, bytes := range []int{messageBytesMax, messageBytesMax + 1} {
		b := partialAnswer(t, 1)
		name := dnsmessage.MustNewName("x.")
		var texts []string
		// A record takes 13 bytes with its name, and each text has one byte for its length.
		for left := bytes - len(b) - 13; left > 0; left -= 256 {
			texts = append(texts, string(make([]byte, min(left, 256)-1)))
		}
		var message dnsmessage.Message
		if err := message.Unpack(b); err != nil {
			t.Fatal(err)
		}
		message.Answers = append(message.Answers, record(name, &dnsmessage.TXTResource{TXT: texts}))
		b = pack(t, message)
		if len(b) != bytes {
			t.Fatalf("a message of %d bytes, want %d", len(b), bytes)
		}
		if _, err := s.WriteToUDPAddrPort(b, to); err != nil {
			t.Fatal(err)
		}
	}
	out := make(chan answer, answersMax)
	w.readAnswers(m, out)
	if len(out) != 1 || w.Stats().PacketsMalformed != 1 {
		t.Errorf("%d messages were taken, %d malformed, want one of each", len(out), w.Stats().PacketsMalformed)
	}
}

func TestFollowUpQueriesAreBounded(t *testing.T) {
	w := newWorld(t)
	m, _ := newQuerySocket(t)
	defer m.conn.Close()
	r := newPollState(w.Discovery, &w.history)
	for i := range followUpsMax + 7 {
		list, err := w.service.parse(partialAnswer(t, i))
		if err != nil || len(list) != 1 {
			t.Fatalf("got %v, %v", list, err)
		}
		r.take(answer{source: netip.MustParseAddr("192.0.2.1"), asked: m.conn, family: m.family, instances: list})
	}
	if len(r.asked) != followUpsMax || w.Stats().GapsLimit != 7 {
		t.Errorf("asked about %d instances, and not about %d", len(r.asked), w.Stats().GapsLimit)
	}
}

func TestAddressesOfAnInstanceAreBounded(t *testing.T) {
	w := newWorld(t)
	name := dnsmessage.MustNewName
	records := []dnsmessage.Resource{
		record(name("_serf_x._tcp.local."), &dnsmessage.PTRResource{PTR: name("d._serf_x._tcp.local.")}),
		record(name("d._serf_x._tcp.local."), &dnsmessage.SRVResource{Port: 1, Target: name("h.")}),
		record(name("d._serf_x._tcp.local."), &dnsmessage.TXTResource{TXT: []string{"t"}}),
	}
	for i := range 3 * instanceAddrsMax {
		records = append(records, record(name("h."), &dnsmessage.AResource{A: [4]byte{10, 0, 0, byte(i + 2)}}))
	}
	list, err := w.service.parse(pack(t, dnsmessage.Message{Header: dnsmessage.Header{Response: true}, Answers: records}))
	if err != nil || len(list) != 1 || len(list[0].addrs) != instanceAddrsMax {
		t.Errorf("got %v, %v, want one instance with %d addresses", list, err, instanceAddrsMax)
	}
}

func TestQueriesAboveLimitAreCounted(t *testing.T) {
	w := newWorld(t)
	m, to := newQuerySocket(t)
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.respond(m.conn, m.family)
	}()
	s, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 77, 53, 30)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	text := ask(t, w.service.name, dnsmessage.TypePTR)
	if !process.Poll(30*time.Second, time.Millisecond, func() bool {
		for w.limit.allow(time.Now()) {
		}
		_, _ = s.WriteToUDPAddrPort(text, to) // may be lost
		return w.Stats().AnswersLimit > 0
	}) {
		t.Error("no query exceeded the limit")
	}
	_ = m.conn.Close()
	<-done
}
