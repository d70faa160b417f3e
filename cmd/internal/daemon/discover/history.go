package discover

import (
	"maps"
	"net/netip"
)

const (
	// rememberedMax limits the stored addresses. Above it, the one with the oldest response is
	// removed.
	rememberedMax = 1024
	// forgetAfter is the number of polls without a response after which an address is removed.
	forgetAfter = 32
	// retryAfterMax is the maximum number of polls between two attempts to join an address.
	retryAfterMax = 16
)

// joinHistory decides when an address is joined again. Its time is the number of polls. The zero
// value is ready to use. It is not safe for concurrent use.
type joinHistory struct {
	now     uint64
	entries map[netip.AddrPort]attempt
}

// attempt is the history of one address.
type attempt struct {
	lastAnswer uint64 // poll of the last response
	next       uint64 // poll of the next attempt
	failures   uint   // consecutive failed attempts
}

// tick starts a poll.
func (m *joinHistory) tick() {
	m.now++
	maps.DeleteFunc(m.entries, func(_ netip.AddrPort, t attempt) bool { return m.now-t.lastAnswer > forgetAfter })
}

// shouldTry records a response from addr and reports whether to join it now. It returns true once
// until recordResult is called.
func (m *joinHistory) shouldTry(addr netip.AddrPort) bool {
	t, known := m.entries[addr]
	if !known && len(m.entries) >= rememberedMax {
		m.evict()
	}
	if m.entries == nil {
		m.entries = make(map[netip.AddrPort]attempt)
	}
	due := t.next <= m.now
	t.lastAnswer = m.now
	if due {
		t.next = m.now + 1
	}
	m.entries[addr] = t
	return due
}

// recordResult records the result of an attempt. An address that responds but does not become a
// member is retried at the maximum interval.
func (m *joinHistory) recordResult(addr netip.AddrPort, reached bool) {
	t, known := m.entries[addr]
	if !known {
		return
	}
	wait := uint64(retryAfterMax)
	if reached {
		t.failures = 0
	} else {
		wait = min(uint64(1)<<min(t.failures, 16), retryAfterMax)
		t.failures++
	}
	t.next = m.now + wait
	m.entries[addr] = t
}

// evict removes the address with the oldest response.
func (m *joinHistory) evict() {
	var oldest netip.AddrPort
	for addr, t := range m.entries {
		if old, ok := m.entries[oldest]; !ok || t.lastAnswer < old.lastAnswer {
			oldest = addr
		}
	}
	delete(m.entries, oldest)
}
