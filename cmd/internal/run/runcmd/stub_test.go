package runcmd_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/shared/runlink"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// stub is a command whose agent and members are played by a plan. It needs no cluster, so the
// times in it are exact.
type stub struct {
	*runtest.Trial
	t         *testing.T
	ctx       context.Context
	interrupt func() // ends ctx
	stop      func() // closes Command.Stop

	mu       sync.Mutex
	plan     plan
	requests []sent
}

// plan has the answers to the requests of a step, such as "wait", or of a step on one member, such
// as "n1 wait". The last answer is repeated. "agent" is the question about the name of the agent.
type plan map[string][]answer

type answer func(ctx context.Context) (wire.Relayed, error)

type sent struct {
	wire.Request
	at time.Duration
}

func says(r wire.Reply) answer {
	return fails(wire.Relayed{Reply: wire.Encode(r)})
}

func is(state wire.Outcome) answer {
	return says(wire.Reply{State: state})
}

func fails(r wire.Relayed) answer {
	return func(context.Context) (wire.Relayed, error) { return r, nil }
}

func hangs(ctx context.Context) (wire.Relayed, error) {
	<-ctx.Done()
	return wire.Relayed{}, ctx.Err()
}

func breaks(err error) answer {
	return func(context.Context) (wire.Relayed, error) { return wire.Relayed{}, err }
}

func (a answer) after(delay time.Duration) answer {
	return func(ctx context.Context) (wire.Relayed, error) {
		if !wire.Pause(ctx, delay, nil) {
			return wire.Relayed{}, ctx.Err()
		}
		return a(ctx)
	}
}

var (
	refused    = fails(wire.Relayed{Error: "connection refused"})
	closed     = fails(wire.Relayed{Error: "EOF", Closed: true})
	left       = fails(wire.Relayed{Error: "member has left", Gone: true, Cause: wire.FullCause{MemberLeft: true, TargetLeft: true}})
	overloaded = fails(wire.Relayed{Error: runlink.ErrOverloaded.Error(), Cause: wire.FullCause{Overloaded: true}})
	wantsKey   = says(wire.Reply{State: wire.StatePrepared, NeedsSignature: true, Signer: "alice"})
)

// withStub runs test with a command for n1 to nN. Steps that p omits succeed.
func withStub(t *testing.T, n int, p plan, test func(c *stub)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &stub{t: t, plan: plan{
			"agent": {fails(wire.Relayed{Agent: "n0"})}, "prepare": {is(wire.StatePrepared)}, "start": {is(wire.StateRunning)},
			"wait": {is(wire.OK)}, "health": {is(wire.OK)}, "cancel": {is(wire.Skipped)},
		}}
		maps.Copy(c.plan, p)
		c.Trial = &runtest.Trial{
			World: &runtest.World{T: t}, SSHKeys: []sshsigtest.Key{sshsigtest.NewKey()}, Began: time.Now(),
			Results: map[string]runcmd.Result{}, FinishedAfter: map[string]time.Duration{},
		}
		stop := make(chan struct{})
		c.stop = sync.OnceFunc(func() { close(stop) })
		c.ctx, c.interrupt = context.WithCancel(t.Context())
		defer c.interrupt()
		c.Command = runcmd.Command{Name: "deploy", Members: map[string]string{}, Stop: stop, Signer: c, Observer: c, Relay: c.answer}
		for i := range n {
			c.Members[fmt.Sprint("n", i+1)] = "alive"
		}
		test(c)
	})
}

func (c *stub) answer(ctx context.Context, member string, body []byte) ([]byte, error) {
	q, _ := wire.Decode[wire.Request](body)
	key := cmp.Or(string(q.Step), "agent")
	c.mu.Lock()
	if c.plan[member+" "+key] != nil {
		key = member + " " + key
	}
	answers := c.plan[key]
	c.plan[key] = answers[min(1, len(answers)-1):]
	c.requests = append(c.requests, sent{q, time.Since(c.Began)})
	c.mu.Unlock()
	r, err := answers[0](ctx)
	return wire.Encode(r), err
}

// want runs the command, and checks how long it takes and its outcomes.
func (c *stub) want(took time.Duration, outcomes ...string) {
	c.t.Helper()
	testutil.Require(c.t, c.Run(c.ctx))
	c.WantResults(outcomes...)
	if got := time.Since(c.Began); got < took || got > took+took/20+100*time.Millisecond {
		c.t.Errorf("%q after %v, want %v", outcomes, got, took)
	}
}

// sent returns the requests of a step.
func (c *stub) sent(s wire.Step) []sent {
	return slices.DeleteFunc(slices.Clone(c.requests), func(q sent) bool { return q.Step != s })
}

// gaps returns the times between the first requests of a step.
func (c *stub) gaps(s wire.Step, n int) string {
	var gaps []time.Duration
	for all := c.sent(s); len(all) > 1 && len(gaps) < n; all = all[1:] {
		gaps = append(gaps, all[1].at-all[0].at)
	}
	return fmt.Sprint(gaps)
}

// lists makes the member list show all members as alive, except for the changes of n1. Each change
// is a status, or a tag. The last one stays.
func (c *stub) lists(interval time.Duration, changes ...string) (calls *atomic.Int64) {
	calls = new(atomic.Int64)
	c.List = func(context.Context) (list []wire.Member, _ error) {
		calls.Add(1)
		for name := range c.Members {
			m := wire.Member{Name: name, Status: "alive"}
			if change := changes[min(int(time.Since(c.Began)/interval), len(changes)-1)]; name == "n1" && strings.Contains(change, "_") {
				m.Tags = runtest.TagsOf(change)
			} else if name == "n1" {
				m.Status = change
			}
			list = append(list, m)
		}
		return list, nil
	}
	return calls
}
