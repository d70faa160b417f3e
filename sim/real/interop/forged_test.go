//go:build real

package interop

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/eventbus"
	"serf/swim"
	"serf/swim/msgpack"
)

const (
	forgedRounds   = 60 // each sends all kinds of forged packets
	forgedInterval = 100 * time.Millisecond
)

// TestForgedPacketsRemoveNoMember sends forged packets to two of three agents. They claim that the
// third one is suspected, dead, has left, should be pruned or has another address, with normal and
// very large incarnations. Forged events have the maximum Lamport time. The agents must not report
// that the third one failed or left, and must continue to deliver events.
func TestForgedPacketsRemoveNoMember(t *testing.T) {
	t.Parallel()
	o := newOverload(t, false, nil, "-suspicion-mult=20")
	victim, receivers := o.peers[0], []*agent{o.agent, o.peers[1]}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var watching sync.WaitGroup
	for _, a := range receivers {
		// An agent checks a leave only if the member has answered within the suspicion timeout.
		eventually(t, a.Node+" has probed the victim", func() error {
			if out, code := a.cli(t, ours, "rtt", victim.Node); code != 0 {
				return errors.New(out)
			}
			return nil
		})
		stream, err := dialAgent(t, a).Stream(ctx, "member-failed,member-leave,member-reap,user:after")
		if err != nil {
			t.Fatal(err)
		}
		watching.Go(func() {
			e, err := stream.Next(ctx)
			if err != nil || e.Name != "after" {
				t.Errorf("%s reported %s of %v, %v; want only the event \"after\"", a.Node, e.Type, e.Members, err)
			}
		})
	}
	rate := time.Tick(forgedInterval)
	for range forgedRounds {
		for _, a := range receivers {
			forge(t, a, victim)
		}
		<-rate
	}
	want := make(map[string]string)
	for _, a := range o.all() {
		want[a.Node] = "alive"
	}
	awaitMembers(t, o.all(), want)
	victim.must(t, ours, "event", "-coalesce=false", "after")
	end := time.AfterFunc(convergeTimeout, cancel)
	defer end.Stop()
	watching.Wait()
	for _, a := range receivers { // streams coalesce a failure with its refutation
		if log := a.Log(); strings.Contains(log, "EventMemberFailed") || strings.Contains(log, "EventMemberLeave") {
			t.Errorf("%s has logged a failure or a leave", a.Node)
		}
	}
	o.check()
}

// forge sends packets with false statements about victim to an agent.
func forge(t *testing.T, to, victim *agent) {
	nc := to.packets(t)
	name, from := []byte(victim.Node), []byte("unknown")
	for _, incarnation := range []uint32{1, 2, 1000, math.MaxUint32} {
		for _, p := range [][]byte{
			swim.AppendSuspect(nil, &swim.SuspectMessage{Incarnation: incarnation, Node: name, From: from}),
			swim.AppendDead(nil, &swim.DeadMessage{Incarnation: incarnation, Node: name, From: from}),
			// A member that leaves sends this message about itself.
			swim.AppendDead(nil, &swim.DeadMessage{Incarnation: incarnation, Node: name, From: name}),
			swim.AppendAlive(nil, &swim.AliveMessage{Incarnation: incarnation, Node: name, Addr: netip.MustParseAddrPort("127.0.0.9:7"),
				Versions: []byte{1, 5, 2, 2, 5, 5}}),
		} {
			_, _ = nc.Write(p)
		}
	}
	for _, ltime := range []uint64{50, math.MaxUint64} {
		_, _ = nc.Write(leaveIntent(ltime, victim.Node))
		event := eventbus.AppendUser([]byte{8}, &eventbus.UserMessage{LTime: math.MaxUint64 - ltime, Name: []byte(fmt.Sprint("forged-", ltime))})
		_, _ = nc.Write(event)
	}
}

// leaveIntent returns a packet with a leave intent for node that also prunes it.
func leaveIntent(ltime uint64, node string) []byte {
	b := msgpack.AppendMap([]byte{8, 0}, 3)
	b = msgpack.AppendUint(msgpack.AppendRawString(b, "LTime"), ltime)
	b = msgpack.AppendRawString(msgpack.AppendRawString(b, "Node"), node)
	return msgpack.AppendBool(msgpack.AppendRawString(b, "Prune"), true)
}
