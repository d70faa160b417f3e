//go:build real

package conform

import (
	"context"
	"os"
	"os/exec"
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
	ctx, cancel := context.WithTimeout(context.Background(), 2*replyTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, process.Ours, args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := process.Run(cmd)
	r := result{out.Stdout, out.Stderr, out.Status}
	t.explain("serf "+strings.Join(args, " "), func() string { return r.stdout + r.stderr })
	if ctx.Err() != nil {
		t.failf("expected: serf %s exits within %s\nseen:     %s", strings.Join(args, " "), 2*replyTimeout, r.all())
	}
	t.must(err, "run "+process.Ours)
	return r
}

// cli runs a client command against the agent; flags go before positional arguments, after the
// address.
func (a *agentProc) cli(command string, args ...string) result {
	return a.t.run(append([]string{command, "-rpc-addr=" + a.RPC}, args...)...)
}

// shared is an agent for all checks that do not change its state. Checks that send a query need
// their own agent: HashiCorp Serf can give concurrent queries the same Lamport time, and then loses
// the replies to one of them.
var shared struct {
	sync.Mutex
	trial *trial
	agent *agentProc
}

// sharedAgent returns an agent named shared with the tags role=web and dc=east. It is started on
// the first call, and again after a check has crashed it.
func (t *trial) sharedAgent() *agentProc {
	shared.Lock()
	defer shared.Unlock()
	if shared.trial == nil || shared.trial.failure == "" && shared.agent.exited() {
		endShared()
		shared.trial = newTrial("shared", "")
		shared.trial.attempt(func(s *trial) {
			shared.agent = s.start(setup{node: "shared", args: []string{"-tag", "role=web", "-tag", "dc=east"}})
		})
	}
	if shared.trial.failure != "" {
		t.failf("start the shared agent: %s", shared.trial.failure)
	}
	a := *shared.agent
	a.t = t
	stdout, stderr := a.stdout, a.stderr
	t.explain("output of the shared agent after its exit", func() string {
		if !a.exited() {
			return "the agent is running"
		}
		return stdout.String() + stderr.String()
	})
	return &a
}

func stopShared() {
	shared.Lock()
	defer shared.Unlock()
	endShared()
}

func endShared() {
	if shared.trial != nil {
		shared.trial.finish()
	}
}
