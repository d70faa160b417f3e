package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/transport/envelope"
)

func TestStartWithoutDefaultsExplainsError(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		for _, cfg := range []Config{{}, {Transport: w.endpoint(1)}} {
			_, err := Start(cfg)
			if err == nil || !strings.Contains(err.Error(), "agent.Default") || strings.Contains(err.Error(), "\n") {
				t.Errorf("got %v, want one line that names agent.Default", err)
			}
		}
	})
}

func TestValidateFilesIgnoresBindWithTransport(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		cfg := w.config(1)
		cfg.Transport, cfg.Bind = w.endpoint(1), netip.MustParseAddrPort("127.0.0.1:7946")
		cfg.AdvertiseNetwork = netip.PrefixFrom(addr(1).Addr(), 24)
		if err := cfg.ValidateFiles(); err != nil {
			t.Errorf("ValidateFiles: %v", err)
		}
		a, err := Start(cfg)
		testutil.Require(t, err)
		testutil.Require(t, a.Shutdown())
	})
}

func TestDefaultIsValid(t *testing.T) {
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"": host, "web1": "web1"} {
		cfg := Default(name)
		cfg.Cluster.Swim.Advertise = netip.MustParseAddrPort("127.0.0.1:7946") // any host has it
		if err := cfg.ValidateFiles(); err != nil {
			t.Errorf("%q: %v", name, err)
		}
		if got := cfg.Cluster.Swim.Name; got != want {
			t.Errorf("%q: the member has the name %q, want %q", name, got, want)
		}
		if got := cfg.Bind.String(); got != "0.0.0.0:7946" {
			t.Errorf("%q: bind address %s", name, got)
		}
	}
}

// useDefault sets the values of Default that do not depend on the network.
func useDefault(c *Config) { c.Cluster = Default(c.Cluster.Swim.Name).Cluster }

// With Default, a subscriber receives each change of a member immediately, and the member table
// already contains it.
func TestDefaultDeliversChangesImmediately(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a, b, c := w.start(1, useDefault), w.start(2, useDefault), w.start(3, useDefault)
		changed := make(map[string]time.Time) // by member and status
		a.wg.Go(func() {
			for v, err := a.Changed(a.ctx, nil); err == nil; v, err = a.Changed(a.ctx, v) {
				for _, m := range v.Members {
					if what := fmt.Sprint(m.Name, m.Status, m.Tags); changed[what].IsZero() {
						changed[what] = time.Now()
					}
				}
			}
		})
		delivered := make(map[string]time.Time)
		var got []string
		collectEvents(a, FilterTypes(MemberJoin, MemberLeave, MemberFailed, MemberUpdate), func(e eventbus.Event) {
			m := e.Members[0]
			got = append(got, e.Type.String()+" "+m.Name)
			if status(a, m.Name) != m.Status {
				t.Errorf("%v is delivered before the member table has the change", e.Type)
			}
			delivered[fmt.Sprint(m.Name, m.Status, m.Tags)] = time.Now()
		})
		w.join(b, addr(1).String())
		w.join(c, addr(1).String())
		if err := b.SetTags(t.Context(), map[string]string{"role": "web"}); err != nil {
			t.Fatal(err)
		}
		w.pass(time.Second)
		w.isolate(2, true)
		w.pass(20 * time.Second)
		if err := c.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.pass(time.Second)
		want := []string{"member-join n2", "member-join n3", "member-update n2", "member-failed n2", "member-leave n3"}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		for what, at := range delivered {
			if !at.Equal(changed[what]) {
				t.Errorf("%s: delivered %v after the change", what, at.Sub(changed[what]))
			}
		}
	})
}

func TestChangedReturnsEachStateOfAMember(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(3, useDefault)
		a, b := agents[0], agents[1]
		since := a.View()
		if err := b.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		_ = b.Shutdown()
		again := w.start(2, useDefault)
		w.join(again, addr(1).String())
		w.pass(time.Second)

		// The reader was busy and has missed some views.
		var got []string
		for v, count := since, testutil.LoopLimit(t, 1000); v.Generation < a.View().Generation; count() {
			var err error
			if v, err = a.Changed(t.Context(), v); err != nil {
				t.Fatal(err)
			}
			if now := v.Members[1].Status.String(); len(got) == 0 || got[len(got)-1] != now {
				got = append(got, now)
			}
		}
		if want := []string{"leaving", "left", "alive"}; !slices.Equal(got, want) {
			t.Errorf("%s was %q, want %q", b.Name(), got, want)
		}
	})
}

func TestChangedEnds(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := a.Changed(ctx, a.View()); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without a change: %v, want %v", err, context.DeadlineExceeded)
		}
		since := a.View()
		time.AfterFunc(time.Second, func() { _ = a.Shutdown() })
		v, err := a.Changed(t.Context(), since)
		if err != nil || v.State != membership.StateShutdown {
			t.Fatalf("at shutdown: %v, %v, want the last view", v, err)
		}
		if _, err := a.Changed(t.Context(), v); !errors.Is(err, ErrClosed) {
			t.Errorf("after the last view: %v, want %v", err, ErrClosed)
		}
	})
}

