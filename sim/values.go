package sim

import (
	"fmt"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/membership/valuetable"
	"serf/swim"
)

// This file does for a host what package agent/shared/values does for an agent.

// saveTime is the time that a disk needs for the shared values. A crash within it loses the change.
const saveTime = int64(50 * time.Millisecond)

// SetValues starts to change shared values on host i, as "serf values" does. An empty text deletes
// a name. If the refresh succeeds, checkers see SawWrite, and SawResult after the confirmation.
// Unlike an agent, a host also writes while its view is doubtful.
func (w *World) SetValues(i int, texts map[string]string) error {
	w.hasValues = true
	h := &w.hosts[i]
	return h.command(func(c *membership.Cluster, now time.Time) error {
		return c.WithValues(now, func(k *membership.ValueKeeper) {
			h.awaitValues(k.Refresh(now), func(e valuetable.Effect) {
				if e.Outcome.IsRefreshed {
					h.valueInput(func(now time.Time, k *membership.ValueKeeper) {
						h.writeValues(now, k, texts)
					})
				}
			})
		})
	})
}

func (h *host) writeValues(now time.Time, k *membership.ValueKeeper, texts map[string]string) {
	id, err := k.Write(now, texts, "")
	if err != nil {
		return // the table is full
	}
	table := &k.Replica().Table
	sight := Sight{Kind: SawWrite, Host: h.index, Life: h.lives, Texts: texts, Values: table}
	h.world.see(sight)
	h.awaitValues(id, func(e valuetable.Effect) {
		sight.Kind, sight.Result = SawResult, &e.Outcome.Result
		h.world.see(sight)
	})
}

// GossipValues changes shared values on host i immediately, and contacts no member. The change
// spreads only by gossip, as that of SetValues does to the members that its writer does not reach.
func (w *World) GossipValues(i int, texts map[string]string) error {
	w.hasValues = true
	h := &w.hosts[i]
	return h.command(func(c *membership.Cluster, now time.Time) error {
		r, err := c.Values().Write(texts, h.name, "", now)
		if err != nil {
			return err
		}
		if err := c.WithValues(now, func(k *membership.ValueKeeper) { k.Set(now, r) }); err != nil {
			return err
		}
		table := &c.Values().Table
		w.see(Sight{Kind: SawWrite, Host: i, Life: h.lives, Texts: texts, Values: table})
		return nil
	})
}

// Value returns the text of a shared value on host i, which must be up.
func (w *World) Value(i int, name string) string {
	return w.hosts[i].cluster.Values().Table.Entries[name].Text
}

// presetValues writes Options.Values to the disks of all hosts.
func (w *World) presetValues() error {
	if len(w.options.Values) == 0 {
		return nil
	}
	table, err := valuetable.Table{}.Write(w.options.Values, "setup", "", time.Unix(0, 0))
	if err != nil {
		return fmt.Errorf("sim: %w", err)
	}
	w.hasValues = true
	for i := range w.hosts {
		w.hosts[i].disk.values = table
	}
	return nil
}

// loadValues passes the values on the disk to a member that has just started.
func (h *host) loadValues() {
	saved := h.disk.values
	if saved.Sum() != 0 {
		h.world.see(Sight{Kind: SawValues, Host: h.index, Life: h.lives, Values: new(saved)})
	}
	now := h.now()
	// A member that has just started has not stopped.
	_ = h.cluster.WithValues(now, func(k *membership.ValueKeeper) {
		k.Enable(now, saved, h.startup().Snapshot)
	})
}

// driveValues applies what the last input has done to the shared values.
func (h *host) driveValues() {
	if !h.up {
		return
	}
	h.noteValues()
	for _, e := range h.cluster.TakeValueEffects() {
		h.applyValueEffect(e)
	}
}

// noteValues reports and saves the shared values if the last input has changed them. Like an agent,
// only a host with a snapshot saves them.
func (h *host) noteValues() {
	r := h.cluster.Values()
	if r.Sum == h.seen.valueSum {
		return
	}
	h.seen.valueSum = r.Sum
	w := h.world
	w.see(Sight{Kind: SawValues, Host: h.index, Life: h.lives, Values: &r.Table})
	if w.ObserveValues != nil {
		w.ObserveValues(h.index)
	}
	if h.startup().Snapshot {
		h.later(w.clock.now+saveTime, func() { h.finishSave(r) })
	}
}

func (h *host) finishSave(r *valuetable.Replica) {
	h.disk.values = r.Table
	h.world.see(Sight{Kind: SawSaved, Host: h.index, Life: h.lives, Values: &r.Table})
	h.valueInput(func(now time.Time, k *membership.ValueKeeper) { k.OnSave(now, r.Version, true) })
}

