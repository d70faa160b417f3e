package eventbus

import (
	"bytes"
	"slices"
	"sort"
	"time"
)

// UpdateKind is the kind of a QueryUpdate.
type UpdateKind uint8

const (
	UpdateAck      UpdateKind = iota + 1 // the member From has received the query
	UpdateResponse                       // the member From has responded with Payload
	UpdateEnd                            // the query has ended with the result End
	UpdateTooLarge                       // the response of From is too large; Payload says why
)

// QueryUpdate is an update on a query of the local member. It is immutable.
type QueryUpdate struct {
	Kind    UpdateKind
	Query   QueryID
	From    string
	Payload []byte
	End     QueryEnd
}

// EndReason is the reason why a query ended.
type EndReason uint8

const (
	EndComplete  EndReason = iota + 1 // all expected members have replied or departed
	EndTimeout                        // the timeout has expired
	EndCancelled                      // Cancel was called
)

// QueryEnd is the result of a query that has ended.
type QueryEnd struct {
	Why EndReason
	// Expected is the number of members that were expected to reply when the query was sent.
	Expected int
	// Acks and Responses are the numbers of members that have acked and responded. They include
	// members that were not expected.
	Acks, Responses int
}

// HandleResponse handles an ack or response, which begins with the type byte. Next returns the
// resulting updates. Only the first ack and the first response under each name count.
//
// Replies are not authenticated: any host with the encryption key that has seen the query can reply
// under any name. The address of the sender proves nothing, because replies can be relayed.
// HandleResponse therefore limits the number of replies from non-members; see StrangersMax and
// MembersOnly.
//
// Errors are of type *DecodeError. Replies that are ignored are counted in Stats.
func (q *Queries) HandleResponse(now time.Time, b []byte) error {
	m, err := DecodeResponse(b)
	if err != nil {
		q.stats.AnswerMalformed++
		return err
	}
	c := q.running.byID[QueryID{m.LTime, m.ID}]
	switch {
	case c == nil || !now.Before(c.deadline):
		q.stats.AnswerLate++
	case m.Ack() && !c.acks && !c.direct:
		q.stats.AckUnwanted++
	default:
		q.onReply(c, &m)
	}
	return nil
}

// onReply passes on a reply once, and ends the query when no reply is outstanding. Relays and
// retries bring several copies of a reply, which must not count as several members.
func (q *Queries) onReply(c *collector, m *ResponseMessage) {
	mark := markResponded
	switch {
	case m.Ack():
		mark = markAcked
	case m.Flags&FlagTooLarge != 0:
		mark = markTooLarge
	}
	from, isNew, accepted := c.markReply(m.From, mark, q.cfg.StrangersMax)
	switch {
	case !accepted:
		q.stats.AnswerStrange++
	case !isNew && m.Ack():
		q.stats.AckDuplicate++
	case !isNew:
		q.stats.ResponseDuplicate++
	case mark == markTooLarge: // a shorter response may follow
		q.updates.Push(QueryUpdate{
			Kind: UpdateTooLarge, Query: c.id, From: from, Payload: bytes.Clone(m.Payload),
		})
	case m.Ack() && !c.acks: // only shows that the direct query has arrived
	case m.Ack():
		q.stats.Acks++
		c.end.Acks++
		q.updates.Push(QueryUpdate{Kind: UpdateAck, Query: c.id, From: from})
	default:
		q.stats.Responses++
		c.end.Responses++
		q.updates.Push(QueryUpdate{
			Kind: UpdateResponse, Query: c.id, From: from, Payload: bytes.Clone(m.Payload),
		})
	}
	// This follows the update for the reply, because UpdateEnd must be the last one of its query.
	if isNew && c.complete() {
		q.end(c, EndComplete)
	}
}

// MemberDeparted reports that a member has left or failed. Queries stop waiting for its replies,
// but still accept them.
//
// Otherwise one crashed member would make each running query last until its timeout.
func (q *Queries) MemberDeparted(name string) {
	for i := 0; i < q.running.len(); {
		c := q.running.byDeadline[i]
		wasExpected := c.stopExpecting(name)
		if wasExpected && c.complete() {
			q.end(c, EndComplete)
			continue // end has removed c, so the next query is at i now
		}
		i++
	}
}

