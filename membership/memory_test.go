package membership

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim"
)

// This file takes whole members through restarts, prunes and power cuts. Package roster tests each
// rule alone.

const (
	day = 24 * time.Hour
	// pastBoot is longer than the time in which a snapshot can replace the list of a cluster.
	pastBoot = 11 * time.Minute
	// spreadTime is enough for a list to reach all members by periodic push/pulls.
	spreadTime = 90 * time.Second
)

func TestRestartedMemberRemembersAFailure(t *testing.T) {
	s := newSite(t, 3)
	caller, seed, dead := s.hosts[0], s.hosts[1], s.hosts[2]
	s.kill(dead)
	failedAt := s.now
	s.run(time.Minute)
	s.restart(caller, seed)

	s.wantDeparted("after the restart", "n2 failed", caller)
	view := caller.View()
	testutil.WantList(t, "members", namesOf(view.Members), "n0", "n1")
	testutil.Want(t, "role", view.Remembered[0].Tags["role"], "web")
	absence := view.Absences[dead.name]
	if absence.TagsUnknown || absence.Since.Sub(failedAt).Abs() > 2*time.Second {
		t.Errorf("got %+v, want known tags and about %v", absence, failedAt)
	}
	testutil.WantList(t, "events", caller.events, "member-join n0", "member-join n1")
}

func TestFailureOutlastsARestartOfAllMembers(t *testing.T) {
	for _, keepsDisks := range []bool{true, false} {
		s := newSite(t, 4)
		running := s.hosts[:3]
		s.kill(s.hosts[3])
		for i, h := range running {
			s.stop(h)
			if !keepsDisks {
				delete(s.disks, h)
			}
			s.boot(h, running[(i+1)%len(running)])
			s.run(3 * time.Second)
		}
		s.wantDeparted(fmt.Sprint("with disks: ", keepsDisks), "n3 failed", running...)
	}
}

func TestNewMemberKnowsTheDepartedOnes(t *testing.T) {
	s := newSite(t, 4)
	s.stop(s.hosts[2])
	s.kill(s.hosts[3])
	joins, isJoined := s.addHost(), s.addHost()
	s.boot(joins, s.hosts[0])
	s.wantDeparted("after its join", "n2 left, n3 failed", joins)
	s.switchOn(isJoined)
	joins.join(isJoined)
	s.run(100 * time.Millisecond)
	s.wantDeparted("after the join of a peer", "n2 left, n3 failed", isJoined)
}

func TestMemberThatJoinsDuringASuspicionKnowsTheFailure(t *testing.T) {
	s := newSite(t, 3)
	seed, dead := s.hosts[0], s.hosts[2]
	s.switchOff(dead)
	s.waitFor(time.Minute, "the suspicion", func() bool {
		m, _ := seed.Detected(dead.name)
		return m.Status == swim.Suspect
	})
	added := s.addHost()
	s.boot(added, seed)
	s.run(time.Minute)
	s.wantDeparted("a minute later", "n2 failed", seed, added)
}

func TestMemberLearnsWhatHappenedWhileItWasDown(t *testing.T) {
	s := newSite(t, 6)
	seed, balancer := s.hosts[0], s.hosts[1]
	retired, pruned, crashed := s.hosts[3], s.hosts[4], s.hosts[5]
	s.stop(balancer)
	s.stop(retired)
	s.kill(pruned, crashed)
	s.prune(seed, pruned)
	s.boot(balancer, seed)

	s.wantDeparted("after the join", "n3 left, n5 failed", balancer)
	testutil.WantList(t, "members that block a rotation", namesOf(balancer.View().Private))
	testutil.WantList(t, "removed from server lists", balancer.Removals().Names(), "n3", "n4")
}

func TestSuspendedMemberLearnsOfAFailure(t *testing.T) {
	s := newSite(t, 3)
	laptop := s.hosts[2]
	resume := laptop.suspend()
	visitor := s.addHost()
	s.boot(visitor, s.hosts[0])
	s.run(5 * time.Second)
	s.kill(visitor)
	s.run(5 * time.Minute)
	resume()
	s.run(spreadTime)
	s.wantDeparted("after the suspension", "n3 failed", s.hosts[:3]...)
}

