package membership

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/roster"
	"serf/sim/testutil"
	"serf/swim"
)

// newTwo returns two members that know each other.
func newTwo(t *testing.T, options ...configure) (w *world, a, b *host) {
	w = newWorld(t, 1, 2, options...)
	w.joinAll()
	return w, w.hosts[0], w.hosts[1]
}

// commandsOf returns the commands of h. Those that begin with "wait" count as in progress.
func commandsOf(h *host) map[string]func() error {
	now := h.w.now
	return map[string]func() error{
		"wait: Send":       func() error { return h.Send(now, 2, "n1", nil) },
		"wait: ForceLeave": func() error { return h.ForceLeave(now, 2, "x", false) },
		"wait: SetTags":    func() error { return h.SetTags(now, 2, map[string]string{"a": fmt.Sprint(h.DetectorGeneration())}) },
		"wait: Query":      func() error { _, err := h.Query(now, 2, QueryParams{}); return err },
		"wait: ListKeys":   func() error { return h.ListKeys(now, 2, 0) },
		"wait: TestPath":   func() error { return h.TestPath(now, 2, swim.PathTest{To: newAddr(9), Timeout: time.Hour}) },
		"UserEvent":        func() error { return h.UserEvent(now, "e", nil, false) },
		"Broadcast":        func() error { return h.Broadcast(now, nil) },
		"SendDatagram":     func() error { return h.SendDatagram(now, "n1", nil) },
		"SetAddr":          func() error { return h.SetAddr(now, newAddr(9)) },
		"RetireAddr":       func() error { return h.RetireAddr(now, newAddr(9), 1) },
		"SetKeys":          func() error { return h.SetKeys(now, 2, [][]byte{key(1)}) },
		"TestReturnPath":   func() error { return h.TestReturnPath(now, eventbus.QueryID{}, "n1") },
		"Respond":          func() error { return h.Respond(now, eventbus.QueryID{}, nil) },
	}
}

func TestEachCommandIsBoundedAndEndsAtShutdown(t *testing.T) {
	for name := range commandsOf(&host{w: new(world)}) {
		w, a, _ := newTwo(t, withKeys(1), func(c *Config) { c.CommandsMax = 1 })
		command, waits := commandsOf(a)[name], strings.HasPrefix(name, "wait")
		if err := command(); name != "Respond" {
			testutil.Want(t, name+": error", err, nil)
			testutil.Want(t, name+": is sent immediately", a.NextEffect() != nil || !a.NextDeadline().After(w.now), true)
		}
		if waits {
			testutil.Want(t, name+": second one", command(), ErrBusy)
		}
		a.Shutdown(w.now)
		a.Shutdown(w.now)
		a.drain()
		testutil.Want(t, name+": is aborted", a.dones[2].Err == ErrStopped, waits || name == "SetKeys")
		testutil.Want(t, name+": after the shutdown", command(), ErrStopped)
		testutil.Want(t, name+": effects", a.NextEffect(), nil)
	}
}

func TestInputsAfterShutdownHaveNoEffect(t *testing.T) {
	w, a, b := newTwo(t, withKeys(1))
	a.SetKeys(w.now, 2, [][]byte{key(1)})
	a.Shutdown(w.now)
	for a.NextEffect() != nil {
	}
	before, now, ping := a.Stats(), w.now.Add(time.Hour), swim.AppendPing(nil, new(swim.Ping))
	a.HandlePacket(now, b.addr, ping)
	a.HandleStream(now, 1, b.addr, ping)
	a.HandleState(now, 1, new(swim.State))
	a.HandleReply(now, 2, nil)
	a.HandleFailure(now, 2, errUnreachable)
	a.HandleUnsent(now, 1)
	a.HandleDeadline(now)
	a.SetBlocked(now, true)
	a.KeysStored(now, 1, nil)
	testutil.Want(t, "push/pull", a.PushPull(now, "n1"), false)
	testutil.Want(t, "effects and timers", a.NextEffect() == nil && a.NextDeadline().IsZero(), true)
	testutil.Want(t, "stats", a.Stats(), before)
}

