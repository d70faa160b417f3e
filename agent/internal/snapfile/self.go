package snapfile

import (
	"hash/fnv"
	"io"
	"maps"
	"net/netip"
	"os"
	"slices"

	"serf/membership/snapshot"
)

// Self describes the local member, so that a snapshot can be recognized as its own. Its addresses
// must not be IPv4-mapped.
type Self struct {
	Name string
	Addr netip.AddrPort
	// Seeds maps each configured join address to its IP address and port. The value is zero for a
	// host name or a list.
	Seeds map[string]netip.AddrPort
}

// PreviousAddr returns the address that the writer of the snapshot at path has announced last. It is
// invalid if the file does not tell. It changes nothing.
func PreviousAddr(path string, rejoin bool) netip.Addr {
	own, _ := PreviousAddrs(path, rejoin)
	return own
}

// PreviousAddrs is like PreviousAddr, but also returns the addresses of the other members.
func PreviousAddrs(path string, rejoin bool) (own netip.Addr, others []netip.Addr) {
	if info, err := stat(osDisk{}, path); err != nil || info == nil {
		return own, nil // Open reports the error
	}
	f, err := os.Open(path)
	if err != nil {
		return own, nil
	}
	defer f.Close()
	state, _ := snapshot.Replay(f, rejoin)
	r := state.Recovered()
	for _, m := range slices.Concat(r.Alive, r.Failed, r.Gone) {
		if m.Name == r.Node {
			own = m.Addr.Addr()
		} else {
			others = append(others, m.Addr.Addr())
		}
	}
	return own, others
}

// seedsHash returns a hash of the join addresses. It is never 0, also without any.
func (s Self) seedsHash() uint64 {
	h := fnv.New64a()
	for _, seed := range slices.Sorted(maps.Keys(s.Seeds)) {
		_, _ = io.WriteString(h, seed+"\n") // a hash does not fail
	}
	return max(h.Sum64(), 1)
}

// isRenamed reports whether s has written r under another name. The address alone does not show
// that: a clone can get the address of its retired original. It then has other join addresses if it
// is meant for another cluster.
func (s Self) isRenamed(r *snapshot.Recovered) bool {
	if !slices.Contains(r.Alive, snapshot.JoinTarget{Name: r.Node, Addr: s.Addr}) {
		return false
	}
	if r.Seeds != 0 {
		return r.Seeds == s.seedsHash()
	}
	// The file has no join addresses. None must lead out of its cluster.
	members := slices.Concat(r.Alive, r.Failed)
	for _, addr := range s.Seeds {
		if !slices.ContainsFunc(members, func(m snapshot.JoinTarget) bool { return m.Addr == addr }) {
			return false
		}
	}
	return true
}
