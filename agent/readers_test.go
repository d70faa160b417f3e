package agent

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"serf/membership/coordinate"
	"serf/sim/testutil"
	"serf/swim"
	"serf/transport"
	"serf/transport/envelope"
	"serf/transport/memnet"
)

func TestReadsDoNotWakeTheEventLoop(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(2)[0]
		w.pass(time.Minute)
		before := a.stats.iterations.Load()
		testutil.Want(t, "members", a.Stats()["serf"]["members"], "2")
		testutil.WantEqual(t, "stats for compat", inside{a}.SerfStats(), a.Stats()["serf"])
		for _, member := range []string{"n1", "n2"} {
			_, known := a.Coordinate(member)
			testutil.Want(t, "coordinate of "+member, known, true)
		}
		testutil.Want(t, "iterations", a.stats.iterations.Load(), before)
	})
}

func TestStatsShowEachCommandThatHasReturned(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		testutil.Want(t, "members at the start", a.Stats()["serf"]["members"], "1")
		for i := range 1000 {
			testutil.Require(t, a.UserEvent(t.Context(), "e", nil, false))
			testutil.Want(t, "event_time", a.Stats()["serf"]["event_time"], fmt.Sprint(i+2))
		}
		w.start(2)
		w.join(a, addr(2).String())
		testutil.Want(t, "members after a join", a.Stats()["serf"]["members"], "2")
		testutil.Require(t, a.Shutdown())
		testutil.Want(t, "members after Shutdown", a.Stats()["serf"]["members"], "2")
	})
}

func TestStatsFollowEachChangeOfTheSuspects(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a, outsider := w.cluster(3)[0], w.endpoint(9)
		w.pass(time.Minute)
		w.isolate(2, true)
		w.isolate(3, true)
		want := map[string]string{}
		for _, i := range []int{2, 3} {
			w.packet(outsider, 1, swim.AppendSuspect(nil, &swim.SuspectMessage{Incarnation: 1, Node: []byte(name(i)), From: []byte("n1")}))
			w.pass(10 * time.Millisecond)
			want[name(i)] = addr(i).String()
			clear(a.Stats()["suspects"]) // the caller owns the result
			before := a.stats.iterations.Load()
			clear(a.Stats()["suspects"])
			testutil.WantEqual(t, "suspects", a.Stats()["suspects"], want)
			testutil.Want(t, "iterations for further calls", a.stats.iterations.Load(), before)
		}
		w.pass(time.Minute)
		testutil.Want(t, "suspects after their failure", len(a.Stats()["suspects"]), 0)
	})
}

func TestOnProbeFindsTheCoordinateOfItsMember(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		var a *Agent
		var probes atomic.Int64
		w.start(1, func(c *Config) {
			c.OnStart = func(started *Agent) { a = started }
			c.OnProbe = func(member string, _ time.Duration) {
				probes.Add(1)
				if _, known := a.Coordinate(member); !known && !a.hasStopped() {
					t.Errorf("%s has no coordinate", member)
				}
			}
		})
		w.join(w.start(2), addr(1).String())
		w.pass(5500 * time.Millisecond)
		testutil.Want(t, "probes were reported", probes.Load() > 0, true)
	})
}

func TestCoordinatesFollowProbesAndRemovals(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2)
		a := agents[0]
		w.pass(5 * time.Second)
		early, _ := a.Coordinate("n2")
		w.pass(time.Minute)
		late, _ := a.Coordinate("n2")
		testutil.Want(t, "the coordinate of n2 has moved", late != early, true)

		testutil.Require(t, agents[1].Shutdown())
		w.pass(time.Minute)
		local, _ := a.Coordinate("n1")
		want, err := ask(t.Context(), a, func(l *loop, _ time.Time) (Coordinate, error) {
			c, _ := l.cluster.Coordinate()
			return c, nil
		})
		testutil.Require(t, err)
		testutil.Want(t, "local coordinate", local, want)
		_, known := a.Coordinate("n2")
		testutil.Want(t, "a failed member has a coordinate", known, true)
		testutil.Require(t, a.ForceLeave(t.Context(), "n2", true))
		_, known = a.Coordinate("n2")
		testutil.Want(t, "a pruned member has a coordinate", known, false)
	})
}

func TestRejectedCoordinateIsNotPublished(t *testing.T) {
	for height, isValid := range map[float64]bool{1: true, -1: false} {
		withWorld(t, func(t *testing.T, w *world) {
			a, peer := w.start(1), w.endpoint(2)
			w.packet(peer, 1, swim.AppendAlive(nil, &swim.AliveMessage{
				Incarnation: 1, Node: []byte("n2"), Addr: addr(2), Versions: []byte{1, 5, 2, 2, 5, 4}}))
			payload := coordinate.AppendPayload(nil, &Coordinate{Error: 1, Height: height})
			ackFirstProbe(w, peer, payload)
			got, known := a.Coordinate("n2")
			testutil.Want(t, fmt.Sprint("height ", height, " is published"), known && got.Height == height, isValid)
		})
	}
}

// ackFirstProbe waits for a ping of member 1 to e, and acks it with payload.
func ackFirstProbe(w *world, e *memnet.Endpoint, payload []byte) {
	var batch transport.Batch
	for opener := envelope.NewOpener(envelope.Default()); ; {
		testutil.Require(w.t, e.ReadBatch(&batch))
		for _, p := range batch.Packets {
			messages, err := opener.OpenPacket(nil, p.Data)
			testutil.Require(w.t, err)
			if first, _ := messages.Next(); swim.MessageType(first[0]) == swim.TypePing {
				ping, err := swim.DecodePing(first)
				testutil.Require(w.t, err)
				w.packet(e, 1, swim.AppendAck(nil, &swim.Ack{Sequence: ping.Sequence, Payload: payload}))
				w.pass(10 * time.Millisecond)
				return
			}
		}
	}
}