// The seed does not know yet which of its peers have survived its suspension.
func TestNewHostJoinsASeedThatHasJustResumed(t *testing.T) {
	for _, c := range []struct {
		name      string
		meanwhile func(s *site)
		known     []string // to the joiner from the start
		departed  string   // in the end
	}{
		{"nothing happens", func(*site) {}, []string{"n1", "n2", "n3"}, "n3 failed"},
		{"all peers die", func(s *site) { s.switchOff(s.hosts[1:3]...) },
			[]string{"n1", "n2", "n3"}, "n1 failed, n2 failed, n3 failed"},
		{"a peer is pruned", func(s *site) {
			s.kill(s.hosts[2])
			s.prune(s.hosts[1], s.hosts[2])
		}, []string{"n1", "n3"}, "n3 failed"},
	} {
		for delay := time.Duration(0); delay < 5*time.Second; delay += 700 * time.Millisecond {
			s := newSite(t, 4, withLAN)
			s.run(pastBoot)
			seed := s.hosts[0]
			s.kill(s.hosts[3])
			resume := seed.suspend()
			c.meanwhile(s)
			s.run(2 * time.Minute)
			resume()
			s.run(delay)
			joiner := s.addHost()
			s.boot(joiner, seed)
			when := fmt.Sprintf("%s, joined after %v", c.name, delay)
			known := namesOf(joiner.View().Known())
			for _, name := range c.known {
				if !slices.Contains(known, name) {
					t.Errorf("%s: the joiner knows only %v, want %s, too", when, known, name)
				}
			}
			s.run(5 * time.Minute)
			s.wantDeparted(when, c.departed, seed, joiner)
		}
	}
}

// No member that is present has seen the prune, so none can repeat it.
func TestPrunedFleetStaysPrunedForAHostThatWasOff(t *testing.T) {
	for name, peers := range map[string][]configure{"with a watch": nil, "without": {withoutWatch}} {
		s := newSite(t, 5)
		ci, fleet := s.hosts[2], s.hosts[3:]
		s.stop(ci)
		s.kill(fleet...)
		s.prune(s.hosts[0], fleet...)
		s.options = peers
		s.restart(s.hosts[0], s.hosts[1])
		s.restart(s.hosts[1], s.hosts[0])
		s.options = nil
		s.boot(ci, s.hosts[0])
		s.wantDeparted("peers "+name, "", ci)
		s.run(spreadTime)
		s.wantDeparted("peers "+name+", later", "", s.hosts[:3]...)
		if peers == nil {
			testutil.WantList(t, "private", namesOf(ci.View().Private))
		} else {
			testutil.WantList(t, "private", namesOf(ci.View().Private), "n3", "n4")
		}
	}
}

func TestOldSnapshotDoesNotSpreadDuringAnUpgrade(t *testing.T) {
	s := newSite(t, 4, withoutWatch)
	older, upgraded, ci, pruned := s.hosts[0], s.hosts[1], s.hosts[2], s.hosts[3]
	s.stop(ci)
	s.kill(pruned)
	s.prune(older, pruned)
	s.restart(older, upgraded)
	s.options = nil
	s.restart(upgraded, older)
	s.boot(ci, upgraded)
	s.run(5 * time.Second)
	s.wantDeparted("after the return", "", upgraded, ci)
}

func TestNewHostDoesNotHideAFailureDuringAnUpgrade(t *testing.T) {
	s := newSite(t, 3, withoutWatch)
	older, upgraded := s.hosts[0], s.hosts[1]
	s.kill(s.hosts[2])
	s.run(time.Minute)
	s.options = nil
	canary := s.addHost()
	s.boot(canary, older)
	s.run(time.Minute)
	s.restart(upgraded, older)
	upgraded.join(canary)
	s.wantDeparted("after its upgrade", "n2 failed", upgraded)
}

