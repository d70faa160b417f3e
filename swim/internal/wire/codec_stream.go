package wire

import (
	"bytes"
	"math"
	"net/netip"
	"slices"
	"strings"

	"serf/swim/internal/table"
	"serf/swim/msgpack"
)

// StateMembersMax is the maximum number of members in a push/pull, as in memberlist.
const StateMembersMax = 1 << 20

var (
	stateFields  = []string{"Nodes", "UserStateLen", "Join"}
	memberFields = []string{"Name", "Addr", "Port", "Meta", "Incarnation", "State", "Vsn"}
)

// memberBytes is the approximate encoded size of a member without its name and metadata.
const memberBytes = 80

// AppendState appends s, starting with its type byte:
//
//	06
//	map of 3    "Join" bool  "Nodes" int  "UserStateLen" int
//	map of 7    "Addr" bytes  "Incarnation" u32  "Meta" bytes  "Name" str  "Port" u16  "State" int
//	            "Vsn" 6 bytes
//	…           one for each member
//	[n]         User
func AppendState(dst []byte, s *State) []byte {
	dst = AppendStateHead(slices.Grow(dst, stateBytes(s)), s)
	dst = AppendStateMembers(dst, s.Members)
	return append(dst, s.User...)
}

// AppendStateHead appends the part of AppendState before the members.
func AppendStateHead(dst []byte, s *State) []byte {
	dst = append(dst, byte(TypePushPull), 0x83)
	dst = append(dst, "\xa4Join"...)
	dst = msgpack.AppendBool(dst, s.Join)
	dst = append(dst, "\xa5Nodes"...)
	dst = msgpack.AppendInt(dst, int64(len(s.Members)))
	dst = append(dst, "\xacUserStateLen"...)
	return msgpack.AppendInt(dst, int64(len(s.User)))
}

// AppendStateMembers appends the members as AppendState does.
func AppendStateMembers(dst []byte, members []table.MemberState) []byte {
	for i := range members {
		dst = appendMember(dst, &members[i])
	}
	return dst
}

func stateBytes(s *State) int {
	n := 64 + len(s.User)
	for i := range s.Members {
		n += memberBytes + len(s.Members[i].Info.Name) + len(s.Members[i].Info.Meta)
	}
	return n
}

func appendMember(dst []byte, m *table.MemberState) []byte {
	dst = append(dst, "\x87\xa4Addr"...)
	dst = appendAddr(dst, m.Info.Addr.Addr())
	dst = append(dst, "\xabIncarnation"...)
	dst = msgpack.AppendUint(dst, uint64(m.Incarnation))
	dst = append(dst, "\xa4Meta"...)
	dst = msgpack.AppendBytes(dst, m.Info.Meta)
	dst = append(dst, "\xa4Name"...)
	dst = msgpack.AppendRawString(dst, m.Info.Name)
	dst = append(dst, "\xa4Port"...)
	dst = msgpack.AppendUint(dst, uint64(m.Info.Addr.Port()))
	dst = append(dst, "\xa5State"...)
	dst = msgpack.AppendInt(dst, int64(m.Status))
	dst = append(dst, "\xa3Vsn\xa6"...)
	return append(dst, m.Info.Versions[:]...)
}

// DecodeState decodes the push/pull b, starting with its type byte. The State keeps no part of b.
//
// An invalid member must not fail the whole exchange, so that the merge can skip it. A member may
// have an empty name. Addresses with a wrong length become the invalid address, fewer than six
// version bytes become the zero Versions, and unknown states become an unnamed Status.
//
// Errors are of type *DecodeError. They match ErrDeclaredSize if the number of members exceeds
// StateMembersMax or the length of the user state exceeds UserBytesMax. Memory is allocated for the
// actual input, not for declared lengths.
func DecodeState(b []byte) (*State, error) { return DecodeStateSharing(b, nil) }

// DecodeStateSharing is like DecodeState, but reuses the Info of each unchanged member in known.
// known may be in use elsewhere.
func DecodeStateSharing(b []byte, known *table.View) (*State, error) {
	d := openMessage(b, TypePushPull, stateFields)
	var members, user int64
	s := &State{}
	for d.More() {
		switch d.Name() {
		case "Nodes":
			members = d.Int()
		case "UserStateLen":
			user = d.Int()
		case "Join":
			s.Join = d.Bool()
		}
	}
	d.limit(stateFields, "Nodes", members, StateMembersMax)
	d.limit(stateFields, "UserStateLen", user, UserBytesMax)
	if d.Fault() == nil {
		// Each member needs at least one byte, which limits the allocation.
		s.Members = make([]table.MemberState, 0, min(int(members), len(d.R.Rest())))
	}
	share := infoReuser{known: known}
	for ; members > 0 && d.Fault() == nil; members-- {
		s.Members = append(s.Members, d.member(&share))
	}
	s.User = bytes.Clone(d.tail(user))
	if err := d.Err(); err != nil {
		return nil, err
	}
	return s, nil
}

