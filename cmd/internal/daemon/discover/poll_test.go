package discover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/nettest"

	"serf/agent"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// fakeAgent records the addresses that it joins. Those in dead do not respond. The others become
// members, unless hidden is set.
type fakeAgent struct {
	joins  [][]string
	dead   map[string]bool
	hidden bool
	view   membership.View
}

func (a *fakeAgent) View() *membership.View { return &a.view }

func (a *fakeAgent) Join(_ context.Context, addrs []string, _ bool) (n int, err error) {
	a.joins = append(a.joins, addrs)
	for _, addr := range addrs {
		if a.dead[addr] {
			continue
		}
		n++
		if !a.hidden {
			a.view.Members = append(a.view.Members, &eventbus.Member{Name: addr, Addr: netip.MustParseAddrPort(addr), Status: eventbus.StatusAlive})
		}
	}
	if n == 0 {
		return 0, &agent.JoinError{Failures: []error{errors.New("failed to join X")}}
	}
	return n, nil
}

// world is a Discovery without sockets.
type world struct {
	*Discovery
	t       *testing.T
	agent   *fakeAgent
	history joinHistory
}

func newWorld(t *testing.T) *world {
	t.Helper()
	a := &fakeAgent{dead: make(map[string]bool)}
	a.view.Local = &eventbus.Member{Name: "me", Addr: netip.MustParseAddrPort("10.0.0.1:7946")}
	ctx, cancel := context.WithCancel(t.Context())
	d := &Discovery{service: *testService(t, "x", "me", "10.0.0.1:7946"), agent: a, log: journal.New(journal.Options{}), ctx: ctx, cancel: cancel}
	return &world{t: t, Discovery: d, agent: a}
}

// runPoll runs a poll that receives answers without delay, and returns its state.
func (w *world) runPoll(answers ...answer) *pollState {
	w.history.tick()
	r := newPollState(w.Discovery, &w.history)
	out := make(chan answer, len(answers))
	for _, h := range answers {
		out <- h
	}
	close(out)
	// In real time, a pause of batchDelay would split the answers into two joins.
	synctest.Test(w.t, func(*testing.T) { r.gather(out) })
	return r
}

// completeAnswer returns the response of an instance with the given addresses.
func completeAnswer(addrs ...string) answer {
	i := instance{name: dnsmessage.MustNewName("n._serf_x._tcp.local."), named: true}
	for _, a := range addrs {
		i.addrs = append(i.addrs, netip.MustParseAddrPort(a))
	}
	return answer{source: netip.MustParseAddr("192.0.2.1"), instances: []instance{i}}
}

func TestNewAddressesAreJoinedTogether(t *testing.T) {
	w := newWorld(t)
	w.agent.view.Members = []*eventbus.Member{
		{Addr: netip.MustParseAddrPort("10.0.0.5:1"), Status: eventbus.StatusAlive},
		{Addr: netip.MustParseAddrPort("10.0.0.6:1"), Status: eventbus.StatusFailed},
	}
	r := w.runPoll(completeAnswer("10.0.0.1:7946"), completeAnswer("10.0.0.2:1", "10.0.0.3:1"), completeAnswer("10.0.0.2:1"), completeAnswer("10.0.0.5:1"), completeAnswer("10.0.0.6:1"),
		completeAnswer("127.0.0.1:1"), completeAnswer("10.0.0.9:0"))
	// This agent and alive members are not joined.
	want := [][]string{{"10.0.0.2:1", "10.0.0.3:1", "10.0.0.6:1"}}
	if !slices.EqualFunc(w.agent.joins, want, slices.Equal) || len(r.seen) != 4 || w.Stats().AddrsUnusable != 2 {
		t.Errorf("joined %v with %d seen and %d unusable, want %v, 4, 2", w.agent.joins, len(r.seen), w.Stats().AddrsUnusable, want)
	}
	w.runPoll(completeAnswer("10.0.0.2:1"), completeAnswer("10.0.0.3:1"))
	if len(w.agent.joins) != 1 {
		t.Errorf("joined again: %v", w.agent.joins)
	}
	logged(t, w, "[INFO] agent.mdns: Joined 3 hosts")
}

