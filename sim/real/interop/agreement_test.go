//go:build real

package interop

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// In these tests, an agent changes its address while the old one still leads to it.

// alias is a second address for the host of the moving agent, whose own address is moverAddr.
const moverAddr, alias = "10.91.0.3", "10.91.0.100"

// move is a cluster in which the agent web changes its address.
type move struct {
	t       *testing.T
	network *process.Network
	web     *agent
	members []*agent
	tags    int
}

// newMove starts two members of the given side and web, which chooses its address. prepare sets up
// the host of web.
func newMove(t *testing.T, s side, prepare func(*process.Host), args ...string) *move {
	m := &move{t: t, network: process.NewNetwork(t)}
	for _, name := range []string{"seed", "other"} {
		m.members = append(m.members, startOn(t, s, m.network.NewHost(), name, 7946, "-retry-join=10.91.0.1"))
	}
	h := m.network.NewHost()
	prepare(h)
	m.web = agentOn(ours, h, "web", 7946, "-retry-join=10.91.0.1", "-retry-interval=1s")
	m.web.MustStart(t, args...)
	m.wantAgreement(moverAddr)
	return m
}

func withAlias(h *process.Host) { h.IP("addr add " + alias + "/32 dev eth0") }

// restart stops web without a leave, and starts it again before its failure is noticed.
func (m *move) restart(args ...string) {
	m.t.Helper()
	// A refused connection would let the members declare the failure sooner.
	m.web.Host.Filter("out tcp flags rst drop")
	_, err := m.web.Stop(syscall.SIGTERM, process.Timeout)
	mustSucceed(m.t, err)
	m.web.MustStart(m.t, args...)
	m.web.Host.Heal()
}

// wantAgreement waits until all list web as alive at ip, with a new tag.
func (m *move) wantAgreement(ip string) {
	m.t.Helper()
	m.tags++
	m.web.must(m.t, ours, "tags", fmt.Sprint("-set=n=", m.tags))
	want := fmt.Sprintf("alive %s:7946 %d", ip, m.tags)
	for _, viewer := range append(m.members, m.web) {
		eventually(m.t, viewer.Node+" lists web as "+want, func() error {
			list, err := viewer.members(m.t, ours)
			if got := fmt.Sprint(list["web"].Status, " ", list["web"].Addr, " ", list["web"].Tags["n"]); err == nil && got != want {
				return fmt.Errorf("got %s", got)
			}
			return err
		})
	}
}

// wantNoConflict checks that no doctor reports a second agent.
func (m *move) wantNoConflict() {
	m.t.Helper()
	for _, a := range append(m.members, m.web) {
		if a.side != ours {
			continue
		}
		if out, _ := a.cli(m.t, ours, "doctor"); regexp.MustCompile("agents? (also )?uses? the name").MatchString(out) {
			m.t.Errorf("doctor on %s:\n%s", a.Node, out)
		}
	}
}

// withEachSide runs test with members of each implementation.
func withEachSide(t *testing.T, test func(*testing.T, side)) {
	t.Parallel()
	for _, s := range []side{ours, theirs} {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			test(t, s)
		})
	}
}

func TestAgentReturnsToItsAddressAfterALapse(t *testing.T) {
	withEachSide(t, func(t *testing.T, s side) {
		m := newMove(t, s, withAlias)
		m.web.Host.IP("addr del " + moverAddr + "/16 dev eth0")
		m.web.AwaitLog(t, "host address changed to "+alias)
		m.web.Host.IP("addr add " + moverAddr + "/16 dev eth0")
		m.web.AwaitLog(t, "advertised address changed to "+moverAddr)
		m.wantAgreement(moverAddr)
		m.wantNoConflict()
	})
}

func TestMembersAcceptAnotherAdvertiseAfterARestart(t *testing.T) {
	withEachSide(t, func(t *testing.T, s side) {
		for _, bits := range []string{"/32", "/16"} {
			m := newMove(t, s, func(h *process.Host) { h.IP("addr add " + alias + bits + " dev eth0") })
			m.restart("-advertise=" + alias)
			m.wantAgreement(alias)
			m.wantNoConflict()
		}
	})
}

func TestAgentKeepsItsAddressAfterACrashWithDocker(t *testing.T) {
	withEachSide(t, func(t *testing.T, s side) {
		m := newMove(t, s, func(*process.Host) {})
		addLocalNetwork(m.web.Host, "172.16.0.1/12")
		m.restart()
		m.web.AwaitLog(t, "advertised address changed to "+moverAddr+" (was 172.16.0.1)")
		m.wantAgreement(moverAddr)
		m.wantNoConflict()
	})
}

// The members list web in a network that the operator no longer wants.
func TestAgentDoesNotYieldToAnAddressOutsideItsNetwork(t *testing.T) {
	t.Parallel()
	m := newMove(t, ours, func(*process.Host) {})
	for i, a := range append(m.members, m.web) {
		m.network.Plug(a.Host, "eth1", fmt.Sprintf("10.92.0.%d/24", i+1))
	}
	m.restart("-advertise=10.92.0.0/24")
	m.wantAgreement("10.92.0.3")
}

