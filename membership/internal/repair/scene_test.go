package repair_test

import (
	"errors"
	"fmt"
	"time"

	"serf/eventbus"
	"serf/eventbus/lamport"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/repair"
	"serf/membership/internal/wire"
	"serf/swim"
)

var errRefused = errors.New("refused")

type queryClock struct{ lamport.Clock }

func (c *queryClock) FollowClock(peer uint64) lamport.Outcome { return c.Follow(peer) }

type scene struct {
	*parttest.Parts
	rp *repair.Repairer
}

func newUnsynced(members int, changes ...func(*env.Settings)) scene {
	p := parttest.New(members, changes...)
	rp := repair.New(&p.Settings, &p.Env, &p.Node, &p.Table, &p.Events, &queryClock{lamport.ClockAt(1)}, &p.Recorder, nil)
	return scene{p, &rp}
}

func newScene(members int, changes ...func(*env.Settings)) scene {
	s := newUnsynced(members, changes...)
	s.Env.MarkSynced()
	s.rp.Observe()
	return s
}

func (s scene) run(d time.Duration) {
	s.Run(d, func() int64 {
		if s.rp.ReorderDeadline() <= s.At() {
			s.rp.FireReorder(s.Now)
		}
		if s.rp.Fire(s.Now) != nil {
			s.rp.OnCompared(false)
		}
		return s.rp.Deadline()
	})
}

// ack passes the ack of a member, whose digest is the local one with changes.
func (s scene) ack(member int, changes ...func(*wire.Digest)) {
	d, _ := wire.DecodeDigest(s.rp.AppendDigest(nil, s.rp.AppendRequest(nil)))
	d.Plain = 0
	for _, change := range changes {
		change(&d)
	}
	s.rp.OnDigest(s.Now, &swim.Event{Info: &swim.Info{Name: parttest.Name(member)}, Payload: wire.AppendDigest(nil, &d)})
	s.run(0)
}

func otherMembers(d *wire.Digest) { d.Members++ }
func otherEvents(d *wire.Digest)  { d.Events++ }

// finish ends the last exchange.
func (s scene) finish(reply []byte, err error) {
	e := &swim.Event{Exchange: s.Node.Exchange, Payload: reply, Err: err}
	if s.rp.IsFetch(e.Exchange) {
		s.rp.FinishFetch(s.Now, e)
	} else {
		s.rp.FinishComparison(s.Now, e)
	}
	s.run(0)
}

// receive passes an event by gossip.
func (s scene) receive(ltime int) {
	s.Events.OnMessage(s.Now, eventbus.AppendUser(nil, &eventbus.UserMessage{LTime: uint64(ltime), Name: fmt.Append(nil, "e", ltime)}), 0)
}

// replyTo returns the reply of s to the last request of other.
func (s scene) replyTo(other scene) []byte {
	s.rp.OnRequest(s.Now, 1, other.Node.Sent)
	s.Did()
	return s.Reply
}

// partUpTo returns a reply without events that announces more after last. Requests and replies
// have the same format.
func (s scene) partUpTo(last eventbus.EventKey) []byte {
	return s.Events.FetchRequest(eventbus.FetchRequest{After: last})
}
