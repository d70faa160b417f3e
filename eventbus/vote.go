package eventbus

import (
	"maps"
	"net/netip"
	"slices"

	"serf/swim/msgpack"
)

var (
	voteFields = append([]string{"Name", "Addr", "Port", "Tags", "Status"}, versionFields...)
	// versionFields are in the order of Versions.
	versionFields = []string{"ProtocolMin", "ProtocolMax", "ProtocolCur", "DelegateMin", "DelegateMax", "DelegateCur"}
)

// AppendVote appends the response to a QueryConflict, with its type byte. m is the member that has
// the disputed name in the table of the responding member, or nil if there is none:
//
//	06  nil
//	06  map of 11  "Addr" bytes  "DelegateCur" u8  "DelegateMax" u8  "DelegateMin" u8  "Name" str
//	"Port" u16  "ProtocolCur" u8  "ProtocolMax" u8  "ProtocolMin" u8  "Status" i64
//	"Tags" map of str to str
func AppendVote(dst []byte, m *Member) []byte {
	dst = append(dst, byte(TypeVote))
	if m == nil {
		return msgpack.AppendNil(dst)
	}
	dst = append(dst, "\x8b\xa4Addr"...)
	dst = msgpack.AppendBytes(dst, m.Addr.Addr().AsSlice())
	dst = append(dst, "\xabDelegateCur"...)
	dst = msgpack.AppendUint(dst, uint64(m.Versions[5]))
	dst = append(dst, "\xabDelegateMax"...)
	dst = msgpack.AppendUint(dst, uint64(m.Versions[4]))
	dst = append(dst, "\xabDelegateMin"...)
	dst = msgpack.AppendUint(dst, uint64(m.Versions[3]))
	dst = append(dst, "\xa4Name"...)
	dst = msgpack.AppendRawString(dst, m.Name)
	dst = append(dst, "\xa4Port"...)
	dst = msgpack.AppendUint(dst, uint64(m.Addr.Port()))
	dst = append(dst, "\xabProtocolCur"...)
	dst = msgpack.AppendUint(dst, uint64(m.Versions[2]))
	dst = append(dst, "\xabProtocolMax"...)
	dst = msgpack.AppendUint(dst, uint64(m.Versions[1]))
	dst = append(dst, "\xabProtocolMin"...)
	dst = msgpack.AppendUint(dst, uint64(m.Versions[0]))
	dst = append(dst, "\xa6Status"...)
	dst = msgpack.AppendInt(dst, int64(m.Status))
	dst = append(dst, "\xa4Tags"...)
	return AppendTags(dst, m.Tags)
}

// AppendTags appends tags as a map, sorted by key. It encodes nil as nil.
func AppendTags(dst []byte, tags map[string]string) []byte {
	if tags == nil {
		return msgpack.AppendNil(dst)
	}
	dst = msgpack.AppendMap(dst, len(tags))
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		dst = msgpack.AppendRawString(msgpack.AppendRawString(dst, key), tags[key])
	}
	return dst
}

// DecodeVote decodes b, which begins with the type byte. The Member is nil if the sender has no
// member with the disputed name. An invalid address becomes the zero Addr, and an unknown status
// StatusNone. Errors are of type *DecodeError.
func DecodeVote(b []byte) (*Member, error) {
	if len(b) > 1 && MessageType(b[0]) == TypeVote && b[1] == 0xc0 {
		return nil, nil
	}
	m := new(Member)
	var addr []byte
	var port uint16
	d := open(b, TypeVote, voteFields)
	for d.More() {
		switch d.Name() {
		case "Name":
			m.Name = d.Text()
		case "Addr":
			addr = d.Bytes()
		case "Port":
			port = d.Uint16()
		case "Tags":
			m.Tags = d.tags()
		case "Status":
			if s := d.Int(); s >= 0 && s <= int64(StatusFailed) {
				m.Status = Status(s)
			} else {
				m.Status = StatusNone
			}
		default:
			m.Versions[slices.Index(versionFields, d.Name())] = d.Uint8()
		}
	}
	if err := d.Err(); err != nil {
		return nil, err
	}
	a, _ := netip.AddrFromSlice(addr)
	m.Addr = netip.AddrPortFrom(a, port)
	return m, nil
}

// tags reads a map of strings, or nil.
func (d *decoder) tags() map[string]string {
	if d.R.IsNil() {
		return nil
	}
	n, err := d.R.Map()
	d.Fail(err)
	d.checkLength(n)
	if d.Fault() != nil {
		return nil
	}
	tags := make(map[string]string)
	for range n {
		key := d.Text()
		if d.Fault() != nil {
			return nil
		}
		tags[key] = d.Text()
		if d.Fault() != nil {
			return nil
		}
	}
	return tags
}
