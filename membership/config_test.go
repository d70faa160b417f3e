package membership

import (
	"net/netip"
	"reflect"
	"testing"

	"serf/sim/testutil"
)

func TestPartsGetEachSetting(t *testing.T) {
	settings := func(c Config) reflect.Value { return reflect.ValueOf(*c.settings()) }
	testutil.WantCopied(t, DefaultLAN(), settings, "LeaveTimeMax", "MessageMax", "User", "Queries")
}

func TestPartsGetTheDerivedSettings(t *testing.T) {
	c := DefaultLAN()
	c.BroadcastTimeout, c.LeavePropagateDelay, c.QueryTimeoutMult = 7, 11, 13
	c.UserEventSizeLimit, c.QuerySizeLimit, c.QueryResponseSizeLimit = 300, 400, 500
	c.Swim.Name, c.Swim.PacketBytesMax, c.Swim.GossipInterval, c.Swim.PortDefault = "a", 1000, 17, 19
	c.Swim.Advertise = netip.MustParseAddrPort("[::ffff:10.0.0.1]:0")
	s := c.settings()
	testutil.Want(t, "LeaveTimeMax", s.LeaveTimeMax, 18)
	testutil.Want(t, "MessageMax", s.MessageMax, 996)
	testutil.WantList(t, "limits of events", []int{s.User.BytesMax, s.User.GossipBytesMax}, 300, 995)
	q := s.Queries
	testutil.WantList(t, "limits of queries", []int{q.BytesMax, q.GossipBytesMax, q.ResponseBytesMax, q.HeldMax}, 400, 995, 500, heldRepliesMax)
	testutil.Want(t, "GossipInterval", q.GossipInterval, 17)
	testutil.Want(t, "TimeoutMult", q.TimeoutMult, 13)
	testutil.Want(t, "Name", q.Name, "a")
	testutil.Want(t, "Source", q.Source, netip.MustParseAddrPort("10.0.0.1:19"))
}
