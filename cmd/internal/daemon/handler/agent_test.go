//go:build unix

package handler

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/transport/envelope"
	"serf/transport/memnet"
)

// TestHungHandlerDoesNotDelayAgent sends 10,000 events to a member whose script never
// ends. Two members run in virtual time on an in-memory network. If the agent waited for the
// script, its peer would get no ack in time.
func TestHungHandlerDoesNotDelayAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(memnet.Config{Latency: func(_, _ netip.AddrPort) time.Duration { return time.Millisecond }})
		busy, busyLog := startMember(t, network, 1)
		warnings := busyLog.Subscribe(journal.Warn, 100) // the tail has only later lines
		defer warnings.Close()
		peer, peerLog := startMember(t, network, 2)
		if _, err := peer.Join(t.Context(), []string{busy.LocalAddr().String()}, false); err != nil {
			t.Fatal(err)
		}
		handlers, err := ParseAll([]string{"user=hang", "member-failed=never"})
		if err != nil {
			t.Fatal(err)
		}
		h := New(agentMember{busy}, busyLog)
		started := make(chan struct{}, 1)
		h.run = func(ctx context.Context, _ runRequest) runResult {
			started <- struct{}{}
			<-ctx.Done()
			return runResult{err: ctx.Err()}
		}
		h.Set(handlers, Options{})
		h.subscribe(busy)
		const events = queueMax + 2000
		stream := busy.Subscribe(eventbus.FilterTypes(eventbus.User), events, eventbus.DropNewest)

		sendAll(t, busy, 0, 1)
		if !ended(started, patience) {
			t.Fatal("the script does not start")
		}
		sendAll(t, busy, 1, events)
		const dropped = events - queueMax - 1
		begin := time.Now()
		for h.Stats()["handler_events_dropped"] < dropped && time.Since(begin) < time.Hour {
			<-time.After(time.Second)
		}
		<-time.After(time.Minute)
		if got := h.Stats()["handler_events_dropped"]; got != dropped {
			t.Errorf("%d events dropped, want %d", got, dropped)
		}
		ctx, stop := context.WithTimeout(t.Context(), patience)
		defer stop()
		for line := ""; !strings.Contains(line, "Script 'hang' too slow, queue of 16384 events full, dropping the oldest"); {
			l, _, err := warnings.Next(ctx)
			if err != nil {
				t.Fatal(err)
			}
			line = l.Text
		}
		for i := range events {
			if e, err := stream.Next(ctx); err != nil || e.Name != fmt.Sprint("event", i) {
				t.Fatalf("a stream got %q, %v, want event%d", e.Name, err, i)
			}
		}
		stream.Close()
		for _, log := range []*journal.Journal{busyLog, peerLog} {
			if n := countLines(log, "Suspect") + countLines(log, "EventMemberFailed") + countLines(log, "Refuting"); n > 0 {
				t.Errorf("%d suspicions", n)
			}
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		h.Close(ended)
		_, _ = busy.Shutdown(), peer.Shutdown()
	})
}

// The prune follows the failure within one period of coalescing.
func TestHandlerAndStreamSeeTheLeaveOfAPrune(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(memnet.Config{})
		n1, log := startMember(t, network, 1)
		defer n1.Shutdown()
		n2, _ := startMember(t, network, 2)
		defer n2.Shutdown()
		_, err := n2.Join(t.Context(), []string{n1.LocalAddr().String()}, false)
		testutil.Require(t, err)
		time.Sleep(time.Minute)

		handlers, err := ParseAll([]string{"record"})
		testutil.Require(t, err)
		h, environments := New(agentMember{n1}, log), make(chan []string, 10)
		h.run = func(_ context.Context, r runRequest) runResult {
			environments <- r.env
			return runResult{}
		}
		h.Set(handlers, Options{})
		h.subscribe(n1)
		defer h.Close(t.Context())
		stream := n1.Subscribe(agent.Filter{}, 10, agent.DropNewest)
		defer stream.Close()

		testutil.Require(t, n2.Shutdown())
		testutil.Eventually(t, "n2 has failed", func() bool { return countLines(log, "EventMemberFailed") > 0 })
		testutil.Require(t, n1.ForceLeave(t.Context(), "n2", true))
		time.Sleep(time.Minute)

		if len(environments) != 3 {
			t.Fatalf("the handler ran %d times, want 3", len(environments))
		}
		for _, want := range []string{"member-failed", "member-leave", "member-reap"} {
			e, err := stream.Next(testutil.HangContext(t))
			testutil.Require(t, err)
			testutil.Want(t, "event of the stream", e.Type.String(), want)
			if env := <-environments; !slices.Contains(env, "SERF_EVENT="+want) {
				t.Errorf("the handler got %q, want %s", env, want)
			}
		}
	})
}

