package gossip_test

import (
	"testing"
	"time"

	"serf/broadcast"
	"serf/sim/testutil"
	"serf/swim/internal/effect"
	"serf/swim/internal/parttest"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
)

func TestDeadMemberReceivesGossipForAWhile(t *testing.T) {
	p := parttest.New(2)
	p.Peers.NoteChange(1, p.Table.SetStatus(1, table.Dead, 1))
	p.Peers.Departed.Note(1, 0)
	p.Send.BroadcastAlive(parttest.Info(0), 2, false)
	p.Send.Fire()
	packets := p.Take(effect.Packet)
	if len(packets) != 1 || packets[0].To != parttest.Info(1).Addr || packets[0].Batch.Len() != 1 {
		t.Fatalf("got %+v, want one message to the dead member", packets)
	}
	p.Wait(time.Minute + 1)
	p.Send.Arm()
	testutil.Want(t, "a round is planned a minute later", p.Env.Timers.Armed(timer.Gossip), false)
}

func TestBlockedSenderPlansNoRound(t *testing.T) {
	p := parttest.New(3)
	p.Send.BroadcastAlive(parttest.Info(0), 2, false)
	p.Send.Block()
	p.Send.Arm()
	testutil.Want(t, "armed while blocked", p.Env.Timers.Armed(timer.Gossip), false)
	p.Send.Unblock()
	p.Send.Arm()
	testutil.Want(t, "armed afterwards", p.Env.Timers.Armed(timer.Gossip), true)
}

func TestAddedMessageMustFitIntoThePacket(t *testing.T) {
	p := parttest.New(2)
	e := p.Env.Out.PacketTo(parttest.Info(1))
	for _, size := range []int{0, 1000, 397, 396} {
		p.Send.AddMessage(e, userMessage(size))
	}
	testutil.WantList(t, "messages", e.Batch.Sizes, 1000, 396)
}

func TestOversizedBroadcastIsCounted(t *testing.T) {
	for _, once := range []bool{false, true} {
		p, info := parttest.New(3), parttest.Info(1)
		info.Meta = make([]byte, broadcast.DefaultMessageBytesMax)
		p.Send.SetRepaired(once)
		p.Send.RelayAlive(info, 2, false)
		testutil.Want(t, "counters", p.Counted(), "BroadcastRefused")
		testutil.Want(t, "broadcasts", p.Broadcasts(), "")
	}
}
