package membership

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/swim"
)

// HashiCorp Serf 0.8.5 sent these messages during "serf leave" of the member n0.
const (
	oldLeaveIntent = "\x08\x00\x83\xa5LTime\x02\xa4Node\xa2n0\xa5Prune\xc2"
	oldDeadMessage = "\x05\x83\xa4From\xa0\xabIncarnation\x01\xa4Node\xa2n0"
)

// The member goes on acking pings after these messages, and does not refute them.
func TestLeaveOfSerf08IsKnownWithinThreeSeconds(t *testing.T) {
	ownDeadMessage := swim.AppendDead(nil, &swim.DeadMessage{Incarnation: 1, Node: []byte("n0"), From: []byte("n0")})
	for _, isRelayed := range []bool{false, true} {
		for _, pause := range []time.Duration{0, 20 * time.Second} {
			t.Run(fmt.Sprint("relayed=", isRelayed, ",tolerated=", pause), func(t *testing.T) {
				w := newWorld(t, 903, 3, withLAN, func(c *Config) { c.Swim.ToleratedPause, c.LeavePropagateDelay = pause, time.Minute })
				old, viewer := w.hosts[0], w.hosts[2]
				w.joinAll()
				w.run(10 * time.Second)
				replaced := 0
				w.rewrite = func(from, to *host, m []byte) []byte {
					switch {
					case from != old || !slices.Equal(m, ownDeadMessage):
						return m
					case isRelayed && to == viewer:
						return nil
					}
					replaced++
					return []byte(oldDeadMessage)
				}
				old.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
				w.waitFor(3*time.Second, "it has left", func() bool { return w.hosts[1].status(old) == "left" && viewer.status(old) == "left" })
				if replaced == 0 {
					t.Error("the dead message of Serf 0.8 was not sent")
				}
			})
		}
	}
}

func TestDeadMessageWithoutASenderRemovesNoRunningMember(t *testing.T) {
	w := newWorld(t, 904, 3, withLAN)
	w.joinAll()
	w.run(10 * time.Second)
	viewer := w.hosts[2]
	for _, m := range []string{oldLeaveIntent, oldDeadMessage} {
		viewer.do(func(c *Cluster, now time.Time) error { return c.HandlePacket(now, w.hosts[1].addr, []byte(m)) })
	}
	viewer.events = nil
	w.run(time.Minute)
	if status := viewer.status(w.hosts[0]); status != "alive" || len(viewer.events) > 0 {
		t.Errorf("the member is %q after the events %q, want alive and no event", status, viewer.events)
	}
}
