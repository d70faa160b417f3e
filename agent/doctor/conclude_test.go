package doctor

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/internal/diag"
	"serf/agent/internal/nss"
	"serf/eventbus"
)

func address(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 7946)
}

func streams(o diag.Outcome, n int) (result outcomes) {
	for range n {
		result.add(o, fmt.Errorf("%s", o))
	}
	return result
}

var (
	lan      = diag.Settings{ProbeInterval: time.Second, ProbeTimeout: 500 * time.Millisecond, RestartGrace: 3 * time.Second, SuspicionMult: 4, PacketBytes: 1400}
	eth0     = link{name: "eth0", up: true, mtu: 1500, hardware: "02:00:00:00:00:01"}
	none     = tally{sent: samplesMax}
	complete = tally{samplesMax, samplesMax}
	once     = tally{1, 1}
)

// healthyEvidence returns what n1 observes in a healthy cluster with n2, n3 and n4.
func healthyEvidence() *evidence {
	e := &evidence{local: local{
		Facts: diag.Facts{Settings: lan}, name: "n1", running: true, bind: address(1), advertised: address(1), usable: address(1).String(),
		link: eth0, links: map[netip.Addr]link{address(1).Addr(): eth0}, hasRemote: true,
	}}
	for i := 2; i <= 4; i++ {
		e.members = append(e.members, &peer{
			name: fmt.Sprint("n", i), addr: address(i), status: eventbus.StatusAlive, seenAs: address(1).Addr(),
			newFlow: once, newFlowBack: once,
			small: complete, long: map[int]tally{1400: once}, back: map[int]tally{1400: once}, pingsSinceReply: samplesMax,
			rtts:   slices.Repeat([]time.Duration{time.Millisecond}, samplesMax),
			stream: streams(diag.Replied, 1), longStream: streams(diag.Replied, 1), callback: streams(diag.Replied, 1),
			view: view{"n1": {address(1), true}}, settings: new(lan),
		})
	}
	return e
}

// change alters the evidence, or that about the member n2.
type change func(e *evidence, n2 *peer)

// gone makes n2 a failed member whose streams end with o.
func gone(o diag.Outcome, more ...change) change {
	return func(e *evidence, p *peer) {
		*p = peer{name: p.name, addr: p.addr, status: eventbus.StatusFailed, small: none, source: none, stream: streams(o, 20)}
		for _, f := range more {
			f(e, p)
		}
	}
}

func everywhere(f change) change {
	return func(e *evidence, _ *peer) {
		for _, p := range e.members {
			f(e, p)
		}
	}
}

func asked(acks, nacks int) change {
	return func(e *evidence, p *peer) { e.detours = append(e.detours, detour{e.members[1], p, acks, nacks}) }
}

func heard(from netip.AddrPort) change { return func(_ *evidence, p *peer) { p.heardFrom = from } }

func noUDP(_ *evidence, p *peer) {
	p.small, p.source, p.long, p.back, p.rtts = none, none, nil, nil, nil
	p.newFlow, p.newFlowBack = tally{}, tally{}
}

func distant(rtt time.Duration, more change) change {
	return func(e *evidence, p *peer) {
		p.rtts = slices.Repeat([]time.Duration{rtt}, samplesMax)
		more(e, p)
	}
}

// unreached makes the advertised address unreachable for members that see this agent as seenAs.
func unreached(advertised string, l link, seenAs string) change {
	return everywhere(func(e *evidence, p *peer) {
		e.local.advertised, e.local.link, e.local.configured = netip.MustParseAddrPort(advertised), l, l == link{}
		e.local.bind = netip.MustParseAddrPort("0.0.0.0:7946")
		noUDP(e, p)
		p.source, p.callback, p.seenAs = complete, streams(diag.NoAnswer, 20), netip.MustParseAddr(seenAs)
	})
}

func withSeed(o diag.Outcome, v view) change {
	return func(e *evidence, _ *peer) {
		p := &peer{addr: address(9), stream: streams(o, 6), view: v}
		e.seeds = []seed{{text: "dns+list", addrs: []netip.Addr{p.addr.Addr()}, peers: []*peer{p}, others: 1}}
	}
}

// claimed adds a claim to the name of n2 from another address.
func claimed(c conflict) change {
	return func(e *evidence, p *peer) {
		c.NameConflict = agent.NameConflict{Name: p.name, Addr: p.addr, Claimant: address(9)}
		e.conflicts = []conflict{c}
	}
}

// failedBefore gives a member n failures, from which it has returned.
func failedBefore(n int, cause agent.Cause) change {
	return func(_ *evidence, p *peer) { p.failures, p.failure.Cause, p.failedFor = n, cause, 11*time.Second }
}

