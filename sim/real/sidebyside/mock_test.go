//go:build real

package sidebyside

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"serf/membership"
	"serf/sim/real/process"
	"serf/sim/testutil"
	"serf/swim"
	"serf/swim/msgpack"
	"serf/transport/envelope"
)

// mocks are many members at one address. They ack each ping and reply to each push/pull, as members
// of HashiCorp Serf would, but store nothing that they receive.
type mocks struct {
	t       *testing.T
	addr    netip.AddrPort
	packets *net.UDPConn

	mu      sync.Mutex
	members []swim.MemberState
}

var mockVersions = swim.Versions{1, 5, 2, 2, 5, 5}

func startMocks(t *testing.T, n int) *mocks {
	listener, err := net.Listen("tcp", process.LoopbackSubnet(t)+".1:0")
	testutil.Require(t, err)
	m := &mocks{t: t, addr: netip.MustParseAddrPort(listener.Addr().String()), members: make([]swim.MemberState, n)}
	m.packets, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(m.addr))
	testutil.Require(t, err)
	for i := range n {
		m.update(i)
	}
	var wg sync.WaitGroup
	wg.Go(m.ackPackets)
	wg.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			wg.Go(func() { m.serve(conn) })
		}
	})
	t.Cleanup(func() {
		_, _ = listener.Close(), m.packets.Close()
		wg.Wait()
	})
	return m
}

// update gives member i a new incarnation and new tags, and returns it.
func (m *mocks) update(i int) swim.MemberState {
	m.mu.Lock()
	defer m.mu.Unlock()
	incarnation := m.members[i].Incarnation + 1
	tags := map[string]string{"role": "web", "zone": fmt.Sprint("zone-", i%3), "release": fmt.Sprint("v", incarnation)}
	m.members[i] = swim.MemberState{Incarnation: incarnation, Info: &swim.Info{
		Name: fmt.Sprintf("mock-%05d", i), Addr: m.addr, Meta: membership.AppendTags(nil, 5, tags), Versions: mockVersions,
	}}
	return m.members[i]
}

// changeTags gossips new tags of member i to an agent, and returns the name of the member.
func (m *mocks) changeTags(i int, to *process.Agent) string {
	s := m.update(i)
	_, err := m.packets.WriteToUDPAddrPort(swim.AppendAlive(nil, &swim.AliveMessage{
		Incarnation: s.Incarnation, Node: []byte(s.Info.Name), Addr: m.addr, Meta: s.Info.Meta, Versions: mockVersions[:],
	}), netip.MustParseAddrPort(to.Bind))
	testutil.Require(m.t, err)
	return s.Info.Name
}

// ackOf returns the ack for a message, or nil if that is not a ping.
func ackOf(message []byte) []byte {
	ping, err := swim.DecodePing(message)
	if err != nil {
		return nil
	}
	return swim.AppendAck(nil, &swim.Ack{Sequence: ping.Sequence})
}

func (m *mocks) ackPackets() {
	opener, buf := envelope.NewOpener(envelope.Default()), make([]byte, 64<<10)
	for {
		n, from, err := m.packets.ReadFromUDPAddrPort(buf)
		if err != nil {
			return
		}
		messages, err := opener.OpenPacket(nil, buf[:n])
		if err != nil {
			m.t.Errorf("packet from %v: %v", from, err)
			continue
		}
		for message, ok := messages.Next(); ok; message, ok = messages.Next() {
			if ack := ackOf(message); ack != nil {
				_, _ = m.packets.WriteToUDPAddrPort(ack, from) // the agent may have stopped
			}
		}
	}
}

// serve replies to a ping or a push/pull. Errors mean that the agent has stopped.
func (m *mocks) serve(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(process.Timeout))
	scanner, buf := envelope.NewScanner(envelope.Default(), nil, true), make([]byte, 64<<10)
	for done := false; !done; {
		n, err := conn.Read(buf)
		if err != nil {
			return
		}
		if done, err = scanner.Feed(buf[:n]); err != nil {
			return
		}
	}
	request, err := scanner.Message()
	if err != nil {
		return
	}
	reply := ackOf(request)
	if s, err := swim.DecodeState(request); err == nil {
		reply = swim.AppendState(nil, m.state(s.Join))
	}
	sealed, err := envelope.NewSealer(envelope.Default(), nil).SealStream(nil, nil, reply, false)
	if err == nil {
		_, _ = conn.Write(sealed)
	}
}

// state returns the push/pull of a cluster without events, whose members have joined one by one.
func (m *mocks) state(join bool) *swim.State {
	m.mu.Lock()
	defer m.mu.Unlock()
	const typeUserState = 2
	user := msgpack.AppendMap([]byte{typeUserState}, 2)
	user = msgpack.AppendUint(msgpack.AppendRawString(user, "LTime"), uint64(len(m.members)+1))
	user = msgpack.AppendMap(msgpack.AppendRawString(user, "StatusLTimes"), len(m.members))
	for i, s := range m.members {
		user = msgpack.AppendUint(msgpack.AppendRawString(user, s.Info.Name), uint64(i+1))
	}
	return &swim.State{Join: join, Members: slices.Clone(m.members), User: user}
}
