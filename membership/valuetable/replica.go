package valuetable

import (
	"cmp"
	"maps"
	"time"
)

// concurrentMillis is how far apart the stamps of two concurrent writes usually are at most.
const concurrentMillis = 5000

// Replica is the table of one member, with what that member knows about it. It is immutable, and
// the zero value is empty.
type Replica struct {
	Table Table
	Sum   uint64 // of Table
	// IsCurrent reports that the table has been compared with the cluster. A host that starts alone
	// with an old disk uses its table, but a new host must not take that for the cluster's.
	IsCurrent bool
	// Keys is the origin for the keys that are installed now.
	Keys Origin
	// Unfetched is a member with another table, while no peer has the same one and fetches fail.
	Unfetched string
	// Replaced is the latest table that has yielded to that of the cluster, or nil.
	Replaced *Table
}

// With returns r with another table.
func (r Replica) With(t Table) Replica {
	if !t.Equal(r.Table) {
		r.Table, r.Sum = t, t.Sum()
	}
	return r
}

// Settled returns r with the installed keys in its origin. A table from a file with other keys gets
// them only when it has been compared with the cluster.
func (r Replica) Settled() Replica {
	if r.Sum != 0 && (r.IsCurrent || !r.Table.Origin.isApart(r.Keys)) {
		return r.withKeys(r.Table)
	}
	return r
}

// Switched returns r after a lock-out has replaced all keys. The origin loses the earlier ones, so
// that the table of a host that has missed the lock-out yields: the excluded host may have changed it.
func (r Replica) Switched(keys Origin) Replica {
	t := r.Table
	if r.Sum != 0 && !t.Origin.isApart(r.Keys) {
		t.Origin = keys
	}
	r.Keys = keys
	return r.With(t)
}

func (r Replica) withKeys(t Table) Replica {
	t.Origin = t.Origin.union(r.Keys)
	return r.With(t)
}

// Write is Table.Write. A table that is written belongs to this cluster.
func (r Replica) Write(texts map[string]string, by, user string, now time.Time) (Replica, error) {
	t, err := r.Table.Write(texts, by, user, now)
	if err != nil {
		return r, err
	}
	return r.withKeys(t), nil
}

// Request returns the first request of an exchange. It has the entries after the stamp, unless that
// is negative.
func (r Replica) Request(to string, after int64) Message {
	m := r.Table.Describe(r.Sum)
	m.To, m.IsCurrent = []byte(to), r.IsCurrent
	if after >= 0 {
		m.Changes = r.Table.Since(after)
	}
	return m
}

// merge returns r with the table of m, if that can be known. If m lacks a name in asked, so does its
// sender.
func (r Replica) merge(m *Message, asked map[string]Entry) Replica {
	switch {
	case m.Origin.yieldsTo(r.Table.Origin, r.Keys):
		return r
	case r.Table.Origin.yieldsTo(m.Origin, r.Keys):
		if m.Table != nil { // the exchange goes on until one message has it
			r.Replaced, r.IsCurrent = new(r.Table), m.IsCurrent
			r = r.With(*m.Table)
		}
		return r.Settled()
	}
	isKnown := m.TableSum() == r.Sum
	if !isKnown {
		t := r.Table
		if len(asked) > 0 {
			t.Entries = maps.Clone(t.Entries)
			maps.DeleteFunc(t.Entries, func(name string, _ Entry) bool { return asked[name].Stamp != 0 })
		}
		if t, isKnown = m.Expand(t); isKnown {
			r = r.With(Merge(r.Table, t))
		}
	}
	// A new host that has not fetched the table yet cannot vouch for one from a file.
	r.IsCurrent = r.IsCurrent || (isKnown && m.IsCurrent)
	return r.Settled()
}

// OnRequest merges a request, and returns the reply.
func (r Replica) OnRequest(q *Message) (Replica, Message) {
	r = r.merge(q, nil)
	reply := r.Request("", -1)
	switch {
	case r.Sum == q.TableSum():
	case q.Table != nil, q.Latest == 0:
		reply.Table = new(r.Table)
	case q.After != 0:
		reply.Changes = r.Table.Since(q.After)
		for name := range q.Changes { //order-free: fills a map
			if e, isListed := r.Table.Entries[name]; isListed {
				reply.Changes[name] = e
			}
		}
	default:
		reply.Changes = r.Table.Since(q.Latest)
	}
	return r, reply
}

// OnReply merges the reply to q. It returns the next request, or nil if each member has all that
// the other had. Each has more than the last: a description, the later entries, the recent entries
// of both members (again if that has brought some), and the whole table.
func (r Replica) OnReply(q, reply *Message) (_ Replica, next *Message) {
	var asked map[string]Entry
	if q.After != 0 {
		asked = q.Changes
	}
	r = r.merge(reply, asked)
	switch {
	case r.Sum == reply.TableSum(), q.Table != nil:
		return r, nil
	case q.Changes == nil && r.Table.Latest() > reply.Latest && reply.Table == nil:
		return r, new(r.Request(string(q.To), reply.Latest))
	case reply.Table == nil && (q.After == 0 || r.Sum != q.TableSum()):
		after := cmp.Or(q.After, max(1, min(r.Table.Latest(), reply.Latest)-concurrentMillis))
		next = new(r.Request(string(q.To), after))
		next.After = after
		return r, next
	}
	whole := r.Request(string(q.To), -1)
	whole.Table = new(r.Table)
	return r, &whole
}