// lines describes the findings with these results. Members that share a finding share a line.
func lines(checks []Check, results ...Result) (lines []string) {
	for _, c := range checks {
		if slices.Contains(results, c.Result) {
			if line := fmt.Sprintf("%s %s: %s => %s", c.Result, c.ID, c.Text, c.Remedy); !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

func TestEvidenceBecomesOneFindingOrNone(t *testing.T) {
	for _, c := range []struct {
		name   string
		change change
		want   string // the only warning or failure
	}{
		{"healthy", func(*evidence, *peer) {}, ""},

		{"same name", claimed(conflict{current: true}), "^fail conflict: two agents use the name n2"},
		{"clone has exited", claimed(conflict{age: time.Minute}), "^warn conflict: 1m0s ago, .*10.0.0.9.*has exited.* => .*-node"},
		{"clone has exited long ago", claimed(conflict{age: time.Hour}), ""},
		{"clone was renamed", claimed(conflict{replaced: true}), ""},
		{"former address of this agent", func(e *evidence, p *peer) { claimed(conflict{})(e, p); e.conflicts[0].Name = "n1" }, ""},
		{"members keep a former address", func(e *evidence, p *peer) {
			claimed(conflict{current: true})(e, p)
			e.conflicts[0].Name, e.local.ListedAddr = "n1", address(9)
		}, "^fail conflict: members list this agent at its former address 10.0.0.9.* => fix -advertise"},
		{"former address", claimed(conflict{hasFailed: true}), ""},

		{"killed", gone(diag.Refused), "^warn peer: n2 .*the agent has stopped.*serf force-leave -prune n2$"},
		{"killed and named", gone(diag.Refused, func(e *evidence, _ *peer) {
			e.local.named, e.members[0].failure, e.members[0].failedFor = "n2", agent.Failure{Cause: agent.CauseReported, Reporter: "n3"}, time.Minute
		}), `^fail peer: n2 .*the agent has stopped.*; n2 last failed 1m0s ago \(reported by n3\)`},
		{"frozen", gone(diag.Silent), "^fail peer: .*frozen.* or a hung program.* => .*ss -ltnp"},
		{"one silent stream", gone(diag.NoAnswer, func(_ *evidence, p *peer) { p.stream.add(diag.Silent, nil) }), "no answer: its host may"},
		{"unplugged", gone(diag.HostDown), "the network cannot find its host"},
		{"no answer", gone(diag.NoAnswer, asked(0, 50)), "host may be down .*or a firewall or router may be dropping the packets; other members get no response either => ping -c 3 10.0.0.2"},
		{"shut down", gone(diag.NoAnswer, func(_ *evidence, p *peer) { p.failure.Cause = agent.CauseStopped }), "as after a shutdown"},
		{"rejected", gone(diag.Rejected), "^fail peer: .*a firewall rejects"},
		{"firewall answers only some", everywhere(func(e *evidence, p *peer) {
			gone(map[bool]diag.Outcome{true: diag.Rejected, false: diag.NoAnswer}[p.name == "n3"])(e, p)
		}), "^fail peer: 3 members .*a firewall rejects connections, for example to n3"},
		{"NAT towards one member", func(e *evidence, p *peer) { noUDP(e, p); p.source, p.seenAs = complete, address(9).Addr() },
			"^fail nat: n2 .*rewrites this host's address to 10.0.0.9"},
		{"no route", gone(diag.NoRoute), "no route"},
		{"web server", gone(diag.OtherProtocol), "a program that does not speak the gossip protocol"},
		{"proxy", gone(diag.Closed), "accepted and closed.* a proxy"},
		{"no descriptors here", gone(diag.Local), "this host cannot open connections"},
		{"resets, but others reach it", gone(diag.Refused, asked(1, 0)), "^fail peer: .*its agent is running.*refused, possibly by a firewall, or .*another host"},
		{"silence, but others reach it", gone(diag.NoAnswer, asked(1, 0)), "its agent is running.*ip route get"},
		{"overlapping bridge", gone(diag.HostDown, asked(1, 0), func(e *evidence, _ *peer) {
			e.local.links[address(200).Addr()] = link{name: "docker0", network: netip.MustParsePrefix("10.0.0.200/16")}
		}), `its agent is running.*host is unreachable.*in the network of docker0 \(10.0.0.0/16\) => check the route`},
		{"no ports here", func(_ *evidence, p *peer) { p.stream = streams(diag.Local, 20) }, "^fail tcp: n2 .*this host cannot open connections"},
		{"blackhole route", gone(diag.Local, asked(1, 0), func(_ *evidence, p *peer) { p.sendErr = syscall.EINVAL }),
			"its agent is running.*no route.*ip route get"},
		{"resets, but it sends", gone(diag.Refused, heard(address(2))), "its agent is running and its packets arrive"},
		{"sends from elsewhere", gone(diag.NoAnswer, heard(address(9))), "^fail nat: .*sends from 10.0.0.9"},
		{"other cluster", gone(diag.Closed, func(_ *evidence, p *peer) {
			p.anyone, p.view = streams(diag.Replied, 1), view{"x\n": {p.addr, true}}
		}), `leads to "x\\n", which does not know this agent`},
		{"address of this agent", gone(diag.Closed, func(_ *evidence, p *peer) { p.addr = address(1) }), "leads to n1"},
		{"all silent", everywhere(gone(diag.NoAnswer)), "^fail peer: 3 members .* => all paths are affected, so start with this host.*" +
			"on n2, .*: ip neigh show 10.0.0.1; .* other than 02:00:00:00:00:01 "},
		{"replies go elsewhere", gone(diag.NoAnswer, asked(1, 0)), "ip neigh show 10.0.0.1;.* another host is using this agent's address$"},
		{"silence, but it sends", gone(diag.NoAnswer, heard(address(2))), " => open .* with: ip neigh show 10.0.0.2$"},
		{"silence in a tunnel", gone(diag.NoAnswer, func(e *evidence, _ *peer) { e.local.link.hardware = "" }), "may be dropping the packets => ping .* route to it; if the member is gone"},

		{"other key", gone(diag.OtherKey), "^fail key: n2 .* => if either host missed a lock-out.*#if-a-host-missed-the-lock-out; compare .* rename the keyring file"},
		{"other key everywhere", everywhere(gone(diag.OtherKey)), "^fail key: 3 members .*start with this host"},
		{"missed install", gone(diag.LacksKey), "one side missed a key change => .*; compare primary_keys .*the cluster's newest key"},
		{"packets with another label", everywhere(func(e *evidence, p *peer) {
			noUDP(e, p)
			p.labelDropped, p.callback = true, streams(diag.Closed, 3)
		}), "^fail label: 3 members .*drops packets from there because of their cluster label"},
		{"label has been corrected", func(_ *evidence, p *peer) { p.labelDropped = true }, ""},
		{"label of both kinds of traffic", gone(diag.OtherLabel, func(_ *evidence, p *peer) { p.labelDropped = true }), "rejects this agent's cluster label"},
		{"no label there", gone(diag.Closed, heard(address(2)), func(e *evidence, _ *peer) { e.local.SendsLabel = true }),
			"^fail peer: n2 .*it may be missing the cluster label.* => compare cluster_label"},
		{"other label", gone(diag.OtherLabel), "^fail label: "},
		{"foreign gossip", func(e *evidence, _ *peer) { e.foreignKey = address(9).Addr() },
			"10.0.0.9 .* => find out what is running on [^ ]+ if .* run serf doctor there$"},
		{"repaired key", func(e *evidence, p *peer) { e.foreignKey = p.addr.Addr() }, ""},
		{"key on some members", func(e *evidence, _ *peer) {
			e.keyrings = map[string]eventbus.KeyResponse{"n1": {Keys: []string{"A", "B"}}, "n2": {Keys: []string{"A"}}}
		}, "on only 1 of 2 members.*: n2 =>"},
		{"truncated keys", func(e *evidence, _ *peer) {
			e.keyrings = map[string]eventbus.KeyResponse{"n1": {Keys: []string{"A", "B"}}, "n2": {Keys: []string{"A"}, Message: "truncated"}}
		}, ""},

		{"no UDP", noUDP, "^fail udp: n2 .*between 10.0.0.1 and 10.0.0.2"},
		{"no UDP to all", everywhere(noUDP), "^fail udp: 3 members .*start with this host"},
		{"UDP is not sent", func(e *evidence, p *peer) { noUDP(e, p); p.sendErr = syscall.EPERM }, "allow outgoing packets"},
		{"started at the end", func(e *evidence, p *peer) { noUDP(e, p); p.pingsSinceReply = 2 }, ""},
		{"no TCP", func(_ *evidence, p *peer) { p.stream = streams(diag.NoAnswer, 20) }, "^fail tcp: .*drops.* => open 7946/TCP "},
		{"few streams", func(_ *evidence, p *peer) { p.stream = streams(diag.NoAnswer, 2) }, ""},
		{"streams are closed", func(_ *evidence, p *peer) { p.stream = streams(diag.Closed, 3) }, "^fail tcp: .*out of connections.* or they lead"},
		{"replies only", everywhere(func(_ *evidence, p *peer) { p.callback = streams(diag.NoAnswer, 20) }), "^fail inbound: 3 members"},
		{"UDP replies only there", func(_ *evidence, p *peer) { p.newFlow = tally{sent: 24} },
			"^warn udp: n2 .*only UDP replies.* or .* => open 7946/UDP on 10.0.0.2 "},
		{"UDP replies only here", everywhere(func(_ *evidence, p *peer) { p.newFlowBack = tally{sent: 24} }),
			"^warn inbound: 3 members .*only UDP replies.* or .* => open 7946/UDP on 10.0.0.1 "},
		{"few new flows", func(_ *evidence, p *peer) { p.newFlow, p.newFlowBack = tally{sent: 2}, tally{sent: 2} }, ""},
		{"small MTU", func(_ *evidence, p *peer) { p.long = map[int]tally{1400: none, 1372: none, 1232: once, 500: once} },
			"-packet-size-limit=1232 "},
		{"tiny MTU", func(_ *evidence, p *peer) { p.long = map[int]tally{1400: none, 500: once} }, "ping -M do -s 1400 10.0.0.2"},
		{"small MTU back", func(_ *evidence, p *peer) { p.back = map[int]tally{1400: none, 1332: once} }, "do not reach this agent.*=1332 "},
		{"no relay", func(_ *evidence, p *peer) { p.back = map[int]tally{1400: none, 500: none} }, ""},
		{"long segments", func(_ *evidence, p *peer) { p.longStream = streams(diag.Silent, 20) }, "^fail mtu: .*large TCP segments.* => compare the MTU"},

		{"loss", func(_ *evidence, p *peer) { p.small.acked = 90 }, "^warn loss: .*n2 25 % => run serf doctor on n2"},
		{"loss to all", everywhere(func(_ *evidence, p *peer) { p.small.acked = 90 }), "start with this host"},
		{"heavy loss explains the rest", func(_ *evidence, p *peer) {
			p.small.acked, p.long, p.stream = 6, map[int]tally{1400: none}, streams(diag.NoAnswer, 20)
		}, "^warn loss: "},
		{"fails during the run", func(_ *evidence, p *peer) { p.small.acked, p.silentTail = 20, 100 }, "stopped sending acks during the test"},
		{"far away", func(_ *evidence, p *peer) { p.rtts = slices.Repeat([]time.Duration{700 * time.Millisecond}, 30) }, "^warn delay: n2 .*700ms.*-profile=wan"},
		{"too far for probes", distant(1200*time.Millisecond, func(*evidence, *peer) {}), "^fail delay: n2 .*1.2s.*-profile=wan"},
		{"late in spite of a stall", distant(1200*time.Millisecond, func(e *evidence, _ *peer) { e.local.stalled = time.Second }),
			"^fail delay: n2 "},
		{"late because of a stall", distant(1200*time.Millisecond, func(e *evidence, p *peer) {
			e.local.stalled, p.rtts[0] = time.Second, time.Millisecond
		}), ""},
		{"queue fills", distant(3*time.Second, func(_ *evidence, p *peer) { p.rtts[0] = time.Millisecond }), "^fail delay: n2 .*may be congested"},
		{"stalls", func(_ *evidence, p *peer) {
			p.rtts = append(p.rtts[:10], slices.Repeat([]time.Duration{time.Second}, 20)...)
		}, "^warn delay: .*that agent may be stalling, or"},
		{"silence while this agent is starved", everywhere(gone(diag.NoAnswer, func(e *evidence, _ *peer) { e.local.stalled = 8 * time.Second })),
			"^warn delay: this agent stalled for 8s"},
		{"this agent stalls", func(e *evidence, _ *peer) { e.local.stalled, e.local.stalls = time.Second, 3 }, "this agent stalled"},
		{"between others", asked(0, 50), "^warn paths: .*n3 and n2"},
		{"few nacks", asked(0, 12), ""},

		{"not listed", func(_ *evidence, p *peer) { p.view = view{} }, "^fail views: .*does not list this agent"},
		{"listed elsewhere", func(_ *evidence, p *peer) { p.view = view{"n1": {address(9), true}} }, "lists this agent's name at 10.0.0.9"},
		{"returning", func(_ *evidence, p *peer) { p.status = eventbus.StatusFailed }, "^warn views: .* => if .*: serf join 10.0.0.2:7946$"},
		{"other pause", func(_ *evidence, p *peer) { p.settings.ToleratedPause = time.Minute }, "tolerated_pause 1m0s"},
		{"other probes", func(_ *evidence, p *peer) { p.settings.SuspicionMult = 9 }, "probe_timeout 500ms, suspicion_mult 9"},
		{"other timing", func(_ *evidence, p *peer) { p.settings.RestartGrace = 0 }, "n2 .*: profile lan, restart_grace 0s, but this agent has"},
		{"other clock", func(_ *evidence, p *peer) { p.clockOffset = -time.Hour }, "^warn clock: n2: .*1h0m0s; .*can replay old events"},
		{"unknown name", func(e *evidence, _ *peer) { e.local.named = "n9" }, "^fail peer: .*does not know of a member named n9"},

		{"container", unreached("10.0.0.1:7946", eth0, "10.9.9.9"), "^fail nat: .*-advertise=10.9.9.9:7946"},
		{"wrong interface", unreached("172.18.0.2:7946", link{name: "eth1", up: true}, "10.0.0.1"), "^fail address: .*-bind=10.0.0.1:7946"},
		{"wrong setting", unreached("10.9.9.9:7946", link{}, "10.0.0.1"), "^fail nat: .*-advertise=10.0.0.1:7946"},
		{"wrong port", unreached("10.0.0.1:1", eth0, "10.0.0.1"), "listens on port 7946"},
		{"bridge", unreached("172.17.0.1:7946", link{name: "docker0", up: true}, "10.0.0.1"), "^fail bridge: "},
		{"bridge to containers", func(e *evidence, _ *peer) { e.local.link.name = "docker0" }, ""},

		{"proxy protocol", func(e *evidence, p *peer) { e.local.hasKey = true; withSeed(diag.Encrypted, nil)(e, p) },
			"^warn seeds: .*did not receive the request as it was sent.*send-proxy"},
		{"no key here", withSeed(diag.Encrypted, nil), "^warn key: .*this agent does not have one"},
		{"seed without a port", func(e *evidence, p *peer) {
			withSeed(diag.Refused, nil)(e, p)
			e.local.bind = netip.MustParseAddrPort("0.0.0.0:7947")
			e.seeds[0].text, e.seeds[0].peers[0].addr = "10.0.0.9", netip.MustParseAddrPort("10.0.0.9:7947")
		}, `^warn seeds: 10.0.0.9 \(10.0.0.9:7947\): .* => a join address without a port uses this agent's port, 7947`},
		{"list with this agent's port", func(e *evidence, p *peer) {
			withSeed(diag.Refused, nil)(e, p)
			e.local.bind = netip.MustParseAddrPort("0.0.0.0:7947")
			e.seeds[0].text, e.seeds[0].peers[0].addr = "file:list", netip.MustParseAddrPort("10.0.0.9:7947")
		}, `^warn seeds: file:list .* => check that 7947 is that agent's gossip port`},
		{"long list", func(e *evidence, p *peer) { withSeed(diag.Refused, nil)(e, p); e.seeds[0].others = 5000 },
			`^warn seeds: .*; 1 of the list's 5000 addresses were tested => list only running hosts: .*random sample.*-retry-join`},
		{"list that a join tries whole", func(e *evidence, p *peer) { withSeed(diag.Refused, nil)(e, p); e.seeds[0].others = seedAddrsMax },
			`^warn seeds: .* answering instead => run serf doctor`},
		{"no IPv6 here", gone(diag.NoRoute, func(_ *evidence, p *peer) { p.addr = netip.MustParseAddrPort("[fd00::2]:7946") }),
			"^fail address: n2 .*is IPv6 but this agent's is IPv4, and this agent cannot send"},
		{"no IPv4 there", func(e *evidence, p *peer) {
			noUDP(e, p)
			p.addr, p.source, p.callback = netip.MustParseAddrPort("[fd00::2]:7946"), complete, streams(diag.NoRoute, 20)
		}, "^fail address: n2 .*the agent there cannot send to this IPv4 address"},
		{"both families", func(_ *evidence, p *peer) { p.addr = netip.MustParseAddrPort("[fd00::2]:7946") }, ""},
		{"no route back", func(_ *evidence, p *peer) { p.callback = streams(diag.NoRoute, 20) }, "^fail inbound: n2 .*there is no route => check the route"},
		{"stray packets are filtered", func(e *evidence, _ *peer) { e.local.filtered = 100 }, ""},

		{"one restart", failedBefore(1, agent.CauseStopped), ""},
		{"two rolling restarts", everywhere(failedBefore(2, agent.CauseStopped)), ""},
		{"crash loop", failedBefore(5, agent.CauseStopped),
			`^fail failures: n2 .*failed 5 times in the last hour, most recently 11s ago \(agent stopped\) => .*why the agent on .* keeps exiting`},
		{"crash loop whose last failure was reported", func(e *evidence, p *peer) { failedBefore(3, agent.CauseReported)(e, p); p.stoppedBefore = true },
			"^fail failures: n2 .*failed 3 times.* => .*why the agent on .* keeps exiting"},
		{"crash loop that has ended", func(e *evidence, p *peer) { failedBefore(5, agent.CauseStopped)(e, p); p.failedFor = crashLoopPause },
			"^warn failures: n2 .*failed 5 times"},
		{"this agent is in a crash loop", func(_ *evidence, p *peer) { p.failuresSeen = 5 }, "^fail failures: this agent has failed 5 times"},
		{"this agent was repaired", func(_ *evidence, p *peer) { p.failuresSeen = 5 }, "=> if the cause is already fixed"},
		{"member was repaired", failedBefore(3, agent.CauseNoResponse), "=> .*if the cause is already fixed"},
		{"member only in the snapshot", func(e *evidence, _ *peer) { e.private = []*peer{{name: "n9"}} },
			"^warn peer: n9: .*snapshot.* => .*gone for good: serf force-leave -prune n9$"},
		{"named member only in the snapshot", func(e *evidence, _ *peer) { e.private, e.local.named = []*peer{{name: "n8"}, {name: "n9"}}, "n9" },
			"^fail peer: 2 members .*snapshot.* => .*gone for good: serf force-leave -prune NAME$"},
		{"snapshot of a doubtful agent", func(e *evidence, _ *peer) { e.private, e.local.doubtful = []*peer{{name: "n9"}}, true }, ""},
		{"named member that is remembered", gone(diag.Refused, func(e *evidence, p *peer) { p.absentFor, e.local.named = time.Hour, "n2" }),
			"peer: n2 .*; n2 has not been listed as alive for 1h0m0s => "},
		{"member with another key", gone(diag.OtherKey), "=> .*serf keys -list -format.*HashiCorp Serf agent needs its keyring file"},
		{"one reboot", failedBefore(1, agent.CauseNoResponse), ""},
		{"flapping link", failedBefore(3, agent.CauseNoResponse), "^warn failures: n2 .*3 times.*no response.* => run serf doctor on n2"},
		{"healed partition", everywhere(failedBefore(1, agent.CauseNoResponse)), "^warn failures: 3 members .*within 1s of each other.*start with this host"},
		{"this agent flaps", func(e *evidence, p *peer) { e.local.Uptime, p.failuresSeen = time.Hour, 5 },
			"^warn failures: this agent has failed 5 times .*seen by n2"},

		{"seed of another cluster", withSeed(diag.Replied, view{}), "^warn seeds: .*the cluster may be split"},
		{"load balancer", withSeed(diag.Replied, view{"n1": {address(1), true}}), ""},
		{"seed with another label", withSeed(diag.OtherLabel, nil), "^warn seeds: .*rejects this agent's cluster label"},
		{"private seed that closes", withSeed(diag.Closed, nil), "or the cluster labels may differ =>"},
		{"public seed that closes", func(e *evidence, p *peer) {
			withSeed(diag.Closed, nil)(e, p)
			e.seeds[0].peers[0].addr = netip.MustParseAddrPort("203.0.113.9:7946")
		}, "no encryption key and therefore ignore public addresses => .*check that agent's log$"},
		{"silent seed", withSeed(diag.NoAnswer, nil), "host may be down .*or a firewall.*ping -c 3"},
	} {
		e := healthyEvidence()
		c.change(e, e.members[0])
		// The command for all dead members adds to their findings, and has its own test.
		got := lines(slices.DeleteFunc(conclude(e), func(c Check) bool { return c.ID == "cluster" }), Warn, Fail)
		if len(got) != min(len(c.want), 1) || (len(got) == 1 && !regexp.MustCompile(c.want).MatchString(got[0])) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestMembersThatFailTogetherAreOneFinding(t *testing.T) {
	type lost struct {
		n          int
		subnet, dc string
		ago        time.Duration
	}
	for name, c := range map[string]struct {
		alive int
		lost  []lost
		want  string
	}{
		"partition": {6, []lost{{14, "10.0.2", "west", time.Minute}}, "^fail peer: 14 members .*14 of the 23 other members; " +
			"they share the subnet 10.0.2.0/24, the tag dc=west; 14 of them failed within 14s, the last 1m0s ago => check the path to them[^\n]*$"},
		"rack":           {40, []lost{{3, "10.0.0", "west", time.Minute}}, "^warn peer: 3 members .*; they share the tag dc=west; 3 of[^\n]*$"},
		"nothing shared": {40, []lost{{3, "10.0.0", "east", time.Minute}}, "^warn peer: 3 members .*other members; 3 of[^\n]*$"},
		"two incidents": {40, []lost{{2, "10.0.2", "east", time.Minute}, {3, "10.0.3", "east", time.Hour}},
			"^warn peer: 2 members .*10.0.2.0/24.*\nwarn peer: 3 members .*10.0.3.0/24.*1h0m0s ago[^\n]*$"},
	} {
		e := healthyEvidence()
		e.local.tags = map[string]string{"dc": "east", "role": "web"}
		for i := range c.alive {
			e.untested = append(e.untested, &peer{name: fmt.Sprint("e", i), addr: address(10 + i), status: eventbus.StatusAlive, tags: e.local.tags})
		}
		for _, l := range c.lost {
			for i := range l.n {
				p := &peer{name: fmt.Sprint("w", i), addr: netip.MustParseAddrPort(fmt.Sprintf("%s.%d:7946", l.subnet, 11+17*i))}
				gone([]diag.Outcome{diag.NoAnswer, diag.HostDown}[i%2])(e, p)
				p.failedFor, p.tags = l.ago+time.Duration(i)*time.Second, map[string]string{"dc": l.dc, "role": "web"}
				if i < 2 {
					e.members = append(e.members, p)
				} else {
					p.stream = outcomes{}
					e.untested = append(e.untested, p)
				}
			}
		}
		got := strings.Join(lines(conclude(e), Warn, Fail), "\n")
		if !regexp.MustCompile(c.want).MatchString(got) || strings.Contains(got, "force-leave") || strings.Contains(got, "neigh") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestFailuresInAChainAreGivenWithTheirSpan(t *testing.T) {
	e := healthyEvidence()
	for i, p := range e.members {
		gone(diag.Refused)(e, p)
		p.failedFor = time.Duration(3-i)*18*time.Second - time.Duration(2-i)*time.Millisecond
	}
	if got := lines(conclude(e), Fail); len(got) != 1 || !strings.Contains(got[0], "; 3 of them failed within 36s, the last 18s ago =>") {
		t.Errorf("got %q", got)
	}
}

func TestFailedMembersCountAsAWhole(t *testing.T) {
	for members, want := range map[int]Result{4: Fail, 6: Fail, 8: Fail, 9: Warn} {
		e := healthyEvidence()
		for i := 5; i <= members; i++ {
			e.untested = append(e.untested, &peer{name: fmt.Sprint("n", i), addr: address(i), status: eventbus.StatusAlive})
		}
		gone(diag.Refused)(e, e.members[0])
		gone(diag.HostDown)(e, e.members[1])
		checks := slices.DeleteFunc(conclude(e), func(c Check) bool { return c.ID != "peer" })
		if len(lines(checks, want)) != 2 || len(lines(checks, Warn, Fail)) != 2 {
			t.Errorf("2 of %d members: got %q, want %s for both", members, lines(checks, Warn, Fail), want)
		}
	}
}

func TestEachAffectedMemberHasAnEntry(t *testing.T) {
	for id, fault := range map[string]change{
		"peer":     gone(diag.NoAnswer),
		"udp":      noUDP,
		"failures": failedBefore(3, agent.CauseNoResponse),
		"loss":     func(_ *evidence, p *peer) { p.small.acked = 90 },
		"clock":    func(_ *evidence, p *peer) { p.clockOffset = time.Hour },
		"key": func(e *evidence, p *peer) {
			if e.keyrings == nil {
				e.keyrings = map[string]eventbus.KeyResponse{"n1": {Keys: []string{"A", "B"}}}
			}
			e.keyrings[p.name] = eventbus.KeyResponse{Keys: []string{"A"}}
		},
	} {
		e := healthyEvidence()
		fault(e, e.members[0])
		fault(e, e.members[2])
		var got []string
		for _, c := range conclude(e) {
			if c.Result == Warn || c.Result == Fail {
				got = append(got, c.ID, c.Member, c.Address)
			}
		}
		if want := []string{id, "n2", "10.0.0.2:7946", id, "n4", "10.0.0.4:7946"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOnlyAnotherKeyHasItsCode(t *testing.T) {
	for name, c := range map[string]struct {
		change change
		code   string
	}{
		"member":         {gone(diag.OtherKey), "other-key"},
		"join address":   {withSeed(diag.OtherKey, nil), "other-key"},
		"missed install": {gone(diag.LacksKey), ""},
	} {
		e := healthyEvidence()
		c.change(e, e.members[0])
		found := slices.DeleteFunc(conclude(e), func(c Check) bool {
			return c.ID != "key" || c.Result == OK
		})
		if len(found) != 1 || found[0].Code != c.code {
			t.Errorf("%s: got %+v, want one finding with the code %q", name, found, c.code)
		}
	}
}

func TestCongestionIsNoOtherCause(t *testing.T) {
	noLongPackets := func(_ *evidence, p *peer) { p.long = map[int]tally{1400: none, 1232: once} }
	silent := streams(diag.Silent, 20)
	for _, c := range []struct {
		name   string
		change change
		want   string // all warnings and failures
	}{
		{"streams time out", distant(2*time.Second, func(_ *evidence, p *peer) { p.stream = silent }), "fail delay"},
		{"long streams time out", distant(1200*time.Millisecond, func(_ *evidence, p *peer) { p.longStream = silent }), "fail delay"},
		{"callbacks time out", distant(700*time.Millisecond, func(_ *evidence, p *peer) { p.callback = silent }), "warn delay"},
		{"streams have enough time", distant(700*time.Millisecond, func(_ *evidence, p *peer) { p.stream = silent }), "fail tcp, warn delay"},
		{"streams are rejected", distant(2*time.Second, func(_ *evidence, p *peer) { p.stream = streams(diag.Rejected, 20) }), "fail tcp, fail delay"},
		{"full queue", distant(time.Second, noLongPackets), "warn mtu, warn delay"},
		{"rate limit", func(e *evidence, p *peer) { noLongPackets(e, p); p.small.acked = 100 }, "warn mtu, warn loss"},
		{"one lost ping", func(e *evidence, p *peer) { noLongPackets(e, p); p.small.acked-- }, "fail mtu"},
	} {
		e := healthyEvidence()
		c.change(e, e.members[0])
		got := lines(conclude(e), Warn, Fail)
		for i := range got {
			got[i], _, _ = strings.Cut(got[i], ":")
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestOnlyWhatWasTestedIsOK(t *testing.T) {
	for _, c := range []struct {
		name     string
		change   change
		ok, skip string // IDs
	}{
		{"healthy", func(*evidence, *peer) {}, "address peer inbound inbound loss delay timing", ""},
		{"many members", func(e *evidence, _ *peer) { e.untested = []*peer{{name: "n5", status: eventbus.StatusAlive}} }, "address peer inbound inbound loss delay timing", "peer"},
		{"HashiCorp Serf", everywhere(func(_ *evidence, p *peer) { p.settings, p.callback, p.newFlowBack = nil, outcomes{}, tally{} }),
			"address peer loss delay", "inbound inbound timing"},
		{"no new ports", everywhere(func(_ *evidence, p *peer) { p.newFlow, p.newFlowBack = tally{}, tally{} }),
			"address peer inbound loss delay timing", "udp inbound"},
		{"few new flows", everywhere(func(_ *evidence, p *peer) { p.newFlow, p.newFlowBack = tally{sent: 2}, tally{sent: 2} }),
			"address inbound loss delay timing", "peer inbound"},
		{"cut off", everywhere(gone(diag.NoAnswer)), "", "address"},
		{"container", unreached("10.0.0.1:7946", eth0, "10.9.9.9"), "timing", "peer"},
	} {
		e := healthyEvidence()
		c.change(e, e.members[0])
		ids := make(map[Result][]string)
		for _, check := range conclude(e) {
			ids[check.Result] = append(ids[check.Result], check.ID)
		}
		if ok, skip := strings.Join(ids[OK], " "), strings.Join(ids[Skip], " "); ok != c.ok || skip != c.skip {
			t.Errorf("%s: got ok %q and skip %q, want %q and %q", c.name, ok, skip, c.ok, c.skip)
		}
	}
}

func TestSkippedInboundTestNamesItsCause(t *testing.T) {
	const (
		version = "the test needs a connection from a member that is not running HashiCorp Serf"
		all     = "3 members (n2, n3, n4): "
		late    = all + "no result in time, possibly because of load, packet loss or latency"
		needTCP = all + "the test needs a TCP connection to this agent first"
	)
	calledBack := func(o outcomes) change {
		return everywhere(func(_ *evidence, p *peer) { p.callback, p.newFlowBack = o, tally{} })
	}
	for _, c := range []struct {
		name     string
		change   change
		tcp, udp string
	}{
		{"HashiCorp Serf", everywhere(func(_ *evidence, p *peer) { p.settings, p.callback, p.newFlowBack = nil, outcomes{}, tally{} }), version, version},
		{"no report in time", everywhere(func(_ *evidence, p *peer) {
			p.stream, p.settings, p.callback, p.newFlowBack = streams(diag.Silent, 2), nil, outcomes{}, tally{}
		}), all + "the test needs a reply over TCP first", needTCP},
		{"no callback in time", calledBack(outcomes{}), late, needTCP},
		{"few callbacks", calledBack(streams(diag.Silent, 2)), late, needTCP},
		{"blocked callbacks", calledBack(streams(diag.NoAnswer, 20)), "", needTCP},
		{"failed callbacks", calledBack(streams(diag.Local, 20)), all + "an error on that host prevented the connection", needTCP},
		{"one refusal", calledBack(streams(diag.Refused, 1)), all + "the connection failed, but there were too few attempts to tell why", needTCP},
		{"no packet in time", calledBack(streams(diag.Replied, 1)), "", late},
		{"no acks", everywhere(noUDP), "", all + "the test needs an ack over UDP first"},
		{"brief tests", everywhere(func(_ *evidence, p *peer) { p.wasBrief, p.callback, p.newFlowBack = true, outcomes{}, tally{} }),
			all + onlyBrief, all + onlyBrief},
		{"packet not sent", everywhere(func(_ *evidence, p *peer) { p.newFlowBack, p.sendsNoNewFlow = tally{}, true }),
			"", all + "the agent there did not send the packet"},
		{"not listed", everywhere(func(_ *evidence, p *peer) { p.view, p.callback, p.newFlowBack = view{}, outcomes{}, tally{} }),
			all + "this agent is not listed there at its current address", needTCP},
		{"mixed", func(e *evidence, n2 *peer) {
			calledBack(outcomes{})(e, n2)
			n2.settings = nil
		}, "n2: " + version + "; 2 members (n3, n4): " + strings.TrimPrefix(late, all),
			"n2: " + version + "; 2 members (n3, n4): " + strings.TrimPrefix(needTCP, all)},
	} {
		e := healthyEvidence()
		c.change(e, e.members[0])
		got := make(map[string]string)
		for _, check := range conclude(e) {
			if text, ok := strings.CutPrefix(check.Text, "did not test whether members can reach this agent over "); ok {
				protocol, cause, _ := strings.Cut(text, " from a new port: ")
				got[protocol] = cause
			}
		}
		if got["TCP"] != c.tcp || got["UDP"] != c.udp {
			t.Errorf("%s: got %q, want %q and %q", c.name, got, c.tcp, c.udp)
		}
	}
}

func TestUncertainLookupGetsBothRemedies(t *testing.T) {
	for cause, want := range map[error]bool{nil: false, nss.ErrUncertain: true} {
		err := &net.DNSError{Err: "no such host", Name: "seeds", IsNotFound: true, UnwrapErr: cause}
		remedy := lookUpProblem(seed{text: "dns+seeds", err: err}).Remedy
		if !strings.HasPrefix(remedy, "fix the address, or its entry in DNS or /etc/hosts") || strings.Contains(remedy, "name server") != want {
			t.Errorf("%v: got %q, want it to name the name server: %v", cause, remedy, want)
		}
	}
}

// Each test is repeated until it succeeds, as in a survey.
func TestRandomLossIsNoOtherCause(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 5000 {
		success := 0.02 + rng.Float64()*0.6 // of a round trip
		until := func(limit int) (n tally) {
			for n.sent < limit && n.acked == 0 {
				n.sent++
				if rng.Float64() < success {
					n.acked++
				}
			}
			return n
		}
		e := healthyEvidence()
		p := e.members[0]
		p.small, p.long = tally{sent: samplesMax}, map[int]tally{1400: until(samplesMax)}
		p.newFlow, p.newFlowBack = until(24), until(24)
		for range samplesMax {
			p.small.acked += until(1).acked
		}
		if p.small.acked == 0 {
			continue
		}
		if until(40).acked == 0 {
			p.stream = streams(diag.NoAnswer, 20)
		}
		if got := lines(conclude(e), Warn, Fail); len(got) != 1 || !strings.HasPrefix(got[0], "warn loss") {
			t.Fatalf("%v pings, %v long ones: got %q", p.small, p.long, got)
		}
	}
}

func TestNamesInRemediesAreQuoted(t *testing.T) {
	e := healthyEvidence()
	e.members[0].name = "a; reboot"
	gone(diag.Refused)(e, e.members[0])
	if got := lines(conclude(e), Warn); len(got) != 1 || !strings.HasSuffix(got[0], "serf force-leave -prune 'a; reboot'") {
		t.Errorf("got %q", got)
	}
	e = healthyEvidence()
	e.members[1].name, e.members[1].small.acked = "a; reboot", 100
	asked(0, 50)(e, e.members[0])
	for _, c := range conclude(e) {
		if strings.Contains(c.Remedy, "reboot") {
			t.Errorf("%s: the remedy %q contains the name", c.ID, c.Remedy)
		}
	}
}

func TestSharedAddressLeadsToHairpinNAT(t *testing.T) {
	for name, problem := range map[string]change{
		"no answer":    gone(diag.NoAnswer),
		"rejected":     gone(diag.Rejected),
		"no UDP":       noUDP,
		"no call back": func(_ *evidence, p *peer) { p.callback = streams(diag.NoAnswer, streamsMin) },
	} {
		e := healthyEvidence()
		e.members[0].addr = netip.AddrPortFrom(address(1).Addr(), 7947)
		problem(e, e.members[0])
		got := strings.Join(lines(conclude(e), Warn, Fail), "\n")
		if !strings.Contains(got, "NAT without hairpinning, since both advertise 10.0.0.1") || strings.Contains(got, "between 10.0.0.1") {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestSharedAddressGetsTheAddressToAdvertise(t *testing.T) {
	e := healthyEvidence()
	gone(diag.Closed)(e, e.members[0])
	e.members[0].addr, e.local.BetterAdvertise = address(1), "192.168.56.11:7946"
	const want = "set -advertise=192.168.56.11:7946 and restart the agent"
	if got := strings.Join(lines(conclude(e), Warn, Fail), "\n"); !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