func TestLoggerIsCompleteAfterShutdown(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		var out bytes.Buffer
		a := w.start(1, func(c *Config) {
			c.Log, c.Logger = nil, slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))
		})
		if _, err := a.Join(t.Context(), []string{addr(2).String()}, false); err == nil {
			t.Error("no error without another member")
		}
		_ = a.Shutdown()
		for _, want := range []string{
			`msg="Serf agent starting" component=agent`, `connection refused" component=agent`,
			`msg="shutdown complete" component=agent`,
		} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("no record with %s in\n%s", want, &out)
			}
		}
	})
}

// The application receives the events and errors, and may have thousands per second.
func TestResultsAreLoggedOnlyForDebugging(t *testing.T) {
	for level, want := range map[slog.Level]int{slog.LevelInfo: 0, slog.LevelDebug: 1} {
		withWorld(t, func(t *testing.T, w *world) {
			var out bytes.Buffer
			a := w.start(1, func(c *Config) {
				c.Log, c.Logger = nil, slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: level}))
			})
			if err := a.UserEvent(t.Context(), "deploy", nil, false); err != nil {
				t.Error(err)
			}
			if _, err := a.Join(t.Context(), []string{addr(2).String()}, false); err == nil {
				t.Error("no error without another member")
			}
			_ = a.Shutdown()
			for _, text := range []string{"Received event: user-event: deploy", "error joining: "} {
				if got := strings.Count(out.String(), text); got != want {
					t.Errorf("%v: got %d lines with %q, want %d:\n%s", level, got, text, want, &out)
				}
			}
		})
	}
}

func TestIteratorsCloseTheirSource(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(3, useDefault)
		a, b := agents[0], agents[1]
		b.wg.Go(func() {
			for e := range b.Subscribe(FilterTypes(QueryEvent), 16, DropNewest).All(b.ctx) {
				_ = b.Respond(b.ctx, e.QueryID(), []byte("yes"))
			}
		})
		synctest.Wait()

		q, err := a.Query(t.Context(), QueryParams{Name: "all", Nodes: []string{b.Name()}})
		if err != nil {
			t.Fatal(err)
		}
		replies := 0
		for r, err := range q.All(t.Context()) {
			replies++
			if err != nil || string(r.Payload) != "yes" {
				t.Errorf("got %v, %v", r, err)
			}
		}
		if replies != 1 {
			t.Errorf("%d replies, want 1", replies)
		}

		if q, err = a.Query(t.Context(), QueryParams{Name: "first", Ack: true}); err != nil {
			t.Fatal(err)
		}
		for range q.All(t.Context()) {
			break
		}
		if _, err := q.Next(t.Context()); !errors.Is(err, ErrClosed) {
			t.Errorf("after a break: %v, want %v", err, ErrClosed)
		}

		if q, err = a.Query(t.Context(), QueryParams{Name: "expired"}); err != nil {
			t.Fatal(err)
		}
		for _, err := range q.All(canceled()) {
			if !errors.Is(err, context.Canceled) {
				t.Errorf("got %v, want %v", err, context.Canceled)
			}
		}

		time.AfterFunc(time.Second, func() { _ = a.UserEvent(a.ctx, "stop", nil, false) })
		for range a.Subscribe(FilterTypes(UserEvent), 16, DropOldest).All(t.Context()) {
			break
		}
		a.events.mu.Lock()
		defer a.events.mu.Unlock()
		if n := len(a.events.subscriptions); n != 0 {
			t.Errorf("%d subscriptions remain", n)
		}
	})
}

func TestClusterGetsWhatFollowsFromTheOtherSettings(t *testing.T) {
	bound, key := netip.MustParseAddrPort("127.0.0.1:7000"), bytes.Repeat([]byte{1}, 32)
	ring, err := envelope.NewKeyring([][]byte{key}, key)
	testutil.Require(t, err)
	c := Default("a")
	c.Keyring, c.OnProbe = ring, func(string, time.Duration) {}
	got, err := c.withAddress(bound)
	testutil.Require(t, err)
	cluster := got.Cluster
	testutil.Want(t, "Advertise", cluster.Swim.Advertise, bound)
	testutil.Want(t, "PacketBytesMax", cluster.Swim.PacketBytesMax, c.Cluster.Swim.PacketBytesMax-c.Envelope.Overhead(ring))
	testutil.WantList(t, "Encrypted, ReportProbes and ApplicationState",
		[]bool{cluster.Encrypted, cluster.ReportProbes, cluster.ApplicationState}, true, true, false)
	testutil.Want(t, "keys", len(cluster.Keys), 1)

	got.Keyring, got.OnProbe, got.Cluster.DisableCoordinates = nil, nil, true
	got, err = got.withAddress(bound)
	testutil.Require(t, err)
	testutil.Want(t, "keys or probes without these settings", got.Cluster.Encrypted || got.Cluster.Keys != nil || got.Cluster.ReportProbes, false)
}