func TestOnlyFailedAddressIsRetried(t *testing.T) {
	w := newWorld(t)
	w.agent.dead["10.0.0.3:1"] = true
	for range 5 {
		w.runPoll(completeAnswer("10.0.0.2:1"), completeAnswer("10.0.0.3:1"))
	}
	// Polls 1, 2 and 4.
	want := [][]string{{"10.0.0.2:1", "10.0.0.3:1"}, {"10.0.0.3:1"}, {"10.0.0.3:1"}}
	if !slices.EqualFunc(w.agent.joins, want, slices.Equal) {
		t.Errorf("joined %v, want %v", w.agent.joins, want)
	}
	logged(t, w, "[ERR] agent.mdns: Failed to join: X")
	delete(w.agent.dead, "10.0.0.3:1")
	for range 10 {
		w.runPoll(completeAnswer("10.0.0.3:1"))
	}
	if got := len(w.agent.joins); got != 4 {
		t.Errorf("%d joins after the address came up, want 4: %v", got, w.agent.joins)
	}
}

func TestNonMemberAddressIsJoinedRarely(t *testing.T) {
	w := newWorld(t)
	w.agent.hidden = true
	for range retryAfterMax {
		w.runPoll(completeAnswer("10.0.0.2:1"))
	}
	if got := len(w.agent.joins); got != 1 {
		t.Errorf("%d joins in %d polls, want 1", got, retryAfterMax)
	}
}

func TestAddressesOfPollAreBounded(t *testing.T) {
	w := newWorld(t)
	var flood []answer
	for i := range 10_000 {
		h := completeAnswer(fmt.Sprintf("10.1.%d.%d:1", i>>8, i&255))
		h.source = netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})
		flood = append(flood, h)
	}
	for range 3 {
		r := w.runPoll(flood...)
		if len(r.seen) > packetsMax || r.attempts != joinsMax || len(w.history.entries) > rememberedMax {
			t.Fatalf("%d seen, %d tried, %d remembered", len(r.seen), r.attempts, len(w.history.entries))
		}
	}
	joined := 0
	for _, batch := range w.agent.joins {
		joined += len(batch)
	}
	if want := 3 * joinsMax; joined != want || w.Stats().AddrsLimit == 0 {
		t.Errorf("%d joined in three polls, want %d; %d left for later", joined, want, w.Stats().AddrsLimit)
	}
}

func TestAddressesOfOneSourceAreBounded(t *testing.T) {
	w := newWorld(t)
	var flood []answer
	for i := range 1000 {
		addr := fmt.Sprintf("10.1.%d.%d:1", i>>8, i&255)
		w.agent.dead[addr] = true
		flood = append(flood, completeAnswer(addr))
	}
	other := completeAnswer("10.0.0.2:1")
	other.source = netip.MustParseAddr("192.0.2.2")
	r := w.runPoll(append(flood, other)...)
	if r.attempts != sourceJoinsMax+1 || !slices.Contains(w.agent.joins[0], "10.0.0.2:1") {
		t.Errorf("joined %v", w.agent.joins)
	}
	if got := w.Stats().AddrsLimit; got != 1000-sourceJoinsMax {
		t.Errorf("%d addresses were too many, want %d", got, 1000-sourceJoinsMax)
	}
}

func TestLongErrorsAreTruncated(t *testing.T) {
	joinError := func(texts ...string) error {
		e := new(agent.JoinError)
		for _, text := range texts {
			e.Failures = append(e.Failures, errors.New(text))
		}
		return e
	}
	for want, err := range map[string]error{
		"no route":            errors.New("no route"),
		"a: refused":          joinError("failed to join a: refused"),
		"a; b; c":             joinError("a", "b", "c"),
		"a; a; a; and 6 more": joinError(slices.Repeat([]string{"a"}, 9)...),
		"a: it said * b":      joinError("a: it said\n\t* b"),
	} {
		testutil.Want(t, "the line", line(err), want)
	}
}

func TestUnrequestedAddressesAreIgnored(t *testing.T) {
	w := newWorld(t)
	h := completeAnswer("10.0.0.2:1")
	h.instances[0].named = false
	w.runPoll(h)
	if len(w.agent.joins) != 0 {
		t.Errorf("joined %v", w.agent.joins)
	}
}

