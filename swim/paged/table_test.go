package paged

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"serf/sim/testutil"
)

// TestTablesMatchModels changes tables with shared pages, and compares them with their models and
// with each other.
func TestTablesMatchModels(t *testing.T) {
	type owner struct {
		table Table[uint64]
		model map[uint32]uint64
	}
	rapid.Check(t, func(t *rapid.T) {
		owners, pool := []*owner{{model: map[uint32]uint64{}}}, Pool[uint64]{}
		pick := func(t *rapid.T) *owner { return owners[rapid.IntRange(0, len(owners)-1).Draw(t, "owner")] }
		t.Repeat(map[string]func(*rapid.T){
			"edit": func(t *rapid.T) {
				o, i, v := pick(t), rapid.Uint32Range(0, 3*PageLen).Draw(t, "i"), rapid.Uint64Range(0, 9).Draw(t, "v")
				*o.table.Edit(i) = v
				o.model[i] = v
			},
			"unify": func(t *rapid.T) { pick(t).table.Unify(&pool, func(v *uint64) uint64 { return *v % 3 }) },
			"share": func(t *rapid.T) {
				o := pick(t)
				owners = append(owners, &owner{o.table.Share(), maps.Clone(o.model)})
			},
			"changes": func(t *rapid.T) {
				now, then := pick(t), pick(t)
				var want []uint32
				for i := range uint32(4 * PageLen) {
					if now.model[i] != then.model[i] {
						want = append(want, i)
					}
				}
				if got := slices.Collect(now.table.Changes(&then.table)); !slices.Equal(got, want) {
					t.Fatalf("got changes at %v, want %v", got, want)
				}
			},
			"": func(t *rapid.T) {
				for _, o := range owners {
					for i := range uint32(4 * PageLen) {
						got := uint64(0)
						if at := o.table.At(i); at != nil {
							got = *at
						}
						if want := o.model[i]; got != want {
							t.Fatalf("value %d is %d, want %d", i, got, want)
						}
					}
				}
			},
		})
	})
}

// TestEqualPagesAreShared writes equal values to two tables in different ways.
func TestEqualPagesAreShared(t *testing.T) {
	var a, b Table[int]
	var pool Pool[int]
	hash := func(v *int) uint64 { return uint64(*v) }
	for i := range uint32(3 * PageLen) {
		*a.Edit(i) = int(i)
		*b.Edit(3*PageLen - 1 - i) = int(3*PageLen - 1 - i)
	}
	*b.Edit(PageLen) = -1
	a.Unify(&pool, hash)
	b.Unify(&pool, hash)
	for at, want := range []bool{true, false, true} {
		if got := a.pages[at] == b.pages[at]; got != want {
			t.Errorf("page %d is one: %v, want %v", at, got, want)
		}
	}
}

// pageOf returns a page that begins with v, and hashOf its hash.
func pageOf(v uint32) *page[uint32] { return &page[uint32]{v} }

func hashOf(v *uint32) uint64 { return uint64(*v) }

func TestPoolIsBounded(t *testing.T) {
	testutil.Long(t)
	var p Pool[uint32]
	often := p.share(pageOf(1<<31), hashOf)
	for i := range uint32(3 * poolMax) {
		first := p.share(pageOf(i), hashOf)
		if p.share(pageOf(i), hashOf) != first {
			t.Fatalf("two pages %d are kept", i)
		}
		if i%1000 == 0 && p.share(pageOf(1<<31), hashOf) != often {
			t.Fatalf("after %d others a page that is used all the time is forgotten", i)
		}
		if n := len(p.young) + len(p.old); n > 2*poolMax {
			t.Fatalf("%d pages are kept, want %d at most", n, 2*poolMax)
		}
	}
	if gone := pageOf(0); p.share(gone, hashOf) != gone {
		t.Error("a page that was not requested is still stored")
	}
}

func TestPoolDistinguishesPagesWithEqualHash(t *testing.T) {
	var p Pool[uint32]
	a, b, alike := pageOf(1), pageOf(2), func(*uint32) uint64 { return 7 }
	if p.share(a, alike) != a || p.share(b, alike) != b || p.share(a, alike) != a {
		t.Error("another page was returned")
	}
}

func TestLoopOverChangesCanEndEarly(t *testing.T) {
	var now, then Table[int]
	*now.Edit(1), *now.Edit(2) = 1, 1
	var got []uint32
	now.Changes(&then)(func(i uint32) bool { got = append(got, i); return false })
	if !slices.Equal(got, []uint32{1}) {
		t.Errorf("got the changes %v, want only the first", got)
	}
}

func TestPoolFindsAPageOfTheOlderGeneration(t *testing.T) {
	var p Pool[uint32]
	first := p.share(pageOf(1), hashOf)
	p.young, p.old = nil, p.young // as after poolMax other pages
	testutil.Want(t, "page", p.share(pageOf(1), hashOf), first)
}
