//go:build real

package conform

import (
	"fmt"
	"slices"
	"time"
)

const (
	lanProfile = "-profile=lan"
	// wanProfile also serves checks that must end before the agent suspects a silent member itself.
	// That takes at least 5 s instead of 1 s.
	wanProfile = "-profile=wan"
)

// timeSuspicion adds a crowd of members and one more, and makes the agent suspect that one, with a
// number of confirmations. It returns the time until the agent gossips that the member is dead.
func (p *peer) timeSuspicion(a *agentProc, crowd, confirmations int) time.Duration {
	x := p.t.peer("x")
	x.setSilent(false, false) // it acks, but does not refute
	p.t.prepare(fmt.Sprint(crowd+1, " members join"), func() {
		p.t.timed(func() {
			p.pushPull(a, false, nil, append(p.crowd(crowd), x.self(1))...)
			// A slow agent can miss the stream timeout for each reply with so large a table. Its
			// gossip also shows the merge, but need not begin with x.
			isGossiped := func() bool { return slices.ContainsFunc(p.since(0), isAbout(typeAlive, x.name)) }
			if !p.t.poll(replyTimeout/3, pollInterval, "alive about x", isGossiped) {
				a.awaitStatus(x.name, "alive")
			}
		})
	})
	x.setSilent(true, true)
	start, mark := time.Now(), p.mark()
	for i := range 1 + confirmations {
		p.send(a, message(typeSuspect, failureReport{1, x.name, fmt.Sprint("m", i)}))
	}
	p.t.eventuallyIn(2*replyTimeout, "a dead message about x", func() (any, bool) {
		return plain("none"), slices.ContainsFunc(p.since(mark), isAbout(typeDead, "x"))
	})
	return time.Since(start)
}

// addCrowd is mergeCrowd as a preparation.
func (p *peer) addCrowd(a *agentProc, n int) {
	p.t.prepare(fmt.Sprint(n, " members join"), func() { p.t.timed(func() { p.mergeCrowd(a, n) }) })
}

// mergeCrowd adds the members of crowd by one push/pull.
func (p *peer) mergeCrowd(a *agentProc, n int) {
	nodes := p.crowd(n)
	p.pushPull(a, false, nil, nodes...)
	a.awaitStatus(nodes[n-1].Name, "alive")
}

// crowd returns members that have the address of the peer, which acks their pings.
func (p *peer) crowd(n int) []nodeState {
	nodes := make([]nodeState, n)
	for i := range nodes {
		nodes[i] = p.liveMember(fmt.Sprint("m", i), 1).entry(stateAlive)
	}
	return nodes
}

// peers opens n peers, each on an address of its own.
func (t *trial) peers(n int) (peers []*peer) {
	for i := range n {
		peers = append(peers, t.peer(fmt.Sprint("x", i)))
	}
	return peers
}

// addPeers makes peers members by one push/pull.
func (t *trial) addPeers(a *agentProc, peers []*peer) {
	var entries []nodeState
	for _, x := range peers {
		entries = append(entries, x.self(1))
	}
	t.prepare(fmt.Sprint(len(peers), " members join"), func() {
		t.timed(func() {
			peers[0].pushPull(a, true, nil, entries...)
			a.awaitStatus(peers[len(peers)-1].name, "alive")
		})
	})
}

var timingChecks = []check{
	{"13.5", "suspicion-grows-with-the-cluster", wire, inSuspicion,
		"The minimum time of a suspicion grows with log10 of the cluster size: with the local profile and 1,000 members, it is 9 s.", func(t *trial) {
			a, p := t.cluster()
			took := p.timeSuspicion(a, 997, 5) // four more than count
			t.expect(took > 8700*time.Millisecond, "at least 9 s of suspicion", took)
		}},
	{"20", "lan-suspicion-multiplier", wire, inProfiles,
		"The lan profile has the suspicion multiplier 4: among 100 members, a suspicion with two confirmations lasts 8 s.", func(t *trial) {
			a, p := t.cluster(lanProfile)
			took := p.timeSuspicion(a, 97, 2)
			t.expect(took > 7700*time.Millisecond, "at least 8 s of suspicion", took)
			// An agent may still check the suspect for some probe intervals. With one confirmation
			// less, the suspicion would last 22.7 s.
			t.timed(func() { t.expect(took < 22*time.Second, "little more than 8 s of suspicion", took) })
		}},
	{"20", "lan-retransmit-multiplier", wire, inProfiles,
		"The lan profile has the retransmit multiplier 4: among fewer than ten members, a broadcast is sent four times.", func(t *trial) {
			a, p := t.cluster(lanProfile)
			p.send(a, user(serfJoin, joinIntent{10, p.name}))
			sent := func() int {
				return len(slices.DeleteFunc(slices.Clone(p.since(0)), func(m received) bool { return !isJoinIntent(p.name)(m) }))
			}
			t.eventually("four transmissions", func() (any, bool) { return sent(), sent() >= 4 })
			p.letRun(a, 2*time.Second)
			t.equal("transmissions", sent(), 4)
		}},
	{"20", "wan-probe-interval", wire, inProfiles,
		"With the wan profile, probes are 5 s apart, so three pings of one member take at least that long.", func(t *trial) {
			start := time.Now() // before the first probe
			_, p := t.cluster(wanProfile)
			p.awaitPings(3) // one may belong to a test of the TCP port
			took := time.Since(start)
			t.expect(took > 4700*time.Millisecond, "the third ping after 5 s at the earliest", took)
		}},
	{"20", "lan-indirect-pings", wire, inProfiles,
		"With the lan profile, a probe without an ack asks three helpers for an indirect ping.", func(t *trial) {
			a, target := t.cluster(lanProfile)
			var helpers []*peer
			for i := range 4 {
				helpers = append(helpers, t.peer(fmt.Sprint("h", i)))
				helpers[i].joinFirst(a)
			}
			target.setSilent(true, false) // it stays alive, and so is probed again
			t.eventuallyIn(2*replyTimeout, "three indirect pings with one SeqNo", func() (any, bool) {
				asked, most := map[uint32]int{}, 0
				for _, h := range helpers {
					for _, m := range h.since(0) {
						if i := decodeAs[indirectPing](m.body); m.kind == typeIndirectPing && i.Node == target.name {
							asked[i.SeqNo]++
							most = max(most, asked[i.SeqNo])
						}
					}
				}
				return most, most == 3
			})
		}},
}
