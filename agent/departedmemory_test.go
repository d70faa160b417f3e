package agent

import (
	"net/netip"
	"runtime"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/sim/testutil/standin"
	"serf/transport"
	"serf/transport/memnet"
)

// serveStandIns lets members reply at e, until e is closed.
func serveStandIns(e *memnet.Endpoint, members *standin.Members) {
	go func() {
		for conn, err := e.Accept(); err == nil; conn, err = e.Accept() {
			go members.HandleStream(conn)
		}
	}()
	go func() {
		for batch := transport.NewBatch(0); e.ReadBatch(batch) == nil; {
			for _, p := range batch.Packets {
				members.HandlePacket(e.LocalAddr(), p.Data, func(_ netip.AddrPort, reply []byte) {
					_, _ = e.WriteBatch([]transport.Outgoing{{To: p.From, Data: reply}}) // e may be closed
				})
			}
		}
	}()
}

func liveHeapBytes() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties pools
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// The seed has seen the members leave. The new host only remembers them, and each expiry gives it a
// view with new lists.
func TestNewHostNeedsLittleMoreThanItsSeed(t *testing.T) {
	testutil.Slow(t)
	const expiring, ratioMax = 60, 1.25
	departed := 10_000
	if testing.Short() {
		departed = 2000
	}
	withWorld(t, func(t *testing.T, w *world) {
		reapInterval := clusterConfig("").ReapInterval
		// Unlike world.start, this keeps no reference to the agent.
		start := func(i int) *Agent {
			cfg := w.config(i)
			cfg.Transport, cfg.Cluster.TombstoneTimeout = w.endpoint(i), (expiring+10)*reapInterval
			a, err := Start(cfg)
			testutil.Require(t, err)
			return a
		}
		fleet := w.endpoint(3)
		members := standin.NewWith(nil, departed, func(i int) (string, netip.AddrPort, map[string]string) {
			return standin.Name(i), addr(3), standin.Tags()
		})
		serveStandIns(fleet, members)

		seed := start(1)
		w.join(seed, addr(3).String())
		for i := range departed {
			w.packet(fleet, 1, members.Leave(i))
			if i < expiring {
				w.pass(reapInterval)
			} else if i%100 == 0 {
				w.pass(10 * time.Millisecond)
			}
		}
		w.pass(time.Minute)

		added := start(2)
		w.join(added, addr(1).String())
		w.pass(time.Second)
		testutil.Want(t, "remembered members", len(added.View().Remembered), departed)
		w.pass(expiring * reapInterval)
		if n := departed - len(added.View().Remembered); n < expiring-10 || n > expiring {
			t.Fatalf("%d members have expired, want nearly %d", n, expiring)
		}
		withBoth := liveHeapBytes()
		testutil.Require(t, added.Shutdown())
		w.pass(time.Second)
		withSeed := liveHeapBytes()
		testutil.Require(t, seed.Shutdown())
		w.pass(time.Second)
		seedBytes, addedBytes := withSeed-liveHeapBytes(), withBoth-withSeed
		t.Logf("the seed needs %d KiB, and the new host %d KiB", seedBytes>>10, addedBytes>>10)
		if addedBytes <= 0 || float64(addedBytes) > ratioMax*float64(seedBytes) {
			t.Errorf("want more than 0 for the new host, and at most %v times as much", ratioMax)
		}
	})
}
