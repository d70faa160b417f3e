package sim

import (
	"errors"
	"fmt"
	"net/netip"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/internal/checker"
	"serf/swim"
	"serf/transport/envelope"
)

// drain applies the member's effects and schedules its next deadline. It must be called after each
// input.
func (h *host) drain() {
	for e := h.cluster.NextEffect(); e != nil; e = h.cluster.NextEffect() {
		h.observe(e)
		switch e.Kind {
		case membership.EffectSwim:
			h.post(e.Wire)
		case membership.EffectEvent:
			h.tally(*e.Event)
		case membership.EffectAnswer:
			h.answers[answer{e.Answer.From, e.Answer.Ack}]++
		case membership.EffectNotice:
			h.blame(e.Notice)
			if t := h.world.watch.tracer; t != nil {
				t.notice(h.index, e.Notice)
			}
		case membership.EffectKeys:
			h.useKeys(e.Keys.Keys)
			h.disk.keys = e.Keys.Keys
			h.cluster.KeysStored(h.now(), e.Keys.Generation, nil)
		case membership.EffectSnapshot:
			h.disk.append(h.world.clock.now, h.now(), *e.Record)
		case membership.EffectDone:
			h.complete(e.Done)
		case membership.EffectNameLost:
			h.world.see(Sight{Kind: SawConflictLost, Host: h.index, Life: h.lives})
		}
	}
	// look follows the effects, because pack needs the clocks from before the input, and the tracer
	// needs the notices. It precedes endInput, which makes the tracer forget their findings.
	h.look()
	if h.world.hasValues {
		h.driveValues()
	}
	if t := h.world.watch.tracer; t != nil {
		t.endInput()
	}
	h.wakeAt(h.due())
}

// observe passes an effect to the hash of the run and to World.Observe.
func (h *host) observe(e *membership.Effect) {
	h.world.record.effect(h.world.clock.now, h.index, e)
	if h.world.Observe != nil {
		h.world.Observe(h.index, e)
	}
}

// tally counts an event that the host's application receives, and responds to queries.
func (h *host) tally(e eventbus.Event) {
	sight := Sight{Kind: SawEvent, Host: h.index, Life: h.lives, Event: &e}
	if e.Name == checker.EqualName {
		sight.Stamp = h.cluster.EventStamp(&e)
	}
	h.world.see(sight)
	switch e.Type {
	case eventbus.User:
		h.heard[e.Name]++
	case eventbus.Query:
		if h.world.Respond == nil {
			return
		}
		if payload := h.world.Respond(h.index, e.Name); payload != nil {
			h.respond(e.QueryID(), payload)
		}
	}
}

// blame counts notices that report a running member as failed.
func (h *host) blame(n *membership.Notice) {
	if n.Kind == membership.NoticeMember && n.Type == eventbus.MemberFailed && h.world.hosts[h.world.byName[n.Member.Name]].up {
		h.world.counts.Accused++
	}
}

// respond sends a response to a query, after the current input like a real application.
func (h *host) respond(id eventbus.QueryID, payload []byte) {
	h.later(h.world.clock.now, func() {
		h.turn(func() {
			h.world.because(Cause{Kind: CauseCommand, From: -1})
			_ = h.cluster.Respond(h.now(), id, payload) // fails after the deadline
			h.drain()
		})
	})
}

// complete calls the callback of a command with its result.
func (h *host) complete(d *membership.Done) {
	if done := h.pending[d.Token]; done != nil {
		delete(h.pending, d.Token)
		kept := *d // d is valid only until the next input
		done(&kept)
	}
}

func (h *host) wire(e *swim.Effect) {
	switch e.Kind {
	case swim.EffectPacket:
		h.sendPacket(e)
	case swim.EffectDial:
		h.dial(e)
	case swim.EffectReply:
		h.answer(e)
	case swim.EffectClose:
		h.close(e.Exchange)
	default:
		panic(fmt.Sprintf("sim: effect %d cannot be handled by a driver", e.Kind))
	}
}

// sendPacket sends a copy of the packet through the network. The bytes of e are valid only during
// the call.
func (h *host) sendPacket(e *swim.Effect) {
	w := h.world
	i := w.hostAt(e.To)
	if i < 0 {
		return // no host has this address
	}
	// The fate is drawn even for a packet that is then too large, so that later packets keep their
	// random numbers. Each step below can change f, so f is counted last.
	to, f := &w.hosts[i], w.Network.draw(&w.dice, h.index, i)
	f.lost = f.lost && to != h // a packet to the local address does not leave the host
	size := len(e.Batch.Body) + 2*e.Batch.Len() + 2
	if limit := w.Network.PacketBytesMax; limit > 0 && size > limit {
		f.lost = true
		w.counts.TooLarge++
	}
	h.meterPacket(w.meter.packet(&e.Batch, e.Checksum, size), &f)
	w.throttlePacket(h.index, i, size, &f)
	w.counts.packet(&f, size)
	if f.lost {
		return
	}
	var deliver func()
	if w.options.Direct {
		copies := 1
		if f.twice {
			copies = 2
		}
		deliver = w.mails.post(h, to, e, copies)
	} else {
		deliver = h.packet(e, to)
	}
	w.clock.add(event{at: w.clock.now + int64(f.delay), run: deliver})
	if f.twice {
		w.clock.add(event{at: w.clock.now + int64(f.again), run: deliver})
	}
}

// packet encrypts the packet e and returns a function that delivers it.
func (h *host) packet(e *swim.Effect, to *host) func() {
	from := h.addr()
	packet, err := h.sealer.SealPacket(nil, h.ring, e.Batch.Body, e.Batch.Sizes, e.Checksum)
	if err != nil {
		panic(fmt.Sprintf("sim: seal: %v", err)) // the packet is too large
	}
	read := func() { to.receiveBytes(from, packet) }
	return func() { to.buffer(func() { to.arriving(read) }) }
}

// arriving handles a packet, unless the host is down.
func (h *host) arriving(do func()) {
	if h.up {
		h.arrive(do)
	}
}

func (h *host) receiveBytes(from netip.AddrPort, packet []byte) {
	messages, err := h.opener.OpenPacket(h.ring, packet)
	switch {
	case errors.Is(err, envelope.ErrNoKey):
		h.world.counts.Unreadable++
		return
	case errors.Is(err, envelope.ErrReplay):
		h.world.counts.Repeated++
		return
	case err != nil:
		panic(fmt.Sprintf("sim: open: %v", err)) // all packets come from our own sealer
	}
	for m, ok := messages.Next(); ok; m, ok = messages.Next() {
		h.receive(from, m)
	}
}

// receive passes one message to the member, unless an earlier message of the packet took the host
// down.
func (h *host) receive(from netip.AddrPort, message []byte) {
	if h.up {
		if h.world.watched() {
			h.world.because(messageCause(h.world.hostAt(from), message))
			if t := h.world.watch.tracer; t != nil {
				t.message(h.index, message)
			}
		}
		// The member counts rejected messages.
		_ = h.cluster.HandlePacketAfter(h.now(), from, message, h.inbox.waited)
		h.drain()
	}
}
