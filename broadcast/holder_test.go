package broadcast

import (
	"math"
	"net/netip"
	"testing"

	"serf/sim/testutil"
)

func peer(port int) netip.AddrPort {
	return netip.AddrPortFrom(netip.MustParseAddr("10.0.0.1"), uint16(port))
}

// copiesFor returns the number of messages in the next packet to a peer.
func copiesFor(q *Queue, to netip.AddrPort) int {
	var b Batch
	q.TakeFor(to, &b, 0, 100, 1, Selection{Below: math.MaxInt, Copies: 1})
	return b.Len()
}

// heldBy returns a queue with one message that the given peers hold.
func heldBy(transmits int, holders ...netip.AddrPort) *Queue {
	q := New(Config{TransmitMin: transmits})
	q.Push("m", []byte("body"), false)
	for _, addr := range holders {
		q.NoteHolder([]byte("m"), addr)
	}
	return q
}

func TestOnlyHolderGetsNoCopy(t *testing.T) {
	mapped := netip.MustParseAddrPort("[::ffff:10.0.0.1]:1")
	for name, tt := range map[string]struct {
		holder, to netip.AddrPort
		want       int
	}{
		"holder":                      {peer(1), peer(1), 0},
		"mapped holder":               {mapped, peer(1), 0},
		"mapped receiver":             {peer(1), mapped, 0},
		"other port":                  {peer(1), peer(2), 1},
		"other host":                  {peer(1), netip.MustParseAddrPort("10.0.0.2:1"), 1},
		"unknown sender and receiver": {want: 1},
	} {
		testutil.Want(t, name, copiesFor(heldBy(2, tt.holder), tt.to), tt.want)
	}
}

func TestOmittedCopyCountsOnlyTowardTheLimit(t *testing.T) {
	q := heldBy(2, peer(1))
	copiesFor(q, peer(1))
	copiesFor(q, peer(2))
	testutil.Want(t, "stats", q.Stats(), Stats{Pushed: 1, Sent: 1, Transmits: 1, TransmitBytes: 4})
}

func TestNewMessageInheritsNoHolder(t *testing.T) {
	q := heldBy(2, peer(1))
	q.NoteHolder([]byte("later"), peer(1))
	q.Push("m", []byte("new body"), false)
	q.Push("later", []byte("body"), false)
	testutil.Want(t, "copies", copiesFor(q, peer(1)), 2)
}

func TestHoldersAreBounded(t *testing.T) {
	var senders []netip.AddrPort
	for port := 1; port <= holdersMax+1; port++ {
		senders = append(senders, peer(port))
	}
	q := heldBy(2, senders...)
	testutil.Want(t, "last holder", copiesFor(q, peer(holdersMax)), 0)
	testutil.Want(t, "peer beyond the limit", copiesFor(q, peer(holdersMax+1)), 1)
}
