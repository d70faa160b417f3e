package agent

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/agent/internal/updates"
	"serf/sim/testutil"
	"serf/transport"
)

// feed sends numbered updates, and records how they arrive.
type feed struct {
	start time.Time

	mu        sync.Mutex
	next      map[[2]string]uint64 // by receiver and sender
	disorders int                  // updates that did not follow their predecessor
	delays    []time.Duration
}

func newFeed() *feed { return &feed{start: time.Now(), next: make(map[[2]string]uint64)} }

// update returns an update of 100 bytes that cannot be compressed.
func (f *feed) update(number int) []byte {
	b := randomBytes(100)
	for i := range b {
		b[i] *= byte(2*number + 1)
	}
	binary.BigEndian.PutUint64(b, uint64(number))
	binary.BigEndian.PutUint64(b[8:], uint64(time.Since(f.start)))
	return b
}

func (f *feed) receive(c *Config) {
	receiver := c.Cluster.Swim.Name
	c.OnMessage = func(m Message) {
		number, sent := binary.BigEndian.Uint64(m.Payload), time.Duration(binary.BigEndian.Uint64(m.Payload[8:]))
		delay, pair := time.Since(f.start)-sent, [2]string{receiver, m.From}
		f.mu.Lock()
		defer f.mu.Unlock()
		if number != f.next[pair] {
			f.disorders++
		}
		f.next[pair], f.delays = number+1, append(f.delays, delay)
	}
}

// sendFunc is a way to send an update to all members.
type sendFunc func(a *Agent, ctx context.Context, payload []byte) error

func publish(a *Agent, ctx context.Context, payload []byte) error { return a.Publish(ctx, "", payload) }

var sendFuncs = map[string]sendFunc{"Publish": publish, "Broadcast": (*Agent).Broadcast}

// offer sends n updates at 1,000 per second, from the senders in turn. It returns how many were
// accepted.
func (f *feed) offer(tb testing.TB, senders []*Agent, n int, send sendFunc) (accepted int) {
	start := time.Now()
	for i := range n {
		<-time.After(time.Until(start.Add(time.Duration(i) * time.Millisecond)))
		switch err := send(senders[i%len(senders)], tb.Context(), f.update(i/len(senders))); {
		case err == nil:
			accepted++
		case !errors.Is(err, ErrQueueFull):
			tb.Error(err)
		}
	}
	return accepted
}

// result returns the number of deliveries, the delay of 99 % of them, and how many were out of
// order.
func (f *feed) result() (n int, p99 time.Duration, disorders int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n = len(f.delays)
	if n > 0 {
		slices.Sort(f.delays)
		p99 = f.delays[n*99/100]
	}
	return n, p99, f.disorders
}

// count returns the number of deliveries.
func (f *feed) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.delays)
}

func uncompressed(c *Config) { c.Envelope.Compression = false }

func TestThousandUpdatesPerSecondArrive(t *testing.T) {
	testutil.Slow(t)
	const members, total = 20, 2000
	for _, tt := range []struct {
		send    string
		senders int
		loss    float64
	}{
		{"Publish", 1, 0}, {"Publish", 1, 0.1}, {"Publish", members, 0.1}, {"Broadcast", 1, 0}, {"Broadcast", members, 0},
	} {
		t.Run(fmt.Sprint(tt), func(t *testing.T) {
			withWorld(t, func(t *testing.T, w *world) {
				f := newFeed()
				agents := w.cluster(members, f.receive, uncompressed)
				w.lose(tt.loss)
				f.offer(t, agents[:tt.senders], total, sendFuncs[tt.send])
				w.pass(3 * time.Second)
				n, p99, disorders := f.result()
				t.Logf("99 %% within %v, %d packets", p99, w.net.Stats().Delivered)
				if want := total * (members - 1); n != want {
					t.Errorf("%d of %d deliveries", n, want)
				}
				// The order of goroutines decides which packets are lost, and with that the delays.
				if tt.loss == 0 && p99 > 500*time.Millisecond {
					t.Errorf("99 %% of the deliveries took up to %v", p99)
				}
				if tt.send == "Publish" && disorders > 0 {
					t.Errorf("%d updates are out of order", disorders)
				}
			})
		})
	}
}

