package doctor

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"serf/agent"
	"serf/agent/internal/diag"
	"serf/agent/journal"
	"serf/agent/shared/access"
	"serf/eventbus"
	"serf/membership"
	"serf/swim"
	"serf/transport/memnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var here, there = netip.MustParseAddrPort("10.0.0.1:7946"), netip.MustParseAddrPort("10.0.0.2:7946")

// start starts n agents in memory and joins them. Nothing reaches or leaves the address in cut.
func start(t *testing.T, n int, cut *atomic.Value, changes ...func(*agent.Config)) []*agent.Agent {
	t.Helper()
	network := memnet.New(memnet.Config{Cut: func(from, to netip.AddrPort) bool {
		return cut.Load() == from || cut.Load() == to
	}})
	var agents []*agent.Agent
	for i := range n {
		endpoint, err := network.Listen(netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), 7946))
		if err != nil {
			t.Fatal(err)
		}
		cfg := agent.Config{
			Cluster: membership.DefaultLAN(), Transport: endpoint, Log: journal.New(journal.Options{}),
			Rand: rand.New(rand.NewPCG(1, uint64(i))),
		}
		cfg.Cluster.Swim.Name = fmt.Sprintf("n%d", i+1)
		for _, change := range changes {
			change(&cfg)
		}
		a, err := agent.Start(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = a.Shutdown() })
		if i > 0 {
			if _, err := a.Join(t.Context(), []string{here.String()}, false); err != nil {
				t.Fatal(err)
			}
		}
		agents = append(agents, a)
	}
	<-time.After(2 * time.Second)
	return agents
}

// problems runs d and returns the IDs of the findings with the result warn or fail.
func problems(t *testing.T, d *Doctor, o Options) (ids []string) {
	t.Helper()
	checks, err := d.Start(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	var report Report
	for c := range checks {
		report.Add(c)
		if c.Result == Warn || c.Result == Fail {
			ids = append(ids, c.ID)
			if c.Remedy == "" {
				t.Errorf("%s: no remedy for %q", c.ID, c.Text)
			}
		}
	}
	if report.OK == 0 {
		t.Errorf("no check succeeded: %v", report.Checks)
	}
	return ids
}

func TestMembersAreTested(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cut atomic.Value
		a := start(t, 4, &cut)[0]
		// The host does not have the advertised address, as behind a NAT device.
		d := New(Config{Agent: a, Node: "n1", Bind: here, Advertise: here})
		if got := problems(t, d, Options{}); got != nil {
			t.Errorf("healthy cluster: got problems %v", got)
		}
		cut.Store(there)
		if got := problems(t, d, Options{}); !slices.Equal(got, []string{"peer"}) {
			t.Errorf("unreachable member: got problems %v, want peer", got)
		}
		began := time.Now()
		if got := problems(t, d, Options{Quick: true}); !slices.Equal(got, []string{"peer"}) || time.Since(began) > quickTimeout {
			t.Errorf("quick run: got problems %v after %v", got, time.Since(began))
		}
	})
}

func TestLargeClusterIsTestedInPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := New(Config{Agent: start(t, 12, new(atomic.Value))[0], Node: "n1", Bind: here, Advertise: here})
		for o, want := range map[Options]string{{}: "11 of 11 tested members", {Peers: 3}: "8 other members not tested"} {
			checks, _ := d.Start(t.Context(), o)
			var texts string
			for c := range checks {
				texts += c.Text + "\n"
			}
			if !strings.Contains(texts, want) {
				t.Errorf("%+v: no %q in\n%s", o, want, texts)
			}
		}
	})
}

func TestAgentsCallBackOnlyMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inspector := access.To(start(t, 3, new(atomic.Value))[0]).Doctor()
		for _, c := range []struct {
			request diag.Request
			name    string
			addr    netip.AddrPort
			want    diag.Outcome
		}{
			{diag.WantCallback, "n1", here, diag.Replied},
			{diag.WantCallback, "n1", address(3), ""},
			{diag.WantCallback, "other", address(9), ""},
			{diag.WantPacket, "n1", here, diag.Local}, // a network in memory has no new ports
			{diag.WantPacket, "n1", address(3), ""},
			{diag.WantPacket, "other", address(9), ""},
		} {
			ping := diag.Ping(&swim.Ping{Source: c.addr, SourceNode: []byte(c.name)}, c.request, 0)
			if r := inspector.Exchange(t.Context(), there, ping, false); r.Report == nil || r.Report.Callback != c.want {
				t.Errorf("%+v: got %+v", c, r.Report)
			}
		}
	})
}

func TestRunChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agents := start(t, 4, new(atomic.Value))
		state := func() (text string) {
			for _, a := range agents {
				stats := a.Stats()
				text += fmt.Sprintln(a.View().Generation, stats["serf"]["query_time"], stats["trouble"])
			}
			return text
		}
		before := state()
		problems(t, New(Config{Agent: agents[0], Node: "n1", Bind: here, Advertise: here}), Options{})
		if after := state(); after != before {
			t.Errorf("got\n%swant\n%s", after, before)
		}
	})
}

func TestDeadAddressesInListAreNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var addrs string
		for i := 100; i > 0; i-- {
			addrs += fmt.Sprintf("10.0.0.%d\n", i)
		}
		path := filepath.Join(t.TempDir(), "members")
		writeFile(t, path, addrs)
		d := New(Config{Agent: start(t, 2, new(atomic.Value))[0], Node: "n1", Bind: here, Advertise: here, Seeds: []string{"file:" + path}})
		if got := problems(t, d, Options{}); got != nil {
			t.Errorf("got problems %v", got)
		}
	})
}

func TestHungCheckDoesNotProlongTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, began := make(chan []Check), time.Now()
		defer close(disk)
		checks, _ := New(Config{Node: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0"),
			Validate: func() []Check { return <-disk }}).Start(t.Context(), Options{})
		if c := <-checks; c.ID != "host" || c.Result != Warn {
			t.Errorf("got %v, want a warning that the host was not checked", c)
		}
		for range checks {
		}
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("the run took %v", took)
		}
	})
}

