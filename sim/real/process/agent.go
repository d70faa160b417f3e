package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	// readyText is what every serf agent prints when its gossip and RPC addresses accept
	// connections.
	readyText = "Log data will now stream"
	// membersInterval is the time between two calls of AwaitMembers to the agent.
	membersInterval = 200 * time.Millisecond
	// tailLinesMax is the number of lines that errors quote from the output of an agent.
	tailLinesMax = 15
)

// Agent is a serf agent under test. It keeps its addresses and arguments when it is started again.
type Agent struct {
	*Process // the last one started; nil before Start

	Path string // of the serf binary
	Node string
	Bind string // gossip address, host:port
	RPC  string // host:port or unix://path
	// Args are the arguments of the binary. The first one is the command, agent.
	Args []string
	// Wrapper is a command that runs the agent and its clients, such as ip netns exec NAME.
	Wrapper []string
	Host    *Host // nil on a loopback address

	// Output receives what the agent prints. Default: only the log.
	Output io.Writer
	// OnLine is called for each line that the agent prints, one at a time. It must not read the
	// log. Default: none.
	OnLine func(line string)
	// Prepare can change the command before it is started, for example its environment.
	Prepare func(*exec.Cmd)

	log *agentLog // of the last process
}

// NewAgent returns an agent with free ports of the IP address ip. The address should not be used by
// other programs, which could take the ports before the agent starts. A flag -node=, -bind= or
// -rpc-addr= in args replaces the default one; set the fields Bind and RPC if they differ then.
func NewAgent(path, node, ip string, args ...string) (*Agent, error) {
	addrs, err := FreeAddresses(ip, 2)
	if err != nil {
		return nil, err
	}
	return newAgent(path, node, addrs[0], addrs[1], args), nil
}

func newAgent(path, node, bind, rpc string, args []string) *Agent {
	defaults := []string{"agent", "-node=" + node, "-bind=" + bind, "-rpc-addr=" + rpc}
	for _, arg := range args {
		flag, value, hasValue := strings.Cut(arg, "=")
		if hasValue && flag == "-node" {
			node = value
		}
		// A repeated flag would cause a warning.
		defaults = slices.DeleteFunc(defaults, func(d string) bool { return strings.HasPrefix(d, flag+"=") })
	}
	return &Agent{Path: path, Node: node, Bind: bind, RPC: rpc, Args: append(defaults, args...)}
}

// Start starts the agent with additional arguments for this run, and does not wait until it is
// ready.
func (a *Agent) Start(args ...string) error {
	cmd := a.command(context.Background(), a.Path, slices.Concat(a.Args, args))
	a.log = newAgentLog(a.OnLine)
	cmd.Stdout = a.log
	if a.Output != nil {
		cmd.Stdout = io.MultiWriter(a.Output, a.log)
	}
	cmd.Stderr = cmd.Stdout
	if a.Prepare != nil {
		a.Prepare(cmd)
	}
	p, err := Start(cmd)
	if err != nil {
		return fmt.Errorf("start agent %s: %w", a.Node, err)
	}
	a.Process = p
	return nil
}

// AwaitReady waits until the agent accepts gossip and RPC connections. The error quotes the output
// of an agent that exits or hangs.
func (a *Agent) AwaitReady(ctx context.Context) error {
	timer := time.NewTimer(Timeout)
	defer timer.Stop()
	select {
	case <-a.log.ready:
		return nil
	case <-a.exited:
		return fmt.Errorf("agent %s exited (%s):\n%s", a.Node, a.State(), a.Tail())
	case <-timer.C:
		return fmt.Errorf("agent %s is not ready after %v:\n%s", a.Node, Timeout, a.Tail())
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Command returns a client command of the agent's binary, such as "members", that connects to the
// agent.
func (a *Agent) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	return a.ClientCommand(ctx, a.Path, name, args...)
}

// ClientCommand is Command with the serf binary at path.
func (a *Agent) ClientCommand(ctx context.Context, path, name string, args ...string) *exec.Cmd {
	return a.command(ctx, path, append([]string{name, "-rpc-addr=" + a.RPC}, args...))
}

func (a *Agent) command(ctx context.Context, path string, args []string) *exec.Cmd {
	if len(a.Wrapper) > 0 {
		args = slices.Concat(a.Wrapper[1:], []string{path}, args)
		path = a.Wrapper[0]
	}
	return exec.CommandContext(ctx, path, args...)
}

var errMembersTimeout = errors.New("timeout")

// AwaitMembers waits until the agent lists exactly n members as alive.
func (a *Agent) AwaitMembers(ctx context.Context, n int, timeout time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errMembersTimeout)
	defer cancel()
	for {
		r, err := Run(a.Command(ctx, "members", "-status=alive"))
		// An empty list is one newline.
		alive := strings.Count(strings.TrimLeft(r.Stdout, "\n"), "\n")
		if err == nil && r.Status == 0 && alive == n {
			return nil
		}
		select {
		case <-time.After(membersInterval):
		case <-a.exited:
			return fmt.Errorf("agent %s exited (%s):\n%s", a.Node, a.State(), a.Tail())
		case <-ctx.Done():
			return fmt.Errorf("agent %s lists %d of %d members as alive: %w", a.Node, alive, n, context.Cause(ctx))
		}
	}
}

// FreeAddresses returns n different TCP addresses of host that are not in use.
func FreeAddresses(host string, n int) ([]string, error) {
	defer blockForks()()
	var list []string
	for range n {
		l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			return nil, err
		}
		defer l.Close() // after the loop, so that the next port is a different one
		list = append(list, l.Addr().String())
	}
	return list, nil
}

// ProbePorts returns an error unless the TCP ports are free at the address ip. A server that
// listens on all addresses, as the user's own agent may, also responds at each loopback address.
func ProbePorts(ip string, ports ...int) error {
	defer blockForks()()
	for _, port := range ports {
		l, err := net.Listen("tcp", net.JoinHostPort(ip, strconv.Itoa(port)))
		if err != nil {
			return err
		}
		_ = l.Close()
	}
	return nil
}

// blockForks delays the start of processes until unblock is called. A new process has a copy of
// each socket until it executes its program. On a busy host, that can keep the port of a closed
// listener in use until after an agent has tried to bind it.
func blockForks() (unblock func()) {
	syscall.ForkLock.RLock()
	return syscall.ForkLock.RUnlock
}

// CheckDefaultPorts returns an error if a program listens on one of the ports on all
// addresses. Tests that use these ports on loopback addresses would contact that program.
func CheckDefaultPorts(ports ...int) error {
	// No test uses 127.63.0.0/16, and the process ID keeps concurrent checks apart.
	ip := net.IPv4(127, 63, byte(os.Getpid()>>8), byte(os.Getpid()))
	if err := ProbePorts(ip.String(), ports...); errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("these tests need a port that is in use: %w\n"+
			"hint: stop the program that has the port, such as your own agent, or bind it to a single address", err)
	}
	return nil
}