func TestPrivateMemberDoesNotReturnAfterAPowerCut(t *testing.T) {
	s := newSite(t, 3, withoutWatch)
	seed, upgraded, pruned := s.hosts[0], s.hosts[1], s.hosts[2]
	s.stop(upgraded)
	s.kill(pruned)
	s.prune(seed, pruned)
	s.stop(seed)
	delete(s.disks, seed)
	s.switchOn(seed)
	s.options = nil
	s.boot(upgraded, seed)
	s.run(time.Second)
	s.switchOff(s.hosts...)
	s.run(time.Hour)

	delete(s.disks, seed)
	s.switchOn(seed)
	s.boot(upgraded, seed)
	s.run(spreadTime)
	s.wantDeparted("after the power cut", "", seed, upgraded)
	testutil.WantList(t, "private", namesOf(upgraded.View().Private), "n2")
	s.prune(upgraded, pruned)
	testutil.WantList(t, "private after a prune", namesOf(upgraded.View().Private))
}

// afterPowerCut returns a site that has been without power for an hour. The host n0 was switched
// off first. After that, n3 was pruned, and n4 joined and failed. The server n2 was the last to run.
func afterPowerCut(t *testing.T) *site {
	s := newSite(t, 4)
	s.stop(s.hosts[0])
	s.kill(s.hosts[3])
	s.prune(s.hosts[1], s.hosts[3])
	s.boot(s.addHost(), s.hosts[1])
	s.run(5 * time.Second)
	s.kill(s.hosts[4])
	s.stop(s.hosts[1])
	s.switchOff(s.hosts...)
	s.run(time.Hour)
	return s
}

// bootInOrder starts the hosts with these numbers, 20 s apart. Each joins the first.
func (s *site) bootInOrder(order ...int) {
	s.switchOn(s.hosts[order[0]])
	for _, i := range order[1:] {
		s.run(20 * time.Second)
		s.boot(s.hosts[i], s.hosts[order[0]])
	}
	s.run(spreadTime)
}

var bootOrders = [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}}

func TestNewestSnapshotDecidesAfterAPowerCut(t *testing.T) {
	for _, order := range bootOrders {
		s := afterPowerCut(t)
		delete(s.disks, s.hosts[1]) // it has a new disk
		s.bootInOrder(order...)
		s.wantDeparted(fmt.Sprint(order), "n4 failed", s.hosts[:3]...)
	}
}

// The old snapshot has the member as alive, so its host counts it as failed since the boot.
func TestMemberThatExpiredDuringAPowerCutDoesNotReturn(t *testing.T) {
	s := newSite(t, 4)
	s.stop(s.hosts[0])
	s.restart(s.hosts[1], s.hosts[2])
	s.kill(s.hosts[3])
	s.switchOff(s.hosts...)
	s.run(2 * day)
	delete(s.disks, s.hosts[1])
	s.bootInOrder(0, 1, 2)
	s.wantDeparted("after the power cut", "", s.hosts[:3]...)
}

func TestStartsWithoutPeersDoNotRenewASnapshot(t *testing.T) {
	s := afterPowerCut(t)
	for range 20 {
		s.switchOn(s.hosts[0])
		s.hosts[0].do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 3, "guest", false) })
		s.stop(s.hosts[0])
	}
	s.run(time.Minute)
	s.bootInOrder(0, 1, 2)
	s.wantDeparted("after the power cut", "n4 failed", s.hosts[:3]...)
}

func TestWrongClockNeitherRevivesNorRemovesAMember(t *testing.T) {
	testutil.Slow(t)
	// The second is that of a clock which has stood still while its host was off.
	jumps := []time.Duration{-365 * day, -59 * time.Minute, 2 * day}
	for _, order := range bootOrders {
		for wrong := range 3 {
			for _, jump := range jumps {
				s := afterPowerCut(t)
				s.disks[s.hosts[wrong]].jump = jump
				s.bootInOrder(order...)
				what := fmt.Sprintf("order %v, n%d is %v ahead", order, wrong, jump)
				for _, h := range s.hosts[:3] {
					// Only the snapshots of n1 and n2 have the time of the failure.
					mayHaveExpired := jump > day && wrong != 0 && (h.i == wrong || h.i == 0)
					if !mayHaveExpired || h.departed() != "" {
						s.wantDeparted(what, "n4 failed", h)
					}
				}
			}
		}
	}
}

