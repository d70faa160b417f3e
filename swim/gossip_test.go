package swim

import (
	"bytes"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"serf/broadcast"
	"serf/sim/testutil"
	"serf/swim/internal/gossip"
	"serf/swim/internal/wire"
)

// takePackets returns the packets that n sends.
func takePackets(n *Node) (list []Effect) {
	for e := n.NextEffect(); e != nil; e = n.NextEffect() {
		if e.Kind == EffectPacket {
			list = append(list, *e)
		}
	}
	return list
}

func TestFirstGossipIsImmediate(t *testing.T) {
	n := gossipOnly(t, 10)
	now := epoch.Add(time.Minute)
	handleMessage(t, n, now, aliveOf(20, "new", 1))
	at, why := n.NextDeadline()
	if why != TimerGossip || !at.Equal(now) {
		t.Fatalf("got %s at %s, want gossip immediately", why, at)
	}
	n.HandleDeadline(now)
	want(t, "packets", len(takePackets(n)), n.cfg.GossipNodes+1)
	handleMessage(t, n, now, aliveOf(21, "newer", 1))
	at, why = n.NextDeadline()
	if why != TimerGossip || !at.Equal(now.Add(5*time.Millisecond)) {
		t.Fatalf("got %s at %s, want gossip 5 ms later", why, at.Sub(now))
	}
}

// markForwarded counts one transmit of each new message of q.
func markForwarded(t testing.TB, q *broadcast.Queue) {
	count := testutil.LoopLimit(t, 100_000)
	for unsent, _ := q.UnsentSize(); unsent > 0; unsent, _ = q.UnsentSize() {
		count()
		q.TakeFor(netip.AddrPort{}, new(broadcast.Batch), 0, 1<<20, 10, broadcast.Selection{Below: 1, Copies: 1})
	}
}

func TestGossipStopsWhenNothingIsQueued(t *testing.T) {
	n := gossipOnly(t, 10)
	handleMessage(t, n, epoch, aliveOf(20, "new", 1))
	rounds := 0
	for now, why := n.NextDeadline(); why == TimerGossip; now, why = n.NextDeadline() {
		n.HandleDeadline(now)
		rounds += min(1, len(takePackets(n)))
	}
	limit := broadcast.TransmitLimit(4, 11)
	want(t, "rounds with packets", rounds, (limit+2)/3)
	want(t, "queued", n.queue.Len(), 0)
}

func TestSingleNodeHasNoDeadline(t *testing.T) {
	w := newWorld(t)
	a := w.add("a", nil)
	want(t, "queued", a.queue.Len(), 1)
	q := broadcast.New(broadcast.Config{RetransmitMult: 4})
	a.Attach(q)
	q.Push("", []byte{byte(TypeUser), 1}, false)
	a.HandleDeadline(w.now)
	if at, why := a.NextDeadline(); !at.IsZero() {
		t.Errorf("got %s at %s, want nothing", why, at)
	}
}

func TestAttachedQueuesFollowMemberBroadcasts(t *testing.T) {
	w := newWorld(t)
	c := w.cluster(2, nil)
	w.run(5 * time.Second)
	q := broadcast.New(broadcast.Config{RetransmitMult: 4})
	c[0].Attach(q)
	q.Push("", []byte{byte(TypeUser), 'h', 'i'}, false)
	c[0].queue.Push("x", suspectOf("unknown", 1, "b"), false)
	mark := len(c[0].packets)
	c[0].HandleDeadline(w.now)
	w.run(100 * time.Millisecond)
	got := fmt.Sprint(c[0].sentTypes(c[1].addr, mark)[0])
	want(t, "first packet", got, fmt.Sprint([]MessageType{TypeSuspect, TypeUser}))
	received := 0
	for _, e := range c[1].events {
		if e.Kind == EventUser && string(e.Payload) == "hi" {
			received++
		}
	}
	want(t, "messages received", received, 1)
}

func TestPacketsStayWithinTheBudget(t *testing.T) {
	n := bigNode(t, 500)
	for i := range 500 {
		size := 1 + i*7%1300
		n.queue.Push("", make([]byte, size), false)
	}
	now := epoch
	count := 0
	for range 300 {
		n.HandlePacket(now, nonMember, AppendPing(nil, &Ping{Sequence: 1, Source: nonMember}))
		n.HandleDeadline(now)
		for _, e := range takePackets(n) {
			size := len(e.Batch.Body)
			if e.Batch.Len() > 1 {
				size += wire.CompoundOverhead + gossip.PartOverhead*e.Batch.Len()
			}
			if size > n.cfg.PacketBytesMax || e.Batch.Len() > broadcast.BatchLenMax {
				t.Fatalf("packet of %d messages has %d bytes, want at most %d", e.Batch.Len(), size, n.cfg.PacketBytesMax)
			}
			count += e.Batch.Len()
		}
		now = now.Add(200 * time.Millisecond)
	}
	if count < 1000 {
		t.Errorf("got %d messages sent, want all several times", count)
	}
}

