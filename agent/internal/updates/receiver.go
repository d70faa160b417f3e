package updates

import "maps"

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

// Receive processes a datagram of KindBatch from the named member, and returns the ack for it, if
// any. It passes new updates to deliver, which returns false if it has no room for them: they are
// then sent again. Their bytes are parts of packet. deliver is nil if there is no application.
func (r *Receiver) Receive(from string, packet []byte, deliver func(payloads [][]byte) bool) ([]byte, error) {
	b, updates, err := decodeBatch(packet)
	if err != nil {
		return nil, err
	}
	reply := ack{session: b.session, sentAt: b.sentAt, status: statusAbsent}
	if deliver != nil {
		reply.status = statusNew
		if s := r.stream(from, &b); s != nil {
			s.receive(&b, updates, deliver)
			if reply.next, reply.status = s.next, statusReady; s.busy {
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
func (r *Receiver) stream(from string, b *batch) *stream {
	s := r.streams[from]
	switch {
	case s != nil && b.session == s.session:
		return s
	case b.from != b.to, s != nil && b.session == s.former:
		return nil
	}
	next := &stream{session: b.session}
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
func (s *stream) receive(b *batch, updates []update, deliver func([][]byte) bool) {
	s.next = max(s.next, b.floor)
	if b.from > s.next || b.to <= s.next {
		return
	}
	var payloads [][]byte
	for _, u := range updates {
		if u.number >= s.next {
			payloads = append(payloads, u.payload)
		}
	}
	if s.busy = len(payloads) > 0 && !deliver(payloads); !s.busy {
		s.next = b.to
	}
}

// Prune forgets the senders that are no longer known, if there are more senders than members.
func (r *Receiver) Prune(members int, known func(name string) bool) {
	if len(r.streams) > members {
		maps.DeleteFunc(r.streams, func(name string, _ *stream) bool { return !known(name) })
	}
}
