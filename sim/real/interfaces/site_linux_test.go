package interfaces

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/agent/rpc"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

const (
	primaryKey = "MDEyMzQ1Njc4OWFiY2RlZg=="
	otherKey   = "ZmVkY2JhOTg3NjU0MzIxMA=="
	token      = "0123456789abcdef"
	// localQuery is the name of a query to which the mocks do not respond.
	localQuery = "local"
)

// site is a real agent among mock members.
type site struct {
	path    string // of the program
	isOurs  bool
	members int    // including the agent
	seed    string // address of a mock member
	subnet  string
	dir     string // has the files of commands
	probed  string // name of a member whose coordinate the agent knows
	agent   *agent
	// spares are further agents among the same mocks, for calls that stop one.
	spares []*agent
}

type agent struct {
	*process.Agent
	http, dns string // addresses
}

func startSite(t testing.TB, isOurs bool, members int) *site {
	s := &site{path: process.Theirs, isOurs: isOurs, members: members, subnet: process.LoopbackSubnet(t), dir: t.TempDir()}
	if isOurs {
		s.path = process.Ours
	}
	s.startMocks(t)
	hosts := []string{"real"}
	for i := range members - 1 {
		hosts = append(hosts, mockName(i))
	}
	testutil.Require(t, os.WriteFile(filepath.Join(s.dir, "list-hosts"), []byte("#!/bin/sh\nexec cat hosts\n"), 0o700))
	testutil.WriteFile(t, filepath.Join(s.dir, "hosts"), strings.Join(hosts, "\n"))
	testutil.WriteFile(t, filepath.Join(s.dir, "template"), `{{range service "http"}}server {{.HostPort}};{{"\n"}}{{end}}`)
	s.agent = s.startAgent(t)
	process.Eventually(t, "the agent has probed a member", func() error { return s.findProbed(t, hosts[1:]) })
	return s
}

func (s *site) startMocks(t testing.TB) {
	cmd := exec.CommandContext(t.Context(), must(os.Executable()))
	cmd.Env, cmd.Stderr = append(os.Environ(), fmt.Sprintf("%s=%s %d", mocksVariable, s.subnet, s.members-1)), os.Stderr
	must(cmd.StdinPipe()) // is closed when this process exits
	out := bufio.NewScanner(must(cmd.StdoutPipe()))
	testutil.Require(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	if !out.Scan() {
		t.Fatal("the mock members have not started")
	}
	s.seed = out.Text()
}

// startAgent returns when the agent has joined the mocks.
func (s *site) startAgent(t testing.TB) *agent {
	addrs, err := process.FreeAddresses(s.subnet+".1", 4)
	testutil.Require(t, err)
	a := &agent{http: addrs[2], dns: addrs[3], Agent: &process.Agent{
		Path: s.path, Node: "real", Bind: addrs[0], RPC: addrs[1],
		Args: []string{
			"agent", "-node=real", "-bind=" + addrs[0], "-rpc-addr=" + addrs[1], "-join=" + s.seed, "-encrypt=" + primaryKey,
			"-snapshot=" + filepath.Join(t.TempDir(), "snapshot"), "-tag=port_api=8080",
			"-event-handler=query:uptime=echo ok",
		},
	}}
	if s.isOurs {
		a.Args = append(a.Args, "-http-addr="+a.http, "-dns-addr="+a.dns, "-http-anonymous=operator", "-rpc-auth="+token, "-rpc-auth-optional")
	}
	a.MustStart(t)
	return a
}

func (s *site) findProbed(t testing.TB, names []string) error {
	c := s.agent.dial(t)
	defer c.Close()
	for _, s.probed = range names {
		if _, isKnown, err := c.Coordinate(t.Context(), s.probed); isKnown || err != nil {
			return err
		}
	}
	return errors.New("no member has a coordinate")
}

func (a *agent) dial(t testing.TB) *rpc.Client {
	c, err := rpc.Dial(t.Context(), rpc.Options{Addr: a.RPC, Timeout: process.Timeout})
	testutil.Require(t, err)
	return c
}

// drainGossip pings the agent until its acks carry no more broadcasts. Otherwise the broadcasts of
// a join or of earlier calls would add to the next call, or delay it for minutes.
func (a *agent) drainGossip(t testing.TB) {
	to := netip.MustParseAddrPort(a.Bind)
	s, err := newSocket(netip.AddrPortFrom(to.Addr(), 0).String())
	testutil.Require(t, err)
	defer s.Close()
	ctx, cancel := context.WithTimeout(t.Context(), process.Timeout)
	defer cancel()
	for hasGossip := true; hasGossip || err != nil; hasGossip, err = s.ping(to) {
		testutil.Require(t, context.Cause(ctx))
	}
}

// used returns the processor time of this process, of its children that have exited, and of the
// agent. Unlike /proc/PID/stat, these clocks can resolve a short call.
func (a *agent) used(t testing.TB) (total time.Duration) {
	if a.Running() {
		const schedulerClock = 2 // see clock_getcpuclockid(3)
		var now unix.Timespec
		testutil.Require(t, unix.ClockGettime(int32(^a.PID()<<3|schedulerClock), &now))
		total += time.Duration(now.Nano())
	}
	for _, who := range []int{unix.RUSAGE_SELF, unix.RUSAGE_CHILDREN} {
		var usage unix.Rusage
		testutil.Require(t, unix.Getrusage(who, &usage))
		total += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	return total
}
