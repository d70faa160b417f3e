package membership

import (
	"fmt"
	"maps"
	"time"

	"serf/eventbus"
	"serf/membership/lamport"
	"serf/membership/snapshot"
)

// followClocks compares the Lamport clocks with those of the peer. If a clock is so far from the
// cluster's that one side would reject all messages of the other, it is set to the cluster's: see
// lamport.Clock. A peer that is joining is usually far behind, and adopts the local clocks.
func (c *Cluster) followClocks(now time.Time, peer clocks, joining bool) {
	rejected, behind := false, false
	member, event, query := c.LamportTimes()
	c.changed = c.changed || peer.member > member // for the snapshot
	for _, clock := range [...]struct {
		name      string
		own, peer uint64
		follow    func(peer uint64) lamport.Outcome
		onSetBack func(now time.Time)
	}{
		{"member", member, peer.member, c.table.clock.Follow, c.onMemberClockSetBack},
		{"event", event, peer.event, c.events.user.FollowPeer, c.onEventClockSetBack},
		{"query", query, peer.query, c.queries.FollowPeer, c.onQueryClockSetBack},
	} {
		if joining && clock.peer < clock.own && clock.own-clock.peer > lamport.AheadMax {
			continue
		}
		switch clock.follow(clock.peer) {
		case lamport.Agreed:
			continue
		case lamport.Ahead:
			rejected = true
			continue
		case lamport.Behind:
			behind = true
			continue
		case lamport.SetBack:
			clock.onSetBack(now)
		}
		c.counters.ClocksMoved++
		c.changed = true
		c.notice(Notice{
			Kind: NoticeClock,
			Err:  fmt.Errorf("%s clock was far from the cluster's, set to %d", clock.name, clock.peer),
		})
	}
	if rejected {
		c.counters.LTimeRefused++
		c.notice(Notice{Kind: NoticeDropped, Err: fmt.Errorf("membership: push/pull: %w", eventbus.ErrLTime)})
	}
	if behind { // the next peer may show that the local clock is wrong
		c.node.ExpeditePushPulls(1)
	}
}

// onMemberClockSetBack removes the Lamport times that are now in the future, and announces the
// local member with a time that other members accept.
func (c *Cluster) onMemberClockSetBack(now time.Time) {
	c.record(snapshot.Record{Kind: snapshot.RecordClock, SetBack: true})
	c.recorded.clock, c.repair.intent = 0, 0
	c.table.forgetLTimes()
	if c.state == StateAlive {
		c.table.announce(c.at(now))
	}
	c.recordClock()
}

func (c *Cluster) onEventClockSetBack(time.Time) {
	c.record(snapshot.Record{Kind: snapshot.RecordEventClock, SetBack: true})
	c.recorded.event, c.recorded.eventsBefore = 0, 0
	c.events.reorder.SetBack(c.events.user.Time())
	c.events.userCoalescer.SetBack(c.events.user.Time())
	c.fetches.settled, c.fetches.due = 0, 0
}

func (c *Cluster) onQueryClockSetBack(time.Time) {
	c.record(snapshot.Record{Kind: snapshot.RecordQueryClock, SetBack: true})
	c.recorded.query = 0
}

// forgetLTimes removes all Lamport times that are not before the clock.
func (t *table) forgetLTimes() {
	for r := range t.each {
		if t.ltime(r) >= t.clock.Time() {
			t.setLTime(r, 0, false)
			t.setLeaveLTime(r, 0)
		}
	}
	maps.DeleteFunc(t.intents.byName, func(_ string, i intent) bool { return i.ltime >= t.clock.Time() })
}
