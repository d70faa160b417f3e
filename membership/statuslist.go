package membership

import (
	"slices"

	"serf/eventbus"
	"serf/swim/msgpack"
)

// This file encodes the member statuses of push/pulls, and decodes those of peers that mostly have
// the same statuses.

// statusBytesMax is the maximum encoded length of a member's status without its name.
const statusBytesMax = 12

// statusList is the encoded list of member statuses in a push/pull.
type statusList struct {
	encoded  []byte   // the field StatusLTimes
	len      int      // members in encoded
	left     []string // the field LeftMembers
	inferred bool     // the Lamport time of a member that has not left is inferred
	shared   bool     // several members of a simulation use the list
}

// encodeStatuses returns the current list. It is cached until something changes, unless members are
// leaving. It omits leaving members for which omit returns true.
func (t *table) encodeStatuses(omit func(r *record) bool) *statusList {
	if t.statuses != nil {
		return t.statuses
	}
	list := &statusList{left: make([]string, 0, t.left), len: t.count}
	if t.leaving > 0 {
		list.len = 0
		for r := range t.each {
			if t.isAdvertised(r, omit) {
				list.len++
			}
		}
	}
	list.encoded = msgpack.AppendMap(t.shared.statusBuffer(t.names.bytes+statusBytesMax*t.count+5), list.len)
	for r := range t.each {
		list.encoded = t.appendStatus(list, r, omit)
	}
	if t.leaving == 0 {
		list, t.statuses = t.shared.shareStatuses(list)
	}
	return list
}

// encodeSomeStatuses is encodeStatuses for the members for which selected returns true.
func (t *table) encodeSomeStatuses(omit, selected func(r *record) bool) *statusList {
	list := &statusList{left: []string{}}
	for r := range t.each {
		if selected(r) && t.isAdvertised(r, omit) {
			list.len++
			list.encoded = t.appendStatus(list, r, omit)
		}
	}
	list.encoded = append(msgpack.AppendMap(nil, list.len), list.encoded...)
	return list
}

// appendStatus returns list.encoded with the status of r. If all members are alive, as usual, it
// does not access the member.
func (t *table) appendStatus(list *statusList, r *record, omit func(r *record) bool) []byte {
	if t.left+t.leaving+len(t.departures) == 0 {
		return msgpack.AppendUint(msgpack.AppendRawString(list.encoded, t.names.names[r.id]), t.ltime(r))
	}
	if !t.isAdvertised(r, omit) {
		return list.encoded
	}
	if r.member.Status == eventbus.StatusLeft {
		list.left = append(list.left, r.member.Name)
	} else {
		list.inferred = list.inferred || t.departures[r.id].inferred
	}
	return msgpack.AppendUint(msgpack.AppendRawString(list.encoded, r.member.Name), t.advertisedLTime(r))
}

// isAdvertised reports whether push/pulls include r.
func (t *table) isAdvertised(r *record, omit func(r *record) bool) bool {
	return r.member.Status != eventbus.StatusLeaving || !omit(r)
}

// advertisedLTime returns the Lamport time of r in push/pulls. For a left member it is the time of
// the leave, even after a later join intent: peers would otherwise consider the leave the later of
// the two.
func (t *table) advertisedLTime(r *record) uint64 {
	if len(t.departures) > 0 {
		if left := t.departures[r.id].leaveLTime; left > 0 {
			return left
		}
	}
	return t.ltime(r)
}

// cachedStatuses returns the encoded list if it is cached and this member would ignore all of it,
// whatever its clock. Otherwise it returns nil.
func (t *table) cachedStatuses() []byte {
	if t == nil || t.statuses == nil || t.statuses.inferred {
		return nil
	}
	return t.statuses.encoded
}

// statusLTimes returns the statuses of cachedStatuses in their decoded form.
func (t *table) statusLTimes() []statusLTime {
	list := make([]statusLTime, 0, t.count)
	for r := range t.each {
		list = append(list, statusLTime{r.member.Name, t.advertisedLTime(r), r.id + 1})
	}
	return list
}

// nameCursor looks up the names of a push/pull. If they are sorted, as those of this
// implementation, it needs neither a map access nor an allocation.
type nameCursor struct {
	names *nameTable
	rest  []uint32 // name numbers, sorted by name
}

// nameCursor returns a cursor at the first name. Without a table, it finds nothing.
func (t *table) nameCursor() nameCursor {
	if t == nil {
		return nameCursor{}
	}
	return nameCursor{t.names, t.names.sorted()}
}

// find returns the interned name and its number plus 1, or 0 if the name is unknown.
func (w *nameCursor) find(name []byte) (known string, number uint32) {
	if w.names == nil {
		return "", 0
	}
	for len(w.rest) > 0 {
		id := w.rest[0]
		known = w.names.names[id]
		if known == string(name) {
			w.rest = w.rest[1:]
			return known, id + 1
		}
		if known > string(name) {
			break
		}
		w.rest = w.rest[1:]
	}
	id, is := w.names.ids[string(name)]
	if !is {
		return "", 0
	}
	return w.names.names[id], id + 1
}

// statusBuffer returns memory for n decoded statuses. In simulations it is reused by the next
// push/pull.
func (t *table) statusBuffer(n int) []statusLTime {
	if t == nil || t.shared == nil {
		return make([]statusLTime, 0, n)
	}
	t.shared.decodedStatuses = slices.Grow(t.shared.decodedStatuses[:0], n)
	return t.shared.decodedStatuses
}

// recordOf returns the record of the member in m, or nil if it is unknown.
func (t *table) recordOf(m *statusLTime) *record {
	if m.number == 0 {
		return t.find(m.Name)
	}
	return t.at(m.number - 1)
}

// isStale reports whether m is a join intent that would be ignored. No member may have departed.
func (t *table) isStale(m *statusLTime) bool {
	if m.number == 0 {
		return false
	}
	r := t.at(m.number - 1)
	return r != nil && m.LTime <= t.ltime(r)
}
