package swim

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"
)

// takeEffects returns copies of the effects of n, without their bytes.
func takeEffects(n *Node) (effects []Effect) {
	for e := n.NextEffect(); e != nil; e = n.NextEffect() {
		effects = append(effects, Effect{Kind: e.Kind, Exchange: e.Exchange, To: e.To, Deadline: e.Deadline, WantReply: e.WantReply})
	}
	return effects
}

// newPair returns a node that knows m1.
func newPair(t *testing.T, change func(*Config)) *Node {
	c := testConfig("self", 200)
	change(&c)
	n := newNode(t, c)
	handleMessage(t, n, epoch, aliveOf(1, "m1", 1))
	takeEffects(n)
	return n
}

func errorOf[T any](_ T, err error) error { return err }

// streamCommands open a stream to m1, whose address lacks the port.
func streamCommands(n *Node, now time.Time) map[string]func() error {
	to := netip.AddrPortFrom(bigAddr(1).Addr(), 0)
	return map[string]func() error{
		"Join":            func() error { return errorOf(n.Join(now, to, "")) },
		"JoinSeed":        func() error { return errorOf(n.JoinSeed(now, to, "")) },
		"Rejoin":          func() error { return errorOf(n.Rejoin(now, to, "")) },
		"SendUserStream":  func() error { return errorOf(n.SendUserStream(now, to, nil)) },
		"SendUserRequest": func() error { return errorOf(n.SendUserRequest(now, to, nil)) },
		"TestPath": func() error {
			return errorOf(n.TestPath(now, PathTest{To: to, Stream: true, Timeout: DefaultLAN().StreamTimeout}))
		},
		"PushPull": func() error {
			if n.PushPull(now, "unknown") || !n.PushPull(now, "m1") {
				return ErrBusy
			}
			return nil
		},
	}
}

func TestStreamsOfCommandsStartNowAndAreBounded(t *testing.T) {
	now := epoch.Add(time.Millisecond)
	for name := range streamCommands(nil, now) {
		n := newPair(t, func(c *Config) { c.ExchangesMax = 1 })
		command := streamCommands(n, now)[name]
		want(t, name+": error", command(), nil)
		effects := takeEffects(n)
		dial := effects[len(effects)-1]
		want(t, name+": To", dial.To, bigAddr(1))
		want(t, name+": timeout", dial.Deadline.Sub(now), 10*time.Second)
		want(t, name+": WantReply", dial.WantReply, name != "SendUserStream")
		want(t, name+": second one is rejected", errors.Is(command(), ErrBusy) && len(takeEffects(n)) == 0, true)
		s := n.Stats()
		want(t, name+": Open", s.Open, 1)
		want(t, name+": UserSent is 1", s.UserSent == 1, name[0] == 'S')
		want(t, name+": PingsRefused is 1", s.PingsRefused == 1, name == "TestPath")
		n.HandleFailure(now, dial.Exchange, errors.New("failed"))
		s = n.Stats()
		want(t, name+": Open after the failure", s.Open, 0)
		want(t, name+": StreamFailures", s.StreamFailures, 1)
		want(t, name+": PushPullFailures is 0", s.PushPullFailures == 0, name[0] == 'S' || name == "TestPath")
		want(t, name+": effects of the failure", len(takeEffects(n)), 1)
	}
}

func TestStateIsNotTheReplyToAnotherRequest(t *testing.T) {
	for _, name := range []string{"SendUserRequest", "Rejoin"} {
		n := newPair(t, func(*Config) {})
		streamCommands(n, epoch)[name]()
		err := n.HandleState(epoch, takeEffects(n)[0].Exchange, clusterState(5))
		want(t, name+": ErrReply", errors.Is(err, ErrReply), true)
		want(t, name+": Alive", n.Stats().Alive, 2)
	}
}

func TestUserStreamsAreBoundedAndNotEmpty(t *testing.T) {
	n := newPair(t, func(*Config) {})
	want(t, "too large", errors.Is(errorOf(n.SendUserStream(epoch, bigAddr(1), make([]byte, UserBytesMax+1))), ErrTooLarge), true)
	for _, payload := range []string{"", "x"} {
		want(t, "error", n.HandleStream(epoch, Accepted(1), nonMember, AppendUserStream(nil, []byte(payload))), nil)
		want(t, "effects", len(takeEffects(n)), 1+len(payload))
	}
	want(t, "StreamsServed", n.Stats().StreamsServed, 2)
	want(t, "UserReceived", n.Stats().UserReceived, 1)
}

