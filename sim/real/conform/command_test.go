//go:build real

package conform

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"

	"serf/sim/real/process"
)

// result is the outcome of a command.
type result struct {
	stdout, stderr string
	status         int
}

// all returns stdout and stderr, for checks that accept a message in either.
func (r result) all() string { return r.stdout + r.stderr }

// run runs the binary under test until it exits.
func (t *trial) run(args ...string) result { return t.runEnv(nil, args...) }

func (t *trial) runEnv(env []string, args ...string) result {
	t.needsInterface("commands")
	ctx, cancel := context.WithTimeout(context.Background(), 2*replyTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, process.Ours, args...)
	cmd.Env = append(os.Environ(), env...)
	t.timeline.note("serf %s", words(args))
	out, err := process.Run(cmd)
	r := result{out.Stdout, out.Stderr, out.Status}
	t.explain("serf "+strings.Join(args, " "), func() string { return r.stdout + r.stderr })
	if ctx.Err() != nil {
		t.failf("expected: serf %s exits within %s\nseen:     %s", strings.Join(args, " "), 2*replyTimeout, r.all())
	}
	if cmd.Process == nil {
		t.mustExecute(err)
	}
	t.must(err, "run "+process.Ours)
	return r
}

// cli runs a client command against the agent; flags go before positional arguments, after the
// address.
func (a *agentProc) cli(command string, args ...string) result {
	return a.t.run(append([]string{command, "-rpc-addr=" + a.RPC}, args...)...)
}

// shared has the agents for all checks that do not change their state, by trial.portsOnly. Checks
// that send a query need their own agent: HashiCorp Serf can give concurrent queries the same
// Lamport time, and then loses the replies to one of them.
var shared = map[bool]*sharing{false: {}, true: {}}

type sharing struct {
	sync.Mutex
	trial *trial
	agent *agentProc
}

// sharedMember describes the shared agent in statements.
const sharedMember = "an alive member named shared with the tags role=web and dc=east"

var sharedSetup = setup{node: "shared", args: []string{"-tag", "role=web", "-tag", "dc=east"}}

// sharedAgent returns the agent of sharedMember. It is started on the first call, and again after a
// check has crashed it.
func (t *trial) sharedAgent() *agentProc {
	if t.private {
		return t.start(sharedSetup)
	}
	s := shared[t.portsOnly]
	s.Lock()
	defer s.Unlock()
	if s.trial == nil || (s.trial.failure == "" && s.agent.exited()) {
		s.end()
		s.trial = newTrial("shared", "")
		s.trial.portsOnly = t.portsOnly
		stopWatching := s.trial.watchStalls()
		s.trial.attempt(func(owner *trial) { s.agent = owner.start(sharedSetup) })
		stopWatching()
	}
	if s.trial.failure != "" {
		t.agents = append(t.agents, s.trial.agents...)
		if s.trial.stalled.Load() {
			t.stall("the machine has delayed the start of the shared agent")
		}
		t.preparation = "the shared agent starts"
		t.failf("%s", s.trial.failure)
	}
	a := *s.agent
	a.t, a.shared = t, true
	a.watchDelays(true)
	t.timeline.addAgent(a.Node, a.ip)
	t.agents = append(t.agents, &a)
	return &a
}

// lostSharedAgent reports whether the shared agent has died while the check used it.
func (t *trial) lostSharedAgent() bool {
	return slices.ContainsFunc(t.agents, func(a *agentProc) bool { return a.shared && a.exited() })
}

func stopShared() {
	for _, s := range shared {
		s.Lock()
		s.end()
		s.Unlock()
	}
}

func (s *sharing) end() {
	if s.trial != nil {
		s.trial.finish()
	}
}
