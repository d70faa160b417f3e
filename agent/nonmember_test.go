package agent

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim"
)

// partialFrame returns the start of an encrypted frame of size bytes, followed by sent bytes that
// no key can decrypt.
func partialFrame(size uint32, sent int) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{10}, size), bytes.Repeat([]byte{1}, sent)...)
}

// When two clusters merge, a large state arrives from an address that is not a member.
func TestLargeStateOfAnotherClusterIsMerged(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		key := func(c *Config) { c.Keyring = testKeyring(t, 'k') }
		a, b := w.start(1, key), w.start(2, key)
		const others = 900
		noise := rand.NewChaCha8([32]byte{1}) // random data cannot be compressed
		for i := range others {
			meta := make([]byte, 100)
			_, _ = noise.Read(meta)
			m := swim.AppendAlive(nil, &swim.AliveMessage{Incarnation: 1, Node: fmt.Appendf(nil, "other-%03d", i), Meta: meta,
				Versions: []byte{1, 5, 2, 2, 5, 4}, Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}), 7946)})
			testutil.Require(t, b.link.Send(addr(2), m))
			w.pass(time.Millisecond)
		}
		w.join(b, addr(1).String())
		w.pass(time.Second)
		if n := len(a.Members()); n < others {
			t.Errorf("the member that was joined knows %d members, want %d", n, others+2)
		}
		if got := a.Stats()["trouble"]["streams_of_guests_refused"]; got != "" {
			t.Errorf("streams_of_guests_refused = %s, want none", got)
		}
	})
}