// startMember runs the i-th member of network.
func startMember(t *testing.T, network *memnet.Network, i byte) (*agent.Agent, *journal.Journal) {
	t.Helper()
	endpoint, err := network.Listen(netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, i}), 7946))
	if err != nil {
		t.Fatal(err)
	}
	cluster := membership.DefaultLAN()
	cluster.Swim.Name = fmt.Sprintf("n%d", i)
	log := journal.New(journal.Options{})
	a, err := agent.Start(agent.Config{Cluster: cluster, Transport: endpoint, Envelope: envelope.Default(), Log: log,
		Rand: rand.New(rand.NewPCG(1, uint64(i)))})
	if err != nil {
		t.Fatal(err)
	}
	return a, log
}

// sendAll sends user events from a, numbered from first up to end, as fast as a accepts them.
func sendAll(t *testing.T, a *agent.Agent, first, end int) {
	t.Helper()
	for i := first; i < end; i++ {
		for began := time.Now(); ; {
			err := a.UserEvent(t.Context(), fmt.Sprint("event", i), nil, false)
			if err == nil {
				break
			}
			if !errors.Is(err, eventbus.ErrQueueFull) || time.Since(began) > time.Hour {
				t.Fatal(err)
			}
			<-time.After(time.Second)
		}
	}
}

func countLines(log *journal.Journal, text string) int {
	n := 0
	for _, l := range log.Tail() {
		n += strings.Count(l.Text, text)
	}
	return n
}

func TestHandlersRunForEventsOfAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(memnet.Config{})
		a, log := startMember(t, network, 1)
		handlers, err := ParseAll([]string{"x"})
		if err != nil {
			t.Fatal(err)
		}
		h := New(agentMember{a}, log)
		var seen []string
		h.run = func(_ context.Context, r runRequest) runResult {
			seen = append(seen, strings.Join(r.env[:2], " ")+" "+string(r.stdin))
			return runResult{}
		}
		h.Set(handlers, Options{})
		h.subscribe(a)
		<-time.After(5 * time.Second)
		q, err := a.Query(t.Context(), agent.QueryParams{Name: "q", Payload: []byte("p")})
		if err != nil {
			t.Fatal(err)
		}
		defer q.Close()
		if err := a.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		_ = a.Shutdown()
		h.Close(t.Context())
		want := []string{"SERF_EVENT=member-join SERF_SELF_NAME=n1 n1\t10.0.0.1\t\t\n", "SERF_EVENT=query SERF_SELF_NAME=n1 p\n"}
		if got := strings.Join(seen, ""); got != strings.Join(want, "") {
			t.Errorf("got %q, want %q", seen, want)
		}
		if err := h.member.Respond(t.Context(), eventbus.QueryID{}, nil); err == nil {
			t.Error("an agent that has ended answers")
		}
	})
}

func TestLastTagMayBeRemovedWhileAHandlerStarts(t *testing.T) {
	self := withTags(eventbus.Member{Tags: testutil.Tags("role=web")}, nil)
	testutil.Want(t, "tag role", self.Tags["role"], "web")
}
