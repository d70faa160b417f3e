//go:build real

package lab

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"serf/agent/doctor"
	"serf/sim/real/process"
)

// finding is a problem that "serf doctor" must report.
type finding struct {
	id     string
	remedy string // part of it
}

// doctorScenarios create the faults that "serf doctor" knows. Each must be reported with its
// remedy, and nothing else may be.
var doctorScenarios = []scenario{
	{"doctor-healthy", "three healthy members", false, func(l *lab) {
		for _, m := range l.cluster(3, l.keyFile("key", labKey)) {
			l.diagnose(m)
		}
	}},
	{"doctor-healthy-mixed", "our agent with two of Debian's serf", false, healthyMixed},
	{"doctor-udp-in", "a host drops incoming UDP packets", false, func(l *lab) {
		m := l.cluster(3)
		m[0].host.Filter("in udp dport 7946 drop")
		l.diagnose(m[0], finding{"udp", "open 7946/UDP on this host (" + m[0].host.Addr + ")"})
		l.diagnose(m[1], finding{"udp", fmt.Sprintf("open 7946/UDP in both directions between %s and %s", m[1].host.Addr, m[0].host.Addr)})
	}},
	{"doctor-udp-out", "a host drops outgoing UDP packets", false, func(l *lab) {
		m := l.cluster(3)
		m[0].host.Filter("out udp dport 7946 drop")
		l.diagnose(m[0], finding{"udp", "allow outgoing packets to 7946/UDP in the firewall of this host"})
	}},
	{"doctor-tcp", "a host drops TCP packets", false, func(l *lab) {
		m := l.cluster(3)
		m[0].host.Filter("in tcp dport 7946 drop", "in tcp sport 7946 drop")
		l.diagnose(m[0], finding{"tcp", "open 7946/TCP on this host"})
	}},
	{"doctor-large", "a host drops large packets", false, func(l *lab) {
		m := l.cluster(3)
		m[0].host.Filter("in meta l4proto udp meta length > 1300 drop")
		l.diagnose(m[1], finding{"mtu", "ping -M do -s 1400 " + m[0].host.Addr})
		l.diagnose(m[0], finding{"mtu", "allow UDP packets of up to 1428 bytes in the firewall of this host"})
	}},
	{"doctor-nat", "a NAT device changes the port of a member", false, behindNAT},
	{"doctor-key", "a member has another key", false, func(l *lab) {
		m := l.cluster(2, l.keyFile("key", labKey))
		for _, other := range []*member{
			l.member("other", process.Ours, l.keyFile("other-key", "YW5vdGhlciBrZXkgaGVyZQ==")),
			l.member("open", process.Ours),
		} {
			other.start("-retry-join="+m[0].gossipAddr(), "-retry-interval=1s")
			l.diagnose(other, finding{"key", "copy the key file"})
			l.diagnose(m[0], finding{"key", "copy the key file of the cluster to " + other.host.Addr})
			other.kill()
		}
	}},
	{"doctor-name", "two members have the same name", false, func(l *lab) {
		m := l.cluster(3, "-disable-name-resolution")
		same := l.member("m2", process.Ours, "-disable-name-resolution")
		same.start("-join=" + m[0].gossipAddr())
		l.diagnose(same, finding{"conflict", "set a unique -node"})
		l.diagnose(m[0], finding{"conflict", "set a unique -node"})
	}},
	{"doctor-port", "another program uses the port", false, func(l *lab) {
		m := l.cluster(1)[0]
		l.diagnoseHost(m, []string{"-bind=" + m.gossipAddr(), "-rpc-addr=" + m.host.Addr + ":7999"}, finding{"ports", "stop serf (pid "})
		l.diagnoseHost(m, []string{"-bind=" + m.host.Addr + ":7950", "-rpc-addr=" + m.host.Addr + ":7946"}, finding{"ports", "-rpc-addr=" + m.host.Addr + ":7947"})
	}},
	{"doctor-hosts", "the name of a host is 127.0.1.1 in /etc/hosts", false, loopbackName},
	{"doctor-bridge", "a member announces the address of a container bridge", false, func(l *lab) {
		m := l.cluster(2)
		other := l.member("bridged", process.Ours, "-bind=0.0.0.0", "-advertise=172.17.0.1")
		other.host.IP("link add docker0 type bridge", "addr add 172.17.0.1/16 dev docker0", "link set docker0 up")
		other.start("-join=" + m[0].gossipAddr())
		l.diagnose(other, finding{"bridge", "set -bind to the address of another interface"})
	}},
	{"doctor-buffer", "more packets arrive than the agent reads", false, flooded},
	{"doctor-failed", "a member is dead, and another one gets its address", false, func(l *lab) {
		m := l.cluster(3)
		mark, start := l.mark(), l.now()
		m[2].kill()
		l.awaitAll(m[:2], m[2], "failed", mark, start, time.Minute)
		l.diagnose(m[0], finding{"peer", "serf force-leave m3"})
		m[2].args = append(m[2].args, "-node=successor")
		m[2].start("-join=" + m[0].gossipAddr())
		l.diagnose(m[0], finding{"peer", "serf force-leave m3"})
	}},
	{"doctor-link", "a host has lost its link", false, func(l *lab) {
		m := l.cluster(3, "-bind=0.0.0.0", fmt.Sprintf("-rpc-addr=0.0.0.0:%d", process.RPCPort))
		m[0].host.SetCarrier(false)
		l.diagnose(m[0], finding{"address", "check its cable"})
	}},
	{"doctor-seeds", "join addresses do not work", false, func(l *lab) {
		m := l.cluster(1)[0]
		for seed, remedy := range map[string]string{
			m.host.Addr + ":7999":  "start an agent there",
			m.rpcAddr():            "use the gossip port of that agent, usually 7946",
			"no-such-host.invalid": "correct the address",
			unusedAddr:             "check that the host is up",
		} {
			alone := l.member("alone", process.Ours, "-retry-join="+seed)
			alone.start()
			l.diagnose(alone, finding{"seeds", remedy})
			alone.kill()
		}
		l.diagnose(m, finding{"seeds", "serf join ADDRESS"})
	}},
	{"doctor-host", "limits of the host are too low", false, func(l *lab) {
		disk := filepath.Join(l.dir, "disk")
		l.must(os.MkdirAll(disk, 0o755))
		l.must(unix.Mount("tmpfs", disk, "tmpfs", 0, "size=1m"))
		defer func() { _ = unix.Unmount(disk, unix.MNT_DETACH) }()
		m := l.cluster(2)
		poor := l.member("localhost", process.Ours, "-snapshot="+filepath.Join(disk, "snapshot"))
		poor.wrapper = []string{"prlimit", "--nofile=512"}
		poor.start("-join=" + m[0].gossipAddr())
		l.diagnose(poor, finding{"files", "free some space: df " + disk}, finding{"name", "set -node="}, finding{"descriptors", "LimitNOFILE"})
		m[0].host.IP("link set eth0 mtu 1300")
		l.diagnoseHost(m[0], []string{"-bind=" + m[0].host.Addr + ":7950", "-rpc-addr=" + m[0].host.Addr + ":7999"}, finding{"interface-mtu", "mtu 1428"})
	}},
}

