package broadcast

import "fmt"

// check panics if an invariant of q is violated. It does nothing without the build tag invariants.
func (q *Queue) check() {
	if !invariants {
		return
	}
	queued := q.tree.check(q.tree.root, 0, 0)
	switch {
	case queued != q.len:
		panic(fmt.Sprintf("broadcast: tree holds %d messages, len is %d", queued, q.len))
	case q.len > q.cfg.LenMax:
		panic(fmt.Sprintf("broadcast: %d messages above the limit of %d", q.len, q.cfg.LenMax))
	case q.len+len(q.free) != len(q.tree.entries)-1:
		panic(fmt.Sprintf("broadcast: %d queued and %d free of %d slots",
			q.len, len(q.free), len(q.tree.entries)-1))
	}
	if q.unsent.len > q.len || (q.unsent.len > 0) != (q.len > 0 && q.tree.entries[q.tree.first()].transmits == 0) {
		panic(fmt.Sprintf("broadcast: %d of %d messages are counted as unsent", q.unsent.len, q.len))
	}
	for name, x := range q.names { //order-free: only checks
		if q.tree.entries[x].name != name {
			panic(fmt.Sprintf("broadcast: name %q refers to a message named %q", name, q.tree.entries[x].name))
		}
	}
}

// check panics if an invariant of the subtree at is violated, and returns the number of its
// entries. They must be after low and before high, unless these are 0.
func (t *tree) check(at, low, high slot) int {
	if at == 0 {
		return 0
	}
	e := &t.entries[at]
	switch {
	case low != 0 && !t.before(low, at), high != 0 && !t.before(at, high):
		panic(fmt.Sprintf("broadcast: message %d is out of order", e.id))
	case e.left != 0 && t.entries[e.left].priority > e.priority,
		e.right != 0 && t.entries[e.right].priority > e.priority:
		panic(fmt.Sprintf("broadcast: message %d has a child with a higher priority", e.id))
	}
	return t.check(e.left, low, at) + 1 + t.check(e.right, at, high)
}
