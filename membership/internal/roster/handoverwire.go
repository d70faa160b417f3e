package roster

import (
	"bytes"
	"errors"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/wire"
	"serf/swim/msgpack"
)

// This file has the bytes of a handover. They are the last ones after the user state of a
// push/pull, where all other programs ignore them. Each item is one MessagePack value:
//
//	handover  mark  id uint  since age  origin  sender string  hasList bool  entry...
//	origin    at age, and unless that is none:  ltime uint  watch uint
//	entry     name string  address bytes  tags bytes  hasLeft bool  isPresumed bool  since age
//	          ltime uint
//
// An age is a uint of milliseconds plus 1, or 0 for none. An address has the bytes of the IP
// address, and then the port in little-endian order. Tags are empty if they are unknown.

const (
	handoverMark = "\xa2w1"
	// listBytesMax limits the entries of a handover. The failed members come first.
	listBytesMax = 4 << 20
)

var (
	errNoHandover = errors.New("no handover")
	errWatch      = errors.New("a watch has only one of its number and its age")
	errEntry      = errors.New("a departed member has no name or no address")
)

// handover is what a member appends to its user state.
type handover struct {
	watch watch
	// sender names the member that can be asked for its list. It is empty in a reply.
	sender  string
	hasList bool
	entries []byte // encoded; only in a received handover
}

func appendHandover(dst []byte, now int64, h handover) []byte {
	dst = append(dst, handoverMark...)
	dst = msgpack.AppendUint(dst, h.watch.id)
	dst = appendAge(dst, now, h.watch.since)
	o := h.watch.origin
	dst = appendAge(dst, now, o.at)
	if o.at != longAgo {
		dst = msgpack.AppendUint(dst, o.ltime)
		dst = msgpack.AppendUint(dst, o.watch)
	}
	dst = msgpack.AppendRawString(dst, h.sender)
	return msgpack.AppendBool(dst, h.hasList)
}

// decodeHandover returns errNoHandover if b is something else, as from HashiCorp Serf.
func decodeHandover(now int64, b []byte) (h handover, err error) {
	b, isHandover := bytes.CutPrefix(b, []byte(handoverMark))
	if !isHandover {
		return h, errNoHandover
	}
	f := msgpack.NewFields(b)
	h.watch.id = f.Uint64()
	h.watch.since = readAge(&f, now, env.Never)
	o := &h.watch.origin
	o.at = readAge(&f, now, longAgo)
	if o.at != longAgo {
		o.ltime = f.Uint64()
		o.watch = f.Uint64()
	}
	h.sender = f.Text()
	h.hasList = f.Bool()
	h.entries = f.R.Rest()
	if h.watch.hasBegun() == (h.watch.since == env.Never) {
		f.Fail(errWatch)
	}
	return h, f.Fault()
}

// appendEntries appends as many members of list as fit listBytesMax.
func appendEntries(dst []byte, now int64, list []*remembered) []byte {
	limit := len(dst) + listBytesMax
	var addr, tags []byte
	for _, x := range list {
		if len(dst) > limit {
			break
		}
		addr, _ = x.member.Addr.AppendBinary(addr[:0]) // it never fails
		tags = tags[:0]
		if x.hasTags {
			tags = wire.AppendTags(tags, wire.ProtocolWithTags, x.member.Tags)
		}
		dst = msgpack.AppendRawString(dst, x.member.Name)
		dst = msgpack.AppendRawBytes(dst, addr)
		dst = msgpack.AppendRawBytes(dst, tags)
		dst = msgpack.AppendBool(dst, x.member.Status == eventbus.StatusLeft)
		dst = msgpack.AppendBool(dst, x.isPresumed)
		dst = appendAge(dst, now, x.since)
		dst = msgpack.AppendUint(dst, x.ltime)
	}
	return dst
}

// decodeEntries returns the first limit entries in b, or none if one of them is malformed.
func decodeEntries(now int64, b []byte, limit int, cache *tagCache) ([]*remembered, error) {
	var list []*remembered
	f := msgpack.NewFields(b)
	for len(f.R.Rest()) > 0 && len(list) < limit {
		x := decodeEntry(now, &f, cache)
		if err := f.Fault(); err != nil {
			return nil, err
		}
		list = append(list, x)
	}
	return list, nil
}

func decodeEntry(now int64, f *msgpack.Fields, cache *tagCache) *remembered {
	m := &eventbus.Member{Name: f.Text(), Status: eventbus.StatusFailed}
	x := &remembered{member: m}
	f.Fail(m.Addr.UnmarshalBinary(f.Bytes()))
	m.Addr = env.Unmap(m.Addr)
	if encoded := f.Bytes(); len(encoded) > 0 {
		// A member with malformed tags is still a member, as it is in the table.
		if tags, err := cache.decode(encoded); err == nil {
			m.Tags = tags
			x.hasTags = true
		}
	}
	if hasLeft := f.Bool(); hasLeft {
		m.Status = eventbus.StatusLeft
	}
	x.isPresumed = f.Bool()
	x.since = readAge(f, now, now)
	x.seen = x.since
	x.ltime = f.Uint64()
	if m.Name == "" || !m.Addr.IsValid() {
		f.Fail(errEntry)
	}
	return x
}

func appendAge(dst []byte, now, at int64) []byte {
	if at == longAgo || at == env.Never {
		return msgpack.AppendUint(dst, 0)
	}
	ageMs := max(now-at, 0) / int64(time.Millisecond)
	return msgpack.AppendUint(dst, uint64(ageMs)+1)
}

// readAge returns the time of the next age, or none.
func readAge(f *msgpack.Fields, now, none int64) int64 {
	encoded := f.Uint64()
	if encoded == 0 {
		return none
	}
	ageMs := min(encoded-1, uint64(ageMax/int64(time.Millisecond)))
	return now - int64(ageMs)*int64(time.Millisecond)
}
