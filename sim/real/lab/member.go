//go:build linux

package main

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
)

// logLinesMax is the number of log lines that are kept for each member.
const logLinesMax = 400

// member is an agent on its own host. It keeps its name and host when it is restarted.
type member struct {
	lab  *lab
	name string
	host *host
	path string // of the serf binary
	args []string
	// wrapper is a command that runs the agent, such as prlimit.
	wrapper []string

	process *process.Agent // nil before the first start

	mu   sync.Mutex
	log  []string
	down bool // stopped by the scenario, so that others must report a failure
}

func (m *member) rpcAddr() string { return net.JoinHostPort(m.host.addr, strconv.Itoa(rpcPort)) }

func (m *member) gossipAddr() string { return net.JoinHostPort(m.host.addr, strconv.Itoa(gossipPort)) }

// file returns the path of a file in the directory of the member.
func (m *member) file(name string) string { return filepath.Join(m.lab.dir, m.name, name) }

// write creates a file in the directory of the member.
func (m *member) write(name, content string) error {
	return os.WriteFile(m.file(name), []byte(content), 0o600)
}

// start starts the member and waits until it is ready.
func (m *member) start(extra ...string) {
	m.spawn(extra...)
	m.lab.must(m.process.AwaitReady(m.lab.ctx))
}

// spawn starts the member.
func (m *member) spawn(extra ...string) {
	m.process = &process.Agent{Path: m.path, Node: m.name, Bind: m.gossipAddr(), RPC: m.rpcAddr(), OnLine: m.readLine}
	m.process.Wrapper = append([]string{"ip", "netns", "exec", m.host.agentNamespace()}, m.wrapper...)
	// A repeated flag would cause a warning.
	defaults := slices.DeleteFunc([]string{"agent", "-node=" + m.name, "-bind=" + m.gossipAddr(), "-rpc-addr=" + m.rpcAddr(), "-log-level=debug"}, func(arg string) bool {
		name, _, _ := strings.Cut(arg, "=")
		return slices.ContainsFunc(m.args, func(own string) bool { return strings.HasPrefix(own, name+"=") })
	})
	m.process.Args = append(defaults, m.args...)
	m.process.Prepare = func(cmd *exec.Cmd) { cmd.Dir = m.lab.dir }
	m.lab.must(m.process.Start(extra...))
	m.setDown(false)
}

// readLine keeps a log line and passes it on to the observers.
func (m *member) readLine(line string) {
	m.mu.Lock()
	m.log = append(m.log, line)
	if len(m.log) > logLinesMax {
		m.log = append(m.log[:0], m.log[len(m.log)-logLinesMax/2:]...)
	}
	m.mu.Unlock()
	m.lab.observe(m, line)
}

// kill stops the agent like a crash.
func (m *member) kill() {
	m.setDown(true)
	m.process.Kill()
}

// leave sends SIGINT, so that the agent leaves the cluster and exits. It returns the exit status.
func (m *member) leave() int {
	m.setDown(true)
	status, err := m.process.Stop(syscall.SIGINT, 20*time.Second)
	m.lab.must(err)
	return status
}

func (m *member) signal(s syscall.Signal) { m.lab.must(m.process.Signal(s)) }

func (m *member) running() bool { return m.process != nil && m.process.Running() }

func (m *member) setDown(down bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.down = down
}

func (m *member) isDown() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.down
}

// ask calls f with an RPC client of the member.
func (m *member) ask(f func(c *rpc.Client, ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(m.lab.ctx, 10*time.Second)
	defer cancel()
	c, err := rpc.Dial(ctx, rpc.Options{Addr: m.rpcAddr()})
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

// lines returns the last log lines.
func (m *member) lines() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.log)
}

// count returns the number of lines that contain text.
func count(lines []string, text string) (n int) {
	for _, line := range lines {
		if strings.Contains(line, text) {
			n++
		}
	}
	return n
}
