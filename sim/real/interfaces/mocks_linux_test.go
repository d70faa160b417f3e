package interfaces

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"sync"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/membership/coordinate"
	"serf/sim/real/process"
	"serf/swim"
	"serf/swim/msgpack"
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
	members []swim.MemberState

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
	hosts := make([]net.Listener, min(count, hostsMax))
	for i := range hosts {
		hosts[i] = must(net.Listen("tcp", fmt.Sprintf("%s.%d:0", subnet, i+2)))
	}
	for i := range count {
		m.members = append(m.members, swim.MemberState{Incarnation: 1, Info: &swim.Info{
			Name: mockName(i), Addr: netip.MustParseAddrPort(hosts[i%len(hosts)].Addr().String()),
			Meta: membership.AppendTags(nil, 5, mockTags(i)), Versions: swim.Versions{1, 5, 2, 2, 5, 5},
		}})
	}
	for _, host := range hosts {
		go m.servePackets(must(newSocket(host.Addr().String())))
		go func() {
			for {
				go m.serveStream(must(host.Accept()))
			}
		}()
	}
	fmt.Println(hosts[0].Addr())
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// ackOf returns the ack for a message, or nil if that is not a ping.
func ackOf(message []byte) []byte {
	ping, err := swim.DecodePing(message)
	if err != nil {
		return nil
	}
	return swim.AppendAck(nil, &swim.Ack{Sequence: ping.Sequence, Payload: coordinate.AppendPayload(nil, new(coordinate.Initial()))})
}

func (m *mocks) servePackets(s *socket) {
	for {
		messages, from, _ := s.receive() // an invalid packet has no messages
		for _, message := range messages {
			if ack := ackOf(message); ack != nil {
				s.send(from, ack)
			} else if q, err := eventbus.DecodeQuery(slices.Clone(message[1:])); err == nil {
				go m.respond(q)
			} else if suspect, err := swim.DecodeSuspect(message); err == nil {
				m.refute(s, from, suspect)
			}
		}
	}
}

// refute keeps a member alive that has missed a probe on a busy machine.
func (m *mocks) refute(s *socket, to netip.AddrPort, suspect swim.SuspectMessage) {
	for _, member := range m.members {
		if info := member.Info; info.Name == string(suspect.Node) {
			s.send(to, swim.AppendAlive(nil, &swim.AliveMessage{
				Incarnation: suspect.Incarnation + 1, Node: suspect.Node, Addr: info.Addr, Meta: info.Meta, Versions: info.Versions[:],
			}))
		}
	}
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
	for i, member := range m.members {
		if q.Flags&eventbus.FlagAck != 0 {
			send(member.Info.Name, eventbus.FlagAck, nil)
		}
		if string(q.Name) != eventbus.QueryPing {
			send(member.Info.Name, 0, payload)
		}
		if (i+1)%(burstPackets/2) == 0 {
			_, _ = m.responder.ping(q.Source()) // the ack shows that the agent has read the burst
		}
	}
}

// serveStream replies to a ping, a push/pull or an exchange of values. It closes all other streams.
func (m *mocks) serveStream(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(process.Timeout))
	scanner, buffer := envelope.NewScanner(envelope.Default(), keyring, true), make([]byte, 64<<10)
	for done := false; !done; {
		n, err := conn.Read(buffer)
		if err == nil {
			done, err = scanner.Feed(buffer[:n])
		}
		if err != nil {
			return
		}
	}
	request, _ := scanner.Message()
	reply := ackOf(request)
	if s, err := swim.DecodeState(request); err == nil {
		reply = swim.AppendState(nil, &swim.State{Join: s.Join, Members: m.members, User: m.userState()})
	}
	if bytes.Contains(request, []byte("_serf_values")) {
		reply = swim.AppendAck(nil, &swim.Ack{Payload: fmt.Appendf(nil, `{%s"current":true,"saved":true}`, valuesSum.Find(request))})
	}
	if reply != nil {
		_, _ = conn.Write(must(envelope.NewSealer(envelope.Default(), randomNonces{}).SealStream(nil, keyring, reply, false)))
	}
}

// valuesSum finds the sum that a member with the same values would reply with.
var valuesSum = regexp.MustCompile(`"sum":"[^"]*",`)

// userState returns the state of a cluster without events, whose members have joined one by one.
func (m *mocks) userState() []byte {
	const typeUserState = 2
	b := msgpack.AppendMap([]byte{typeUserState}, 2)
	b = msgpack.AppendUint(msgpack.AppendRawString(b, "LTime"), uint64(len(m.members)+1))
	b = msgpack.AppendMap(msgpack.AppendRawString(b, "StatusLTimes"), len(m.members))
	for i, s := range m.members {
		b = msgpack.AppendUint(msgpack.AppendRawString(b, s.Info.Name), uint64(i+1))
	}
	return b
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
