//go:build real

package doctor

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/sim/real/process"
)

// firewall returns a scenario in which the third of three hosts has rules. want is what doctor
// reports on the host with the given index.
func firewall(rules []string, on int, want ...string) func(w *world) {
	return func(w *world) {
		m := w.start(3)
		m[2].Host.Filter(rules...)
		w.open(w.diagnose(m[on], want...))
		w.cured(m[on])
	}
}

func TestFirewalls(t *testing.T) {
	rules := func(r ...string) []string { return r }
	play(t, map[string]func(w *world){
		"udp-in-here":  firewall(rules("in udp dport 7946 drop"), 2, "^fail udp: 2 members .* => .*start with this host"),
		"udp-in-there": firewall(rules("in udp dport 7946 drop"), 0, "^fail udp: n3 .*only over TCP"),
		"tcp-here": firewall(rules("in tcp dport 7946 drop", "in tcp sport 7946 drop"), 2,
			"^fail tcp: 2 members .*get no answer.* => .*start with this host"),
		"tcp-reset":    firewall(rules("in tcp dport 7946 reject with tcp reset"), 0, "^fail tcp: n3 .*connections are refused"),
		"replies-only": firewall(rules("in ct state established accept", "in "+gossipPorts+" drop"), 2, "^fail inbound: 2 members .*start with this host"),
		"reject-all":   firewall(rules("in "+gossipPorts+" reject with icmpx admin-prohibited"), 0, "^fail peer: n3 .*a firewall rejects"),
		"one-way":      firewall(rules("in ip saddr 10.91.0.1 drop"), 0, "^fail peer: n3 .*other members can reach it, but this agent cannot"),
		"between-others": firewall(rules("in ip saddr 10.91.0.2 drop"), 0,
			"^warn paths: .*but not to each other: n. and n. "),
		"udp-replies-only-here":  func(w *world) { udpRepliesOnly(w, process.Ours, "drop", 2, "^warn inbound: 2 members ") },
		"udp-replies-only-there": func(w *world) { udpRepliesOnly(w, process.Theirs, "reject", 0, "^warn udp: n3 ") },
		"udp-out": func(w *world) {
			m := w.start(3)
			m[0].Host.Filter("out udp dport 7946 drop")
			w.open(w.diagnose(m[0], "^fail udp: .*blocks outgoing UDP.* => .*allow outgoing packets to 7946/UDP in this host's firewall") + " " + m[0].Host.Addr)
			w.cured(m[0])
		},
		"one-of-many": func(w *world) {
			m := w.start(12)
			m[11].Host.Filter("in tcp dport 7946 drop")
			w.open(w.diagnose(m[0], "^fail tcp: n12 "))
			w.cured(m[0])
		},
	})
}

// udpRepliesOnly gives the third host, which runs the binary at path, a firewall that admits all
// TCP connections, but UDP only UDP replies. want is what doctor reports on the host with the given
// index.
func udpRepliesOnly(w *world, path, verdict string, on int, want string) {
	m := append(w.start(2), w.Add(path))
	m[2].Host.Filter("in udp dport 7946 ct state new " + verdict)
	w.Join(m[2])
	w.AwaitAgreement()
	// Pings are lost until the third member has sent a packet on their path.
	w.open(w.diagnose(m[on], want+".*may allow only UDP replies", "maybe ^warn loss: "))
	w.cured(m[on])
}

