package valuetable

import (
	"cmp"
	"maps"
	"time"
)

// concurrentMillis is how far apart the stamps of two concurrent writes usually are at most.
const concurrentMillis = 5000

// NoEntries makes Replica.Request only describe the table.
const NoEntries = -1

// Replica is the table of one member, with what that member knows about it. It is immutable, and
// the zero value is empty.
type Replica struct {
	Table Table
	Sum   uint64 // Table.Sum(); change Table only through With, which keeps the two in step
	// Version counts the changes that need a save since the member has read its file.
	Version uint64
	// IsCurrent reports that the table has been compared with the cluster. A host that starts alone
	// with an old disk uses its table, but a new host must not take that for the cluster's.
	IsCurrent bool
	// Keys is the origin for the keys that are installed now.
	Keys Origin
	// Replaced is the latest table that has yielded to that of the cluster, or nil.
	Replaced *Table

	// Unfetched is empty unless fetches keep failing, so that the table may be outdated. It is then
	// the member of the latest attempt.
	Unfetched string
	// FetchesFailed counts the fetches that did not get a valid reply.
	FetchesFailed uint64
}

// With returns r with another table.
func (r Replica) With(t Table) Replica {
	if !t.Equal(r.Table) {
		r.Table = t
		r.Sum = t.Sum()
	}
	return r
}

// Settled returns r with the installed keys in its origin. A table from a file with other keys gets
// them only when it has been compared with the cluster, because it could no longer yield
// afterwards.
func (r Replica) Settled() Replica {
	mayYield := !r.IsCurrent && r.Table.Origin.isApart(r.Keys)
	if r.Sum == 0 || mayYield {
		return r
	}
	t := r.Table
	t.Origin = t.Origin.union(r.Keys)
	return r.With(t)
}

// Switched returns r after a lock-out has replaced all keys. The origin loses the earlier ones, so
// that the table of a host that has missed the lock-out yields: the excluded host may have changed
// it.
func (r Replica) Switched(keys Origin) Replica {
	t := r.Table
	if r.Sum != 0 && !t.Origin.isApart(r.Keys) {
		t.Origin = keys
	}
	r.Keys = keys
	return r.With(t)
}

// Write is Table.Write. A table that may yield still does afterwards: a playbook that sets a value
// on a moved host before its join must not bring all of staging's values to production.
func (r Replica) Write(texts map[string]string, by, user string, now time.Time) (Replica, error) {
	t, err := r.Table.Write(texts, by, user, now)
	if err != nil {
		return r, err
	}
	return r.With(t).Settled(), nil
}

// Request returns the first request of an exchange. It has the entries after the stamp, unless that
// is NoEntries.
func (r Replica) Request(to string, after int64) Message {
	m := r.Table.describe(r.Sum)
	m.To = []byte(to)
	m.IsCurrent = r.IsCurrent
	if after != NoEntries {
		m.Changes = r.Table.since(after)
	}
	return m
}

// merge returns r with the table of m, if that can be known. If m lacks a name in asked, so does
// its sender.
func (r Replica) merge(m *Message, asked map[string]Entry) Replica {
	// The origins are compared first. A merge would unite them, and neither table could yield
	// afterwards.
	if m.Origin.yieldsTo(r.Table.Origin, r.Keys) {
		return r
	}
	if r.Table.Origin.yieldsTo(m.Origin, r.Keys) {
		return r.yield(m)
	}
	// isKnown means that the whole table of the sender is known here, and is merged.
	isKnown := m.TableSum() == r.Sum
	if !isKnown {
		var theirs Table
		theirs, isKnown = m.expand(r.Table.without(asked))
		if isKnown {
			r = r.With(Merge(r.Table, theirs))
		}
	}
	// A new host that has not fetched the table yet cannot vouch for one from a file.
	if isKnown && m.IsCurrent {
		r.IsCurrent = true
	}
	return r.Settled()
}

// yield returns r with the table of m instead of its own, which comes from another cluster.
func (r Replica) yield(m *Message) Replica {
	if m.Table == nil {
		return r // the exchange goes on until a message has the whole table
	}
	r.Replaced = new(r.Table)
	r.IsCurrent = m.IsCurrent
	return r.With(*m.Table).Settled()
}

// without returns t without the names in entries.
func (t Table) without(entries map[string]Entry) Table {
	if len(entries) == 0 {
		return t
	}
	t.Entries = maps.Clone(t.Entries)
	for name := range entries { //order-free: empties a map
		delete(t.Entries, name)
	}
	return t
}

// OnRequest merges a request, and returns the reply.
func (r Replica) OnRequest(q *Message) (Replica, Message) {
	r = r.merge(q, nil)
	reply := r.Request("", NoEntries)
	// A request with After has Changes, too, and its sender concludes that this member lacks each
	// of these names unless the reply has it: see merge.
	switch {
	case r.Sum == q.TableSum():
		// The peer lacks nothing.
	case q.Table != nil, q.Latest == 0:
		// Differences have not helped, or the peer is new.
		reply.Table = new(r.Table)
	case q.After != 0:
		reply.Changes = r.Table.since(q.After)
		for name := range q.Changes { //order-free: fills a map
			if e, isListed := r.Table.Entries[name]; isListed {
				reply.Changes[name] = e
			}
		}
	default:
		reply.Changes = r.Table.since(q.Latest)
	}
	return r, reply
}

// OnReply merges the reply to q. It returns the next request, or nil if each member has all that
// the other had. Each request has more entries than the one before it.
//
// The requests escalate in the order of the cases below: a description, the entries that the peer
// seems to lack, the recent entries of both sides, and the whole table. The reply to a whole table
// always ends the exchange, even if the sums still differ.
func (r Replica) OnReply(q, reply *Message) (_ Replica, next *Message) {
	var asked map[string]Entry
	if q.After != 0 {
		asked = q.Changes
	}
	r = r.merge(reply, asked)
	if r.Sum == reply.TableSum() || q.Table != nil {
		return r, nil
	}
	to, latest := string(q.To), r.Table.Latest()
	// q.Changes is nil only in a request that had no list of entries. An empty list is not nil, so
	// it counts as a step that was tried.
	differencesMayHelp := reply.Table == nil
	hasLearned := r.Sum != q.TableSum()
	switch {
	case differencesMayHelp && q.Changes == nil && latest > reply.Latest:
		// The peer is probably just behind.
		next = new(r.Request(to, reply.Latest))
	case differencesMayHelp && (q.After == 0 || hasLearned):
		// Both have probably written at about the same time, so they exchange their recent entries.
		//
		// The stamp is at least 1, because an After of 0 means that the request has none.
		after := cmp.Or(q.After, max(1, min(latest, reply.Latest)-concurrentMillis))
		next = new(r.Request(to, after))
		next.After = after
	default:
		next = new(r.Request(to, NoEntries))
		next.Table = new(r.Table)
	}
	return r, next
}