func TestAnyTrafficShowsThatTheNetworkWorks(t *testing.T) {
	request := func(n *Node, now time.Time) Exchange { x, _ := n.SendUserRequest(now, bigAddr(1), nil); return x }
	failure := func(cause StreamFailure) func(*Node, time.Time) {
		return func(n *Node, now time.Time) {
			n.HandleFailure(now, request(n, now), &StreamError{Failure: cause, Err: errors.New("failed")})
		}
	}
	for what, input := range map[string]func(*Node, time.Time){
		"packet":      func(n *Node, now time.Time) { n.HandlePacket(now, nonMember, []byte{byte(TypeUser)}) },
		"stream":      func(n *Node, now time.Time) { n.HandleStream(now, Accepted(1), nonMember, AppendUserStream(nil, nil)) },
		"state":       func(n *Node, now time.Time) { n.HandleState(now, Accepted(1), new(State)) },
		"reply":       func(n *Node, now time.Time) { n.HandleReply(now, request(n, now), AppendUserReply(nil)) },
		"refusal":     failure(FailureRefused),
		"no: timeout": failure(FailureTimeout),
		"no: silence": func(n *Node, now time.Time) { n.HandleReply(now, request(n, now), nil) },
	} {
		n := newPair(t, func(c *Config) { c.SuspicionMult, c.GossipToTheDeadTime = 60, 6*time.Second })
		for i := range 20 {
			now := epoch.Add(time.Duration(i) * time.Second / 4)
			n.HandleDeadline(now)
			input(n, now)
			takeEffects(n)
		}
		absent := what[:3] == "no:"
		want(t, what+": Absences is 1", n.Stats().Absences == 1, absent)
		want(t, what+": IsUnconfirmed", n.IsUnconfirmed("m1"), absent)
		want(t, what+": CanRepairRanges", n.CanRepairRanges(), !absent)
	}
}

func TestEachMalformedMessageIsCountedOnce(t *testing.T) {
	n := newPair(t, func(*Config) {})
	for i, typ := range []MessageType{TypePing, TypeIndirectPing, TypeAck, TypeNack, TypeAlive, TypeSuspect, TypeDead} {
		before := n.Stats()
		before.Malformed++
		want(t, "rejected", n.HandlePacket(epoch, nonMember, []byte{byte(typ)}) != nil, true)
		want(t, fmt.Sprint("counters after message ", i), n.Stats(), before)
	}
	streamCommands(n, epoch)["SendUserRequest"]()
	err := n.HandleReply(epoch, takeEffects(n)[0].Exchange, []byte{byte(TypeError)})
	want(t, "ErrShort for a malformed error message", errors.Is(err, ErrShort), true)
	want(t, "Malformed", n.Stats().Malformed, 8)
}

func TestNodeKeepsItsOwnCopyOfAllowedNetworks(t *testing.T) {
	allowed := []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")}
	n := newPair(t, func(c *Config) { c.CIDRsAllowed = allowed })
	allowed[0] = netip.MustParsePrefix("192.0.2.0/24")
	handleMessage(t, n, epoch, aliveOf(2, "m2", 1))
}

func TestNoGossipNodesDisableTheRounds(t *testing.T) {
	n := newPair(t, func(c *Config) { c.GossipNodes, c.ProbeInterval, c.PushPullInterval = 0, 0, 0 })
	_, timer := n.NextDeadline()
	want(t, "timer", timer, TimerNone)
}

func TestStatsShowWhatIsInProgress(t *testing.T) {
	n := newPair(t, func(*Config) {})
	handleMessage(t, n, epoch, suspectOf("m1", 1, "m2"))
	handleMessage(t, n, epoch, suspectOf("self", 1, "m2"))
	handleMessage(t, n, epoch, AppendIndirectPing(nil, &IndirectPing{Target: bigAddr(1), Node: []byte("m1")}))
	s := n.Stats()
	want(t, "Alive", s.Alive, 1)
	want(t, "Suspect", s.Suspect, 1)
	want(t, "Health", s.Health, 1)
	want(t, "Strangers", s.Strangers, 1)
	want(t, "Queued", s.Queued, 2)
	want(t, "Suspicions", s.Suspicions, 1)
	want(t, "Serving", s.Serving, 1)
}

func TestAddressOfALeavingMemberStays(t *testing.T) {
	n := newNode(t, testConfig("a", 1))
	n.Leave(epoch)
	want(t, "rejected", errors.Is(n.SetAddr(epoch, bigAddr(9)), ErrLeaving), true)
	local, _ := n.Lookup("a")
	want(t, "status", local.Status, Left)
}

func TestRetireAddrRejectsWhatCannotWork(t *testing.T) {
	n := newPair(t, func(*Config) {})
	local, _ := n.Lookup("self")
	want(t, "invalid address", errors.Is(n.RetireAddr(epoch, netip.AddrPort{}, 1), ErrAddress), true)
	want(t, "present address", errors.Is(n.RetireAddr(epoch, local.Info.Addr, 1), ErrAddress), true)
	want(t, "last incarnation", errors.Is(n.RetireAddr(epoch, bigAddr(9), 1<<32-1), ErrIncarnationJump), true)
	n.Leave(epoch)
	want(t, "leaving", errors.Is(n.RetireAddr(epoch, bigAddr(9), 1), ErrLeaving), true)
	after, _ := n.Lookup("self")
	want(t, "incarnation", after.Incarnation, local.Incarnation)
}
