//go:build real

package lab

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
)

// member is an agent on its own host. It keeps its name and host when it is restarted.
type member struct {
	lab  *lab
	name string
	host *process.Host
	path string // of the serf binary
	args []string
	// wrapper is a command that runs the agent, such as prlimit.
	wrapper []string
	// inner is a host behind host on which the agent runs; see translate.
	inner *process.Host

	agent *process.Agent // of the last start
	down  atomic.Bool    // stopped by the scenario, so that others must report a failure
}

func (m *member) rpcAddr() string {
	return net.JoinHostPort(m.host.Addr, strconv.Itoa(process.RPCPort))
}

func (m *member) gossipAddr() string {
	return net.JoinHostPort(m.host.Addr, strconv.Itoa(process.GossipPort))
}

// file returns the path of a file in the directory of the member.
func (m *member) file(name string) string { return filepath.Join(m.lab.dir, m.name, name) }

// write creates a file in the directory of the member.
func (m *member) write(name, content string) error {
	return os.WriteFile(m.file(name), []byte(content), 0o600)
}

// start starts the member and waits until it is ready.
func (m *member) start(extra ...string) {
	m.spawn(extra...)
	m.lab.must(m.agent.AwaitReady(m.lab.ctx))
}

// spawn starts the member.
func (m *member) spawn(extra ...string) {
	m.agent = m.host.NewAgent(m.path, m.name, append([]string{"-log-level=debug"}, m.args...)...)
	if m.inner != nil {
		m.agent.Wrapper = m.inner.Wrapper()
	}
	m.agent.Wrapper = append(m.agent.Wrapper, m.wrapper...)
	m.agent.OnLine = func(line string) { m.lab.observe(m, line) }
	m.agent.Prepare = func(cmd *exec.Cmd) { cmd.Dir = m.lab.dir }
	m.agent.Launch(m.lab.t, extra...)
	m.down.Store(false)
}

// kill stops the agent like a crash.
func (m *member) kill() {
	m.down.Store(true)
	m.agent.Kill()
}

// leave sends SIGINT, so that the agent leaves the cluster and exits. It returns the exit status.
func (m *member) leave() int {
	m.down.Store(true)
	status, err := m.agent.Stop(syscall.SIGINT, 20*time.Second)
	m.lab.must(err)
	return status
}

func (m *member) signal(s syscall.Signal) { m.lab.must(m.agent.Signal(s)) }

func (m *member) running() bool { return m.agent != nil && m.agent.Running() }

// dial connects an RPC client to the member.
func (m *member) dial(ctx context.Context) (c *rpc.Client, err error) {
	err = m.lab.network.Switch.Do(func() (err error) {
		c, err = rpc.Dial(ctx, rpc.Options{Addr: m.rpcAddr()})
		return err
	})
	return c, err
}

// dialGossip connects to the gossip port of the member by "tcp" or "udp".
func (m *member) dialGossip(network string) (conn net.Conn, err error) {
	err = m.lab.network.Switch.Do(func() (err error) {
		conn, err = net.DialTimeout(network, m.gossipAddr(), time.Second)
		return err
	})
	return conn, err
}

// ask calls f with an RPC client of the member.
func (m *member) ask(f func(c *rpc.Client, ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(m.lab.ctx, 10*time.Second)
	defer cancel()
	c, err := m.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c, ctx)
}

// statuses returns the status of each member in the view of this one.
func (m *member) statuses() (map[string]string, error) {
	statuses := make(map[string]string)
	err := m.ask(func(c *rpc.Client, ctx context.Context) error {
		members, err := c.Members(ctx)
		for _, other := range members {
			statuses[other.Name] = other.Status
		}
		return err
	})
	return statuses, err
}

// logged returns the number of lines with text that the member has logged since its last start.
func (m *member) logged(text string) (n int) {
	for _, line := range m.agent.Lines() {
		if strings.Contains(line.Text, text) {
			n++
		}
	}
	return n
}
