package sim

import (
	"fmt"
	"time"

	"serf/eventbus"
	"serf/eventbus/lamport"
	"serf/membership"
	"serf/membership/snapshot"
	"serf/swim"
	"serf/swim/msgpack"
)

// Forge sends host i a query, a user event and a join intent with the highest Lamport times that it
// accepts.
func (w *World) Forge(i int) error {
	h := &w.hosts[i]
	return h.command(func(c *membership.Cluster, now time.Time) error {
		member, event, query := c.LamportTimes()
		name := fmt.Sprintf("forged-%d", w.Now())
		w.see(Sight{Kind: SawForge, Host: i, Life: h.lives, Event: &eventbus.Event{Type: eventbus.User, Name: name}})
		user := []byte{byte(swim.TypeUser)}
		join := msgpack.AppendMap(append(user[:1:1], 1), 2)
		join = msgpack.AppendUint(msgpack.AppendRawString(join, "LTime"), member+lamport.AheadMax)
		join = msgpack.AppendRawString(msgpack.AppendRawString(join, "Node"), name)
		for _, message := range [][]byte{
			eventbus.AppendQuery(user[:1:1], &eventbus.QueryMessage{LTime: query + lamport.AheadMax, Name: []byte(name)}),
			eventbus.AppendUser(user[:1:1], &eventbus.UserMessage{LTime: event + lamport.AheadMax, Name: []byte(name)}),
			join,
		} {
			if err := c.HandlePacket(now, h.addr(), message); err != nil {
				return err
			}
		}
		return nil
	})
}

// SetClocksAhead writes Lamport clocks far ahead of any cluster into the snapshot of host i, which
// must be down.
func (w *World) SetClocksAhead(i int) {
	const ahead = lamport.AheadMax << 2
	d := &w.hosts[i].disk
	if d.state == nil {
		return // no snapshot
	}
	for _, kind := range []snapshot.RecordKind{snapshot.RecordClock, snapshot.RecordEventClock, snapshot.RecordQueryClock} {
		d.file = d.state.AppendRecord(d.file, snapshot.Record{Kind: kind, LTime: ahead})
	}
	w.see(Sight{Kind: SawForge, Host: i, Event: &eventbus.Event{}})
}
