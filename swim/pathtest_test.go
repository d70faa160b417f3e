package swim

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"serf/swim/internal/ping"
)

// testPath runs a path test from a and returns its result.
func testPath(t *testing.T, w *world, a *actor, test PathTest) Event {
	t.Helper()
	test.Timeout = 500 * time.Millisecond
	mark := len(a.events)
	x, err := a.TestPath(w.now, test)
	if err != nil {
		t.Fatal(err)
	}
	w.drain(a)
	w.run(time.Second)
	for _, e := range a.events[mark:] {
		if e.Kind == EventExchange && e.Exchange == x {
			return e
		}
	}
	t.Fatalf("no result of %+v", test)
	return Event{}
}

func TestPathTestReportsAcks(t *testing.T) {
	for name, test := range map[string]PathTest{
		"small":           {Name: "b"},
		"padded":          {Name: "b", Bytes: 1400},
		"any member":      {},
		"stream":          {Name: "b", Stream: true},
		"reply to source": {Name: "b", ReplyToSource: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			c := w.cluster(2, func(c *Config) { c.ProbeInterval = 0 })
			test.To = c[1].addr
			mark := len(c[0].packets)
			e := testPath(t, w, c[0], test)
			if e.Err != nil || e.From != c[1].addr || e.RTT != 2*latency {
				t.Errorf("got %v from %v after %v, want an ack from %v after %v", e.Err, e.From, e.RTT, c[1].addr, 2*latency)
			}
			if test.Bytes > 0 {
				want(t, "length of the ping", len(c[0].packets[mark].Batch.Body), test.Bytes)
			}
			want(t, "open pings", c[0].openPings(), 0)
		})
	}
}

func TestPathTestReportsFailures(t *testing.T) {
	w := newWorld(t)
	c := w.cluster(2, func(c *Config) { c.ProbeInterval = 0 })
	nowhere := netip.MustParseAddrPort("10.0.9.9:1")
	if e := testPath(t, w, c[0], PathTest{To: nowhere}); !errors.Is(e.Err, ErrNoAck) {
		t.Errorf("packet to an unused address: got %v, want %v", e.Err, ErrNoAck)
	}
	if e := testPath(t, w, c[0], PathTest{To: nowhere, Stream: true}); e.Err == nil {
		t.Error("stream to an unused address: got an ack")
	}
	w.unsent = func(_ *actor, to netip.AddrPort) bool { return to == c[1].addr }
	if e := testPath(t, w, c[0], PathTest{To: c[1].addr}); !errors.Is(e.Err, ErrUnsent) {
		t.Errorf("packet that cannot be sent: got %v, want %v", e.Err, ErrUnsent)
	}
	want(t, "status of b", c[0].status("b"), "alive")
}

func TestOpenPathTestsAreLimited(t *testing.T) {
	n := newNode(t, testConfig("a", 1))
	test := PathTest{To: netip.MustParseAddrPort("10.0.9.9:1"), Timeout: time.Second}
	for range ping.OpenMax - 1 {
		n.pings.Ping("b", test.To)
	}
	for _, busy := range []bool{false, true} {
		_, err := n.TestPath(epoch, test)
		want(t, "busy", errors.Is(err, ErrBusy), busy)
	}
	want(t, "PingsRefused", n.Stats().PingsRefused, 1)
}
