package discover

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"serf/sim/testutil"
)

// openSender returns a socket with its own loopback address, and with the port of to, which stands
// for that of multicast DNS. A program such as Avahi may have the real port.
func openSender(t *testing.T, host string, to netip.AddrPort) *net.UDPConn {
	t.Helper()
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.ParseIP(host), Port: int(to.Port())})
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
	testutil.NeedFeature(t, "loopback addresses besides 127.0.0.1", err)
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetReadBuffer(4 << 20)
	to := conn.LocalAddr().(*net.UDPAddr).AddrPort()
	return querySocket{family: family{group: to}, conn: conn}, to
}

// readPackets reads from m until n packets are queued or counted, and returns the queue.
func (w *world) readPackets(t *testing.T, m querySocket, n uint64) <-chan answer {
	t.Helper()
	out := w.readAll([]querySocket{m})
	testutil.Eventually(t, "all packets are read", func() bool {
		s := w.Stats()
		return uint64(len(out))+s.PacketsPort+s.PacketsSource+s.PacketsMalformed+s.PacketsDropped >= n
	})
	_ = m.conn.Close()
	w.wg.Wait()
	return out
}

// partialAnswer returns a response that names an instance without its other records.
func partialAnswer(t *testing.T, i int) []byte {
	instance := dnsmessage.MustNewName(fmt.Sprintf("i%d._serf_x._tcp.local.", i))
	return pack(t, dnsmessage.Message{Response: true,
		Answers: []dnsmessage.Resource{record(dnsmessage.MustNewName("_serf_x._tcp.local."), &dnsmessage.PTRResource{PTR: instance})}})
}

func TestPacketsOfOneSourceAreBounded(t *testing.T) {
	w := newWorld(t)
	m, to := newQuerySocket(t)
	for host, packets := range map[string]int{"127.77.53.2": sourcePacketsMax + 5, "127.77.53.3": 3} {
		s := openSender(t, host, to)
		for range packets {
			if _, err := s.WriteToUDPAddrPort(partialAnswer(t, 1), to); err != nil {
				t.Fatal(err)
			}
		}
	}
	out := w.readPackets(t, m, sourcePacketsMax+5+3)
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
		s := openSender(t, fmt.Sprintf("127.77.53.%d", 10+i), to)
		for range each {
			if _, err := s.WriteToUDPAddrPort(partialAnswer(t, 1), to); err != nil {
				t.Fatal(err)
			}
		}
	}
	out := w.readPackets(t, m, sources*each)
	if w.Stats().PacketsDropped != sources*each-answersMax || len(out) != answersMax {
		t.Errorf("%d answers wait, %d were dropped", len(out), w.Stats().PacketsDropped)
	}
}

func TestTooLongResponsesAreDropped(t *testing.T) {
	w := newWorld(t)
	m, to := newQuerySocket(t)
	s := openSender(t, "127.77.53.20", to)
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
	out := w.readPackets(t, m, 2)
	if len(out) != 1 || w.Stats().PacketsMalformed != 1 {
		t.Errorf("%d messages were taken, %d malformed, want one of each", len(out), w.Stats().PacketsMalformed)
	}
}

func TestFollowUpQueriesAreBounded(t *testing.T) {
	w := newWorld(t)
	m, _ := newQuerySocket(t)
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
	list, err := w.service.parse(pack(t, dnsmessage.Message{Response: true, Answers: records}))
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
	testutil.Eventually(t, "a query exceeds the limit", func() bool {
		for range answersPerSecondMax {
			w.limit.allow(time.Now())
		}
		_, _ = s.WriteToUDPAddrPort(text, to) // may be lost
		return w.Stats().AnswersLimit > 0
	})
	_ = m.conn.Close()
	<-done
}

func TestOtherTrafficOnTheSharedPortIsNotCounted(t *testing.T) {
	w := newWorld(t)
	m, to := newQuerySocket(t)
	m.isShared = true
	s := openSender(t, "127.77.53.2", to)
	for i := range sourcePacketsMax + 2 {
		packet := w.service.queryForOthers()
		if i > sourcePacketsMax {
			packet = partialAnswer(t, 1)
		}
		_, err := s.WriteToUDPAddrPort(packet, to)
		testutil.Require(t, err)
	}
	testutil.Want(t, "responses", len(w.readPackets(t, m, 1)), 1)
	testutil.Want(t, "ignored packets", w.Stats().Ignored(), 0)
}

func TestOnlyOtherAgentsRespondToAQueryFromThePort(t *testing.T) {
	own, other := testService(t, "x", "me", "10.0.0.1:7946"), testService(t, "x", "other", "10.0.0.2:7946")
	if response, _ := own.answer(own.queryForOthers(), port); response != nil {
		t.Error("the agent responds to its own query")
	}
	if response, toAll := other.answer(own.queryForOthers(), port); response == nil || !toAll {
		t.Error("the other agent does not respond by multicast")
	}
}

func TestClusterAsksForMulticastAboutOncePerPoll(t *testing.T) {
	const members, rounds = 50, 100
	w := newWorld(t)
	addrs := make([]string, members)
	for i := range addrs {
		addrs[i] = fmt.Sprintf("10.0.1.%d:7946", i)
	}
	w.runPoll()
	testutil.Want(t, "an agent that is alone", w.runPoll().mayAskFromPort(), true)
	_, err := w.agent.Join(t.Context(), addrs, false)
	testutil.Require(t, err)
	r, asked := w.runPoll(), 0
	for range members * rounds {
		if r.mayAskFromPort() {
			asked++
		}
	}
	// The limits are more than 8 standard deviations from the mean.
	if asked < rounds/10 || asked > 2*rounds {
		t.Errorf("%d members asked %d times in %d polls each", members, asked, rounds)
	}
}
