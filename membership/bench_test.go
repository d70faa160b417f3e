package membership

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"testing"

	"serf/eventbus"
	"serf/membership/internal/delivery"
	"serf/membership/internal/spread"
	"serf/membership/internal/wire"
	"serf/swim"
)

const benchMembers = 10_000

// newFilledCluster returns a testCluster with n members that have equal tags, and their Infos.
func newFilledCluster(n int) (*testCluster, []*swim.Info) {
	m := newTestCluster("node-00000")
	infos := make([]*swim.Info, n)
	for i := range infos {
		infos[i] = roleInfo(fmt.Sprintf("node-%05d", i), "web")
		if err := m.table.OnJoin(0, infos[i]); err != nil {
			panic(err)
		}
		m.endInputWithoutNode()
	}
	return m, infos
}

func BenchmarkStateBuilt(b *testing.B) {
	m, _ := newFilledCluster(benchMembers)
	b.ReportAllocs()
	for b.Loop() {
		b.SetBytes(int64(len(m.encodeUserState(m.now))))
	}
}

func BenchmarkStateMerged(b *testing.B) {
	m, _ := newFilledCluster(benchMembers)
	state := m.encodeUserState(m.now)
	b.ReportAllocs()
	b.SetBytes(int64(len(state)))
	for b.Loop() {
		m.mergeUserState(m.now, state, delivery.MergeOptions{})
	}
}

func BenchmarkMemberChangePublished(b *testing.B) {
	m, infos := newFilledCluster(benchMembers)
	m.table.List()
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		m.table.OnDeparture(0, infos[1+i%9000].Name, false, nil)
		if err := m.table.OnJoin(0, infos[1+i%9000]); err != nil {
			b.Fatal(err)
		}
		m.table.List()
		m.endInputWithoutNode()
	}
}

func BenchmarkKnownIntentIgnored(b *testing.B) {
	m, _ := newFilledCluster(benchMembers)
	message := wire.AppendJoin(nil, wire.JoinIntent{LTime: 0, Node: "node-00007"})
	b.ReportAllocs()
	for b.Loop() {
		m.onMessage(m.now, message)
	}
}

// BenchmarkPingAnswered measures how much this package adds to a packet that does not concern it.
func BenchmarkPingAnswered(b *testing.B) {
	cfg := DefaultLAN()
	cfg.Swim.Name, cfg.Swim.Advertise = "a", netip.MustParseAddrPort("10.0.0.1:7946")
	c, err := New(cfg, start, rand.New(rand.NewPCG(1, 2)))
	if err != nil {
		b.Fatal(err)
	}
	from := netip.MustParseAddrPort("10.0.0.2:7946")
	ping := swim.AppendPing(nil, &swim.Ping{Sequence: 7, Node: []byte("a")})
	b.ReportAllocs()
	for b.Loop() {
		if err := c.HandlePacket(start, from, ping); err != nil {
			b.Fatal(err)
		}
		for e := c.NextEffect(); e != nil; e = c.NextEffect() {
			if e.Kind == EffectSwim && e.Wire.Batch.Len() == 0 {
				b.Fatal("no ack")
			}
		}
		c.NextDeadline()
	}
}

// BenchmarkMemberMemory reports the memory for one member in this package, without its Info and
// name.
func BenchmarkMemberMemory(b *testing.B) {
	for b.Loop() {
		_, infos := newFilledCluster(1)
		for i := range benchMembers {
			infos = append(infos, roleInfo(fmt.Sprintf("node-%05d", i), "web"))
		}
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		m := newTestCluster("node-00000")
		for _, info := range infos {
			if err := m.table.OnJoin(0, info); err != nil {
				b.Fatal(err)
			}
			m.endInputWithoutNode()
		}
		m.table.List()
		runtime.GC()
		runtime.ReadMemStats(&after)
		b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/benchMembers, "bytes/member")
		runtime.KeepAlive(m)
		runtime.KeepAlive(infos)
	}
}

// BenchmarkUserEventPassedOn measures a received user event until it is delivered and queued for
// gossip.
func BenchmarkUserEventPassedOn(b *testing.B) {
	m, _ := newFilledCluster(100)
	payload := make([]byte, 100)
	var message []byte
	b.ReportAllocs()
	for i := uint64(1); b.Loop(); i++ {
		message = eventbus.AppendUser(message[:0], &eventbus.UserMessage{LTime: i, Name: []byte("deploy"), Payload: payload})
		m.onMessage(m.now, message)
		for m.NextEffect() != nil {
		}
		m.network.Queues[spread.Events].Prune(64)
	}
}

// BenchmarkQueryOfTenThousand measures a query that 10,000 members ack and respond to.
func BenchmarkQueryOfTenThousand(b *testing.B) {
	m, _ := newFilledCluster(10_000)
	members := m.table.List()
	var message []byte
	b.ReportAllocs()
	for b.Loop() {
		id, err := m.queries.Start(m.now, 1, &QueryParams{Name: "up", Ack: true})
		if err != nil {
			b.Fatal(err)
		}
		ends := 0
		drain := func() {
			m.queries.HandleUpdates(m.now)
			for e := m.NextEffect(); e != nil; e = m.NextEffect() {
				if e.Kind == EffectDone {
					ends++
				}
			}
		}
		for _, member := range members {
			r := eventbus.ResponseMessage{LTime: id.LTime, ID: id.ID, From: []byte(member.Name), Flags: eventbus.FlagAck}
			message = eventbus.AppendResponse(message[:0], &r)
			m.onMessage(m.now, message)
			drain()
			r.Flags, r.Payload = 0, []byte("fine")
			message = eventbus.AppendResponse(message[:0], &r)
			m.onMessage(m.now, message)
			drain()
		}
		if ends != 1 {
			b.Fatalf("%d queries ended", ends)
		}
	}
}