func TestRejectedCommandsReturnTheirReason(t *testing.T) {
	w, a, _ := newTwo(t, func(c *Config) { c.Swim.ExchangesMax = 1 })
	w.run(time.Second / 2)
	is := func(what string, got, want error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Errorf("%s: got error %v, want %v", what, got, want)
		}
	}
	is("datagram for nobody", a.SendDatagram(w.now, "x", nil), ErrUnknownMember)
	is("long datagram", a.SendDatagram(w.now, "n1", make([]byte, 1400)), eventbus.ErrTooLarge)
	is("invalid address", a.SetAddr(w.now, netip.AddrPort{}), swim.ErrAddress)
	is("invalid path", a.TestPath(w.now, 2, swim.PathTest{}), swim.ErrAddress)
	testutil.Want(t, "push/pull with a non-member", a.PushPull(w.now, "x"), false)
	testutil.Want(t, "push/pull with a member", a.PushPull(w.now, "n1"), true)
	testutil.Want(t, "has an effect", a.NextEffect() != nil, true)
	is("no free stream", a.Send(w.now, 2, "n1", nil), swim.ErrBusy)
	a.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 3) })
	a.wait(3)
	is("tags after the leave", a.SetTags(w.now, 2, map[string]string{"a": "b"}), swim.ErrLeaving)
	is("no tags after the leave", a.SetTags(w.now, 2, map[string]string{}), nil)
}

func TestUnsentPacketEndsAPathTest(t *testing.T) {
	w, a, b := newTwo(t)
	testutil.Want(t, "error", a.TestPath(w.now, 2, swim.PathTest{To: b.addr, Timeout: time.Hour}), nil)
	probe := a.NextEffect().Wire.Probe
	a.drain()
	a.HandleUnsent(w.now, probe)
	a.drain()
	testutil.Want(t, "result", a.dones[2].Err, swim.ErrUnsent)
}

func TestKeysInMemoryAreASuccess(t *testing.T) {
	_, a, _ := newTwo(t, withKeys(1))
	a.storing = ErrKeysInMemory
	a.do(func(c *Cluster, now time.Time) error { return c.InstallKey(now, 2, key(5), 0) })
	d := a.wait(2)
	testutil.Want(t, "error", d.Err, nil)
	testutil.WantList(t, "not stored", d.Keys.NotStored, "n0")
}

func TestCommandWhoseBroadcastIsDroppedFails(t *testing.T) {
	w, a, _ := newTwo(t, func(c *Config) { c.MaxQueueDepth = 1 })
	a.ForceLeave(w.now, 2, "x", false)
	a.ForceLeave(w.now, 3, "y", false)
	a.drain()
	testutil.Want(t, "first force-leave", a.wait(2).Err, ErrBroadcastDropped)
	testutil.Want(t, "second force-leave", a.wait(3).Err, nil)
}

func TestFullTableAndProbesAreReported(t *testing.T) {
	w := newWorld(t, 1, 3, func(c *Config) { c.MembersMax, c.ReportProbes, c.Encrypted = 2, true, true })
	var full, probed bool
	w.hosts[0].noticed = func(n *Notice) {
		full, probed = full || errors.Is(n.Err, roster.ErrMembersFull), probed || n.Swim.Kind == swim.EventPingAcked
	}
	w.hosts[1].join(w.hosts[0])
	w.hosts[2].join(w.hosts[0])
	w.run(3 * time.Second)
	testutil.Want(t, "full table is reported", full, true)
	testutil.Want(t, "probe is reported", probed, true)
	testutil.Want(t, "encrypted", w.hosts[0].Stats().Encrypted, true)
}

func TestQueryThatHasWaitedForTheBudgetIsSent(t *testing.T) {
	w, a, b := newTwo(t)
	a.env.SetPlainAcks(30)
	a.gossip.ChargeRelay(a.env.At(w.now), 1<<20)
	a.do(func(c *Cluster, now time.Time) error { _, err := c.Query(now, 2, QueryParams{Name: "q"}); return err })
	testutil.Want(t, "delivered immediately", len(a.queries), 0)
	w.run(time.Second / 2)
	testutil.Want(t, "delivered to the sender", len(a.queries), 1)
	testutil.Want(t, "delivered to the peer", len(b.queries), 1)
}
