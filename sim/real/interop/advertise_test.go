//go:build real

package interop

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
)

const (
	anyAddress       = "-bind=0.0.0.0:7946"
	advertiseWarning = "[WARN] agent: advertised address"
	// advertiseTestTime is longer than an agent takes to log that warning.
	advertiseTestTime = 8 * time.Second
)

// addLocalNetwork gives h an interface that leads to no other host.
func addLocalNetwork(h *process.Host, prefix string) {
	h.IP("link add local0 type veth peer name local1", "addr add "+prefix+" dev local0", "link set local0 up", "link set local1 up")
}

// checkNoAdvertiseWarning lets the agents run, and checks that they are healthy and log no warning.
func checkNoAdvertiseWarning(t *testing.T, agents ...*process.Agent) {
	t.Helper()
	process.Poll(advertiseTestTime, advertiseTestTime/8, func() bool {
		for _, a := range agents {
			if strings.Contains(a.Log(), advertiseWarning) {
				t.Fatalf("%s warns:\n%s", a.Node, a.Log())
			}
		}
		return false
	})
	for _, a := range agents {
		eventually(t, "all members respond to "+a.Node, func() error {
			if r := a.Run(t, "query", "-timeout=1s", "hello"); strings.Count(r.Stdout, "Ack from") != len(agents) {
				return fmt.Errorf("got %s", r.Stdout)
			}
			return nil
		})
	}
}

func TestRemedyForAdvertisedAddressWorks(t *testing.T) {
	t.Parallel()
	overlay := func(h *process.Host, i int) {
		addLocalNetwork(h, fmt.Sprintf("172.18.0.%d/16", i+2))
		h.IP("route add default via 172.18.0.1")
	}
	for _, c := range []struct {
		name    string
		prepare func(h *process.Host, i int)
		wrong   [2]string // argument of each agent that has the fault
		seed    string
	}{
		{"overlay", overlay, [2]string{anyAddress, anyAddress}, process.Ours},
		{"only the seed", overlay, [2]string{anyAddress, ""}, process.Ours},
		{"their seed", overlay, [2]string{"", anyAddress}, process.Theirs},
		{"same address", func(h *process.Host, _ int) { addLocalNetwork(h, "10.200.0.1/9") }, [2]string{anyAddress, anyAddress}, process.Ours},
		{"bound elsewhere", overlay, [2]string{"", "-bind=172.18.0.3:7946"}, process.Ours},
		{"mistyped", overlay, [2]string{"", "-advertise=10.91.0.77:7946"}, process.Ours},
		{"loopback", overlay, [2]string{"", "-advertise=127.0.0.1:7946"}, process.Ours},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			n := process.NewNetwork(t)
			hosts := []*process.Host{n.NewHost(), n.NewHost()}
			start := func(i int, args ...string) *process.Agent {
				a := hosts[i].NewAgent([]string{c.seed, process.Ours}[i], fmt.Sprint("n", i), strings.Fields(strings.Join(args, " "))...)
				a.MustStart(t, []string{"-log-level=info", "-join=" + hosts[0].Addr}[i])
				return a
			}
			var agents []*process.Agent
			for i, h := range hosts {
				c.prepare(h, i)
				agents = append(agents, start(i, c.wrong[i]))
			}
			remedies := make([]string, len(agents))
			for i, a := range agents {
				if c.wrong[i] != "" {
					line := a.AwaitLog(t, "is not reachable from").Text
					t.Log(line)
					remedies[i] = regexp.MustCompile(`restart this agent with (-\S+\d)`).FindStringSubmatch(line)[1]
				} else if strings.Contains(a.Log(), advertiseWarning) {
					t.Errorf("the address of %s is right, but it warns", a.Node)
				}
			}
			if c.name == "same address" {
				agents[0].AwaitLog(t, "10.200.0.1:7946 is also announced by n1")
				agents[1].AwaitLog(t, "10.200.0.1:7946 is also announced by n0")
			}
			agents[0].Kill()
			agents[1].Kill()
			for i := range agents {
				if flag, _, _ := strings.Cut(remedies[i], "="); strings.HasPrefix(c.wrong[i], flag) {
					c.wrong[i] = "" // the remedy replaces it
				}
				agents[i] = start(i, c.wrong[i], remedies[i])
			}
			checkNoAdvertiseWarning(t, agents...)
		})
	}
}

func TestAgentBehindNATWarnsUntilItAdvertises(t *testing.T) {
	t.Parallel()
	n := process.NewNetwork(t)
	seed, router := n.NewHost().NewAgent(process.Ours, "seed"), n.NewHost()
	inner := router.NewInner()
	router.Nft("add table ip nat", "add chain ip nat out { type nat hook postrouting priority 100; }",
		"add rule ip nat out oif eth0 masquerade")
	seed.MustStart(t)
	a := inner.NewAgent(process.Ours, "inner", anyAddress, "-join="+seed.Bind)
	a.MustStart(t)
	t.Log(a.AwaitLog(t, "because of NAT; forward 7946/UDP and 7946/TCP to this host, and set -advertise to the external address").Text)
	a.Kill()
	seed.Kill()
	router.Nft("add chain ip nat in { type nat hook prerouting priority -100; }",
		"add rule ip nat in iif eth0 meta l4proto { tcp, udp } th dport 7946 dnat to "+inner.Addr)
	seed.MustStart(t)
	a.MustStart(t, "-advertise="+router.Addr+":7946")
	checkNoAdvertiseWarning(t, seed, a)
}

func TestHealthyAddressesCauseNoWarning(t *testing.T) {
	t.Parallel()
	t.Run("loopback", func(t *testing.T) {
		t.Parallel()
		checkNoAdvertiseWarning(t, process.NewCluster(t).Start(2, process.Ours)...)
	})
	t.Run("seed on a second network that loses packets", func(t *testing.T) {
		t.Parallel()
		first, second := process.NewNetwork(t), process.NewNetwork(t)
		var agents []*process.Agent
		for i := range 3 {
			h := first.NewHost()
			second.Plug(h, "eth1", fmt.Sprintf("192.168.1.%d/24", i+1))
			h.Filter("in udp dport 7946 numgen random mod 100 < 15 drop")
			agents = append(agents, h.NewAgent(process.Ours, fmt.Sprint("n", i), anyAddress, "-retry-join=192.168.1.1"))
			agents[i].MustStart(t)
		}
		checkNoAdvertiseWarning(t, agents...)
	})
}

func TestPermanentIPv6AddressIsAdvertised(t *testing.T) {
	t.Parallel()
	h := process.NewNetwork(t).NewHost()
	h.Sysctl("net.ipv6.conf.eth0.use_tempaddr", "2")
	// Later addresses are listed first. The kernel adds a temporary one for mngtmpaddr.
	h.IP("addr flush dev eth0 scope global", "addr add fd00::1/64 dev eth0 mngtmpaddr", "addr add fd00::2/64 dev eth0 preferred_lft 0")
	for _, arg := range [][]string{{"-bind=[::]:7946"}, {anyAddress}, {anyAddress, "-iface=eth0"}} {
		a := h.NewAgent(process.Ours, "n1", append(arg, "-rpc-addr=127.0.0.1:7373")...)
		a.MustStart(t)
		if line := a.AwaitLog(t, "EventMemberJoin").Text; !strings.HasSuffix(line, " fd00::1") {
			t.Errorf("%v: got %q, want the permanent address fd00::1", arg, line)
		}
		a.Kill()
	}
}
