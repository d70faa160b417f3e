package membership

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/swim"
)

func TestStartupBufferBytesAreBounded(t *testing.T) {
	w := newWorld(t, 91, 2)
	h := w.hosts[0]
	large := func(i int) []byte {
		m := eventbus.UserMessage{LTime: uint64(i + 1), Name: fmt.Append(nil, "e", i), Payload: make([]byte, 8<<10)}
		return eventbus.AppendUser([]byte{byte(swim.TypeUser)}, &m)
	}
	few := bufferedBytesMax / len(large(100)) // fewer than bufferedMax
	for i := range few + 10 {
		h.receive(w.hosts[1], large(i))
	}
	if h.startup.bytes > bufferedBytesMax || len(h.startup.messages) > few+1 || few > bufferedMax/2 {
		t.Errorf("%d events with %d bytes are buffered", len(h.startup.messages), h.startup.bytes)
	}
	if s := h.Stats(); s.Held+s.HeldDropped != uint64(few+10) || s.HeldDropped < 9 {
		t.Errorf("buffered %d, dropped %d of %d", s.Held, s.HeldDropped, few+10)
	}
}

func TestLoneMemberBacksOff(t *testing.T) {
	const seeds = 3 * rejoinDialsMax
	w := newWorld(t, 92, 1, func(c *Config) {
		c.ReconnectInterval = 0 // the backoff has its own limit
		for i := range seeds {
			c.Seeds = append(c.Seeds, JoinTarget{Addr: newAddr(byte(10 + i))})
		}
	})
	h := w.hosts[0]
	var rounds []int
	var pauses []time.Duration
	last := w.now
	for len(rounds) < 20 && w.now.Sub(start) < time.Hour {
		before := h.Stats().Rejoins
		w.run(100 * time.Millisecond)
		if tried := int(h.Stats().Rejoins - before); tried > 0 {
			rounds, pauses, last = append(rounds, tried), append(pauses, w.now.Sub(last)), w.now
		}
	}
	if len(rounds) < 20 || slices.Max(rounds) != rejoinDialsMax {
		t.Errorf("tried %v at a time, want %d at most", rounds, rejoinDialsMax)
	}
	if longest := slices.Max(pauses); longest < rejoinBackoffMax/2 || longest > rejoinBackoffMax+time.Second {
		t.Errorf("pauses of %v, want up to %v", pauses, rejoinBackoffMax)
	}
}

func TestLingeringLeavesAreBounded(t *testing.T) {
	c := newWorld(t, 94, 1).hosts[0].Cluster
	for i := range 2 * lingeringLeavesMax {
		info := &swim.Info{Name: fmt.Sprint("m", i), Addr: newAddr(byte(10 + i))}
		if err := c.table.onJoin(0, info); err != nil {
			t.Fatal(err)
		}
		if _, err := c.table.leaveIntent(0, 5, info.Name, false); err != nil {
			t.Fatal(err)
		}
	}
	c.sendLingeringLeaves(start.Add(time.Second))
	if got := len(c.unicasts); got != 0 {
		t.Errorf("%d members received a leave intent although they have just begun to leave", got)
	}
	c.sendLingeringLeaves(start.Add(time.Minute))
	if got := len(c.unicasts); got != lingeringLeavesMax {
		t.Errorf("%d members received a leave intent, want %d", got, lingeringLeavesMax)
	}
}

func TestDonePrunesAreBoundedAndRepeated(t *testing.T) {
	m := newTestCluster("self")
	for i := range donePrunesMax + 2 {
		name := fmt.Sprint("m", i)
		m.join(name)
		m.table.onDeparture(0, name, false, nil)
		if _, err := m.table.leaveIntent(0, uint64(i+2), name, true); err != nil {
			t.Fatal(err)
		}
	}
	missed := func(at int64, peer statusLTime, left ...string) []leaveIntent {
		return m.table.missedPrunes(at, &pushPull{StatusLTimes: []statusLTime{peer}, LeftMembers: left}, nil)
	}
	if n := len(m.table.prunes.done); n != donePrunesMax || missed(pruneRepeatInterval, statusLTime{Name: "m1"}) != nil {
		t.Errorf("%d pruned members are remembered, want %d, the latest", n, donePrunesMax)
	}
	repeats := 0
	for at := int64(0); at <= 2*pruneRepeatInterval; at += pruneRepeatInterval / 10 {
		again := missed(at, statusLTime{Name: "m2", LTime: 4})
		repeats += len(again)
		if want := (leaveIntent{6, "m2", true}); len(again) > 0 && again[0] != want {
			t.Errorf("repeated as %v, want %v", again, want)
		}
	}
	if repeats != 2 {
		t.Errorf("a prune was repeated %d times within a minute, want 2", repeats)
	}
	if late := 4 * pruneRepeatInterval; missed(late, statusLTime{Name: "m3", LTime: 6}) != nil || missed(late, statusLTime{Name: "m3", LTime: 7}, "m3") != nil ||
		missed(late, statusLTime{Name: "m3", LTime: 6}, "m3") == nil {
		t.Error("the prune was repeated for a later run, or not for a leave whose time was inferred")
	}
}