// valueInput calls f as an input after the current one, unless the member has stopped by then.
func (h *host) valueInput(f func(time.Time, *membership.ValueKeeper)) {
	h.later(h.world.clock.now, func() {
		h.turn(func() {
			h.world.because(Cause{Kind: CauseCommand, From: -1})
			now := h.now()
			_ = h.cluster.WithValues(now, func(k *membership.ValueKeeper) { f(now, k) })
			h.drain()
		})
	})
}

// awaitValues calls f with the EffectDone or the EffectReply for id.
func (h *host) awaitValues(id valuetable.ID, f func(valuetable.Effect)) {
	if h.valueWaits == nil {
		h.valueWaits = make(map[valuetable.ID][]func(valuetable.Effect))
	}
	h.valueWaits[id] = append(h.valueWaits[id], f)
}

// valueStreamBit marks the exchanges that a host dials for a valuetable.Effect. The member numbers
// its own from the bottom. The lowest bit marks accepted streams, so the ID is above it.
const valueStreamBit swim.Exchange = 1 << 62

func isValueStream(x swim.Exchange) bool { return x&valueStreamBit != 0 }

func (h *host) applyValueEffect(e valuetable.Effect) {
	x, timeout := valueStreamBit|swim.Exchange(e.ID<<1), h.world.Config().Swim.StreamTimeout
	dial := func(body []byte, timeout time.Duration) {
		h.postForValues(&swim.Effect{
			Kind: swim.EffectDial, Exchange: x, To: e.To.Addr, Body: body, WantReply: true,
			Deadline: h.now().Add(timeout),
		})
	}
	switch e.Kind {
	case valuetable.EffectRequest:
		q := h.cluster.RunQuery()
		q.Name, q.Payload = []byte(valuetable.QueryName), valuetable.Encode(e.Message)
		dial(swim.AppendUserStream(nil, eventbus.AppendQuery(nil, &q)), timeout)
	case valuetable.EffectPing:
		dial(swim.AppendPing(nil, &swim.Ping{Node: []byte(e.To.Name)}), timeout/2)
	case valuetable.EffectCancel:
		h.postForValues(&swim.Effect{Kind: swim.EffectClose, Exchange: x})
	case valuetable.EffectReply, valuetable.EffectDone:
		for _, f := range h.valueWaits[e.ID] {
			f(e)
		}
		delete(h.valueWaits, e.ID)
	}
}

// postForValues handles e like an effect of the member.
func (h *host) postForValues(e *swim.Effect) {
	h.observe(&membership.Effect{Kind: membership.EffectSwim, Wire: e})
	h.post(e)
}

// endValueStream passes the result of a stream of applyValueEffect to the member.
func (h *host) endValueStream(now time.Time, x swim.Exchange, body []byte, err error) {
	var ack swim.Ack
	if err == nil {
		ack, err = swim.DecodeAck(body)
	}
	var reply *valuetable.Message
	if m, invalid := valuetable.DecodeMessage(ack.Payload); invalid == nil {
		reply = &m
	}
	id := valuetable.ID((x &^ valueStreamBit) >> 1)
	// A member that has stopped waits for nothing.
	_ = h.cluster.WithValues(now, func(k *membership.ValueKeeper) {
		k.OnResult(now, id, reply, err)
	})
}

// serveValues passes the message of an accepted stream to the member if it is a request for values,
// and reports whether it is one.
func (h *host) serveValues(x swim.Exchange, message []byte) bool {
	q, isRequest := decodeValueRequest(message)
	if !isRequest {
		return false
	}
	reply := func(payload []byte) {
		body := swim.AppendAck(nil, &swim.Ack{Payload: payload})
		h.postForValues(&swim.Effect{Kind: swim.EffectReply, Exchange: x, Body: body})
	}
	var id valuetable.ID
	isAccepted, now := false, h.now()
	_ = h.cluster.WithValues(now, func(k *membership.ValueKeeper) {
		id, isAccepted = k.OnRequest(now, &q)
	})
	if !isAccepted { // the member has stopped, or has another name
		reply(nil)
		return true
	}
	h.awaitValues(id, func(e valuetable.Effect) { reply(valuetable.Encode(e.Message)) })
	return true
}

func decodeValueRequest(message []byte) (_ valuetable.Message, ok bool) {
	payload, err := swim.DecodeUserStream(message)
	if err != nil || len(payload) == 0 || eventbus.MessageType(payload[0]) != eventbus.TypeQuery {
		return valuetable.Message{}, false
	}
	query, err := eventbus.DecodeQuery(payload)
	if err != nil || string(query.Name) != valuetable.QueryName {
		return valuetable.Message{}, false
	}
	q, err := valuetable.DecodeMessage(query.Payload)
	if err != nil {
		panic(fmt.Sprintf("sim: decode own request: %v", err))
	}
	return q, true
}
