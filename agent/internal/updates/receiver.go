package updates

import (
	"maps"
	"time"
)

// Receiver passes on the updates of other members, each once and in the order of its sender. The
// zero value is ready to use.
type Receiver struct {
	streams map[string]*stream // by sender
}

// stream is the state of the transfer from one member.
type stream struct {
	session, former uint64 // of its current and its previous run
	next            uint64 // number of the first update that was not delivered
	busy            bool   // a batch was rejected since the last ack
}

// Deliver takes new updates, whose bytes are parts of a packet. missed reports that earlier ones
// will never arrive; there may then be no payloads. It returns false if it has no room: both are
// then passed again later.
type Deliver func(missed bool, payloads [][]byte) bool

// Receive processes a datagram of KindBatch from the named member, and returns the ack for it, if
// any. uptime is the time since the local member has started. deliver is nil if there is no
// application.
func (r *Receiver) Receive(uptime time.Duration, from string, packet []byte, deliver Deliver) ([]byte, error) {
	b, updates, err := decodeBatch(packet)
	if err != nil {
		return nil, err
	}
	reply := ack{session: b.session, sentAt: b.sentAt, status: statusAbsent}
	if deliver != nil {
		reply.status = statusNew
		if s := r.stream(uptime, from, &b); s != nil {
			s.receive(&b, updates, deliver)
			reply.next, reply.status = s.next, statusReady
			if s.busy {
				reply.status, s.busy = statusBusy, !b.last
			}
		}
	}
	if !b.last {
		return nil, nil
	}
	return reply.append(nil), nil
}

// stream returns the stream to which b belongs, or nil if there is none. Only a greeting starts
// one, unless it is a late packet of the sender's previous run.
func (r *Receiver) stream(uptime time.Duration, from string, b *batch) *stream {
	s := r.streams[from]
	switch {
	case s != nil && b.session == s.session:
		return s
	case b.from != b.to, s != nil && b.session == s.former:
		return nil
	}
	next := &stream{session: b.session, next: b.floor}
	if b.floor > 0 && b.lostAge <= uptime {
		next.next-- // the local member was running when that update was sent, and has missed it
	}
	if s != nil {
		next.former = s.session
	}
	if r.streams == nil {
		r.streams = make(map[string]*stream)
	}
	r.streams[from] = next
	return next
}

// receive ignores a batch that follows a lost one.
func (s *stream) receive(b *batch, updates []update, deliver Deliver) {
	missed := b.floor > s.next
	if b.from > max(s.next, b.floor) || b.to <= s.next {
		return
	}
	var payloads [][]byte
	for _, u := range updates {
		if u.number >= s.next {
			payloads = append(payloads, u.payload)
		}
	}
	s.busy = (missed || len(payloads) > 0) && !deliver(missed, payloads)
	if !s.busy {
		s.next = b.to
	}
}

// Prune forgets the senders that are no longer known, if there are more senders than members.
func (r *Receiver) Prune(members int, known func(name string) bool) {
	if len(r.streams) > members {
		maps.DeleteFunc(r.streams, func(name string, _ *stream) bool { return !known(name) })
	}
}