func TestRoutes(t *testing.T) {
	play(t, map[string]func(w *world){
		"router-stops": func(w *world) {
			east, west, router := w.twoSites(3, 4)
			router.Sysctl("net.ipv4.ip_forward", "0")
			for _, a := range west[:2] {
				w.awaitFailure(east[0], a)
			}
			w.diagnose(east[0], "^fail peer: 4 members .*share the subnet 10.92.0.0/24, the tag dc=west; . of them failed within.* => check the path")
		},
		"reverse-path": func(w *world) {
			east, west, _ := w.twoSites(2, 2)
			h := east[0].Host
			h.Sysctl("net.ipv4.conf.all.rp_filter", "1")
			w.other.Plug(h, "eth1", "10.92.0.99/24")
			remedy := w.diagnose(east[0], "^fail route: .*rp_filter", "maybe ^fail (udp|inbound|peer|tcp): [^=]*("+west[0].Node+"|"+west[1].Node+")")
			w.part(w.paste(east[0], strings.Replace(w.part(remedy, "ip route get ADDRESS"), "ADDRESS", west[0].Host.Addr, 1)), "dev eth1")
			w.follow("fix the routes")
			h.IP("route del 10.92.0.0/24 dev eth1")
			w.cured(east[0])
		},
		"only-ipv4": func(w *world) {
			m := w.start(1, "-bind=[::]:7946", "-advertise=10.91.0.1")
			six := w.Add(process.Ours, "-bind=[::]:7946", "-advertise=[fd00::2]:7946")
			m[0].Host.IP("addr add fd00::1/64 dev eth0")
			six.Host.IP("addr add fd00::2/64 dev eth0")
			w.Join(six)
			four := w.start(1)[0]
			w.diagnose(six, "^fail address: n3 .*the agent there cannot send to this IPv6 address", "maybe ^warn paths: ")
			w.diagnose(four, "^fail address: n2 .*this agent cannot send to that IPv6 address")
		},
		"long-replies-lost": func(w *world) {
			m := w.start(5)
			a := w.Add(process.Ours)
			for i, member := range m {
				member.MustRun(w, "tags", "-set", "note="+noise(i))
			}
			a.Host.Filter("in iif != lo meta length > 1300 drop")
			w.Join(a)
			a.AwaitLog(w, "Join failed")
			w.diagnose(a, "^fail cluster: this agent has not joined.*last error: .*large packets may be getting dropped")
		},
	})
}

// noise returns a tag value that cannot be compressed.
func noise(seed int) string {
	b := make([]byte, 300)
	_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(b)
	return base64.RawURLEncoding.EncodeToString(b)
}

// twoSites starts members in two subnets with a router in between. The second one is w.other.
func (w *world) twoSites(inEast, inWest int, args ...string) (east, west []agent, router *process.Host) {
	east, w.other = w.start(inEast, append(args, "-tag=dc=east")...), process.NewNetwork(w)
	router = w.network.NewHost()
	w.other.Plug(router, "eth1", "10.92.0.254/24")
	router.Sysctl("net.ipv4.ip_forward", "1")
	for _, a := range east {
		a.Host.IP("route add default via " + router.Addr)
	}
	for i := 1; i <= inWest; i++ {
		h := process.NewHost(w)
		h.Addr = fmt.Sprint("10.92.0.", i)
		w.other.Plug(h, "eth0", h.Addr+"/24")
		h.IP("route add default via 10.92.0.254")
		west = append(west, h.NewAgent(process.Ours, fmt.Sprint("w", i), append(args, "-tag=dc=west")...))
	}
	w.Agents = append(w.Agents, west...)
	w.Join(west...)
	w.AwaitAgreement()
	return east, west, router
}

func TestPoorPaths(t *testing.T) {
	play(t, map[string]func(w *world){
		"loss": func(w *world) {
			m := w.start(5)
			m[0].Host.Filter(lose(20))
			w.diagnose(m[0], "^warn loss: round-trip packet loss.* => all paths lose packets, so start with this host")
			w.diagnose(m[1], `^warn loss: [^,]*: n1 \d+ % => run serf doctor on n1`)
			m[0].Host.Heal()
			w.cured(m[0])
		},
		"tunnel-ipv4": func(w *world) { tunnel(w, "10.91.0.%d:7946") },
		"tunnel-ipv6": func(w *world) { tunnel(w, "[fd00::%d]:7946") },
		"long-packets-in": func(w *world) {
			m := w.start(3)
			m[0].Host.Filter("in meta l4proto udp meta length > 1410 drop")
			w.diagnose(m[1], "^fail mtu: n1 ")
			w.restart(m, w.flag(w.diagnose(m[0], "^fail mtu: 2 members .*its large packets do not reach this agent"), "-packet-size-limit"))
			w.cured(m[0])
		},
		"tiny-packets": func(w *world) {
			m := w.start(2)
			m[1].Host.Filter("in meta l4proto udp meta length > 900 drop")
			remedy := w.diagnose(m[0], "^fail mtu: n2 ")
			const udpHeaderBytes = 8
			size, _ := strconv.Atoi(w.part(remedy, `allow UDP packets of (\d+) bytes`))
			m[1].Host.Nft(fmt.Sprintf("insert rule inet faults in udp length <= %d accept", size+udpHeaderBytes))
			w.cured(m[0])
		},
		"far-away":    func(w *world) { farAway(w, 700*time.Millisecond, `^warn delay: far .*round trips take [7-9]\d\dms`) },
		"probes-fail": func(w *world) { farAway(w, 1600*time.Millisecond, `^fail delay: far .*round trips take [\d.]+s`) },
	})
}

