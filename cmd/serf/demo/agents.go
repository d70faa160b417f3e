package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"serf/internal/sockerr"
	"serf/sim/real/process"
)

// agentsCount is the number of agents. The function suggestions uses the last two.
const agentsCount = 5

// stopTimeout is the time after which an agent that does not exit is killed.
const stopTimeout = 3 * time.Second

const (
	gossipPort = "7946"
	rpcPort    = "7373"
)

// agents are the agents that the demo starts and stops.
type agents struct {
	binary string
	out    io.Writer
	logs   string // directory with a log of each agent; empty before start
	list   []*agent
}

type agent struct {
	*process.Agent
	addr         string // IP address
	log          *os.File
	exitReported bool
}

func newAgents(binary, network string, out io.Writer) *agents {
	a := &agents{binary: binary, out: out}
	for i := range agentsCount {
		node, addr := fmt.Sprintf("n%d", i+1), fmt.Sprintf("%s.%d", network, i+1)
		p := &process.Agent{Path: binary, Node: node, RPC: net.JoinHostPort(addr, rpcPort)}
		p.Args = []string{"agent", "-node=" + node, "-bind=" + addr, "-rpc-addr=" + p.RPC}
		if i > 0 {
			p.Args = append(p.Args, "-join="+a.list[0].addr)
		}
		a.list = append(a.list, &agent{Agent: p, addr: addr})
	}
	return a
}

// checkAddresses returns an error with a remedy if an address of the agents cannot be used.
func (a *agents) checkAddresses() error {
	for _, p := range a.list {
		for _, port := range []string{gossipPort, rpcPort} {
			addr := net.JoinHostPort(p.addr, port)
			l, err := net.Listen("tcp", addr)
			switch {
			case err == nil:
				_ = l.Close()
			case sockerr.InUse(err):
				return fmt.Errorf("%s is in use; stop the other demo or choose other addresses, for example -net=127.78.0", addr)
			case sockerr.NotLocal(err):
				return fmt.Errorf("address %s is not available; on macOS run sudo ifconfig lo0 alias %s", p.addr, p.addr)
			default:
				return fmt.Errorf("cannot listen on %s: %w", addr, err)
			}
		}
	}
	return nil
}

// start starts all agents and waits until they have joined. The first one must be ready before the
// others, which join it.
func (a *agents) start(ctx context.Context) error {
	logs, err := os.MkdirTemp("", "serf-demo-")
	if err != nil {
		return err
	}
	a.logs = logs
	for _, p := range a.list {
		if p.log, err = os.Create(filepath.Join(a.logs, p.Node+".log")); err != nil {
			return err
		}
		p.Output = p.log
		if err := p.Start(); err != nil {
			return err
		}
		if err := p.AwaitReady(ctx); err != nil {
			return err
		}
	}
	return a.list[0].AwaitMembers(ctx, agentsCount, joinTimeout)
}

// printMembers prints a command and its output.
func (a *agents) printMembers(ctx context.Context) error {
	cmd := a.list[0].Command(ctx, "members")
	fmt.Fprintf(a.out, "\n$ %s\n", strings.Join(cmd.Args, " "))
	cmd.Stdout, cmd.Stderr = a.out, a.out
	return cmd.Run()
}

// stop stops the running agents, removes the logs, and prints what it stopped.
func (a *agents) stop() {
	var stopped []string
	var all sync.WaitGroup
	for _, p := range a.list {
		if p.Running() {
			stopped = append(stopped, fmt.Sprintf("%s (%d)", p.Node, p.PID()))
			all.Go(func() { _, _ = p.Stop(syscall.SIGTERM, stopTimeout) }) // exits in any case
		}
	}
	all.Wait()
	for _, p := range a.list {
		if p.log != nil {
			_ = p.log.Close()
		}
	}
	if a.logs != "" {
		_ = os.RemoveAll(a.logs)
	}
	if len(stopped) > 0 {
		fmt.Fprintf(a.out, "\nStopped %s.\n", strings.Join(stopped, ", "))
	}
}
