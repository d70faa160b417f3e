// Package standin times calls of one real member in a cluster of any size. Stand-ins play the other
// members: they keep no state, and only reply.
//
// Start with [NewTransport] and [Measure].
//
// Its API is not stable.
package standin

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"

	"serf/eventbus"
	"serf/membership"
	"serf/membership/coordinate"
	"serf/swim"
	"serf/transport/envelope"
)

// Key is the encryption key of the cluster. The stand-ins also claim to have SpareKey.
var Key, SpareKey = bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)

// Tags returns the tags of each stand-in.
func Tags() map[string]string {
	return map[string]string{"role": "web", "dc": "east", "version": "1.2.3"}
}

// Name returns the name of stand-in i.
func Name(i int) string { return fmt.Sprintf("web%04d", i) }

// Addr returns the address of stand-in i.
func Addr(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 1, byte(i / 250), byte(1 + i%250)}), 7947)
}

// Members are stand-ins. They ack probes, reply to push/pulls and messages, and respond to key
// operations. They ignore all else. Their methods are safe for concurrent use.
type Members struct {
	state swim.State
	ring  *envelope.Keyring

	mu       sync.Mutex
	opener   *envelope.Opener
	sealer   *envelope.Sealer
	answered uint64 // Lamport time after that of the last key operation
}

// New returns n stand-ins.
func New(n int) *Members {
	ring, err := envelope.NewKeyring(nil, Key)
	if err != nil {
		panic(err) // Key is valid
	}
	m := &Members{
		ring: ring, opener: envelope.NewOpener(envelope.Config{}),
		sealer: envelope.NewSealer(envelope.Config{}, envelope.NewNonceCounter([envelope.NonceSeedBytes]byte{})),
	}
	meta := membership.AppendTags(nil, membership.ProtocolVersionMax, Tags())
	for i := range n {
		info := &swim.Info{Name: Name(i), Addr: Addr(i), Meta: meta, Versions: swim.Versions{1, 5, 2, 2, 5, 5}}
		m.state.Members = append(m.state.Members, swim.MemberState{Info: info, Incarnation: 1, Status: swim.Alive})
	}
	return m
}

// HandlePacket passes each reply to a packet for the given address to send.
func (m *Members) HandlePacket(to netip.AddrPort, packet []byte, send func(from netip.AddrPort, packet []byte)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	reply := func(from netip.AddrPort, message []byte) {
		if sealed, err := m.sealer.SealPacket(nil, m.ring, message, []uint16{uint16(len(message))}, false); err == nil {
			send(from, sealed)
		}
	}
	messages, err := m.opener.OpenPacket(m.ring, packet)
	if err != nil {
		return
	}
	for message, ok := messages.Next(); ok; message, ok = messages.Next() {
		switch swim.MessageType(message[0]) {
		case swim.TypePing:
			reply(to, ack(message))
		case swim.TypeUser:
			m.respond(message[1:], reply)
		}
	}
}

func ack(ping []byte) []byte {
	p, _ := swim.DecodePing(ping) // the real member rejects an ack with a wrong number
	return swim.AppendAck(nil, &swim.Ack{Sequence: p.Sequence, Payload: coordinate.AppendPayload(nil, new(coordinate.Initial()))})
}

var keyQueries = []string{eventbus.QueryListKeys, eventbus.QueryInstallKey, eventbus.QueryUseKey, eventbus.QueryRemoveKey}

// respond sends the responses of all stand-ins if message is a new key operation.
func (m *Members) respond(message []byte, reply func(from netip.AddrPort, message []byte)) {
	if len(message) == 0 || eventbus.MessageType(message[0]) != eventbus.TypeQuery {
		return
	}
	q, err := eventbus.DecodeQuery(message)
	if err != nil || !slices.Contains(keyQueries, string(q.Name)) || q.LTime < m.answered {
		return
	}
	m.answered = q.LTime + 1
	keys := eventbus.KeyResponse{Result: true}
	if string(q.Name) == eventbus.QueryListKeys {
		text := base64.StdEncoding.EncodeToString
		keys.Keys, keys.PrimaryKey = []string{text(Key), text(SpareKey)}, text(Key)
	}
	r := eventbus.ResponseMessage{LTime: q.LTime, ID: q.ID, Payload: eventbus.AppendKeyResponse(nil, &keys)}
	for _, member := range m.state.Members {
		r.From = []byte(member.Info.Name)
		reply(member.Info.Addr, eventbus.AppendResponse([]byte{byte(swim.TypeUser)}, &r))
	}
}

// HandleStream replies to the request on conn, and closes it.
func (m *Members) HandleStream(conn net.Conn) {
	defer conn.Close()
	s, buf := envelope.NewScanner(envelope.Config{}, m.ring, true), make([]byte, 16<<10)
	for done := false; !done; {
		n, err := conn.Read(buf)
		if err != nil {
			return
		}
		if done, err = s.Feed(buf[:n]); err != nil {
			return
		}
	}
	request, err := s.Message()
	if err != nil {
		return
	}
	var reply []byte
	switch swim.MessageType(request[0]) {
	case swim.TypePing:
		reply = ack(request)
	case swim.TypePushPull:
		reply = swim.AppendState(nil, &m.state)
	default:
		reply = swim.AppendUserReply(nil)
	}
	m.mu.Lock()
	sealed, err := m.sealer.SealStream(nil, m.ring, reply, false)
	m.mu.Unlock()
	if err == nil {
		_, _ = conn.Write(sealed) // the real member reports a missing reply
	}
}