// farAway delays the packets of a member after it has joined.
func farAway(w *world, roundTrip time.Duration, want string) {
	m := w.start(2)
	var delay atomic.Int64
	far := w.farHost(&delay).NewAgent(process.Ours, "far")
	w.Agents = append(w.Agents, far)
	w.Join(far)
	w.AwaitAgreement()
	delay.Store(int64(roundTrip / 2))
	w.restart(w.Agents, w.flag(w.diagnose(m[0], want), "-profile"))
	w.AwaitAgreement()
	w.cured(m[0])
}

// tunnel connects hosts by links with a small MTU that drop fragments.
func tunnel(w *world, bind string) {
	for i := 1; i <= 2; i++ {
		a := w.Add(process.Ours, "-bind="+fmt.Sprintf(bind, i))
		a.Bind = fmt.Sprintf(bind, i)
		a.Host.IP(fmt.Sprintf("addr add fd00::%d/64 dev eth0", i), "link set eth0 mtu 1280")
		a.Host.Nft("add table inet tunnel", "add chain inet tunnel in { type filter hook prerouting priority -450; }",
			"add rule inet tunnel in ip frag-off & 0x3fff != 0 drop", "add rule inet tunnel in exthdr frag exists drop")
		w.Join(a)
	}
	w.AwaitAgreement()
	a := w.Agents[0]
	quick := w.diagnoseQuickly(a, "interface-mtu: .* => .*set -packet-size-limit=12[35]2")
	remedy := w.diagnose(a, "^fail mtu: n2 ")
	if !strings.HasPrefix(bind, "[") { // each family follows one of the two
		remedy = quick
	}
	w.restart(w.Agents, w.flag(remedy, "-packet-size-limit"))
	w.cured(a)
	w.cured(a, "-quick")
}

// farHost returns a host whose packets to and from the existing agents are delayed by a
// number of nanoseconds.
func (w *world) farHost(delay *atomic.Int64) *process.Host {
	far, router := process.NewHost(w), w.network.Switch
	far.Addr = "10.92.0.2"
	there, here := w.openTunnel(far), w.openTunnel(router)
	far.IP("addr add 10.92.0.2/24 dev tun0", "link set tun0 up", "route add default dev tun0")
	router.IP("addr add 10.92.0.1/24 dev tun0", "link set tun0 up")
	router.Sysctl("net.ipv4.ip_forward", "1")
	for _, a := range w.Agents {
		a.Host.IP("route add 10.92.0.0/24 via " + router.Addr)
	}
	relay := func(from, to *os.File) {
		for {
			packet := make([]byte, 2048)
			n, err := from.Read(packet)
			if err != nil {
				return
			}
			time.AfterFunc(time.Duration(delay.Load()), func() { _, _ = to.Write(packet[:n]) })
		}
	}
	go relay(here, there)
	go relay(there, here)
	return far
}

// openTunnel creates the interface tun0, whose packets are read from and written to the file.
func (w *world) openTunnel(h *process.Host) (f *os.File) {
	w.must(h.Do(func() error {
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		request, _ := unix.NewIfreq("tun0") // the name is short enough
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
		f = os.NewFile(uintptr(fd), "tun0")
		return err
	}))
	w.Cleanup(func() { _ = f.Close() })
	return f
}