// Cancel ends a query. It does nothing if the query has already ended.
func (q *Queries) Cancel(id QueryID) {
	if c := q.running.byID[id]; c != nil {
		q.end(c, EndCancelled)
	}
}

// NextDeadline returns when to call HandleDeadline, or the zero time if there is nothing to wait
// for.
func (q *Queries) NextDeadline() (at time.Time) {
	note := func(t time.Time) {
		if at.IsZero() || t.Before(at) {
			at = t
		}
	}
	if q.running.len() > 0 {
		note(q.running.byDeadline[0].deadline)
	}
	if len(q.direct) > 0 {
		note(q.direct[0].at)
	}
	for i := range q.held {
		note(q.held[i].deadline)
	}
	return at
}

// HandleDeadline ends the queries whose timeout has expired.
func (q *Queries) HandleDeadline(now time.Time) {
	for q.running.len() > 0 && !now.Before(q.running.byDeadline[0].deadline) {
		q.end(q.running.byDeadline[0], EndTimeout)
	}
	q.expireHeld(now)
}

// Next removes and returns the next update on the queries of the local member. It returns false if
// there is none.
func (q *Queries) Next() (QueryUpdate, bool) { return q.updates.Next() }

func (q *Queries) end(c *collector, why EndReason) {
	switch why {
	case EndComplete:
		q.stats.CompletedEarly++
	case EndTimeout:
		q.stats.TimedOut++
	}
	c.end.Why = why
	q.running.remove(c)
	if last := len(q.direct) - 1; last >= 0 && q.direct[last].collector == c {
		// As in a series; NextRetry skips the others.
		q.direct[last], q.direct = nil, q.direct[:last]
	}
	q.updates.Push(QueryUpdate{Kind: UpdateEnd, Query: c.id, End: c.end})
}

// runningQueries holds the queries of the local member that have not ended.
//
// Invariant: byID and byDeadline have the same collectors.
type runningQueries struct {
	byID       map[QueryID]*collector
	byDeadline []*collector // sorted by deadline, then by start
}

func (r *runningQueries) len() int { return len(r.byDeadline) }

func (r *runningQueries) add(c *collector) {
	i := sort.Search(len(r.byDeadline), func(i int) bool { return r.byDeadline[i].deadline.After(c.deadline) })
	r.byDeadline = slices.Insert(r.byDeadline, i, c)
	r.byID[c.id] = c
}

func (r *runningQueries) remove(c *collector) {
	i := slices.Index(r.byDeadline, c)
	r.byDeadline = slices.Delete(r.byDeadline, i, i+1)
	delete(r.byID, c.id)
}

// Marks of a member in a collector.
const (
	markAcked uint8 = 1 << iota
	markResponded
	markOutstanding // expected to reply, and has not completely replied
	markTooLarge    // reported that its response is too large
)

// collector collects the replies to one query of the local member.
//
// Invariants: marks[i] belongs to members[i]; outstanding is the number of marks with
// markOutstanding; len(nonMembers) ≤ StrangersMax.
type collector struct {
	id          QueryID
	deadline    time.Time
	acks        bool  // the application requests acks
	direct      bool  // see direct.go
	need        uint8 // the marks of a complete reply
	waitFull    bool
	membersOnly bool
	members     []*Member // sorted by name
	marks       []uint8
	outstanding int
	nonMembers  map[string]uint8 // marks by name
	end         QueryEnd
}

// newCollector returns a collector that does not expect replies yet. A complete reply is the
// response, and the ack if acks are requested. A QueryPing has only acks.
func newCollector(id QueryID, deadline time.Time, p *QueryParams, members []*Member) *collector {
	c := &collector{
		id: id, deadline: deadline, acks: p.Ack, waitFull: p.WaitFull, membersOnly: p.MembersOnly,
		members: members, marks: make([]uint8, len(members)),
		need: markResponded,
	}
	if p.Ack {
		c.need |= markAcked
	}
	if p.Name == QueryPing {
		c.need &^= markResponded
	}
	return c
}

