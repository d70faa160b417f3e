//go:build real

package process

import (
	"net"
	"slices"
	"testing"
	"time"
)

// The fake agents of the other tests share TestMain, which therefore cannot call Suite.Main.
func realBinaries(t *testing.T) {
	t.Helper()
	Ours = ""
	must(t, prepareBinaries(t.TempDir()))
}

func TestClusterWithRealAgents(t *testing.T) {
	realBinaries(t)
	t.Run("mixed on loopback", func(t *testing.T) {
		t.Parallel()
		c := NewCluster(t)
		first := c.Start(2, Ours, "-profile=local")[0]
		victim := c.Start(1, Theirs, "-profile=local", "-node=debian")[0]
		send := func() { first.MustRun(t, "event", "e10") }
		if got := c.Delays("user-event: e10", 3, Timeout, send); len(got) != 3 || !slices.IsSorted(got) {
			t.Errorf("delays of an event: %v, want three in order", got)
		}
		for _, text := range []string{"user-event: e10", "user-event: e1"} {
			if got := c.Delays(text, 1, 0, func() {}); len(got) != 0 {
				t.Errorf("%q matches a line from before the call", text)
			}
		}
		if got := c.Delays("EventMemberFailed: debian", 2, Timeout, victim.Kill); len(got) != 2 {
			t.Errorf("delays of a failure: %v, want two", got)
		}
		c.Join(victim)
		c.AwaitAgreement()
	})
	t.Run("partitioned on hosts", func(t *testing.T) {
		t.Parallel()
		network := NewNetwork(t)
		c := network.NewCluster()
		agents := c.Start(2, Ours, "-profile=local")
		a, b := agents[0], agents[1]
		must(t, network.Switch.Do(func() error {
			conn, err := net.DialTimeout("tcp", a.RPC, time.Minute)
			if err == nil {
				err = conn.Close()
			}
			return err
		}))
		a.Host.DropFrom(b.Host)
		a.AwaitLog(t, "EventMemberFailed: n2")
		a.Host.Heal()
		b.MustRun(t, "join", a.Bind)
		c.AwaitAgreement()
	})
}
