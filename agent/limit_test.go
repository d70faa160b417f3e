package agent

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"serf/agent/internal/logtext"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
	"serf/transport"
	"serf/transport/memnet"
)

// packetMeter measures the longest sent packet, and the most packets in one write.
type packetMeter struct {
	*memnet.Endpoint
	longest, most atomic.Int64
}

func (r *packetMeter) WriteBatch(out []transport.Outgoing) (int, error) {
	r.most.Store(max(r.most.Load(), int64(len(out))))
	for i := range out {
		r.longest.Store(max(r.longest.Load(), int64(len(out[i].Data))))
	}
	return r.Endpoint.WriteBatch(out)
}

func TestPacketSizeLimitAppliesToBursts(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		r := &packetMeter{Endpoint: w.endpoint(1)}
		a := w.start(1, func(c *Config) { c.Transport, c.Keyring, c.Envelope.Compression = r, testKeyring(t, 'k'), false })
		b := w.start(2, func(c *Config) { c.Keyring = testKeyring(t, 'k') })
		w.join(b, addr(1).String())
		for i := range 500 {
			if err := a.UserEvent(t.Context(), fmt.Sprint("e", i), make([]byte, i%400), false); err != nil {
				t.Fatal(err)
			}
		}
		w.pass(time.Minute)
		budget := int64(clusterConfig("").Swim.PacketBytesMax)
		if got := r.longest.Load(); got > budget || got < budget*8/10 {
			t.Errorf("the longest packet has %d bytes, want nearly %d", got, budget)
		}
	})
}

func TestDialedStreamsAreBounded(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		l := newLoop(a, nil, logtext.Self{})
		for i := range dialsMax {
			l.dialed[swim.Exchange(1000+i)] = dial{cancel: func() {}}
		}
		l.onDial(&swim.Effect{Exchange: 7, To: addr(2)})
		if len(l.dialed) != dialsMax || len(l.rejectedDials) != 1 || l.rejectedDials[0] != 7 {
			t.Errorf("%d streams, refused %v", len(l.dialed), l.rejectedDials)
		}
		if got := a.Stats()["trouble"]["dials_refused"]; got != "1" {
			t.Errorf("dials_refused = %q, want 1", got)
		}
	})
}

func TestStartedCommandsAreBounded(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		l := newLoop(a, nil, logtext.Self{})
		for i := range startedMax {
			l.started[membership.Token(1000+i)] = nil
		}
		l.onCommand(time.Now(), command{ctx: t.Context(), reply: make(chan result, 1)})
		if len(l.started) != startedMax || len(l.results) != 1 || !errors.Is(l.results[0].result.err, ErrBusy) {
			t.Errorf("%d commands in progress: got %v, want ErrBusy", len(l.started), l.results)
		}
		if got := a.Stats()["trouble"]["commands_refused"]; got != "1" {
			t.Errorf("commands_refused = %q, want 1", got)
		}
	})
}

func TestLeaveSucceedsAtTheLimitOfCommands(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		c := w.cluster(3)
		// A request that waits for an unreachable member stays in progress for seconds.
		w.isolate(3, true)
		for range startedMax {
			go func() { _ = c[0].Send(t.Context(), "n3", nil) }()
		}
		w.pass(time.Millisecond)
		if err := c[0].Send(t.Context(), "n2", nil); !errors.Is(err, ErrBusy) {
			t.Fatalf("another Send: got %v, want ErrBusy", err)
		}
		if err := c[0].Leave(t.Context()); err != nil {
			t.Fatalf("Leave: %v", err)
		}
		if got := status(c[1], "n1"); got != StatusLeft {
			t.Errorf("n2 lists n1 as %v, want left", got)
		}
	})
}

func TestDialedStreamsTimeOut(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		w.endpoint(9) // never reads
		limit := clusterConfig("").Swim.StreamTimeout
		start := time.Now()
		_, err := a.Join(t.Context(), []string{addr(9).String()}, false)
		if took := time.Since(start); err == nil || took < limit || took > limit+time.Second {
			t.Errorf("join of an unresponsive peer: %v after %v, want an error after %v", err, took, limit)
		}
	})
}

func TestEachEventIsLogged(t *testing.T) {
	log := journal.New(journal.Options{})
	a := &Agent{log: log}
	for i := range 200 {
		a.logEvent(eventbus.Event{Type: []eventbus.EventType{eventbus.User, eventbus.Query}[i%2], Name: fmt.Sprint("e", i)})
	}
	if users, queries := countLines(log, "Received event: user-event: e"), countLines(log, "Received event: query: e"); users != 100 || queries != 100 {
		t.Errorf("%d and %d lines about 100 events and 100 queries", users, queries)
	}
}

