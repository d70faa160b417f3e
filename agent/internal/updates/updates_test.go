package updates

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"serf/eventbus"
	"serf/sim/testutil"
)

const packetBytes = 300

func members(n int) (list []*eventbus.Member) {
	for i := range n {
		list = append(list, &eventbus.Member{Name: strconv.Itoa(i)})
	}
	return list
}

// link is a Sender, one Receiver, and the packets between them.
type link struct {
	t        *rapid.T
	now      time.Duration
	sender   *Sender
	receiver Receiver
	packets  [][]byte
	busy     bool
	got      []int
}

func (l *link) pass(d time.Duration) {
	l.now += d
	l.sender.Flush(l.now, func(_ string, packet []byte) {
		if len(packet) > packetBytes {
			l.t.Fatalf("a packet has %d bytes", len(packet))
		}
		l.packets = append(l.packets, bytes.Clone(packet))
	})
}

func (l *link) deliver(missed bool, payloads [][]byte) bool {
	if missed {
		l.t.Fatal("a gap is reported, although no update was dropped")
	}
	for _, p := range payloads {
		if n, _ := strconv.Atoi(string(p)); !l.busy {
			l.got = append(l.got, n)
		}
	}
	return !l.busy
}

func (l *link) arrive(packet []byte) {
	var ack []byte
	var err error
	if packet[0] == KindAck {
		err = l.sender.HandleAck(l.now, "0", packet)
	} else if ack, err = l.receiver.Receive(l.now, "sender", packet, l.deliver); ack != nil {
		l.packets = append(l.packets, ack)
	}
	if err != nil {
		l.t.Fatal(err)
	}
}

// The network loses, repeats and reorders packets, and the application is busy at times.
func TestUpdatesArriveOnceAndInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := &link{t: t, sender: NewSender(1, packetBytes)}
		l.sender.SetMembers(0, members(1))
		latest, sent := make(map[string]int), 0
		withPacket := func(act func(i int)) func(*rapid.T) {
			return func(t *rapid.T) {
				if len(l.packets) > 0 {
					act(rapid.IntRange(0, len(l.packets)-1).Draw(t, "packet"))
				}
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				for _, key := range rapid.SliceOf(rapid.SampledFrom([]string{"", "a", "b", "c"})).Draw(t, "keys") {
					sent++
					l.sender.Add(l.now, key, fmt.Appendf(nil, "%0*d", 1+sent*37%l.sender.PayloadBytesMax(), sent))
					if key == "" {
						key = strconv.Itoa(sent)
					}
					latest[key] = sent
				}
			},
			"pass":   func(*rapid.T) { l.pass(min(Interval/2, (Linger-l.now)/4)) },
			"arrive": withPacket(func(i int) { l.arrive(l.packets[i]) }),
			"lose":   withPacket(func(i int) { l.packets = slices.Delete(l.packets, i, i+1) }),
			"busy":   func(*rapid.T) { l.busy = !l.busy },
		})
		l.busy = false
		for _, active := l.sender.NextDeadline(); active; _, active = l.sender.NextDeadline() {
			for l.pass(10 * time.Millisecond); len(l.packets) > 0; l.packets = l.packets[1:] {
				l.arrive(l.packets[0])
			}
		}
		if !slices.IsSorted(l.got) || len(slices.Compact(slices.Clone(l.got))) != len(l.got) {
			t.Fatalf("got %v", l.got)
		}
		for key, n := range latest {
			if !slices.Contains(l.got, n) {
				t.Fatalf("update %d with the key %q is missing in %v", n, key, l.got)
			}
		}
	})
}

func TestSilentMembersGetFewEmptyPackets(t *testing.T) {
	s, packets := NewSender(1, packetBytes), 0
	s.SetMembers(0, members(1))
	for now := time.Duration(0); now < 2*time.Minute; now += time.Millisecond {
		if !s.Add(now, "", []byte("update")) {
			t.Fatalf("no room after %v", now)
		}
		s.Flush(now, func(_ string, packet []byte) {
			packets++
			if bytes.Contains(packet, []byte("update")) {
				t.Fatal("a silent member gets updates")
			}
		})
	}
	if dropped, _ := s.TakeDropped(); packets > 25 || dropped > 0 {
		t.Errorf("%d packets in two minutes, or dropped updates were counted", packets)
	}
}