// deafToUpdates is the transport of a member that does not respond to updates. Its packets must not
// be compressed.
type deafToUpdates struct{ Transport }

func (r deafToUpdates) WriteBatch(out []transport.Outgoing) (int, error) {
	return r.Transport.WriteBatch(slices.DeleteFunc(slices.Clone(out), func(p transport.Outgoing) bool {
		return bytes.Contains(p.Data, []byte("_serf_datagram"))
	}))
}

// deaf keeps the i-th member from responding to updates.
func (w *world) deaf(i int) func(*Config) {
	return func(c *Config) {
		if c.Cluster.Swim.Name == name(i) {
			c.Transport = deafToUpdates{w.endpoint(i)}
		}
	}
}

func TestBroadcastReachesMembersThatAckNoUpdates(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		const members, total = 8, 5000
		f := newFeed()
		agents := w.cluster(members, f.receive, uncompressed, w.deaf(3))
		accepted := f.offer(t, agents[:1], total, (*Agent).Broadcast)
		w.pass(20 * time.Second)
		t.Logf("%d were accepted in 5 s", accepted)
		if got := f.count(); accepted < 5*80 || accepted > 5*200 || got != accepted*(members-1) {
			t.Errorf("%d were accepted in 5 s, and delivered %d times", accepted, got)
		}
	})
}

func TestBurstOfBroadcastsFillsTheQueue(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		f, accepted := newFeed(), 0
		a := w.cluster(3, f.receive, uncompressed)[0]
		var err error
		for count := testutil.LoopLimit(t, 100_000); err == nil; accepted++ {
			count()
			err = a.Broadcast(t.Context(), f.update(accepted))
		}
		w.pass(time.Second)
		if got := f.count(); !errors.Is(err, ErrQueueFull) || accepted < updates.QueueMax || got != 2*(accepted-1) {
			t.Errorf("call %d returned %v; %d deliveries", accepted, err, got)
		}
	})
}

func TestUpdatesDoNotDelayEventsAndQueries(t *testing.T) {
	for _, tt := range []struct {
		send  string
		deaf  int
		limit time.Duration
	}{
		{"Publish", 0, 20 * time.Millisecond}, {"Publish", 3, 20 * time.Millisecond},
		{"Broadcast", 0, 20 * time.Millisecond}, {"Broadcast", 3, 200 * time.Millisecond},
	} {
		withWorld(t, func(t *testing.T, w *world) {
			f, send := newFeed(), sendFuncs[tt.send]
			agents := w.cluster(8, f.receive, uncompressed, w.deaf(tt.deaf))
			events := agents[7].Subscribe(FilterTypes(UserEvent, QueryEvent), 8, DropNewest)
			var wg sync.WaitGroup
			defer wg.Wait()
			wg.Go(func() { f.offer(t, agents[:2], 2000, send) })
			for range 5 {
				w.pass(300 * time.Millisecond)
				start := time.Now()
				testutil.Require(t, agents[0].UserEvent(t.Context(), "deploy", nil, false))
				_, err := agents[0].Query(t.Context(), QueryParams{Name: "load"})
				testutil.Require(t, err)
				for range 2 {
					_, err := events.Next(t.Context())
					testutil.Require(t, err)
				}
				if took := time.Since(start); took > tt.limit {
					t.Errorf("%v: an event and a query took %v", tt, took)
				}
			}
		})
	}
}

// slowly makes OnMessage of the second member wait before each message.
func slowly(wait func()) func(*Config) {
	return func(c *Config) {
		if receive := c.OnMessage; c.Cluster.Swim.Name == name(2) {
			c.OnMessage = func(m Message) { wait(); receive(m) }
		}
	}
}

// flood publishes n updates as fast as possible.
func (f *feed) flood(t *testing.T, a *Agent, n int) {
	t.Helper()
	for i := range n {
		testutil.Require(t, a.Publish(t.Context(), "", f.update(i)))
	}
}

