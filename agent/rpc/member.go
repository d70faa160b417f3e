package rpc

import (
	"net"
	"sort"
	"time"

	"serf/eventbus"
	"serf/swim/msgpack"
)

// Member is a member of the cluster as clients see it.
type Member struct {
	Name string
	// Addr has 4 bytes for IPv4, or 16 if HashiCorp Serf sent it so, and 16 for IPv6.
	Addr net.IP
	Port uint16
	// Tags is nil if there are none.
	Tags map[string]string
	// Status is "alive", "leaving", "left", "failed" or "none".
	Status string
	// ProtocolMin, ProtocolMax and ProtocolCur are versions of the gossip protocol: the supported
	// range and the one in use.
	ProtocolMin, ProtocolMax, ProtocolCur uint8
	// DelegateMin, DelegateMax and DelegateCur are versions of Serf's protocol.
	DelegateMin, DelegateMax, DelegateCur uint8

	// Only [Client.Known] sets the remaining fields.

	// AbsentSince is zero unless the member has been absent since the agent started. It is then
	// when the member departed, or was first missed, by the clock of the agent's host.
	AbsentSince time.Time `codec:"-"`
	// TagsUnknown reports that such a member is from a snapshot without tags.
	TagsUnknown bool `codec:"-"`
	// Private reports that only the agent's snapshot names the member: see [Selection].
	Private bool `codec:"-"`
}

func dropEmptyTags(members []Member) {
	for i := range members {
		members[i].Tags = nilIfEmpty(members[i].Tags)
	}
}

// addAbsences copies each record to its member. Both lists have the same order.
func addAbsences(members []Member, records []absenceRecord) {
	for i := range members {
		if len(records) == 0 {
			return
		}
		if m, r := &members[i], records[0]; m.Name == r.Name {
			m.AbsentSince = time.Unix(r.Since, 0)
			m.TagsUnknown = r.TagsUnknown
			m.Private = r.Private
			records = records[1:]
		}
	}
}

// appendMember appends m as a map.
func appendMember(dst []byte, m *eventbus.Member) []byte {
	v := &m.Versions
	dst = msgpack.AppendStr8String(msgpack.AppendMap(dst, 11), "Addr")
	dst = msgpack.AppendBin(dst, m.Addr.Addr().AsSlice()) // nil if there is none
	dst = msgpack.AppendUint(msgpack.AppendStr8String(dst, "DelegateCur"), uint64(v[5]))
	dst = msgpack.AppendUint(msgpack.AppendStr8String(dst, "DelegateMax"), uint64(v[4]))
	dst = msgpack.AppendUint(msgpack.AppendStr8String(dst, "DelegateMin"), uint64(v[3]))
	dst = msgpack.AppendStr8String(msgpack.AppendStr8String(dst, "Name"), m.Name)
	dst = msgpack.AppendUint(msgpack.AppendStr8String(dst, "Port"), uint64(m.Addr.Port()))
	dst = msgpack.AppendUint(msgpack.AppendStr8String(dst, "ProtocolCur"), uint64(v[2]))
	dst = msgpack.AppendUint(msgpack.AppendStr8String(dst, "ProtocolMax"), uint64(v[1]))
	dst = msgpack.AppendUint(msgpack.AppendStr8String(dst, "ProtocolMin"), uint64(v[0]))
	dst = msgpack.AppendStr8String(msgpack.AppendStr8String(dst, "Status"), m.Status.String())
	return appendTextMap(msgpack.AppendStr8String(dst, "Tags"), m.Tags)
}

// appendTextMap appends m with sorted keys. nil is an empty map.
func appendTextMap(dst []byte, m map[string]string) []byte {
	var scratch [16]string
	keys := scratch[:0]
	for key := range m {
		keys = append(keys, key)
	}
	sort.Strings(keys)
	dst = msgpack.AppendMap(dst, len(m))
	for _, key := range keys {
		dst = msgpack.AppendStr8String(msgpack.AppendStr8String(dst, key), m[key])
	}
	return dst
}