// Responses arrive at different times.
func TestBatchIsJoinedAfterPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.history.tick()
		r := newPollState(w.Discovery, &w.history)
		out := make(chan answer)
		go func() {
			defer close(out)
			for i, wait := range []time.Duration{0, 140, 140, 160, 500} {
				<-time.After(wait * time.Millisecond)
				out <- completeAnswer(fmt.Sprintf("10.0.0.%d:1", i+2))
			}
		}()
		r.gather(out)
		want := [][]string{{"10.0.0.2:1", "10.0.0.3:1", "10.0.0.4:1"}, {"10.0.0.5:1"}, {"10.0.0.6:1"}}
		if !slices.EqualFunc(w.agent.joins, want, slices.Equal) {
			t.Errorf("joined %v, want %v", w.agent.joins, want)
		}
	})
}

func TestFailedAddressFamilyIsLoggedOnce(t *testing.T) {
	w := newWorld(t)
	e := &listener{family: families[1]}
	for range 3 {
		w.logFamily(e, errors.New("no route"))
	}
	w.logFamily(e, nil)
	w.logFamily(e, nil)
	var got []string
	for _, l := range w.log.Tail() {
		got = append(got, l.Text[len("2006/01/02 15:04:05 "):])
	}
	want := []string{"[WARN] agent.mdns: IPv6 failed, retrying at the next poll: no route",
		"[INFO] agent.mdns: IPv6 is available again"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestFailedPollIsLogged(t *testing.T) {
	w := newWorld(t)
	w.cfg.Interface = "nope0" // the interface disappears after the start
	if n := w.poll(&w.history); n != 0 {
		t.Errorf("%d agents have answered", n)
	}
	logged(t, w, "[ERR] agent.mdns: Failed to poll for new hosts: interface nope0: route ip+net: no such network interface")
}

func TestStartFailures(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*Config)
		want   string
	}{
		{"interface", func(c *Config) { c.Interface = "nope0" }, "interface nope0: route ip+net: no such network interface"},
		{"families", func(c *Config) { c.DisableIPv4, c.DisableIPv6 = true, true }, "both IPv4 and IPv6 are disabled"},
		{"cluster", func(c *Config) { c.Cluster = "a..b" }, "see -discover"},
		{"node", func(c *Config) { c.Node = "a..b" }, "see -node"},
	} {
		cfg := Config{Cluster: "x", Node: "n"}
		tt.change(&cfg)
		d, err := Start(cfg, &fakeAgent{})
		if err == nil {
			d.Close()
		}
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q in it", tt.name, err, tt.want)
		}
	}
	(*Discovery)(nil).Close() // does nothing
}

func logged(t *testing.T, w *world, text string) {
	t.Helper()
	for _, l := range w.log.Tail() {
		if strings.HasSuffix(l.Text, text) {
			return
		}
	}
	t.Errorf("no line %q in %v", text, w.log.Tail())
}

// The system returns an error as after an interface was replaced twenty times.
func TestSocketIsReplacedIfItCannotJoinGroup(t *testing.T) {
	lo, err := nettest.LoopbackInterface()
	testutil.Require(t, err)
	probe, err := net.ListenPacket("udp4", "127.0.0.1:0")
	testutil.Require(t, err)
	defer probe.Close()
	testutil.NeedFeature(t, "MCAST_JOIN_GROUP", ipv4.NewPacketConn(probe).JoinGroup(lo, &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251)}))
	w := newWorld(t)
	e := &listener{family: families[0]}
	defer e.close(nil)
	join := e.family.join
	e.family.join = func(c net.PacketConn, on *net.Interface, group net.Addr) error {
		if e.conns != nil && c == e.conns[on.Index] {
			return syscall.ENOBUFS
		}
		return join(c, on, group)
	}
	for range 2 {
		before := e.conns[lo.Index]
		if err := w.refresh(e, []net.Interface{*lo}); err != nil {
			t.Fatal(err)
		}
		if e.conns[lo.Index] == before {
			t.Error("the old socket is kept, which receives nothing")
		}
	}
	if err := w.refresh(e, nil); err != nil || len(e.conns) > 0 {
		t.Errorf("got %d sockets, %v, want none without an interface", len(e.conns), err)
	}
}