func TestPublishWaitsIfAllMembersAreSlow(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		const total = 2 * updates.QueueMax
		f := newFeed()
		agents := w.cluster(3, f.receive, uncompressed, withState(fixedState("x")), func(c *Config) {
			receive := c.OnMessage
			c.OnMessage = func(m Message) { <-time.After(5 * time.Millisecond); receive(m) }
		})
		f.flood(t, agents[0], total)

		full := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Microsecond)
			defer cancel()
			return agents[0].Publish(ctx, "", f.update(total))
		}
		extra := 0
		for count := testutil.LoopLimit(t, 100_000); full() == nil; extra++ {
			count()
		}
		if err := full(); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "are waiting for member n") {
			t.Errorf("with a full queue: got %v, want the error of the context with a name", err)
		}
		start := time.Now()
		w.join(w.start(4, withState(noState{})), addr(2).String())
		if time.Since(start) > time.Second {
			t.Errorf("a join of the slow member took %v", time.Since(start))
		}
		w.until("all updates arrive", 2*time.Minute, func() bool { return f.count() == 2*(total+extra) })
		if got := agents[0].Stats()["trouble"]; got != nil {
			t.Errorf("trouble = %v", got)
		}
	})
}

func TestHungMemberDoesNotBlockPublish(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		const total = 2 * updates.QueueMax
		f, resume := newFeed(), make(chan struct{})
		agents := w.cluster(3, f.receive, uncompressed, slowly(func() { <-resume }))
		start := time.Now()
		f.flood(t, agents[0], total)
		if took := time.Since(start); took < 5*time.Second || took > 6*time.Second {
			t.Errorf("took %v, want 5 s", took)
		}
		w.pass(time.Second)
		if got := f.count(); got != total {
			t.Errorf("the other member has %d of %d updates", got, total)
		}
		close(resume)
		w.pass(5 * time.Second)
		missed := fmt.Sprint(2*total - f.count())
		if got := agents[0].Stats()["trouble"]["application_messages_dropped"]; got != missed {
			t.Errorf("%s updates are counted as dropped, but %s were", got, missed)
		}
		w.wantLine(agents[0], "[WARN] agent: dropped updates for members that are slow or do not respond: n2")
	})
}

func TestUpdatesAreKeptForAMemberWithoutUDP(t *testing.T) {
	for outage, want := range map[time.Duration]int{28 * time.Second: 2, 32 * time.Second: 1} {
		withWorld(t, func(t *testing.T, w *world) {
			f := newFeed()
			a := w.cluster(2, f.receive)[0]
			f.flood(t, a, 1)
			w.pass(time.Second)
			w.lose(1) // streams keep the member alive
			f.flood(t, a, 1)
			w.pass(outage)
			w.lose(0)
			w.pass(time.Second)
			if got, logged := f.count(), countLines(a.log, "dropped updates"); got != want || logged != 2-want {
				t.Errorf("after %v: %d updates and %d lines in the log, want %d and %d", outage, got, logged, want, 2-want)
			}
		})
	}
}

func TestUpdateReplacesTheQueuedOneWithItsKey(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		var near, far mailbox
		a := w.start(1)
		w.join(w.start(2, near.receive), addr(1).String())
		w.join(w.start(3, far.receive), addr(1).String())
		w.pass(time.Second)
		w.isolate(3, true)
		send := func(key, text string) { testutil.Require(t, a.Publish(t.Context(), key, []byte(text))) }
		send("a", "a0")
		send("b", "b0")
		send("", "x")
		w.pass(time.Second)
		send("", "y")
		w.pass(10 * time.Millisecond)
		for range 2 * updates.QueueMax {
			send("a", "a1")
		}
		send("a", "a2")
		w.pass(time.Second)
		w.isolate(3, false)
		w.pass(2 * time.Second)
		both := []string{"n1 b0 2 true", "n1 x 1 true", "n1 y 1 true", "n1 a2 2 true"}
		near.want(t, append(both, "n1 a0 2 true")...)
		far.want(t, both...)
	})
}

