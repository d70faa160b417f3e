package agent

import (
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/agent/internal/link"
	"serf/sim/testutil"
	"serf/swim"
	"serf/transport"
	"serf/transport/envelope"
	"serf/transport/memnet"
)

// threadTime returns the processor time of this thread.
func threadTime(t *testing.T) time.Duration {
	t.Helper()
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_THREAD, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// The packets are valid ones with random changes.
func TestInvalidPacketsCostLittleTime(t *testing.T) {
	testutil.Long(t) // the limit depends on the processor
	for name, key := range map[string]byte{"plain": 0, "encrypted": 'k'} {
		t.Run(name, func(t *testing.T) {
			e, err := memnet.New(memnet.Config{}).Listen(addr(1))
			if err != nil {
				t.Fatal(err)
			}
			cfg := Config{Cluster: clusterConfig("n1"), Envelope: envelope.Default()}
			if key != 0 {
				cfg.Keyring = testKeyring(t, key)
			}
			a, l, err := assemble(cfg.withDefaults(), &discardEndpoint{Endpoint: e})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				a.cancel()
				l.timer.Stop()
				_ = e.Close()
			})
			var body []byte
			var sizes []uint16
			for len(body) < 1200 {
				start := len(body)
				body = swim.AppendAlive(body, &swim.AliveMessage{Incarnation: 1, Node: []byte("x"), Versions: []byte{1, 5, 2, 2, 5, 4}, Addr: addr(7)})
				sizes = append(sizes, uint16(len(body)-start))
			}
			good, err := link.NewSealer(envelope.Config{}).SealPacket(nil, a.Keyring(), body, sizes, false)
			if err != nil {
				t.Fatal(err)
			}
			const packets = 5000
			rng := rand.New(rand.NewPCG(3, 4))
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			before, bad := threadTime(t), make([]byte, len(good))
			for range packets {
				copy(bad, good)
				for range 1 + rng.IntN(8) {
					bad[rng.IntN(len(bad))] ^= byte(1 + rng.IntN(255))
				}
				a.link.OpenPacket(&transport.Packet{From: addr(9), At: time.Now(), Data: bad})
				l.onMessages()
			}
			each := (threadTime(t) - before) / packets
			t.Logf("%v of processor time for each packet", each)
			if each > garbageCostMax {
				t.Errorf("a changed packet of %d bytes takes %v, want %v at most", len(good), each, garbageCostMax)
			}
		})
	}
}