// expect marks the members that match p and can respond.
//
// The query ends as soon as these members have replied. Waiting for a failed member, or for one
// that the filters exclude, would make every query last until its timeout.
func (c *collector) expect(selected *tagSelection, p *QueryParams) {
	if c.need == 0 { // a ping without acks has no replies
		return
	}
	if len(p.Nodes) > 0 {
		for _, name := range p.Nodes {
			if i, found := c.find([]byte(name)); found {
				c.expectMember(i, selected, p)
			}
		}
	} else {
		for i := range c.members {
			c.expectMember(i, selected, p)
		}
	}
	c.end.Expected = c.outstanding
}

func (c *collector) expectMember(i int, selected *tagSelection, p *QueryParams) {
	m := c.members[i]
	if !m.canRespond() || c.marks[i] != 0 {
		return
	}
	if p.Name == QueryConflict && m.Name == string(p.Payload) {
		return // members do not vote on their own name
	}
	// A member with protocol 2, as in old versions of HashiCorp Serf, announces only its role, so it
	// may match by a tag that is not known here.
	hasHiddenTags := m.Versions[5] == roleProtocol && p.needsAllTags()
	if selected.includes(m.Tags) || hasHiddenTags {
		c.marks[i] = markOutstanding
		c.outstanding++
	}
}

// roleProtocol is the Serf protocol version whose members announce only the tag "role". They match
// filters against all their tags, so the local member cannot predict the result.
const roleProtocol = 2

// needsAllTags reports whether p has a filter for a tag other than "role".
func (p *QueryParams) needsAllTags() bool {
	for tag := range p.Tags { //order-free: the result is the same for any order
		if tag != "role" {
			return true
		}
	}
	return false
}

// find returns the index of the member with the given name.
func (c *collector) find(name []byte) (int, bool) {
	return slices.BinarySearchFunc(c.members, name, func(m *Member, name []byte) int {
		switch { // strings.Compare would allocate a string
		case m.Name < string(name):
			return -1
		case m.Name == string(name):
			return 0
		}
		return 1
	})
}

// markReply sets the mark of the member with the given name and returns the name, and whether the
// mark is new. accepted is false for a reply that must be ignored because it is from a non-member.
//
// A member that has just joined may reply before it is listed here, so a few unknown names count.
// Their number is limited, because any sender can invent names. In a vote, none counts.
func (c *collector) markReply(name []byte, mark uint8, nonMembersMax int) (from string, isNew, accepted bool) {
	if i, found := c.find(name); found {
		return c.members[i].Name, c.mark(i, mark), true
	}
	marks, found := c.nonMembers[string(name)]
	if !found && (c.membersOnly || len(c.nonMembers) >= nonMembersMax) {
		return "", false, false
	}
	if c.nonMembers == nil {
		c.nonMembers = make(map[string]uint8)
	}
	from = string(name)
	c.nonMembers[from] = marks | mark
	return from, marks&mark == 0, true
}

// mark sets the mark of members[i] and reports whether it is new.
func (c *collector) mark(i int, mark uint8) bool {
	if c.marks[i]&mark != 0 {
		return false
	}
	c.marks[i] |= mark
	if c.marks[i]&markOutstanding != 0 && c.marks[i]&c.need == c.need {
		c.marks[i] &^= markOutstanding
		c.outstanding--
	}
	return true
}

// stopExpecting reports whether the reply of the member with the given name was outstanding until
// now.
func (c *collector) stopExpecting(name string) bool {
	i, found := c.find([]byte(name))
	if !found || c.marks[i]&markOutstanding == 0 {
		return false
	}
	c.marks[i] &^= markOutstanding
	c.outstanding--
	return true
}

// complete reports whether replies were expected and none is outstanding.
//
// If no known member matches, the query runs until its timeout. A member that has just joined, or
// changed its tags, may still reply.
func (c *collector) complete() bool {
	return !c.waitFull && c.end.Expected > 0 && c.outstanding == 0
}
