package sim

import (
	"net/netip"

	"serf/broadcast"
	"serf/swim"
)

// mail is a packet in transit with Options.Direct. Its memory and its functions are reused.
type mail struct {
	from   netip.AddrPort
	to     *host
	key    []byte // the sender's primary key
	batch  broadcast.Batch
	copies int // in transit or queued at a busy host
	// The steps of a copy: it enters the socket, leaves it, and is handled by the member.
	deliver, pass, read func()
}

// mails is the pool of unused mails.
type mails struct{ free []*mail }

// post returns a function that delivers the packet e. It must be called once for each copy. post
// exchanges the buffer of e.Batch for an unused one.
func (p *mails) post(from, to *host, e *swim.Effect, copies int) (deliver func()) {
	m := p.take()
	m.from, m.to, m.key, m.copies = from.addr(), to, from.primary(), copies
	m.batch, e.Batch = e.Batch, m.batch
	return m.deliver
}

func (p *mails) take() *mail {
	if n := len(p.free); n > 0 {
		m := p.free[n-1]
		p.free = p.free[:n-1]
		return m
	}
	m := new(mail)
	m.deliver = func() {
		buffered := m.to.buffer(m.pass)
		if !buffered {
			p.done(m)
		}
	}
	m.pass = func() {
		switch to := m.to; {
		case !to.up:
			p.done(m)
		case to.prompt():
			m.read()
		default:
			accepted := to.arrive(m.read)
			if !accepted {
				p.done(m)
			}
		}
	}
	m.read = func() {
		if m.to.opens(m.key) {
			for message := range m.batch.All {
				m.to.receive(m.from, message)
			}
		} else {
			m.to.world.counts.Unreadable++
		}
		p.done(m)
	}
	return m
}

// done returns m to the pool after its last copy. If a copy was queued at a host that went down,
// the garbage collector frees m.
func (p *mails) done(m *mail) {
	m.copies--
	if m.copies == 0 {
		m.key = nil
		p.free = append(p.free, m)
	}
}