func TestSharedListsOfStatusesAreBounded(t *testing.T) {
	s := NewSharedState()
	share := func(i int) *statusList {
		shared, _ := s.shareStatuses(&statusList{encoded: fmt.Append(nil, i)})
		return shared
	}
	var kept []*statusList
	for i := range sharedMax + 1 {
		kept = append(kept, share(i))
	}
	for i := len(kept) - 1; i > 0; i-- {
		if share(i) != kept[i] {
			t.Errorf("list %d is not shared", i)
		}
	}
	if share(0) == kept[0] {
		t.Errorf("%d lists are kept, want %d", sharedMax+1, sharedMax)
	}
}

func TestEffectMemoryIsReleasedAfterBurst(t *testing.T) {
	w := newWorld(t, 93, 1)
	c := w.hosts[0].Cluster
	for _, burst := range []int{keptEffectsMax, keptEffectsMax + 1} {
		c.openOutbox().effects = append(make([]Effect, 0, burst), Effect{})
		for c.NextEffect() != nil {
		}
		if kept := cap(c.openOutbox().effects); kept > keptEffectsMax || burst == keptEffectsMax && kept != burst {
			t.Errorf("after %d effects there is room for %d, want no more than %d", burst, kept, keptEffectsMax)
		}
	}
}

func TestKeyringIsBounded(t *testing.T) {
	cfg := DefaultLocal()
	cfg.Swim.Name, cfg.Swim.Advertise = "a", newAddr(1)
	withKeys(keysMax)(&cfg)
	if err := cfg.Validate(); err != nil {
		t.Errorf("got %v for as many keys as there may be", err)
	}
	ring := keyring{list: cfg.Keys}
	if _, err := ring.apply(eventbus.QueryInstallKey, key(keysMax)); !errors.Is(err, errKeysFull) {
		t.Errorf("got %v for one key more, want %v", err, errKeysFull)
	}
	if list, err := ring.apply(eventbus.QueryInstallKey, key(7)); err != nil || len(list) != keysMax {
		t.Errorf("got %d keys, %v for a key that is there", len(list), err)
	}
	cfg.Keys = append(cfg.Keys, key(keysMax))
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("%d keys are not within", keysMax+1)) {
		t.Errorf("got %v for one key too many", err)
	}
}

func TestPendingKeyChangesAreBounded(t *testing.T) {
	w := newWorld(t, 94, 2, withKeys(1))
	w.joinAll()
	c := w.hosts[1].Cluster
	for i := range keyChangesMax {
		c.keys.pending = append(c.keys.pending, pendingKeyChange{generation: uint64(1000 + i)})
	}
	d := w.hosts[0].runKeyOperation(func(c *Cluster, now time.Time) error { return c.InstallKey(now, 1, key(1), 0) })
	if d.Err == nil || d.Keys.Messages["n1"] != errKeysBusy.Error() {
		t.Errorf("got %v, %v, want %v", d.Err, d.Keys.Messages, errKeysBusy)
	}
	if len(c.keys.pending) != keyChangesMax || len(c.keys.list) != 1 {
		t.Errorf("%d changes wait, %d keys, want nothing changed", len(c.keys.pending), len(c.keys.list))
	}
}

func TestForgedAliveMessageDoesNotFreezeTags(t *testing.T) {
	w := newWorld(t, 907, 4)
	w.joinAll()
	x := w.hosts[3]
	m, _ := w.hosts[0].node.Lookup(x.name)
	w.hosts[0].HandlePacket(w.now, w.hosts[1].addr, swim.AppendAlive(nil, &swim.AliveMessage{Incarnation: math.MaxUint32,
		Node: []byte(x.name), Addr: x.addr, Meta: m.Info.Meta, Versions: m.Info.Versions[:]}))
	w.hosts[0].drain()
	w.run(10 * time.Second)
	x.do(func(c *Cluster, now time.Time) error { return c.SetTags(now, 3, map[string]string{"a": "b"}) })
	x.wait(3)
	w.run(3 * time.Minute)
	for _, h := range w.hosts {
		if got := h.table.find(x.name).member.Tags["a"]; got != "b" {
			t.Errorf("%s sees tag %q", h.name, got)
		}
	}
}
