// Package paged implements a copy-on-write table.
//
// This package is an internal part of the agent. Its API is not stable. Programs that embed a
// member import package agent.
//
// Start with Table. At reads a value and Edit writes one. Share copies a table without copying its
// values. Unify lets tables with equal contents share memory, with the help of a Pool.
//
// Values are stored in pages. A page that several tables share is copied before it is written, so a
// copy made by Share is also a snapshot. A table uses memory for all numbers up to the largest one
// that was written, so numbers should be small.
package paged

import (
	"iter"
	"math/bits"
	"weak"
)

// PageLen is the number of values that are copied when one of them changes in a shared page.
const PageLen = 32

type page[T any] [PageLen]T

// Table stores values by number. Unwritten values are zero. The zero Table is empty and ready for
// use.
//
// Invariant: a page is only written if its bit in own is set, and then no other table contains it.
type Table[T comparable] struct {
	pages  []*page[T]
	own    []uint64 // a bit for each page
	common bool     // the slice pages is shared with other tables
}

// At returns the value with the given number, or nil if nothing in its page was written. The value
// must not be modified, and is valid until the next Edit.
func (t *Table[T]) At(i uint32) *T {
	at := i / PageLen
	if int(at) >= len(t.pages) || t.pages[at] == nil {
		return nil
	}
	return &t.pages[at][i%PageLen]
}

// Edit returns the value with the given number for writing. The pointer is valid until Share or
// Unify.
func (t *Table[T]) Edit(i uint32) *T {
	at := i / PageLen
	t.grow(int(at) + 1)
	if bit := uint64(1) << (at % 64); t.own[at/64]&bit == 0 {
		t.own[at/64] |= bit
		mine := new(page[T])
		if old := t.pages[at]; old != nil {
			*mine = *old
		}
		t.pages[at] = mine
	}
	return &t.pages[at][i%PageLen]
}

// grow extends the table to n pages, and copies its page list if that is shared.
func (t *Table[T]) grow(n int) {
	if t.common {
		t.pages, t.common = append(make([]*page[T], 0, max(n, len(t.pages))), t.pages...), false
	}
	for len(t.pages) < n {
		t.pages = append(t.pages, nil)
	}
	for len(t.own) < (len(t.pages)+63)/64 {
		t.own = append(t.own, 0)
	}
}

// Share returns a copy of the table. Both use the same pages until one of them changes a page,
// which is then copied.
func (t *Table[T]) Share() Table[T] {
	clear(t.own)
	t.common = true
	return Table[T]{pages: t.pages, common: true}
}

// Changes returns the numbers of the values that differ from those in then, in ascending order.
// Pages that both tables share are skipped.
func (t *Table[T]) Changes(then *Table[T]) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		none := new(page[T])
		for at := range max(len(t.pages), len(then.pages)) {
			now, was := t.page(at, none), then.page(at, none)
			if now == was {
				continue
			}
			for i := range now {
				if now[i] != was[i] && !yield(uint32(at*PageLen+i)) {
					return
				}
			}
		}
	}
}

// page returns a page, or none if nothing in it was written.
func (t *Table[T]) page(at int, none *page[T]) *page[T] {
	if at >= len(t.pages) || t.pages[at] == nil {
		return none
	}
	return t.pages[at]
}

// Unify replaces pages that only this table has by equal ones from pool, and adds the others to
// pool. hash returns the hash of a value.
func (t *Table[T]) Unify(pool *Pool[T], hash func(*T) uint64) {
	for at, own := range t.own {
		for ; own != 0; own &= own - 1 {
			i := 64*at + bits.TrailingZeros64(own)
			t.pages[i] = pool.share(t.pages[i], hash)
		}
		t.own[at] = 0
	}
}

// poolMax is the minimum number of recently used pages that a Pool remembers.
const poolMax = 1 << 19

// Pool finds equal pages, so that many tables can share a single copy. It has only weak references
// to them. A page is forgotten if it was not requested while poolMax others were, or if another
// page has the same hash. Equal pages are then stored twice, without other effects. The zero Pool
// is ready for use.
type Pool[T comparable] struct {
	young, old map[uint64]weak.Pointer[page[T]]
}

// share returns a page that equals v: one that a table already contains, or v itself. The page must
// not be modified any more.
func (p *Pool[T]) share(v *page[T], hash func(*T) uint64) *page[T] {
	h := uint64(0)
	for i := range v {
		h = (h ^ hash(&v[i])) * 0x9e3779b97f4a7c15
		h ^= h >> 32
	}
	kept, known := p.young[h]
	if is := kept.Value(); is != nil && *is == *v {
		return is
	}
	if !known {
		kept = p.old[h]
	}
	if is := kept.Value(); is != nil && *is == *v {
		v = is
	} else {
		kept = weak.Make(v)
	}
	if len(p.young) >= poolMax || p.young == nil {
		p.young, p.old = make(map[uint64]weak.Pointer[page[T]]), p.young
	}
	p.young[h] = kept
	return v
}