func TestAgentFollowsALeaseOnlyInsideItsNetwork(t *testing.T) {
	t.Parallel()
	m := newMove(t, ours, func(h *process.Host) { h.IP("addr add 10.19.0.3/8 dev eth0") }, "-advertise=10.91.0.0/16")
	m.web.Host.IP("addr del " + moverAddr + "/16 dev eth0")
	m.web.AwaitLog(t, "host no longer has the advertised address "+moverAddr)
	m.web.Host.IP("addr add 10.91.0.7/16 dev eth0")
	m.wantAgreement("10.91.0.7")
	if strings.Contains(m.web.Log(), "changed to 10.19.0.3") {
		t.Errorf("web has left its network:\n%s", m.web.Log())
	}
}

func TestMistypedAdvertiseDoesNotReplaceAWorkingAddress(t *testing.T) {
	t.Parallel()
	m := newMove(t, ours, func(*process.Host) {})
	m.restart("-advertise=10.91.0.33")
	line := m.web.AwaitLog(t, "and ignore its tags").Text
	if log := m.members[0].Log(); strings.Contains(log, "EventMemberLeave: web") {
		t.Errorf("web has left its address:\n%s", log)
	}
	m.wantNoConflict()
	m.restart(regexp.MustCompile(`restart this agent with (-\S+)`).FindStringSubmatch(line)[1])
	m.wantAgreement(moverAddr)
}

func TestSecondAgentDoesNotTakeTheName(t *testing.T) {
	withEachSide(t, func(t *testing.T, s side) {
		m := newMove(t, s, func(*process.Host) {})
		second := agentOn(ours, m.network.NewHost(), "web", 7946, "-join=10.91.0.1")
		second.MustStart(t)
		second.waitExit(t)
		// On this host, the address of web now leads to the second agent itself.
		second.Host.IP("addr add " + moverAddr + "/32 dev lo")
		second.Host.Sysctl("net.ipv4.conf.all.arp_ignore", "1")
		second.Host.Sysctl("net.ipv4.conf.all.arp_announce", "2")
		second.MustStart(t)
		second.AwaitLog(t, "name conflict resolution")
		m.wantAgreement(moverAddr)
		if log := m.members[0].Log(); strings.Count(log, "EventMemberJoin: web") != 1 {
			t.Errorf("web has departed meanwhile:\n%s", log)
		}
	})
}

// The members know the agent by an address that it has not chosen itself.
func TestAgentsOfOneHostAgreeOnItsAddress(t *testing.T) {
	withEachSide(t, func(t *testing.T, s side) {
		h := process.NewNetwork(t).NewHost()
		m := &move{t: t, members: []*agent{startOn(t, s, h, "first", 8000, "-bind=0.0.0.0:8000")}}
		m.web = agentOn(ours, h, "web", 7946, "-join="+h.Addr+":8000")
		m.web.MustStart(t, "-advertise=127.0.0.1:7946")
		m.wantAgreement("127.0.0.1")
		m.restart("-advertise=0.0.0.0:7946")
		m.wantAgreement(h.Addr)
	})
}

func TestAgentReturnsToItsPublicAddressAfterATunnel(t *testing.T) {
	t.Parallel()
	public, tunnel := process.NewNetwork(t), process.NewNetwork(t)
	hostWith := func(n *process.Network, prefix string) *process.Host {
		h := process.NewHost(t)
		h.Addr = netip.MustParsePrefix(prefix).Addr().String()
		n.Plug(h, "eth0", prefix)
		return h
	}
	m := &move{t: t, web: startOn(t, ours, hostWith(public, "203.0.113.2/24"), "web", 7946, causeKey)}
	tunnel.Plug(m.web.Host, "wg0", "100.64.0.2/24")
	m.members = []*agent{startOn(t, ours, hostWith(tunnel, "100.64.0.3/24"), "far", 7946, causeKey, "-retry-join=100.64.0.2")}
	m.web.AwaitLog(t, "advertised address changed to 100.64.0.2")
	m.wantAgreement("100.64.0.2")
	m.members[0].Kill()
	m.web.Host.IP("link del wg0")
	m.web.AwaitLog(t, "host no longer has the advertised address")
	m.members = []*agent{startOn(t, ours, hostWith(public, "203.0.113.3/24"), "near", 7946, causeKey, "-retry-join=203.0.113.2")}
	m.web.AwaitLog(t, "advertised address changed to 203.0.113.2")
	m.wantAgreement("203.0.113.2")
}

func TestAgentWarnsIfARestartWouldChangeItsAddress(t *testing.T) {
	t.Parallel()
	m := newMove(t, ours, func(*process.Host) {})
	addLocalNetwork(m.web.Host, "172.16.0.1/12")
	line := m.web.AwaitLog(t, "a restart would advertise 172.16.0.1 instead of "+moverAddr).Text
	setting := regexp.MustCompile(`"advertise": "10.91.0.0/16"`).FindString(line)
	if setting == "" {
		t.Fatalf("no line to add in %q", line)
	}
	m.web.must(t, ours, "leave")
	m.web.waitExit(t)
	file := t.TempDir() + "/agent.json"
	testutil.WriteFile(t, file, "{"+setting+"}")
	m.web.MustStart(t, "-config-file="+file)
	m.wantAgreement(moverAddr)
}
