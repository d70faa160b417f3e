package eventbus

import (
	"bytes"
	"slices"
	"time"
)

// heldReply is an ack or response whose destination is not a member yet. The query of a member that
// has just joined can arrive before its alive message.
type heldReply struct {
	Reply
	deadline time.Time // of the query
}

// hold keeps the reply in replyBuffer until the sender of o is a member. It returns false if that
// is not possible.
//
// A script joins and immediately sends a query, which overtakes the alive message. Replies go only
// to members, because a query can be forged. Dropping the reply would lose this member's response.
func (q *Queries) hold(o *openQuery, stream bool) bool {
	if o.node == "" || !o.to.IsValid() || len(q.held) >= q.cfg.HeldMax {
		return false
	}
	r := q.reply(o, stream)
	r.Message, r.Relay = bytes.Clone(r.Message), bytes.Clone(r.Relay)
	q.held = append(q.held, heldReply{r, o.deadline})
	return true
}

// Release returns the replies that have waited for the named member, which has joined or moved.
func (q *Queries) Release(name string) (replies []Reply) {
	q.held = slices.DeleteFunc(q.held, func(h heldReply) bool {
		ready := h.Node == name && q.isMember(h.Node, h.To)
		if ready {
			replies = append(replies, h.Reply)
		}
		return ready
	})
	return replies
}

// expireHeld drops and counts the replies whose query has ended.
func (q *Queries) expireHeld(now time.Time) {
	before := len(q.held)
	q.held = slices.DeleteFunc(q.held, func(h heldReply) bool { return !now.Before(h.deadline) })
	q.stats.AckRefused += uint64(before - len(q.held))
}