func TestFloodOfEventsDoesNotFillTheLog(t *testing.T) {
	for _, flood := range []eventbus.EventType{eventbus.User, eventbus.Query} {
		now := time.Unix(1e9, 0)
		log := journal.New(journal.Options{Now: func() time.Time { return now }})
		a := &Agent{log: log}
		// send returns the number of events with a line at the level INFO. The others have one at DEBUG.
		send := func(kind eventbus.EventType, name string, n int, interval time.Duration) (logged int) {
			for range n {
				a.logEvent(eventbus.Event{Type: kind, Name: name})
				tail := log.Tail()
				if last := tail[len(tail)-1]; !strings.Contains(last.Text, "Received event") {
					t.Fatalf("the line of an event is %q", last.Text)
				} else if last.Level == journal.Info {
					logged++
				}
				now = now.Add(interval)
			}
			return logged
		}
		testutil.Want(t, "lines at the start of a flood", send(flood, "flood", 400, 0), eventLinesMax)
		testutil.Want(t, "notices of the flood", countLines(log, "Not logging every"), 1)
		testutil.Want(t, "lines in a minute", send(flood, "flood", 50*60, 20*time.Millisecond), 5)
		testutil.Want(t, "lines with a count", countLines(log, ": flood (499 similar lines suppressed)"), 1)

		send(flood, "flood", 1000, 0)
		testutil.Want(t, "lines of a rare event during the flood", send(flood, "deploy", 1, 0), 1)
		other := map[eventbus.EventType]eventbus.EventType{eventbus.User: eventbus.Query, eventbus.Query: eventbus.User}[flood]
		testutil.Want(t, "lines of the other type", send(other, "other", 10, 0), 10)
		testutil.Want(t, "lines about members", send(eventbus.MemberFailed, "", eventLinesMax+1, 0), eventLinesMax+1)

		now = now.Add(20 * time.Second)
		testutil.Want(t, "lines at an ordinary rate", send(flood, "calm", 20*20, 50*time.Millisecond), 20*20)
	}
}

// pushPull returns the beginning of a push/pull message.
func pushPull(nodes, userBytes uint32, rest ...byte) []byte {
	b := append([]byte{6, 0x83}, "\xa5Nodes\xce"...)
	b = binary.BigEndian.AppendUint32(b, nodes)
	b = binary.BigEndian.AppendUint32(append(b, "\xacUserStateLen\xce"...), userBytes)
	return append(append(b, "\xa4Join\xc2"...), rest...)
}

// The agent receives messages that exceed the limits of the lower packages. All appear in the
// counters of "serf info".
func TestMessagesBeyondTheLimitsAreCounted(t *testing.T) {
	// A user event with an unknown field.
	nested := append([]byte{8, 3, 0x81, 0xa1, 'x'}, bytes.Repeat([]byte{0x91}, 2000)...)
	filters := append(append([]byte{8, 4, 0x81}, "\xa7Filters"...), 0xdd, 0, 0, 0x10, 0x01)
	filters = append(filters, bytes.Repeat([]byte{0xc4, 0}, 4097)...)
	statuses := append(append([]byte{2, 0x81}, "\xacStatusLTimes"...), 0xdf, 0, 0x10, 0, 1)
	peer := []swim.MemberState{{Incarnation: 1, Info: &swim.Info{
		Name: "peer", Addr: netip.MustParseAddrPort("10.0.0.9:7946"), Versions: swim.Versions{1, 5, 2, 2, 5, 5},
	}}}
	event := eventbus.AppendUser([]byte{8}, &eventbus.UserMessage{LTime: 1, Name: []byte("large"), Payload: make([]byte, eventbus.UserBytesMax)})
	endless := append([]byte{8, 0x81}, "\xaaUserMsgLen\xce\x01\x40\x00\x01"...) // 20 MiB and a byte
	for _, tt := range []struct {
		what, counter  string
		packet, stream []byte
	}{
		{"a bomb in a packet", "packets_bad", compressedZeros(t, 1<<20), nil},
		{"a bomb on a stream", "streams_bad", nil, compressedZeros(t, 60<<20)},
		{"nesting without end", "messages_malformed", nested, nil},
		{"a list that is too long", "messages_malformed", filters, nil},
		{"too many elements of a state", "messages_malformed", nil, swim.AppendState(nil, &swim.State{Members: peer, User: statuses})},
		{"an event longer than any that is sent", "messages_too_large", event, nil},
		{"too many members of a state", "streams_bad", nil, pushPull(1<<20+1, 0)},
		{"too long a user part of a state", "streams_bad", nil, pushPull(0, 20<<20+1)},
		{"too long a user message", "streams_bad", nil, endless},
		{"too long a frame", "streams_bad", nil, partialFrame(20<<20+1, 100)},
	} {
		withWorld(t, func(t *testing.T, w *world) {
			a := w.start(1, func(c *Config) { c.Cluster.EventHold = 0 })
			evil := w.endpoint(9)
			if tt.packet != nil {
				w.packet(evil, 1, tt.packet)
			} else {
				c := w.dial(evil, 1)
				go func() {
					_, _ = c.Write(tt.stream)
					_, _ = io.Copy(io.Discard, c)
				}()
				defer c.Close()
			}
			w.pass(5 * time.Second)
			if got := a.Stats()["trouble"]; got[tt.counter] != "1" {
				t.Errorf("%s: %v, want %s: 1; the log: %q", tt.what, got, tt.counter, lines(a.log))
			}
		})
	}
}

func TestSlightlyLateDeadlineIsNotDeferred(t *testing.T) {
	for late, putOff := range map[time.Duration]bool{stallThreshold: false, stallThreshold + time.Millisecond: true} {
		withWorld(t, func(t *testing.T, w *world) {
			a, l, err := assemble(w.config(1).withDefaults(), w.endpoint(1))
			if err != nil {
				t.Fatal(err)
			}
			defer a.cancel()
			l.endIteration(time.Now()) // the event loop is not running
			w.pass(time.Until(l.armed) + late)
			l.onTimer(time.Now())
			if got := !l.deferredUntil.IsZero(); got != putOff {
				t.Errorf("late by %v: put off %v, want %v", late, got, putOff)
			}
			l.timer.Stop()
		})
	}
}