func TestFastClockExpiresNoMemberEarlyOnAnotherHost(t *testing.T) {
	const timeout, outage, ahead = 70 * time.Minute, time.Hour, 7 * time.Minute
	for _, order := range bootOrders {
		s := newSite(t, 4, func(c *Config) { c.ReconnectTimeout = timeout })
		fast, right := s.hosts[0], s.hosts[1]
		s.kill(s.hosts[3])
		s.switchOff(right)
		s.restart(s.hosts[2], fast) // the snapshot of fast is now the newer one
		s.switchOff(s.hosts...)
		s.run(outage)
		delete(s.disks, s.hosts[2])
		s.disks[fast].jump = ahead
		s.bootInOrder(order...)

		s.run(3 * time.Minute)
		s.wantDeparted(fmt.Sprint(order, ", by the fast clock"), "", fast)
		s.wantDeparted(fmt.Sprint(order, ", before the timeout"), "n3 failed", right)
		s.run(6 * time.Minute)
		s.wantDeparted(fmt.Sprint(order, ", after the timeout"), "", s.hosts[:3]...)
	}
}

// The list of a cluster that has kept running has the right ages.
func TestStoppedClockDelaysNoExpiryInARunningCluster(t *testing.T) {
	s := newSite(t, 4, func(c *Config) { c.ReconnectTimeout = 8 * time.Minute })
	slow := s.hosts[1]
	s.kill(s.hosts[3])
	s.switchOff(slow)
	s.run(5 * time.Minute)
	s.disks[slow].jump = -5 * time.Minute
	s.boot(slow, s.hosts[0])
	s.wantDeparted("before the timeout", "n3 failed", s.hosts[:3]...)
	s.run(4 * time.Minute)
	s.wantDeparted("after the timeout", "", s.hosts[:3]...)
}

func TestRestartWithAWrongClockChangesNoList(t *testing.T) {
	for _, jump := range []time.Duration{-365 * day, 2 * day} {
		s := newSite(t, 4)
		seed, wrong := s.hosts[0], s.hosts[1]
		s.kill(s.hosts[2], s.hosts[3])
		added := s.addHost()
		s.boot(added, seed)
		s.stop(wrong)
		s.prune(seed, s.hosts[3])
		s.disks[wrong].jump = jump
		s.boot(wrong, added)
		s.run(spreadTime)
		s.wantDeparted(fmt.Sprint(jump, " ahead"), "n2 failed", seed, wrong, added)
		testutil.WantList(t, "private", namesOf(wrong.View().Private))
	}
}

func TestNewHostsTakeTheListOfTheOnlySurvivor(t *testing.T) {
	s := newSite(t, 2)
	survivor := s.hosts[0]
	s.kill(s.hosts[1])
	s.run(time.Minute)
	first, second := s.addHost(), s.addHost()
	s.switchOn(first)
	s.boot(second, first)
	s.run(5 * time.Second)
	first.join(survivor)
	s.run(spreadTime)
	s.wantDeparted("after the joins", "n1 failed", survivor, first, second)
}

func TestOldSnapshotDoesNotSpreadIntoARunningCluster(t *testing.T) {
	s := afterPowerCut(t)
	s.switchOn(s.hosts[0])
	delete(s.disks, s.hosts[1])
	s.boot(s.hosts[1], s.hosts[0])
	s.prune(s.hosts[0], s.hosts[3])
	s.run(pastBoot)
	s.boot(s.hosts[2], s.hosts[0])
	s.run(spreadTime)
	s.wantDeparted("after the late boot", "", s.hosts[:3]...)
	testutil.WantList(t, "private", namesOf(s.hosts[2].View().Private), "n4")
}