func TestAdvertisedAddresses(t *testing.T) {
	play(t, map[string]func(w *world){
		"container": func(w *world) {
			m := w.start(2)
			hidden := w.behindNAT("masquerade")
			hidden.MustStart(w, "-join="+m[0].Bind)
			const want = "^fail nat: .*a NAT device rewrites its address"
			r := w.settle(hidden, nil, want)
			remedy := w.match(r, want)
			if all := describe(r.Checks...); strings.Contains(all, "ok address") || strings.Contains(all, "ok inbound") {
				w.Errorf("false comfort in\n%s", all)
			}
			w.forward(hidden, remedy)
			hidden.MustRun(w, "leave")
			hidden.Kill()
			m[0].MustRun(w, "force-leave", "-prune", "hidden")
			hidden.MustStart(w, "-retry-join="+m[0].Bind, w.flag(remedy, "-advertise"))
			w.cured(hidden)
		},
		"not-forwarded": func(w *world) {
			m := w.start(2)
			hidden := w.behindNAT("masquerade random")
			hidden.MustStart(w, "-join="+m[0].Bind, "-advertise="+w.router.Addr)
			w.forward(hidden, w.diagnose(hidden, "^fail nat: .*the port is either not forwarded or blocked"))
			w.cured(hidden)
		},
		"overlay":        func(w *world) { wrongInterface(w, "eth1", "172.18.0.%d/16", "^fail address: .* on eth1") },
		"overlay-down":   overlayDown,
		"docker0":        func(w *world) { wrongInterface(w, "docker0", "172.17.0.1/16", "^fail bridge: ") },
		"separate-local": func(w *world) { wrongInterface(w, "eth1", "172.19.%d.2/29", "^fail address: .* on eth1") },
		"taken-for-all":  func(w *world) { takenAddress(w, 2, "^fail peer: 2 members .*no contact") },
		"taken-for-one":  func(w *world) { takenAddress(w, 1, "^fail peer: n1 .*other members can reach it") },
		"wrong-port": func(w *world) {
			w.start(2)
			a := w.Add(process.Ours)
			setFlags(a, "-advertise="+a.Host.Addr+":7999")
			w.Join(a)
			w.restart([]agent{a}, w.flag(w.diagnose(a, "^fail nat: .*it listens on port 7946"), "-advertise"))
			w.cured(a)
		},
		"address-lost": func(w *world) {
			w.start(1)
			a := w.Add(process.Ours, "-rpc-addr=127.0.0.1:7373")
			a.RPC = "127.0.0.1:7373"
			w.Join(a)
			w.AwaitAgreement()
			old := a.Host.Addr
			lose := func() (remedy string) {
				a.Host.Readdress("10.91.9.9")
				return w.diagnoseQuickly(a, "^fail address: this host no longer has the address", "maybe peer: ")
			}
			lose()
			a.Host.Readdress(old)
			w.cured(a, "-quick")
			w.restart([]agent{a}, w.flag(lose(), "-bind"))
			w.cured(a)
		},
		"typo": func(w *world) {
			w.start(2)
			a := w.Add(process.Ours, "-advertise=10.91.9.9")
			w.Join(a)
			w.restart([]agent{a}, w.flag(w.diagnose(a, "^fail nat: .*not an address of this host"), "-advertise"))
			w.cured(a)
		},
	})
}

