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
	"regexp"
	"slices"
	"sync"

	"serf/eventbus"
	"serf/membership"
	"serf/membership/coordinate"
	"serf/swim"
	"serf/swim/msgpack"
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
	// OnQuery, if set, replaces the responses to key operations.
	OnQuery func(eventbus.QueryMessage)

	state swim.State
	ring  *envelope.Keyring

	mu       sync.Mutex
	opener   *envelope.Opener
	sealer   *envelope.Sealer
	answered uint64 // Lamport time after that of the last key operation
}

// New returns n stand-ins with the default names, addresses and tags, and with Key.
func New(n int) *Members {
	return NewWith(Key, n, func(i int) (string, netip.AddrPort, map[string]string) { return Name(i), Addr(i), Tags() })
}

// NewWith returns n stand-ins as describe returns them. Without a key they do not encrypt.
func NewWith(key []byte, n int, describe func(i int) (name string, addr netip.AddrPort, tags map[string]string)) *Members {
	m := &Members{
		opener: envelope.NewOpener(envelope.Config{}),
		sealer: envelope.NewSealer(envelope.Config{}, envelope.NewNonceCounter([envelope.NonceSeedBytes]byte{})),
	}
	if key != nil {
		m.ring, _ = envelope.NewKeyring(nil, key) // the real member rejects a wrong key
	}
	const typeUserState = 2
	user := msgpack.AppendMap([]byte{typeUserState}, 2)
	user = msgpack.AppendUint(msgpack.AppendRawString(user, "LTime"), uint64(n+1))
	user = msgpack.AppendMap(msgpack.AppendRawString(user, "StatusLTimes"), n)
	for i := range n {
		name, addr, tags := describe(i)
		info := &swim.Info{Name: name, Addr: addr, Meta: membership.AppendTags(nil, 5, tags), Versions: swim.Versions{1, 5, 2, 2, 5, 5}}
		m.state.Members = append(m.state.Members, swim.MemberState{Info: info, Incarnation: 1, Status: swim.Alive})
		user = msgpack.AppendUint(msgpack.AppendRawString(user, name), uint64(i+1))
	}
	m.state.User = user
	return m
}

// SetTags gives stand-in i new tags, and returns the packet that announces them.
func (m *Members) SetTags(i int, tags map[string]string) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	s, info := &m.state.Members[i], *m.state.Members[i].Info
	info.Meta = membership.AppendTags(nil, 5, tags)
	s.Info, s.Incarnation = &info, s.Incarnation+1
	return m.seal(alive(*s))
}

// Leave returns the packet in which stand-in i announces that it has left.
func (m *Members) Leave(i int) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &m.state.Members[i]
	s.Status = swim.Left
	name := []byte(s.Info.Name)
	return m.seal(swim.AppendDead(nil, &swim.DeadMessage{Incarnation: s.Incarnation, Node: name, From: name}))
}

func alive(s swim.MemberState) []byte {
	return swim.AppendAlive(nil, &swim.AliveMessage{
		Incarnation: s.Incarnation, Node: []byte(s.Info.Name), Addr: s.Info.Addr, Meta: s.Info.Meta, Versions: s.Info.Versions[:],
	})
}

func (m *Members) seal(message []byte) []byte {
	sealed, _ := m.sealer.SealPacket(nil, m.ring, message, []uint16{uint16(len(message))}, false) // it is short
	return sealed
}

// HandlePacket passes each reply to a packet for the given address to send.
func (m *Members) HandlePacket(to netip.AddrPort, packet []byte, send func(from netip.AddrPort, packet []byte)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	reply := func(from netip.AddrPort, message []byte) { send(from, m.seal(message)) }
	messages, err := m.opener.OpenPacket(m.ring, packet)
	if err != nil {
		return
	}
	for message, ok := messages.Next(); ok; message, ok = messages.Next() {
		switch swim.MessageType(message[0]) {
		case swim.TypePing:
			reply(to, ack(message))
		case swim.TypeSuspect: // a stand-in has missed a probe on a busy machine
			suspect, _ := swim.DecodeSuspect(message)
			if i := slices.IndexFunc(m.state.Members, func(s swim.MemberState) bool { return s.Info.Name == string(suspect.Node) }); i >= 0 {
				m.state.Members[i].Incarnation = suspect.Incarnation + 1
				reply(to, alive(m.state.Members[i]))
			}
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
	if err == nil && m.OnQuery != nil {
		q, _ = eventbus.DecodeQuery(slices.Clone(message))
		go m.OnQuery(q)
		return
	}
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
	m.mu.Lock()
	switch kind := swim.MessageType(request[0]); {
	case kind == swim.TypePing:
		reply = ack(request)
	case kind == swim.TypePushPull:
		reply = swim.AppendState(nil, &m.state)
	case bytes.Contains(request, []byte("_serf_values")):
		reply = swim.AppendAck(nil, &swim.Ack{Payload: fmt.Appendf(nil, `{%s"current":true,"saved":true}`, valuesSum.Find(request))})
	default:
		reply = swim.AppendUserReply(nil)
	}
	sealed, err := m.sealer.SealStream(nil, m.ring, reply, false)
	m.mu.Unlock()
	if err == nil {
		_, _ = conn.Write(sealed) // the real member reports a missing reply
	}
}

// valuesSum finds the sum that a member with the same values would reply with.
var valuesSum = regexp.MustCompile(`"sum":"[^"]*",`)