func TestBurstsToManyMembersAreLimited(t *testing.T) {
	const n = 5000
	s, receivers, delivered := NewSender(1, packetBytes), make(map[string]*Receiver), 0
	s.SetMembers(0, members(n))
	s.Add(0, "", nil)
	for now := time.Duration(0); now < 3*time.Second; now += time.Millisecond {
		acks := make(map[string][]byte)
		s.Flush(now, func(member string, packet []byte) {
			if receivers[member] == nil {
				receivers[member] = new(Receiver)
			}
			acks[member], _ = receivers[member].Receive(0, "sender", packet, func(bool, [][]byte) bool { delivered++; return true })
		})
		if len(acks) > greetingsMax+inFlightMax {
			t.Fatalf("%d packets in one burst", len(acks))
		}
		for member, ack := range acks {
			testutil.Require(t, s.HandleAck(now, member, ack))
		}
	}
	if delivered != n || !s.ReachesAll(3*time.Second) {
		t.Errorf("%d of %d members have the update after 3 s", delivered, n)
	}
}

func TestLatePacketOfAPreviousRunIsIgnored(t *testing.T) {
	var r Receiver
	got := ""
	for _, session := range []uint64{1, 2, 1, 2} {
		greeting := (&batch{session: session}).append(nil)
		update := append((&batch{session: session, to: 1}).append(nil), 0, 1, byte('0'+session))
		for _, packet := range [][]byte{greeting, update} {
			_, err := r.Receive(0, "sender", packet, func(_ bool, p [][]byte) bool { got += string(p[0]); return true })
			testutil.Require(t, err)
		}
	}
	if got != "12" {
		t.Errorf("got the updates %q, want one of each run", got)
	}
	r.Prune(0, func(string) bool { return false })
	if len(r.streams) > 0 {
		t.Error("a removed member is remembered")
	}
}

func TestNewMemberMissesOnlyUpdatesOfItsUptime(t *testing.T) {
	const joinAt = time.Minute
	for name, c := range map[string]struct {
		addAt  []time.Duration // of updates with the same key
		uptime time.Duration   // at joinAt
		busy   int             // number of rejected batches
		want   bool
	}{
		"started before the update":   {addAt: []time.Duration{0}, uptime: time.Hour, want: true},
		"started between two updates": {addAt: []time.Duration{0, 30 * time.Second}, uptime: 31 * time.Second, want: true},
		"started after the updates":   {addAt: []time.Duration{0, 30 * time.Second}, uptime: 29 * time.Second},
		"busy at first":               {addAt: []time.Duration{0}, uptime: time.Hour, busy: 3, want: true},
		"gets the replacement":        {addAt: []time.Duration{58 * time.Second, 59 * time.Second}, uptime: time.Hour},
	} {
		s, r, missed := NewSender(1, packetBytes), new(Receiver), 0
		deliver := func(gap bool, _ [][]byte) bool {
			c.busy--
			if gap && c.busy < 0 {
				missed++
			}
			return c.busy < 0
		}
		for now := time.Duration(0); now < 2*joinAt; now += Interval {
			if slices.Contains(c.addAt, now) {
				s.Add(now, "key", nil)
			}
			if now == joinAt {
				s.SetMembers(now, members(1))
			}
			var ack []byte
			s.Flush(now, func(_ string, packet []byte) { ack, _ = r.Receive(c.uptime+now-joinAt, "sender", packet, deliver) })
			if ack != nil {
				testutil.Require(t, s.HandleAck(now, "0", ack))
			}
		}
		if _, active := s.NextDeadline(); missed != map[bool]int{true: 1}[c.want] || active {
			t.Errorf("%s: %d gaps were reported; the sender is still active: %v", name, missed, active)
		}
	}
}

func FuzzDatagrams(f *testing.F) {
	f.Add(append((&batch{session: 1, to: 2, last: true}).append(nil), 0, 1, 'x')[1:])
	f.Add((&ack{session: 1, next: 1}).append(nil)[1:])
	f.Fuzz(func(t *testing.T, body []byte) {
		packet := append([]byte{0}, body...)
		testutil.CheckMemory(t, len(packet), func() {
			var r Receiver
			for _, p := range [][]byte{(&batch{session: 1}).append(nil), packet} {
				_, _ = r.Receive(0, "0", p, func(bool, [][]byte) bool { return true })
			}
		})
		s := NewSender(1, packetBytes)
		s.SetMembers(0, members(1))
		s.Add(0, "", nil)
		for _, now := range []time.Duration{0, time.Second, time.Minute} {
			_ = s.HandleAck(now, "0", packet)
			s.Flush(now, func(string, []byte) {})
		}
	})
}