func TestTinyBroadcastsStopAt255Parts(t *testing.T) {
	n := bigNode(t, 5)
	for range 1000 {
		n.queue.Push("", []byte{byte(TypeUser)}, false)
	}
	markForwarded(t, n.queue)
	n.HandlePacket(epoch, nonMember, AppendPing(nil, &Ping{Sequence: 1}))
	p := takePackets(n)
	want(t, "parts", p[len(p)-1].Batch.Len(), broadcast.BatchLenMax)
}

func TestChecksumNeedsProtocolFive(t *testing.T) {
	w := newWorld(t)
	c := w.cluster(2, nil)
	mark := len(c[0].packets)
	w.run(3 * time.Second)
	for _, e := range c[0].packets[mark:] {
		want(t, "checksum to a known member", e.Checksum, true)
	}
	c[0].HandlePacket(w.now, nonMember, AppendPing(nil, &Ping{Sequence: 1}))
	for _, e := range takePackets(c[0].Node) {
		want(t, "checksum to a non-member", e.Checksum, false)
	}
}

func TestGossipGoesToTheRecentlyDeadButNotToTheLeft(t *testing.T) {
	n := bigNode(t, 3)
	handleMessage(t, n, epoch, deadOf("m1", 1, "m2"))
	handleMessage(t, n, epoch, deadOf("m2", 1, "m2"))
	to := map[netip.AddrPort]int{}
	for i := range 160 {
		n.queue.Push("", []byte{byte(TypeUser)}, false)
		n.HandleDeadline(epoch.Add(time.Duration(i) * 200 * time.Millisecond))
		for _, e := range takePackets(n) {
			to[e.To]++
		}
	}
	if to[bigAddr(1)] == 0 || to[bigAddr(2)] != 0 {
		t.Errorf("got packets to %v, want some to m1 and none to m2", to)
	}
	n.queue.Push("", []byte{byte(TypeUser)}, false)
	n.HandleDeadline(epoch.Add(time.Hour))
	want(t, "packets to the long dead", len(takePackets(n)), 0)
}

func TestEffectsStayUntilTakenAndAreReused(t *testing.T) {
	n := bigNode(t, 3)
	ping := AppendPing(nil, &Ping{Sequence: 7})
	handleMessage(t, n, epoch, ping)
	handleMessage(t, n, epoch, ping)
	p := takePackets(n)
	want(t, "packets of two inputs", len(p), 2)
	body := p[0].Batch.Body
	handleMessage(t, n, epoch, ping)
	if got := takePackets(n)[0].Batch.Body; &got[0] != &body[0] {
		t.Error("the memory of a taken effect is not used again")
	}
}

func TestEffectBytesAreOverwritten(t *testing.T) {
	if !invariants {
		return // only then
	}
	n := bigNode(t, 3)
	handleMessage(t, n, epoch, AppendPing(nil, &Ping{Sequence: 7}))
	body := takePackets(n)[0].Batch.Body
	handleMessage(t, n, epoch, deadOf("unknown", 1, "x"))
	want(t, "first byte", body[0], 0xdb)
}

func TestAttachedQueuesGetAQuarterOfCapacity(t *testing.T) {
	n := bigNode(t, 5)
	var queues [3]*broadcast.Queue
	for i := range queues {
		queues[i] = broadcast.New(broadcast.Config{RetransmitMult: 100})
		n.Attach(queues[i])
		for range 100 {
			queues[i].Push("", append([]byte{byte(TypeUser), byte(i)}, make([]byte, 1200)...), false)
			n.queue.Push("", make([]byte, 1200), false)
		}
		markForwarded(t, queues[i])
	}
	markForwarded(t, n.queue)
	var last int
	for range 16 {
		handleMessage(t, n, epoch, AppendPing(nil, &Ping{Sequence: 7}))
		for _, p := range takePackets(n) {
			for m := range p.Batch.All {
				if bytes.HasPrefix(m, []byte{byte(TypeUser), 2}) {
					last++
				}
			}
		}
	}
	want(t, "packets with a message of the last queue", last, 4)
}
