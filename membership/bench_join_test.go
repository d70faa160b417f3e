package membership

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/swim"
)

func benchAddr(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}), 7946)
}

// benchInfo returns a member with six tags, like a host of a cloud.
func benchInfo(i int) *swim.Info {
	tags := map[string]string{
		"role": "web", "zone": fmt.Sprint("eu-west-1", i%3), "size": "large",
		"port_http": "8080", "version_http": "v1.24.3", "id": fmt.Sprintf("i-%017x", i),
	}
	return &swim.Info{
		Name: fmt.Sprintf("ip-10-1-%d-%d", i>>8, i&255), Addr: benchAddr(i),
		Meta: wire.AppendTags(nil, 5, tags), Versions: swim.Versions{1, 5, 2, 2, 5, 5},
	}
}

func newBenchCluster(tb testing.TB, i int) *Cluster {
	cfg := DefaultLAN()
	cfg.Swim.Name = benchInfo(i).Name
	cfg.Swim.Advertise = benchAddr(i)
	cfg.SnapshotEnabled = true
	c, err := New(cfg, start, rand.New(rand.NewPCG(1, 2)))
	testutil.Require(tb, err)
	takeState(c)
	return c
}

// takeState discards the effects of c, and returns the last one with a push/pull.
func takeState(c *Cluster) (last swim.Effect) {
	for e := c.NextEffect(); e != nil; e = c.NextEffect() {
		if e.Kind == EffectSwim && e.Wire.State != nil {
			last = *e.Wire
		}
	}
	return last
}

// startJoin returns the request with which c joins the address.
func startJoin(tb testing.TB, c *Cluster, now time.Time, to netip.AddrPort) swim.Effect {
	testutil.Require(tb, c.Join(now, 1, []JoinTarget{{Addr: to}}, false))
	return takeState(c)
}

// newBenchSeed returns a member with the given numbers of alive and departed peers. Half of the
// departed ones have failed.
func newBenchSeed(b *testing.B, alive, departed int) *Cluster {
	seed := newBenchCluster(b, 1)
	state := startJoin(b, newBenchCluster(b, 2), start, benchAddr(1)).State
	for i := range alive - 1 {
		state.Members = append(state.Members, swim.MemberState{Info: benchInfo(10 + i), Incarnation: 1})
	}
	testutil.Require(b, seed.HandleState(start, swim.Accepted(1), state))
	for i := range departed {
		info := benchInfo(10 + alive + i)
		testutil.Require(b, seed.table.OnJoin(0, info))
		_, err := seed.table.OnJoinIntent(0, uint64(i+1), info.Name)
		testutil.Require(b, err)
		seed.table.OnDeparture(0, info.Name, i%2 == 0, nil)
	}
	seed.endInput(start)
	takeState(seed)
	return seed
}

// BenchmarkJoin measures each side of the push/pull with which a new member joins, including the
// encoding and the first view.
func BenchmarkJoin(b *testing.B) {
	for _, size := range []struct{ alive, departed int }{{100, 0}, {1000, 0}, {100, 5000}} {
		seed := newBenchSeed(b, size.alive, size.departed)
		now := start
		request := swim.AppendState(nil, startJoin(b, newBenchCluster(b, 3), now, benchAddr(1)).State)
		exchange := uint64(1)
		reply := func() []byte {
			exchange++
			mergeEncoded(b, seed, now, swim.Accepted(exchange), request)
			return swim.AppendState(nil, takeState(seed).State)
		}
		name := fmt.Sprintf("alive=%d/departed=%d", size.alive, size.departed)
		b.Run(name+"/seed", func(b *testing.B) {
			for b.Loop() {
				reply()
			}
			b.ReportMetric(float64(len(request)+len(reply())), "B/join")
		})
		b.Run(name+"/new", func(b *testing.B) {
			encoded := reply()
			for b.Loop() {
				c := newBenchCluster(b, 3)
				mergeEncoded(b, c, now, startJoin(b, c, now, benchAddr(1)).Exchange, encoded)
				takeState(c)
				if known := len(c.View().Known()); known < size.alive+size.departed {
					b.Fatalf("the new member knows only %d members", known)
				}
			}
		})
	}
}

func mergeEncoded(tb testing.TB, c *Cluster, now time.Time, x swim.Exchange, encoded []byte) {
	state, err := swim.DecodeState(encoded)
	testutil.Require(tb, err)
	testutil.Require(tb, c.HandleState(now, x, state))
}