func TestUpdatesContinueAfterJoinsAndRestarts(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		var first, late, restarted mailbox
		a, b := w.start(1), w.start(2, first.receive)
		w.join(b, addr(1).String())
		send := func(text string, then time.Duration) {
			testutil.Require(t, a.Publish(t.Context(), "", []byte(text)))
			w.pass(then)
		}
		send("old", 2*time.Second)
		send("recent", 4*time.Second)
		w.join(w.start(3, late.receive), addr(2).String())
		w.pass(10 * time.Second)

		_ = a.Shutdown()
		a = w.start(1)
		w.join(a, addr(2).String())
		send("sender", time.Second)
		_ = b.Shutdown()
		w.join(w.start(2, restarted.receive), addr(1).String())
		send("receiver", time.Second)

		first.want(t, "n1 old 3 true", "n1 recent 6 true", "n1 sender 6 true")
		late.want(t, "n1 recent 6 true", "n1 sender 6 true", "n1 receiver 8 true")
		restarted.want(t, "n1 sender 6 true", "n1 receiver 8 true")
	})
}

func TestLongestMessagesFitIntoPackets(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		var b mailbox
		long := fmt.Sprintf("%064d", 0)
		secure := func(c *Config) { c.Keyring, c.Envelope.Label = testKeyring(t, 'k'), long }
		a := w.start(1, secure, func(c *Config) { c.Cluster.Swim.Name = long })
		w.join(w.start(2, secure, b.receive), addr(1).String())
		payload := []byte(fmt.Sprintf("%01024d", 0))
		testutil.Require(t, a.Publish(t.Context(), string(payload), payload))
		testutil.Require(t, a.SendDatagram(t.Context(), "n2", payload))
		w.pass(time.Second)
		b.want(t, long+" 0000000000 1024 true", long+" 0000000000 1024 false")

		payload = append(payload, 0)
		for i, err := range []error{
			a.Publish(t.Context(), "", payload), a.Publish(t.Context(), string(payload), nil),
			a.Broadcast(t.Context(), payload), a.SendDatagram(t.Context(), "n2", payload),
		} {
			if !errors.Is(err, ErrTooLarge) {
				t.Errorf("call %d: got %v, want %v", i, err, ErrTooLarge)
			}
		}
	})
}

func TestDatagramReachesOneMemberWithoutAStream(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		var b, c mailbox
		a := w.start(1)
		w.join(w.start(2, b.receive), addr(1).String())
		w.join(w.start(3, c.receive), addr(1).String())
		w.pass(time.Second)
		testutil.Require(t, a.SendDatagram(t.Context(), "n2", []byte("one")))
		testutil.Require(t, a.SendDatagram(t.Context(), "n2", nil))
		w.pass(time.Millisecond) // the latency of one packet
		b.want(t, "n1 one 3 false", "n1  0 false")
		w.pass(10 * time.Second)
		c.want(t)
		if err := a.SendDatagram(t.Context(), "n9", nil); !errors.Is(err, ErrUnknownMember) {
			t.Errorf("got %v, want %v", err, ErrUnknownMember)
		}
	})
}

func TestSmallPacketsLowerTheLimitOfMessages(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(2, func(c *Config) { c.Cluster.Swim.PacketBytesMax = 1000 })[0]
		payload := make([]byte, BroadcastBytesMax)
		for i, err := range []error{a.Publish(t.Context(), "", payload), a.SendDatagram(t.Context(), "n2", payload)} {
			if !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), "payload of 1024 bytes exceeds limit") {
				t.Errorf("call %d: got %v, want %v with the limit", i, err, ErrTooLarge)
			}
		}
	})
}

func TestShortUpdatesDoNotDelayJoinsAndSend(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		slow := func(c *Config) { c.OnMessage = func(Message) { <-time.After(50 * time.Millisecond) } }
		w.join(w.start(2, slow, withState(fixedState("x"))), addr(1).String())
		for range 1000 { // hundreds share a packet
			testutil.Require(t, a.Publish(t.Context(), "", []byte("x")))
		}
		w.pass(time.Second)
		start := time.Now()
		w.join(w.start(3, withState(noState{})), addr(2).String())
		testutil.Require(t, a.Send(t.Context(), "n2", nil))
		if took := time.Since(start); took > time.Second {
			t.Errorf("a join and a message took %v", took)
		}
	})
}

