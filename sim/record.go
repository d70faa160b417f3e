package sim

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"net/netip"
	"slices"

	"serf/membership"
	"serf/swim"
)

// record hashes all effects of the members.
type record struct {
	hash    mixer
	buf     []byte
	digests *digests // caches hashes of member lists if hosts share them; otherwise nil
}

// sum returns the hash as text.
func (r *record) sum() string { return fmt.Sprintf("%016x%016x", r.hash.a, r.hash.b) }

func (r *record) str(s string) {
	r.buf = append(r.buf[:0], s...)
	r.hash.write(r.buf)
}

// effect hashes e before the driver applies it.
func (r *record) effect(at int64, host int, e *membership.Effect) {
	h := &r.hash
	h.pair(uint64(at), uint64(host)<<8|uint64(e.Kind))
	switch e.Kind {
	case membership.EffectSwim:
		r.wire(e.Wire)
	case membership.EffectEvent:
		h.pair(uint64(e.Event.Type), e.Event.LTime)
		r.str(e.Event.Name)
		h.write(e.Event.Payload)
		for _, m := range e.Event.Members {
			r.str(m.Name)
			h.pair(uint64(m.Status), 0)
		}
	case membership.EffectNotice:
		h.pair(uint64(e.Notice.Kind)<<16|uint64(e.Notice.Swim.Kind)<<8|uint64(e.Notice.Type), 0)
	case membership.EffectDone:
		h.pair(uint64(e.Done.Token), 0)
	case membership.EffectAnswer:
		r.str(e.Answer.From)
		h.write(e.Answer.Payload)
	case membership.EffectKeys:
		for _, key := range e.Keys.Keys {
			h.write(key)
		}
	case membership.EffectSnapshot:
		h.pair(uint64(e.Record.Kind), e.Record.LTime)
		r.str(e.Record.Name)
	}
}

func (r *record) wire(e *swim.Effect) {
	h := &r.hash
	h.pair(uint64(e.Exchange), where(e.To)<<8|uint64(e.Kind))
	h.write(e.Batch.Body)
	if len(e.Body) > 0 {
		h.write(e.Body)
	}
	if e.State != nil {
		r.state(e.State)
	}
}

// where returns a number for the address of a host.
func where(a netip.AddrPort) uint64 {
	if !a.Addr().Is4() {
		return 0
	}
	ip := a.Addr().As4()
	return uint64(binary.BigEndian.Uint32(ip[:]))<<16 | uint64(a.Port())
}

// state hashes the state of a push/pull.
func (r *record) state(s *swim.State) {
	if r.digests == nil {
		r.buf = swim.AppendState(r.buf[:0], s)
		r.hash.write(r.buf)
		return
	}
	r.buf = swim.AppendStateHead(r.buf[:0], s)
	r.hash.write(r.buf)
	members, user := r.digests.of(s.Members), r.digests.ofUser(s.User)
	r.hash.pair(members.sum.a, members.sum.b)
	r.hash.pair(user.a, user.b)
}

// mixer is a 128-bit hash that is the same on every machine. It is fast, but not cryptographic.
type mixer struct{ a, b uint64 }

const (
	mixA = 0x9e3779b97f4a7c15
	mixB = 0xd6e8feb86659fd93
)

// Mix derives a random seed from a seed and other numbers. Other arguments give another seed.
func Mix(seed uint64, parts ...int) uint64 {
	m := mixer{a: seed}
	for _, p := range parts {
		m.word(uint64(p))
	}
	return m.a
}

// write hashes the length of b and b.
func (m *mixer) write(b []byte) {
	h := *m // a local copy stays in registers
	h.pair(uint64(len(b)), 0)
	for ; len(b) > 16; b = b[16:] {
		h.pair(binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:]))
	}
	h.pair(words(b))
	*m = h
}

// words returns up to 16 bytes as two little-endian numbers, padded with zeros.
func words(b []byte) (x, y uint64) {
	if n := len(b); n > 8 {
		return binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[n-8:]) >> (8 * (16 - n))
	}
	for _, v := range slices.Backward(b) {
		x = x<<8 | uint64(v)
	}
	return x, 0
}

// pair hashes two words.
func (m *mixer) pair(x, y uint64) {
	high, low := bits.Mul64(m.a^x^mixA, m.b^y^mixB)
	m.a, m.b = m.b^high, m.a+low
}

// word hashes one word, for Mix.
func (m *mixer) word(w uint64) {
	high, low := bits.Mul64(m.a^w^mixA, mixB|1)
	m.a = high ^ low ^ m.b
	m.b = bits.RotateLeft64(m.b^w, 29)*mixA + mixB
}
