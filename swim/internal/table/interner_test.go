package table

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"serf/sim/testutil"
)

func TestInternerMatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := NewInterner(true)
		uses := map[uint32]int{}     // by identity index
		infos := map[uint32]string{} // by identity
		t.Repeat(map[string]func(*rapid.T){
			"intern": func(t *rapid.T) {
				name := rapid.StringMatching("[a-e]").Draw(t, "name")
				port := rapid.Uint16Range(1, 2).Draw(t, "port")
				meta := rapid.SampledFrom([][]byte{nil, {}, {1}}).Draw(t, "meta")
				addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10}), port)
				_, x := d.intern(name, addr, meta, Versions{1, 5, 2})
				value := fmt.Sprintf("%s %d %#v", name, port, meta)
				if uses[x] > 0 && infos[x] != value {
					t.Fatalf("identity %d stands for %s and %s", x, infos[x], value)
				}
				for y, other := range infos {
					if other == value && y != x {
						t.Fatalf("%s has identities %d and %d", value, x, y)
					}
				}
				uses[x]++
				infos[x] = value
			},
			"release": func(t *rapid.T) {
				for x := range uint32(len(d.identities)) {
					if uses[x] == 0 {
						continue
					}
					d.release(x)
					uses[x]--
					if uses[x] == 0 {
						delete(uses, x)
						delete(infos, x)
					}
					return
				}
			},
			"": func(t *rapid.T) { checkInterner(t, d, infos) },
		})
	})
}

func checkInterner(t *rapid.T, d *Interner, infos map[uint32]string) {
	names := map[string]bool{}
	for x, value := range infos {
		i := d.info(x)
		if got := fmt.Sprintf("%s %d %#v", i.Name, i.Addr.Port(), i.Meta); got != value {
			t.Fatalf("identity %d: got %s, want %s", x, got, value)
		}
		member, ok := d.find(i.Name)
		if !ok || d.name(member) != i.Name || d.identities[x].member != member {
			t.Fatalf("%s is member %d, %v", i.Name, member, ok)
		}
		names[i.Name] = true
	}
	if len(d.members) != len(names) {
		t.Fatalf("got %d names, want %d", len(d.members), len(names))
	}
	if len(d.identities) > 32 || len(d.chains) > 8 {
		t.Fatalf("%d identities and %d chains: indices are not used again", len(d.identities), len(d.chains))
	}
}

func TestInternKeepsNoBuffer(t *testing.T) {
	d := NewInterner(true)
	meta := []byte("meta")
	_, x := d.intern("a", info(0).Addr, meta, Versions{1, 5, 2})
	meta[0] = 'X'
	testutil.Want(t, "metadata", string(d.info(x).Meta), "meta")
}

func TestNameIndexMatchesSorting(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var r NameIndex
		var want []uint32
		names := map[uint32]string{}
		name := func(n uint32) string { return names[n] }
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				n := uint32(len(names))
				names[n] = fmt.Sprint(rapid.IntRange(0, 99).Draw(t, "name"), "-", n)
				r.Add(n)
				want = append(want, n)
			},
			"remove": func(t *rapid.T) {
				if len(want) == 0 {
					return
				}
				i := rapid.IntRange(0, len(want)-1).Draw(t, "i")
				r.Remove(want[i], name)
				want = slices.Delete(want, i, i+1)
			},
			"all": func(t *rapid.T) {
				slices.SortFunc(want, func(a, b uint32) int { return cmp.Compare(names[a], names[b]) })
				if got := r.All(name); !slices.Equal(got, want) {
					t.Fatalf("got %v, want %v", got, want)
				}
			},
		})
	})
}

func TestNameIndexIgnoresTheRemovalOfAnAbsentNumber(t *testing.T) {
	var index NameIndex
	name := func(i uint32) string { return info(int(i)).Name }
	index.Add(2)
	index.Remove(1, name)
	testutil.Want(t, "numbers", len(index.All(name)), 1)
}
