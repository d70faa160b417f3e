package pushpull_test

import (
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/effect"
	"serf/swim/internal/parttest"
	"serf/swim/internal/pushpull"
	"serf/swim/internal/stream"
	"serf/swim/internal/table"
)

func TestClusterIsRecognisedByNameAndAddress(t *testing.T) {
	for _, tt := range []struct {
		what       string
		name, host uint32
		status     table.Status
		want       string
	}{
		{"expected member", 7, 7, table.Suspect, "<nil>"},
		{"expected member is dead", 7, 7, table.Dead, "agent belongs to another cluster"},
		{"expected name elsewhere", 7, 9, table.Alive, "agent belongs to another cluster"},
		{"other name at the address", 8, 7, table.Alive, "agent belongs to another cluster (m8)"},
		{"known member", 1, 1, table.Suspect, "<nil>"},
		{"known member is dead", 1, 1, table.Dead, "agent belongs to another cluster"},
		{"known name elsewhere", 1, 9, table.Alive, "agent belongs to another cluster"},
	} {
		p, sy := newSyncer(3)
		s := stateOf(tt.name)
		s.Members[0].Info.Addr, s.Members[0].Status = parttest.Info(tt.host).Addr, tt.status
		err := sy.CheckCluster(stream.Request{To: parttest.Info(7).Addr, Name: "m7"}, s)
		testutil.Want(t, tt.what, fmt.Sprint(err), tt.want)
		testutil.Want(t, tt.what+": counted", p.Counted() == "OtherClusters", err != nil)
	}
}

func TestProberIsRejoinedOncePerPause(t *testing.T) {
	p := parttest.New(1)
	sy := pushpull.NewSyncer(pushpull.Config{RejoinPause: 2}, &p.Env, &p.Table.Table, &p.Peers, &p.Streams, &p.Pings, &p.Judge, &p.Schedule)
	for i, step := range [][2]string{{"m0", ""}, {"m1", "stream to m1"}, {"m1", ""}, {"m1", "stream to m1"}} {
		sy.RejoinProber(parttest.Info(1).Addr, step[0])
		testutil.Want(t, fmt.Sprint("step ", i), p.Did(), step[1])
		p.Wait(1)
	}
	p.Wait(time.Second)
	p.Env.Leave()
	sy.RejoinProber(parttest.Info(1).Addr, "m1")
	testutil.Want(t, "after the leave", p.Did(), "")
}

func TestProberIsNotRejoinedIfPushPullsAreOnTime(t *testing.T) {
	p := parttest.New(1)
	sy := pushpull.NewSyncer(pushpull.Config{PushPullsOnTime: true}, &p.Env, &p.Table.Table, &p.Peers, &p.Streams, &p.Pings, &p.Judge, &p.Schedule)
	sy.RejoinProber(parttest.Info(1).Addr, "m1")
	testutil.Want(t, "effects", p.Did(), "")
}

func TestOnlyAVeryOldPeerMayCloseTheStreamOfAPing(t *testing.T) {
	for _, old := range []bool{false, true} {
		p, sy := newSyncer(3)
		e := stream.Request{Kind: stream.PushPull, To: parttest.Info(1).Addr, Name: "m1", Step: stream.Identify, AnyPeer: old}
		x, _ := p.Streams.Add(e)
		testutil.Want(t, "proceeds", sy.Proceed(x, e, stream.ErrReply), old)
	}
}

func TestAnyLiveMemberOfAStateCanShowTheCluster(t *testing.T) {
	for status, want := range map[table.Status]error{table.Suspect: nil, table.Dead: pushpull.ErrOtherCluster} {
		_, sy := newSyncer(3)
		s := stateOf(7, 2, 8)
		s.Members[1].Status = status
		testutil.Want(t, fmt.Sprint("m2 is ", status), sy.CheckCluster(stream.Request{Name: "m1", To: parttest.Info(1).Addr}, s), want)
	}
}

// An agent closes the stream of a ping for another name. A timeout shows nothing about the peer.
func TestEachPingOverAStreamIsJudgedByItsOwnDuration(t *testing.T) {
	p, sy := newSyncer(3)
	for _, tt := range []struct {
		failure  stream.Failure
		took     time.Duration
		proceeds bool
	}{{stream.FailureNoReply, streamTimeout, false}, {stream.FailureRefused, 0, false}, {stream.FailureNoReply, 0, true}} {
		x := sy.Rejoin(parttest.Info(1).Addr, "m1")
		p.Wait(tt.took)
		e, _ := p.Streams.Take(x)
		testutil.Want(t, fmt.Sprint(tt), sy.Proceed(x, e, &stream.Error{Failure: tt.failure}), tt.proceeds)
	}
}

func TestAckOfOneMemberDoesNotIdentifyAnother(t *testing.T) {
	p, sy := newSyncer(3)
	p.Schedule.NoteAck(0, 1, p.Table.InfoOf(1), true)
	sy.Start(p.Table.InfoOf(2))
	testutil.Want(t, "the table is sent", p.Take(effect.Dial)[0].State != nil, false)
}