// labKey is an encryption key.
const labKey = "MDEyMzQ1Njc4OWFiY2RlZg=="

// keyFile creates a file with a key and returns the flag for it.
func (l *lab) keyFile(name, key string) string {
	path := filepath.Join(l.dir, name)
	l.must(os.WriteFile(path, []byte(key), 0o600))
	return "-encrypt-file=" + path
}

// diagnose runs "serf doctor" for a member and compares the problems that it reports.
func (l *lab) diagnose(m *member, want ...finding) {
	l.compareReport(m, nil, want)
}

// diagnoseHost runs "serf doctor" on the host of a member for an agent that is not running.
func (l *lab) diagnoseHost(m *member, args []string, want ...finding) {
	l.compareReport(m, args, want)
}

func (l *lab) compareReport(m *member, args []string, want []finding) {
	cmd := m.agent.ClientCommand(l.ctx, process.Ours, "doctor", append([]string{"-format=json"}, args...)...)
	r, err := process.Run(cmd)
	l.must(err)
	var report doctor.Report
	if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil {
		l.t.Fatalf("serf doctor on %s: %v in %s%s", m.name, err, r.Stdout, r.Stderr)
	}
	measured, held := fmt.Sprintf("no problem in %d checks", len(report.Checks)), report.OK > 0
	missing := slices.Clone(want)
	var texts []string
	for _, c := range report.Checks {
		if c.Result != doctor.Fail && c.Result != doctor.Warn {
			continue
		}
		texts = append(texts, fmt.Sprintf("%s %s: %s (%s)", c.Result, c.ID, c.Text, c.Remedy))
		i := slices.IndexFunc(want, func(f finding) bool { return f.id == c.ID && strings.Contains(c.Remedy, f.remedy) })
		if i < 0 {
			held = false
			continue
		}
		missing = slices.DeleteFunc(missing, func(f finding) bool { return f == want[i] })
	}
	if len(texts) > 0 {
		measured = strings.Join(texts, "; ")
	}
	ids := make([]string, len(want))
	for i, f := range want {
		ids[i] = f.id
	}
	l.check("serf doctor on "+m.name, strings.Join(ids, ", ")+" only", measured, held && len(missing) == 0)
}