// takenAddress gives the address of the third member to another host. The first misled members send
// their packets there.
func takenAddress(w *world, misled int, want string) {
	m, other := w.start(3), w.network.NewHost()
	addr := m[2].Host.Addr
	other.IP("addr add " + addr + "/16 dev eth0")
	for i, a := range m[:2] {
		winner := m[2].Host
		if i < misled {
			winner = other
		}
		// The entry is permanent. Otherwise it follows the host that has last used ARP.
		a.Host.IP("neigh replace " + addr + " lladdr " + w.hardwareAddr(winner) + " dev eth0")
	}
	remedy := w.diagnose(m[2], want+".*another host is using this agent's address", "maybe ^warn views: n2 ")
	witness := m[slices.IndexFunc(m, func(a agent) bool { return a.Node == w.part(remedy, `on (\w+), or on the router`) })]
	showsThisHost := func() bool {
		return strings.Contains(w.paste(witness, w.part(remedy, `between: (ip neigh show [^;]+)`)), w.part(remedy, `other than ([0-9a-f:]{17})`))
	}
	if showsThisHost() {
		w.Error("the remedy does not reveal the other host")
	}
	other.IP("addr del " + addr + "/16 dev eth0")
	for _, a := range m[:misled] {
		a.Host.IP("neigh del " + addr + " dev eth0")
	}
	w.cured(m[2])
	if !showsThisHost() {
		w.Error("the remedy reports another host after the repair")
	}
}

func (w *world) hardwareAddr(h *process.Host) string {
	var eth0 *net.Interface
	w.must(h.Do(func() (err error) { eth0, err = net.InterfaceByName("eth0"); return err }))
	return eth0.HardwareAddr.String()
}

// startOnWrongInterface starts agents without -bind on hosts whose default route uses an interface
// that the other hosts do not reach. %d in addr is the number of the host. It returns the last one.
func (w *world) startOnWrongInterface(device, addr string) agent {
	for i := 1; i <= 2; i++ {
		a := w.Add(process.Ours, "-bind=0.0.0.0")
		prefix := strings.Replace(addr, "%d", fmt.Sprint(i), 1)
		a.Host.IP("link add "+device+" up type veth peer name other", "link set other up", "addr add "+prefix+" dev "+device,
			"route add default dev "+device)
		w.Join(a)
	}
	w.Agents[1].AwaitLog(w, "EventMemberJoin: n1")
	return w.Agents[1]
}

// overlayDown has the symptom of wrongInterface, but the members should use that network.
func overlayDown(w *world) {
	a := w.startOnWrongInterface("eth1", "172.18.0.%d/16")
	w.part(w.diagnose(a, "^fail address: .* on eth1"), "fix that network")
	overlay := process.NewNetwork(w)
	for i, member := range w.Agents {
		member.Host.IP("link del eth1")
		overlay.Plug(member.Host, "eth1", fmt.Sprintf("172.18.0.%d/16", i+1))
		member.Host.IP("route add default dev eth1")
	}
	w.cured(a)
}

func wrongInterface(w *world, device, addr, want string) {
	a := w.startOnWrongInterface(device, addr)
	remedy := w.diagnose(a, want)
	w.Stop()
	setFlags(w.Agents[0], "-bind="+w.Agents[0].Bind)
	w.restart(w.Agents[:1])
	w.restart(w.Agents[1:], w.flag(remedy, "-bind"))
	w.cured(a)
}

// behindNAT prepares an agent behind a router that translates its packets with the given statement.
func (w *world) behindNAT(statement string) agent {
	router := w.network.NewHost()
	router.Nft("add table ip nat", "add chain ip nat before { type nat hook prerouting priority -100; }",
		"add chain ip nat after { type nat hook postrouting priority 100; }", "add rule ip nat after oifname eth0 "+statement)
	w.router = router
	return router.NewInner().NewAgent(process.Ours, "hidden")
}

// forward makes the router of a forward the ports that a remedy names.
func (w *world) forward(a agent, remedy string) {
	for _, protocol := range []string{"UDP", "TCP"} {
		w.router.Nft(fmt.Sprintf("add rule ip nat before iifname eth0 %s dport %s dnat to %s",
			strings.ToLower(protocol), w.part(remedy, `(\d+)/`+protocol), a.Host.Addr))
	}
	if strings.Contains(remedy, "conntrack") { // its status is 1 if there are no such entries
		w.paste(&process.Agent{Wrapper: w.router.Wrapper()}, w.part(remedy, "conntrack [^;]+")+" || [ $? = 1 ]")
	}
}
