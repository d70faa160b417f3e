package ping_test

import (
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/table"
)

func TestHelperPingsOnlyMembersAtTheirAddress(t *testing.T) {
	for _, target := range [][2]uint32{{7, 7}, {1, 9}, {0, 0}} {
		p := parttest.New(3)
		askForHelp(t, p, target[0], target[1], false)
		testutil.Want(t, "without a nack: counters", p.Counted(), "ServedRefused")
		testutil.Want(t, "without a nack: effects", p.Did(), "")
		queueRepetition(p)
		askForHelp(t, p, target[0], target[1], true)
		testutil.Want(t, "with a nack: counters", p.Counted(), "ServedRefused")
		testutil.Want(t, "with a nack: effects", p.Did(), "nack+user to m2")
	}
}

func TestNackArrivesWithinTheWindowOfTheRequester(t *testing.T) {
	const ms = time.Millisecond
	for interval, want := range map[time.Duration]time.Duration{
		0: 400 * ms, 500 * ms: 400 * ms, 600 * ms: 80 * ms, 2 * time.Second: 400 * ms,
	} {
		p := parttest.New(3, func(c *parttest.Config) { c.Ping.ProbeInterval = interval })
		askForHelp(t, p, 1, 1, true)
		askForHelp(t, p, 1, 1, false)
		p.Run(time.Second)
		testutil.WantList(t, fmt.Sprint("nacks with ", interval), p.Times("nack to m2", 0), want)
		askForHelp(t, p, 1, 1, false)
		p.Run(time.Second)
		testutil.Want(t, "counters", p.Counted(), "Served×2 ServedNacks ServedFull")
	}
}

func TestHelperForwardsTheAckWithARefutation(t *testing.T) {
	moved := parttest.Info(1)
	moved.Addr = addr(9)
	for _, tt := range []struct {
		what        string
		checks      bool
		info        *table.Info
		status      table.Status
		incarnation uint32
		want        string
	}{
		{"never refuted", true, parttest.Info(1), table.Alive, 1, "ack+user to m2"},
		{"refuted", true, parttest.Info(1), table.Alive, 2, "ack+alive+user to m2"},
		{"variant", false, parttest.Info(1), table.Alive, 2, "ack+user to m2"},
		{"suspect", true, parttest.Info(1), table.Suspect, 2, "ack+user to m2"},
		{"moved", true, moved, table.Alive, 2, "ack+user to m2"},
	} {
		p := parttest.New(3, func(c *parttest.Config) { c.Ping.ChecksSuspects = tt.checks })
		queueRepetition(p)
		askForHelp(t, p, 1, 1, true)
		testutil.Want(t, "ping", p.Did(), "ping+user to m1")
		p.Table.Put(tt.info, tt.status, tt.incarnation)
		for _, host := range []uint32{8, 1, 1} {
			p.Ack(addr(host), p.Sequence)
		}
		p.Run(time.Second)
		testutil.Want(t, tt.what, p.Did(), tt.want)
		testutil.Want(t, "counters", p.Counted(), "StaleAck AckSource Served ServedAcks")
	}
}
