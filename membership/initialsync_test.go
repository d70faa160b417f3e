package membership

import (
	"fmt"
	"testing"
	"time"

	"serf/membership/internal/wire"
	"serf/swim"
)

// newMemberOf returns a member after its first push/pull, with the given number of members.
func newMemberOf(t *testing.T, members int) *host {
	t.Helper()
	w := newWorld(t, 1, 1)
	h := w.hosts[0]
	identity := h.cfg.Identity()
	s := &swim.State{}
	for i := range members {
		info := identity
		info.Name, info.Addr = fmt.Sprint("m", i), newAddr(byte(i))
		s.Members = append(s.Members, swim.MemberState{Info: &info, Incarnation: 1})
	}
	if err := h.HandleState(w.now, swim.Accepted(1), s); err != nil {
		t.Fatal(err)
	}
	for h.NextEffect() != nil {
	}
	return h
}

func TestInitialSyncGossipsNoJoinIntents(t *testing.T) {
	tests := []struct {
		name    string
		members int
		later   time.Duration
		passed  int
	}{
		{"among few", 20, 0, 1},
		{"among many", 100, 0, 0},
		{"after the initial sync", 100, time.Minute, 1},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			h := newMemberOf(t, tt.members)
			now := h.w.now.Add(tt.later)
			news := wire.AppendJoin([]byte{byte(swim.TypeUser)}, wire.JoinIntent{LTime: 7, Node: "m1"})
			if err := h.HandlePacket(now, newAddr(1), news); err != nil {
				t.Fatal(err)
			}
			if got := h.table.LTime("m1"); got != 7 {
				t.Errorf("m1 has Lamport time %d, want 7", got)
			}
			if got := h.Stats(); got.IntentQueue != tt.passed || got.JoinHeld != uint64(1-tt.passed) {
				t.Errorf("%d intents to gossip, %d not, want %d and %d", got.IntentQueue, got.JoinHeld, tt.passed, 1-tt.passed)
			}
		})
	}
}
