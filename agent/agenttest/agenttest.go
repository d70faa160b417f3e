// Package agenttest runs the members of an application in a test, without sockets and on virtual
// time. Simulating an hour in a cluster of five members takes less than a second.
//
// Programs that embed a member can use this package together with package agent.
//
// Call Cluster inside the function that you pass to [testing/synctest.Test]. That function and its
// goroutines form a bubble, in which the time is virtual:
//
//	synctest.Test(t, func(t *testing.T) {
//		w := agenttest.Cluster(t, 5)
//		w.Isolate(3, 4) // separates members 3 and 4 from the others
//		w.Pass(time.Minute)
//		// check what members 0 to 2 do without members 3 and 4
//	})
//
// An application that starts its agent itself gets the configuration from [World.Config]:
//
//	w := agenttest.Cluster(t, 0)
//	for i := range 5 {
//		app, err := NewApplication(w.Config(i), w.Addr(0))
//		...
//		defer app.Close()
//	}
//
// [World.Crash] cannot stop such a member. To crash it, call Shutdown on its agent without Leave.
//
// Real sockets do not work in the bubble. If the application has other connections, the test must
// replace them, for example with net.Pipe.
//
// All members have the same clock, and each packet takes 1 ms. The members and the network make the
// same random choices each time that a test runs. The order in which goroutines run can still
// differ between runs.
package agenttest

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/transport/memnet"
)

const (
	latency = time.Millisecond
	// joinTimeout is the time in which all members must find all others. Updates spread within
	// seconds.
	joinTimeout = time.Minute
)

// World is a cluster with its network.
type World struct {
	// Agents are the agents that Cluster and Start have started, including those that crashed.
	Agents []*agent.Agent

	t      testing.TB
	net    *memnet.Network
	change []func(i int, c *agent.Config)
	starts int
	level  slog.LevelVar // of the log

	mu       sync.Mutex
	rng      *rand.Rand
	isolated map[netip.Addr]bool
	loss     float64
}

// Cluster starts n members, called n0, n1 and so on, and joins them. The functions in change can
// adapt the configuration of member i before it starts. It is [agent.Default], with a transport of
// the virtual network, and with warnings in the output of the test. The only host names are those
// of members, such as "n0". The members are stopped when the bubble ends. More can be added with
// [World.Start] and [World.Config].
func Cluster(t testing.TB, n int, change ...func(i int, c *agent.Config)) *World {
	t.Helper()
	w := &World{t: t, change: change, rng: rand.New(rand.NewPCG(0, 0))}
	w.net = memnet.New(memnet.Config{
		Latency: func(_, _ netip.AddrPort) time.Duration { return latency },
		Cut:     func(from, to netip.AddrPort) bool { return w.isCut(from.Addr(), to.Addr()) },
		Lose:    func(_, _ netip.AddrPort) bool { return w.loses() },
	})
	w.level.Set(slog.LevelWarn)
	for i := range n {
		w.Start(i)
	}
	w.awaitMembers(n)
	return w
}

// Addr returns the join address of member i.
func (w *World) Addr(i int) string { return addr(i).String() }

func memberName(i int) string { return fmt.Sprintf("n%d", i) }

func addr(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), agent.DefaultPort)
}

// Config returns a new configuration for member i, for applications that call [agent.Start]
// themselves. They must also join the cluster, for example at Addr(0), and stop the agent before
// the bubble ends. Config fails the test if member i is still running.
func (w *World) Config(i int) agent.Config {
	w.t.Helper()
	endpoint, err := w.net.Listen(addr(i))
	if err != nil {
		w.t.Fatalf("member %d is still running: %v", i, err)
	}
	cfg := agent.Default(memberName(i))
	cfg.Transport = endpoint
	cfg.Resolver = resolver{}
	w.starts++
	cfg.Rand = rand.New(rand.NewPCG(uint64(i), uint64(w.starts)))
	log := slog.NewTextHandler(w.t.Output(), &slog.HandlerOptions{Level: &w.level})
	cfg.Logger = slog.New(log).With("member", i)
	for _, f := range w.change {
		f(i, &cfg)
	}
	return cfg
}

// resolver resolves the names of members. Other names do not exist, so that tests need no name
// server.
type resolver struct{}

func (resolver) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	i, err := strconv.ParseUint(strings.TrimPrefix(host, "n"), 10, 16)
	if err != nil || host != memberName(int(i)) {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return []netip.Addr{addr(int(i)).Addr()}, nil
}

// Start starts member i, which is new or has crashed, and joins it to the first member in Agents
// that is running. It fails the test if that is not possible.
func (w *World) Start(i int) *agent.Agent {
	w.t.Helper()
	a, err := agent.Start(w.Config(i))
	if err != nil {
		w.t.Fatalf("member %d: %v", i, err)
	}
	w.t.Cleanup(func() {
		w.level.Set(slog.LevelError) // members that stop without a leave log a warning
		_ = a.Shutdown()
	})
	for len(w.Agents) <= i {
		w.Agents = append(w.Agents, nil)
	}
	w.Agents[i] = a
	first := slices.IndexFunc(w.Agents, func(x *agent.Agent) bool { return x != nil && x != a && isRunning(x) })
	if first >= 0 {
		if _, err := a.Join(w.t.Context(), []string{w.Addr(first)}, false); err != nil {
			w.t.Fatalf("member %d: %v", i, err)
		}
	}
	return a
}

func isRunning(a *agent.Agent) bool {
	select {
	case <-a.Done():
		return false
	default:
		return true
	}
}

// awaitMembers waits until all members know all n.
func (w *World) awaitMembers(n int) {
	w.t.Helper()
	for start := time.Now(); ; w.Pass(latency) {
		i := slices.IndexFunc(w.Agents, func(a *agent.Agent) bool { return len(a.Members()) != n })
		if i < 0 {
			return
		}
		if time.Since(start) > joinTimeout {
			w.t.Fatalf("after %v, member %d sees only %d of %d members", joinTimeout, i, len(w.Agents[i].Members()), n)
		}
	}
}

// Pass lets the given time pass, and waits until all goroutines have processed what happened.
func (w *World) Pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// Isolate separates the given members from all others, until the next call. They can still reach
// each other. Without arguments, it ends the partition.
func (w *World) Isolate(members ...int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isolated = make(map[netip.Addr]bool)
	for _, i := range members {
		w.isolated[addr(i).Addr()] = true
	}
}

func (w *World) isCut(from, to netip.Addr) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.isolated[from] != w.isolated[to]
}

// Lose sets the fraction of packets that the network loses from now on, from 0 to 1. Streams lose
// nothing.
func (w *World) Lose(fraction float64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loss = fraction
}

func (w *World) loses() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rng.Float64() < w.loss
}

// Crash stops member i of Agents without a leave, so that the others must detect its failure. Start
// starts it again. To crash a member that the application has started with [World.Config], call
// [agent.Agent.Shutdown] without Leave instead.
func (w *World) Crash(i int) {
	w.t.Helper()
	if i >= len(w.Agents) || w.Agents[i] == nil {
		w.t.Fatalf("member %d was not started by Cluster or Start; to crash a member that the application "+
			"started, call Shutdown on its agent without Leave", i)
	}
	_ = w.Agents[i].Shutdown()
}
