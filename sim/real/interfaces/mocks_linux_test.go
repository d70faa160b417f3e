package interfaces

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"serf/eventbus"
	"serf/sim/testutil/standin"
	"serf/swim"
	"serf/transport/envelope"
)

const (
	// mocksVariable makes the test program call runMocks with its value.
	mocksVariable = "INTERFACES_TEST_MOCKS"
	hostsMax      = 250
	// burstPackets fit into the receive buffer of an agent.
	burstPackets = 100
)

func must[T any](v T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return v
}

var keyring = must(envelope.NewKeyring(nil, must(base64.StdEncoding.DecodeString(primaryKey))))

// randomNonces is an envelope.NonceSource.
type randomNonces struct{}

func (randomNonces) NextNonce(dst []byte) { _, _ = rand.Read(dst) } // never fails

// socket sends and receives encrypted gossip. It is not safe for concurrent use.
type socket struct {
	*net.UDPConn
	sealer *envelope.Sealer
	opener *envelope.Opener
	buffer []byte
}

func newSocket(addr string) (*socket, error) {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort(addr)))
	return &socket{
		UDPConn: conn, buffer: make([]byte, 64<<10),
		sealer: envelope.NewSealer(envelope.Default(), randomNonces{}), opener: envelope.NewOpener(envelope.Default()),
	}, err
}

func (s *socket) send(to netip.AddrPort, message []byte) {
	packet := must(s.sealer.SealPacket(nil, keyring, message, []uint16{uint16(len(message))}, false))
	_, _ = s.WriteToUDPAddrPort(packet, to) // the agent may have stopped
}

// receive returns the messages of the next packet. They are valid until the next call.
func (s *socket) receive() (list [][]byte, from netip.AddrPort, err error) {
	n, from, err := s.ReadFromUDPAddrPort(s.buffer)
	if err != nil {
		return nil, from, err
	}
	messages, err := s.opener.OpenPacket(keyring, s.buffer[:n])
	for m, ok := messages.Next(); ok; m, ok = messages.Next() {
		list = append(list, m)
	}
	return list, from, err
}

// ping waits for an ack, and reports whether its packet also carried gossip.
func (s *socket) ping(to netip.AddrPort) (hasGossip bool, err error) {
	s.send(to, swim.AppendPing(nil, &swim.Ping{Sequence: 1}))
	_ = s.SetReadDeadline(time.Now().Add(time.Second))
	messages, _, err := s.receive()
	return len(messages) > 1, err
}

// mocks are members that store nothing. They gossip like those of HashiCorp Serf, respond to each
// query whatever its filters, and confirm each change of keys or values.
type mocks struct {
	count int

	mu        sync.Mutex
	responder *socket
	responded map[uint32]bool // by the ID of the query
}

// runMocks serves the members that settings describes as "SUBNET COUNT". It prints an address to
// join, and returns at the end of the standard input.
func runMocks(settings string) {
	var subnet string
	var count int
	must(fmt.Sscan(settings, &subnet, &count))
	m := &mocks{responder: must(newSocket(subnet + ".1:0")), responded: make(map[uint32]bool)}
	hosts := make([]standin.Host, min(count, hostsMax))
	for i := range hosts {
		hosts[i] = must(standin.Listen(fmt.Sprintf("%s.%d", subnet, i+2)))
	}
	members := standin.NewWith(must(base64.StdEncoding.DecodeString(primaryKey)), count, func(i int) (string, netip.AddrPort, map[string]string) {
		return mockName(i), hosts[i%len(hosts)].Addr, mockTags(i)
	})
	m.count, members.OnQuery = count, m.respond
	for _, host := range hosts {
		host.Serve(members)
	}
	fmt.Println(hosts[0].Addr)
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// respond sends the replies of all members, unless q is a copy of an earlier query.
func (m *mocks) respond(q eventbus.QueryMessage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.responded[q.ID] || string(q.Name) == localQuery {
		return
	}
	m.responded[q.ID] = true
	payload := []byte("ok")
	if eventbus.IsInternal(string(q.Name)) {
		payload = eventbus.AppendKeyResponse(nil, &eventbus.KeyResponse{Result: true, Keys: []string{primaryKey}, PrimaryKey: primaryKey})
	}
	send := func(from string, flags uint32, payload []byte) {
		r := eventbus.ResponseMessage{LTime: q.LTime, ID: q.ID, From: []byte(from), Flags: flags, Payload: payload}
		m.responder.send(q.Source(), eventbus.AppendResponse([]byte{byte(swim.TypeUser)}, &r))
	}
	for i := range m.count {
		if q.Flags&eventbus.FlagAck != 0 {
			send(mockName(i), eventbus.FlagAck, nil)
		}
		if string(q.Name) != eventbus.QueryPing {
			send(mockName(i), 0, payload)
		}
		if (i+1)%(burstPackets/2) == 0 {
			_, _ = m.responder.ping(q.Source()) // the ack shows that the agent has read the burst
		}
	}
}

func mockName(i int) string { return fmt.Sprintf("mock-%04d", i) }

// mockTags returns the tags of a member. Half of the members are web servers, and half databases.
// One of the databases also offers http.
func mockTags(i int) map[string]string {
	tags := map[string]string{"role": "web", "port_http": "8080", "zone": fmt.Sprint("zone-", i%3)}
	if i%2 == 1 {
		tags = map[string]string{"role": "db", "port_sql": "5432", "zone": tags["zone"]}
	}
	if i == 1 {
		tags["port_http"] = "8080"
	}
	return tags
}