// wireMember is a decoded member. Its slices are parts of the input.
type wireMember struct {
	name, meta []byte
	addr       netip.AddrPort
	versions   table.Versions
}

// member decodes one member.
func (d *decoder) member(share *infoReuser) table.MemberState {
	var w wireMember
	var m table.MemberState
	d.Begin(memberFields)
	for d.More() {
		switch d.Name() {
		case "Name":
			w.name = d.Bytes()
		case "Addr":
			a, _ := netip.AddrFromSlice(d.Bytes())
			w.addr = withAddr(w.addr, a)
		case "Port":
			w.addr = withPort(w.addr, d.Uint16())
		case "Meta":
			w.meta = d.Bytes()
		case "Incarnation":
			m.Incarnation = d.Uint32()
		case "State":
			m.Status = statusOf(d.Int())
		case "Vsn":
			w.versions = ParseVersions(d.Bytes())
		}
	}
	m.Info = share.info(&w)
	return m
}

// statusOf returns n as a Status, or an unnamed Status if n does not fit.
func statusOf(n int64) table.Status {
	if n < 0 || n > math.MaxUint8 {
		return math.MaxUint8
	}
	return table.Status(n)
}

// infoReuser finds existing Infos that equal decoded members.
type infoReuser struct {
	known *table.View
	next  int // index of the next member, if the peer sends them sorted by name
}

// emptyInfo is shared by all empty members. An empty member needs one byte on the wire, so it must
// not need a separate allocation.
var emptyInfo = &table.Info{}

func (h *infoReuser) info(w *wireMember) *table.Info {
	if h.known != nil {
		if info := h.find(w.name); info != nil && w.is(info) {
			return info
		}
	}
	if w.is(emptyInfo) {
		return emptyInfo
	}
	return &table.Info{Name: string(w.name), Addr: w.addr, Meta: bytes.Clone(w.meta), Versions: w.versions}
}

func (h *infoReuser) find(name []byte) *table.Info {
	members := h.known.Members
	if h.next >= len(members) || members[h.next].Info.Name != string(name) {
		i, found := slices.BinarySearchFunc(members, name, func(m table.MemberState, name []byte) int {
			return strings.Compare(m.Info.Name, string(name))
		})
		if !found {
			return nil
		}
		h.next = i
	}
	h.next++
	return members[h.next-1].Info
}

// is reports whether w equals info.
func (w *wireMember) is(info *table.Info) bool {
	return info.Name == string(w.name) && info.Addr == w.addr && info.Versions == w.versions &&
		table.SameBytes(info.Meta, w.meta)
}

// UserBytesMax is the maximum length of a user message over a stream, and of the user state in a
// push/pull, as in memberlist.
const UserBytesMax = 20 << 20

var (
	errorFields      = []string{"Error"}
	userStreamFields = []string{"UserMsgLen"}
)

// AppendErrorMessage appends the reply that reports an invalid request:
//
//	0d  map of 1  "Error" str
func AppendErrorMessage(dst []byte, text string) []byte {
	dst = append(dst, byte(TypeError), 0x81)
	dst = append(dst, "\xa5Error"...)
	return msgpack.AppendRawString(dst, text)
}

// DecodeErrorMessage returns the text of the error message b, which starts with its type byte.
// Errors are of type *DecodeError.
func DecodeErrorMessage(b []byte) (string, error) {
	var text []byte
	d := openMessage(b, TypeError, errorFields)
	for d.More() {
		text = d.Bytes()
	}
	return string(text), d.Err()
}

// AppendUserStream appends payload, at most UserBytesMax bytes, as the only message of a stream:
//
//	08  map of 1  "UserMsgLen" int  payload
func AppendUserStream(dst, payload []byte) []byte {
	dst = append(dst, byte(TypeUser), 0x81)
	dst = append(dst, "\xaaUserMsgLen"...)
	dst = msgpack.AppendInt(dst, int64(len(payload)))
	return append(dst, payload...)
}

// DecodeUserStream returns the payload of the user message b, which starts with its type byte. The
// payload is a part of b. Errors are of type *DecodeError. They match ErrDeclaredSize if the length
// is negative or above UserBytesMax.
func DecodeUserStream(b []byte) ([]byte, error) {
	var n int64
	d := openMessage(b, TypeUser, userStreamFields)
	for d.More() {
		n = d.Int()
	}
	d.limit(userStreamFields, "UserMsgLen", n, UserBytesMax)
	payload := d.tail(n)
	return payload, d.Err()
}
