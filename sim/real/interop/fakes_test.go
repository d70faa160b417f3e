//go:build real

package interop

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"serf/swim"
)

const (
	fakes         = 3000 // number of fake members
	fakesPerBatch = 100
	fakesInterval = 20 * time.Millisecond // between batches
	// suspectedMin is the number of fake members that each agent must suspect before the test ends.
	suspectedMin = 4
)

// TestFakeMembersDoNotAffectRealOnes announces thousands of members that do not exist. Without
// encryption, agents cannot distinguish them from real members and add them; see
// swim/internal/peers/selector.go.
func TestFakeMembersDoNotAffectRealOnes(t *testing.T) {
	t.Parallel()
	o := newOverload(t, false, nil)
	nc := o.agent.packets(t)
	announce := func(i int) error {
		m := swim.AliveMessage{Incarnation: 1, Node: fmt.Appendf(nil, "fake-%d", i), Versions: []byte{1, 5, 2, 2, 5, 5},
			Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 9, byte(i >> 8), byte(i)}), 7)}
		_, err := nc.Write(swim.AppendAlive(nil, &m))
		return err
	}
	o.phase("fake members", func() {
		// The first one is suspected early: among thousands of members, a suspicion takes minutes.
		if err := announce(0); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the first fake is suspected", func() error {
			for _, a := range o.all() {
				if strings.Contains(a.Log(), "Suspect fake-0 has failed") {
					return nil
				}
			}
			return errors.New("no agent suspects it")
		})
		rate := time.Tick(fakesInterval)
		for i := 1; i < fakes; i++ {
			_ = announce(i) // the test does not need all of them
			if i%fakesPerBatch == 0 {
				<-rate
			}
		}
		eventually(t, "the fake members are added", func() error {
			if n := figure(t, o.client, "serf", "members"); n < fakes/2 {
				return fmt.Errorf("%d members", n)
			}
			return nil
		})
		eventually(t, "the first fake member has failed, and each agent has suspected others", func() error {
			if figure(t, o.client, "serf", "failed") == 0 {
				return errors.New("it has not")
			}
			for _, a := range o.all() {
				if n := strings.Count(a.Log(), "Suspect fake-"); n < suspectedMin {
					return fmt.Errorf("%s has suspected %d fakes", a.Node, n)
				}
			}
			return nil
		})
	})
	taken, failed := figure(t, o.client, "serf", "members")-3, figure(t, o.client, "serf", "failed")
	for _, a := range o.all() {
		members, err := a.members(t, ours)
		for _, real := range o.all() {
			if got := members[real.Node].Status; err != nil || got != "alive" {
				t.Errorf("%s lists %s as %q, %v", a.Node, real.Node, got, err)
			}
		}
		if rss := a.memory(t, "VmRSS"); rss-o.idle > *overloadGrowth<<10 {
			t.Errorf("%s uses %d KiB, %d before the test", a.Node, rss, o.idle)
		}
	}
	t.Logf("%d fake members were added, %d of them have failed", taken, failed)
}
