// Package timer keeps the deadlines of a node, and says which one is next.
//
// Its state is the armed timers. It reads no clock, and does not know what happens when one fires.
// Times are nanoseconds since the start of the node.
package timer

import (
	"container/heap"
	"math"
)

const (
	// Never is the deadline of a timer that is not armed.
	Never = math.MaxInt64
	// LongAgo is before all times of a node. It marks things that have never happened.
	LongAgo = math.MinInt64 / 2
)

// Kind is the purpose of a deadline.
type Kind uint8

// Kinds, in the order in which they fire if they are due at the same time. Those before Proxied
// exist once, the others once for each key.
const (
	None      Kind = iota
	ProbeLate      // the direct ping of the open probe was not acked in time
	ProbeEnd       // the window of the open probe has ended
	Probe          // start the next probe
	Gossip
	PushPull
	Reap
	Proxied   // a proxied ping was not acked in time
	Ping      // an own ping was not acked in time
	Suspicion // a suspect did not refute in time
)

var names = [...]string{
	None: "none", ProbeLate: "probe late", ProbeEnd: "probe end", Probe: "probe",
	Gossip: "gossip", PushPull: "push/pull", Reap: "reap",
	Proxied: "proxied ping", Ping: "ping", Suspicion: "suspicion",
}

// String returns the name of k.
func (k Kind) String() string {
	if int(k) < len(names) {
		return names[k]
	}
	return "unknown"
}

// singles is the number of slots for the timers that exist once.
const singles = Proxied

// Handle identifies an armed keyed timer. 0 is invalid.
//
// Start reuses a handle once its timer was stopped or has fired. Using it after that would change
// another timer.
type Handle uint32

// keyedTimer is a timer for one member index or sequence number, the key.
type keyedTimer struct {
	at        int64
	seq       uint64 // order in which timers were armed
	key       uint32
	kind      Kind
	heapIndex int32
}

// Set contains all deadlines of a node: a slot for each timer that exists once, and an indexed heap
// for keyed timers. The earliest fires first. Equal deadlines are ordered by kind, then by the
// order in which they were armed.
//
// Invariants, checked by the model test: heap[keyed[h].heapIndex] == h for each armed h; the heap
// contains only armed timers; slot 0 contains the first deadline of the heap, so that Due only
// reads slots.
type Set struct {
	single [singles]int64
	heap   []Handle
	keyed  []keyedTimer // by Handle; 0 is unused
	free   []Handle
	seq    uint64
}

// NewSet returns a set in which no timer is armed.
func NewSet() Set {
	t := Set{keyed: make([]keyedTimer, 1)}
	for k := range t.single {
		t.single[k] = Never
	}
	return t
}

// Arm sets the single timer k, which may already be armed.
func (t *Set) Arm(k Kind, at int64) { t.single[k] = at }

// Disarm stops the single timer k.
func (t *Set) Disarm(k Kind) { t.single[k] = Never }

// Armed reports whether the single timer k is armed.
func (t *Set) Armed(k Kind) bool { return t.single[k] != Never }

// At returns the deadline of the single timer k, or Never.
func (t *Set) At(k Kind) int64 { return t.single[k] }

// Start arms a keyed timer.
func (t *Set) Start(k Kind, key uint32, at int64) Handle {
	var h Handle
	if n := len(t.free); n > 0 {
		h = t.free[n-1]
		t.free = t.free[:n-1]
	} else {
		t.keyed = append(t.keyed, keyedTimer{})
		h = Handle(len(t.keyed) - 1)
	}
	t.seq++
	t.keyed[h] = keyedTimer{at: at, seq: t.seq, key: key, kind: k, heapIndex: int32(len(t.heap))}
	heap.Push((*keyedHeap)(t), h)
	t.noteFirst()
	return h
}

// Move changes the deadline of an armed keyed timer.
func (t *Set) Move(h Handle, at int64) {
	a := &t.keyed[h]
	t.seq++
	a.at, a.seq = at, t.seq
	heap.Fix((*keyedHeap)(t), int(a.heapIndex))
	t.noteFirst()
}

// Stop removes an armed keyed timer.
func (t *Set) Stop(h Handle) {
	heap.Remove((*keyedHeap)(t), int(t.keyed[h].heapIndex))
	t.free = append(t.free, h)
	t.noteFirst()
}

// Deadline returns the deadline of an armed keyed timer.
func (t *Set) Deadline(h Handle) int64 { return t.keyed[h].at }

// Keyed returns the number of armed keyed timers.
func (t *Set) Keyed() int { return len(t.heap) }

// noteFirst copies the first deadline of the heap to slot 0.
func (t *Set) noteFirst() {
	t.single[0] = Never
	if len(t.heap) > 0 {
		t.single[0] = t.keyed[t.heap[0]].at
	}
}

// Due returns the earliest deadline, or Never.
func (t *Set) Due() int64 {
	// This names each slot, so a new Kind before Proxied needs another term here.
	s := &t.single
	return min(s[0], s[1], s[2], s[3], s[4], s[5], s[6])
}

// Next returns the earliest deadline, or Never, and its kind.
func (t *Set) Next() (at int64, k Kind) {
	at = Never
	for i := None + 1; i < singles; i++ {
		if t.single[i] < at {
			at, k = t.single[i], i
		}
	}
	if t.single[0] < at {
		return t.single[0], t.keyed[t.heap[0]].kind
	}
	return at, k
}

// Pop stops the earliest timer, and returns its kind and, for a keyed one, its key.
func (t *Set) Pop() (k Kind, key uint32) {
	_, k = t.Next()
	if k < singles {
		t.Disarm(k)
		return k, 0
	}
	key = t.keyed[t.heap[0]].key
	t.Stop(t.heap[0])
	return k, key
}

// keyedHeap implements heap.Interface for the keyed timers of a Set.
type keyedHeap Set

func (t *keyedHeap) Len() int { return len(t.heap) }

func (t *keyedHeap) Less(i, j int) bool {
	a, b := &t.keyed[t.heap[i]], &t.keyed[t.heap[j]]
	switch {
	case a.at != b.at:
		return a.at < b.at
	case a.kind != b.kind:
		return a.kind < b.kind
	}
	return a.seq < b.seq
}

func (t *keyedHeap) Swap(i, j int) {
	t.heap[i], t.heap[j] = t.heap[j], t.heap[i]
	t.keyed[t.heap[i]].heapIndex, t.keyed[t.heap[j]].heapIndex = int32(i), int32(j)
}

func (t *keyedHeap) Push(h any) { t.heap = append(t.heap, h.(Handle)) }

// Pop returns nothing, because Stop already has the handle.
func (t *keyedHeap) Pop() any {
	t.heap = t.heap[:len(t.heap)-1]
	return nil
}