func TestOnlySeedReturnsSoonWithoutASnapshot(t *testing.T) {
	s := newSite(t, 3, func(c *Config) { c.Seeds = []JoinTarget{{Addr: newAddr(1)}} })
	seed := s.hosts[0]
	for range 6 {
		s.stop(seed)
		delete(s.disks, seed)
		s.run(2 * time.Second)
		s.switchOn(seed)
		s.waitFor(3*time.Second, "the seed has its peers", func() bool { return len(seed.View().Members) == 3 })
		s.run(time.Minute)
	}
}

func TestHostsThatArePrunedAndThenStoppedAreRemoved(t *testing.T) {
	s := newSite(t, 10)
	staying, going := s.hosts[:5], s.hosts[5:]
	s.prune(staying[0], going...)
	s.wantDeparted("after the refutations", "", staying...)
	s.kill(going...)
	s.run(10 * time.Second)
	s.wantDeparted("after the stop", "", staying...)
	for _, h := range staying {
		if i := slices.IndexFunc(h.events, func(e string) bool { return strings.Contains(e, "failed") }); i >= 0 {
			t.Errorf("%s has delivered %q", h.name, h.events[i])
		}
	}
}

func TestHostThatIsPrunedAndThenLeavesIsRemoved(t *testing.T) {
	for _, delay := range []time.Duration{0, 100 * time.Millisecond, time.Second, time.Minute} {
		s := newSite(t, 4)
		seed, going := s.hosts[0], s.hosts[3]
		seed.do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 3, going.name, true) })
		seed.wait(3)
		s.run(delay)
		s.stop(going)
		s.run(spreadTime)
		s.wantDeparted(fmt.Sprint("stopped after ", delay), "", s.hosts[:3]...)
		s.boot(going, seed)
		s.run(spreadTime)
		for _, h := range s.hosts {
			testutil.Want(t, "after its return, on "+h.name, h.status(going), "alive")
		}
	}
}

func TestHostThatJoinsBetweenAPruneAndAStopKeepsNoMember(t *testing.T) {
	s := newSite(t, 3)
	seed, going := s.hosts[0], s.hosts[2]
	s.prune(seed, going)
	s.switchOff(going)
	s.waitFor(time.Minute, "the suspicion", func() bool {
		m, _ := seed.Detected(going.name)
		return m.Status == swim.Suspect
	})
	added := s.addHost()
	s.boot(added, seed)
	s.run(15 * time.Second)
	s.wantDeparted("after the failure", "", seed, added)
}

// A push/pull can make its receiver send a packet and ask for the list in one input. The second
// call of the failure detector reuses the memory of the packet.
func TestAskingForAListKeepsUnsentPackets(t *testing.T) {
	sent := func(hasWatch bool) (packets []string, dials int) {
		s := newSite(t, 2)
		s.run(time.Minute)
		receiver, peer := s.addHost(), s.addHost()
		s.switchOn(receiver)
		s.boot(peer, receiver)
		s.run(15 * time.Second)
		request := startJoin(t, s.hosts[0].Cluster, s.now, receiver.addr).State
		if !hasWatch {
			request.User = request.User[:bytes.LastIndex(request.User, []byte("\xa2w1"))]
		}
		// The receiver pings a member that a peer reports as departed.
		departed, _ := receiver.Detected(peer.name)
		departed.Status = swim.Dead
		request.Members = append(slices.Clone(request.Members), departed)
		testutil.Require(t, receiver.HandleState(s.now, swim.Accepted(1000), request))
		for e := receiver.NextEffect(); e != nil; e = receiver.NextEffect() {
			switch {
			case e.Kind != EffectSwim:
			case e.Wire.Kind == swim.EffectPacket:
				packets = append(packets, fmt.Sprintf("%v %x", e.Wire.To, e.Wire.Batch.Body))
			case e.Wire.Kind == swim.EffectDial:
				dials++
			}
		}
		return packets, dials
	}
	want, dialsWithout := sent(false)
	got, dials := sent(true)
	if len(want) == 0 || dials != dialsWithout+1 {
		t.Fatalf("%d packets, and %d dials instead of %d: the test misses its situation", len(want), dials, dialsWithout+1)
	}
	testutil.WantList(t, "packets", got, want...)
}