func TestLeaveDeliversQueuedUpdates(t *testing.T) {
	for how, send := range sendFuncs {
		for _, loss := range []float64{0, 0.1} {
			withWorld(t, func(t *testing.T, w *world) {
				const members, total = 4, 4000
				f := newFeed()
				a := w.cluster(members, f.receive, uncompressed)[0]
				w.lose(loss)
				for i := range total {
					testutil.Require(t, send(a, t.Context(), f.update(i)))
				}
				testutil.Require(t, a.Leave(t.Context()))
				if err := a.Publish(t.Context(), "", f.update(total)); !errors.Is(err, ErrClosed) {
					t.Errorf("Publish after Leave returns %v, want %v", err, ErrClosed)
				}
				_ = a.Shutdown()
				w.pass(3 * time.Second)
				if got, want := f.count(), total*(members-1); got != want {
					t.Errorf("%s with a loss of %v: %d of %d deliveries", how, loss, got, want)
				}
			})
		}
	}
}

func TestLeaveWaitsForASlowMemberOnlyBriefly(t *testing.T) {
	for timeout, wait := range map[time.Duration]time.Duration{time.Hour: 5 * time.Second, 6 * time.Second: 3 * time.Second} {
		withWorld(t, func(t *testing.T, w *world) {
			f := newFeed()
			agents := w.cluster(2, f.receive, uncompressed, slowly(func() { <-time.After(10 * time.Millisecond) }))
			f.flood(t, agents[0], updates.QueueMax)
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			start := time.Now()
			testutil.Require(t, agents[0].Leave(ctx))
			if took := time.Since(start); took < wait || took > wait+2*time.Second {
				t.Errorf("with a timeout of %v, Leave took %v", timeout, took)
			}
			_ = agents[0].Shutdown()
			w.wantLine(agents[0], "undelivered updates at shutdown")
		})
	}
}

func TestShutdownReportsAnUpdateBeforeTheFirstAck(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		f := newFeed()
		a := w.cluster(2, f.receive)[0]
		f.flood(t, a, 1)
		_ = a.Shutdown()
		w.wantLine(a, "dropped 1 undelivered updates at shutdown, for n2")
	})
}

func TestShutdownEndsUpdatesOnBothSides(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		f := newFeed()
		agents := w.cluster(2, f.receive, uncompressed, slowly(func() { <-time.After(time.Second) }))
		ended := make(chan error)
		go func() {
			var err error
			for count := testutil.LoopLimit(t, 100_000); err == nil; count() {
				err = agents[0].Publish(t.Context(), "", f.update(0))
			}
			ended <- err
		}()
		w.pass(1500 * time.Millisecond)
		_ = agents[0].Shutdown()
		if err := <-ended; !errors.Is(err, ErrClosed) {
			t.Errorf("a waiting Publish returns %v, want %v", err, ErrClosed)
		}
		w.wantLine(agents[0], "undelivered updates at shutdown")
		_ = agents[1].Shutdown()
		w.wantLine(agents[1], "received messages at shutdown")
		if got := f.count(); got != 2 {
			t.Errorf("OnMessage was called %d times, want no call to start after Shutdown", got)
		}
	})
}

func TestLatestOfTheWaitingUpdatesWins(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		var mu sync.Mutex
		var values []string
		resume := make(chan struct{})
		agents := w.cluster(2, func(c *Config) {
			c.OnMessage = func(m Message) {
				<-resume
				mu.Lock()
				defer mu.Unlock()
				if m.Payload[0] == 'v' {
					values = append(values, string(m.Payload))
				}
			}
		}, uncompressed)
		for err := error(nil); err == nil; { // until the queue is full
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			err = agents[0].Publish(ctx, "", make([]byte, 100))
			cancel()
		}
		for i := range 4 {
			go func() {
				if err := agents[0].Publish(t.Context(), "state", fmt.Append(nil, "v", i)); err != nil {
					t.Error(err)
				}
			}()
			w.pass(200 * time.Millisecond)
		}
		close(resume)
		w.pass(20 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		if !slices.IsSorted(values) || !slices.Contains(values, "v3") {
			t.Errorf("got %v, want them in order up to v3", values)
		}
	})
}