// healthyMixed checks clusters with HashiCorp Serf, with and without a key.
func healthyMixed(l *lab) {
	ours := l.member("ours", process.Ours)
	theirs := []*member{l.member("debian1", process.Theirs), l.member("debian2", process.Theirs)}
	for _, encrypted := range []bool{false, true} {
		var key, keyFile []string
		if encrypted {
			key, keyFile = []string{"-encrypt=" + labKey}, []string{l.keyFile("key", labKey)}
		}
		join := "-join=" + theirs[0].gossipAddr()
		theirs[0].start(key...)
		theirs[1].start(append(key, join)...)
		ours.start(append(keyFile, join)...)
		all := append([]*member{ours}, theirs...)
		l.agree(all, time.Minute)
		l.diagnose(ours)
		for _, m := range all {
			m.kill()
		}
	}
}

// behindNAT runs a member in a network behind a host that changes the port of its packets and does
// not forward the port of the member.
func behindNAT(l *lab) {
	m := l.cluster(3)
	router := l.network.NewHost()
	inner := router.NewInner()
	router.Nft("add table ip nat", "add chain ip nat post { type nat hook postrouting priority 100; }",
		"add rule ip nat post ip saddr "+inner.Addr+" masquerade random")
	hidden := inner.NewAgent(process.Ours, "hidden", "-advertise="+router.Addr, "-join="+m[0].gossipAddr(), "-rpc-addr=127.0.0.1:7373")
	hidden.RPC = "127.0.0.1:7373"
	hidden.MustStart(l.t)
	l.diagnose(&member{lab: l, name: "hidden", host: router, agent: hidden}, finding{"nat", "forward 7946/UDP and 7946/TCP of the NAT device to this host"})
}

// loopbackName gives a host a name that /etc/hosts maps to 127.0.1.1, as installers of Debian do.
func loopbackName(l *lab) {
	m := l.cluster(1)[0]
	hosts := filepath.Join(l.dir, "hosts")
	l.must(os.WriteFile(hosts, []byte("127.0.0.1 localhost\n127.0.1.1 web1\n"), 0o644))
	wrapper := []string{"unshare", "-m", "sh", "-c", "mount --bind " + hosts + ` /etc/hosts && exec "$@"`, "sh"}
	self := l.member("self", process.Ours, "-retry-join=web1")
	self.wrapper = wrapper
	self.start()
	l.diagnose(self, finding{"seeds", "replace 127.0.1.1 in /etc/hosts"})
	self.kill()
	bound := l.member("bound", process.Ours, "-bind=web1", "-retry-join="+m.gossipAddr())
	bound.wrapper = wrapper
	bound.start()
	l.diagnose(bound, finding{"address", "set -bind=" + bound.host.Addr})
}

// flooded stops an agent while packets arrive, until its receive buffer is full.
func flooded(l *lab) {
	m := l.cluster(3)
	l.must(m[0].agent.Signal(syscall.SIGSTOP))
	conn, err := m[0].dialGossip("udp")
	l.must(err)
	defer conn.Close()
	for range 20000 {
		_, _ = conn.Write(make([]byte, 100))
	}
	l.must(m[0].agent.Signal(syscall.SIGCONT))
	l.eventually("the packets were read", 20*time.Second, func() error {
		_, err := m[0].statuses()
		return err
	})
	l.diagnose(m[0], finding{"buffer", ""})
}