func TestOneRunAtATime(t *testing.T) {
	d := New(Config{Node: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0")})
	ctx, cancel := context.WithCancel(t.Context())
	first, err := d.Start(ctx, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.Start(ctx, Options{}); !errors.Is(err, ErrRunning) {
		t.Errorf("second run: got %v, want %v", err, ErrRunning)
	}
	if _, err := d.Start(ctx, Options{Peers: PeersMax + 1}); err == nil {
		t.Error("too many peers are accepted")
	}
	cancel()
	for range first { // until the run has ended
	}
	for deadline := time.Now().Add(10 * time.Second); d.running.Load(); {
		if time.Now().After(deadline) {
			t.Fatal("the run does not end")
		}
	}
}

func TestFullTablesOfTheSystemAreReported(t *testing.T) {
	const arp = "IP address HW type Flags HW address Mask Device\n"
	for _, c := range []struct {
		name  string
		files map[string]string
		want  string // IDs and remedies
	}{
		{"no files", nil, ""},
		{"room", map[string]string{
			"sys/net/netfilter/nf_conntrack_max": "100\n", "sys/net/netfilter/nf_conntrack_count": "80\n",
			"sys/net/ipv4/neigh/default/gc_thresh3": "10\n", "net/arp": arp + strings.Repeat("x\n", 8),
		}, ""},
		{"connections", map[string]string{
			"sys/net/netfilter/nf_conntrack_max": "100\n", "sys/net/netfilter/nf_conntrack_count": "81\n",
		}, "conntrack: the limit is set by the sysctl net.netfilter.nf_conntrack_max; " + seeResources},
		{"neighbours", map[string]string{
			"sys/net/ipv4/neigh/default/gc_thresh3": "10\n", "net/arp": arp + strings.Repeat("x\n", 9),
		}, "neighbours: the limit is set by the sysctl net.ipv4.neigh.default.gc_thresh3; " + seeResources},
	} {
		t.Run(c.name, func(t *testing.T) {
			old := procDir
			procDir = t.TempDir()
			defer func() { procDir = old }()
			for name, content := range c.files {
				writeFile(t, filepath.Join(procDir, name), content)
			}
			checks := make(chan Check, 10)
			r := &run{caller: t.Context(), checks: checks}
			r.checkTables()
			close(checks)
			var got []string
			for check := range checks {
				if check.Result == Fail {
					got = append(got, check.ID+": "+check.Remedy)
				}
			}
			if text := strings.Join(got, "; "); text != c.want {
				t.Errorf("got %q, want %q", text, c.want)
			}
		})
	}
}

func TestLowCPULimitIsReported(t *testing.T) {
	for name, c := range map[string]struct {
		groups, file, stat string
		want               uint64
	}{
		"version 2": {"0::/system.slice/serf.service\n", "system.slice/serf.service/cpu.stat", "usage_usec 5\nnr_periods 200\nnr_throttled 50\n", 50},
		"version 1": {"4:memory:/x\n3:cpu,cpuacct:/serf\n0::/\n", "cpu,cpuacct/serf/cpu.stat", "nr_periods 200\nnr_throttled 50\n", 50},
		"no limit":  {"0::/\n", "cpu.stat", "usage_usec 5\n", 0},
	} {
		t.Run(name, func(t *testing.T) {
			oldProc, oldGroups := procDir, cgroupDir
			procDir, cgroupDir = t.TempDir(), t.TempDir()
			defer func() { procDir, cgroupDir = oldProc, oldGroups }()
			writeFile(t, filepath.Join(procDir, "self/cgroup"), c.groups)
			writeFile(t, filepath.Join(cgroupDir, c.file), c.stat)
			if got := cpuStat()["nr_throttled"]; got != c.want {
				t.Errorf("got %d throttled periods, want %d", got, c.want)
			}
		})
	}
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestPortsInUseAreReportedWithTheirProgram(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	// On a busy host, the search among all processes can outlast the timeout of a whole run.
	cfg := Config{Node: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0"), RPCAddr: ln.Addr().String()}
	checks := make(chan Check, 10)
	(&run{Config: cfg, caller: t.Context(), checks: checks}).checkPorts()
	close(checks)
	want := ln.Addr().String() + " is in use by "
	found := false
	for c := range checks {
		found = found || (c.ID == "ports" && c.Result == Fail && strings.HasPrefix(c.Text, want))
	}
	if !found {
		t.Errorf("no finding contains %q", want)
	}
}

func TestTestedMembersIncludeFailedOnes(t *testing.T) {
	var members []*membership.Member
	for i := range 100 {
		m := &membership.Member{Name: fmt.Sprint("n", i), Status: eventbus.StatusAlive}
		if i%2 == 0 {
			m.Status = eventbus.StatusFailed
		}
		if i%5 == 0 {
			m.Status = eventbus.StatusLeft
		}
		members = append(members, m)
	}
	for _, c := range []struct {
		options                Options
		full, failed, untested int
	}{{Options{}, 8, 4, 0}, {Options{Peers: 1}, 1, 1, 78}, {Options{Peers: 64}, 64, 25, 15}, {Options{Peers: 1, Member: "n5"}, 1, 0, 79}} {
		s := newSurvey(t.Context(), nil, &local{name: "n1"})
		_, rest := s.addMembers(members, c.options, netip.MustParseAddr("10.0.0.9"))
		untested, full, failed := len(rest), 0, 0
		for _, target := range s.targets {
			if !target.brief {
				full++
			}
			if !target.brief && target.status == eventbus.StatusFailed {
				failed++
			}
		}
		if full != c.full || failed != c.failed || untested != c.untested {
			t.Errorf("%+v: got %d full tests, %d of failed members, %d untested", c, full, failed, untested)
		}
	}
}
