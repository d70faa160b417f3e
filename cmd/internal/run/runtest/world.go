// Package runtest has clusters on virtual time, with simulated scripts and checks, for the tests of
// runs and releases.
package runtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/agent/journal"
	"serf/agent/shared/access"
	"serf/agent/shared/runlink"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/relay"
	"serf/cmd/internal/run/releasemember"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runmember"
	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/cmd/internal/run/wire"
)

// World is a cluster on virtual time. Its members n0, n1 and so on have the tag role=web, the
// signed handlers deploy and sh, and the unsigned handler uptime. They allow the key alice.
// Commands connect to n0.
type World struct {
	*agenttest.World
	T           *testing.T
	Hosts       []*Host
	Alice       sshsigtest.Key
	SignersFile string // path

	mu         sync.Mutex
	Starts     []string // "MEMBER NAME PAYLOAD" of each script
	running    int
	RunningMax int
}

// Host is a member with simulated scripts. It implements runhost.RunScripts. World.mu guards it.
type Host struct {
	*runmember.Server
	Agent     *agent.Agent
	Network   *runlink.Streams
	Relay     *relay.Relay
	Responder *releasemember.Responder
	Releases  *releasemember.Releases // nil unless it serves releases
	isBlocked atomic.Bool
	World     *World
	Name      string
	Log       *journal.Journal
	Handlers  map[string]runhost.Match
	Duration  time.Duration
	Exit      runhost.Exit
	Written   []byte   // written at the start of each script
	Omitted   int64    // bytes before Written
	Service   *service // the first of Offered; nil without one
	Offered   Services
	OnEnd     func(payload string) // called when a script ends by itself; may be nil
	Statuses  func() []check.Status
	Others    []<-chan struct{} // the ends of the scripts for events and queries
}

// InWorld runs test in a cluster of n members.
func InWorld(t *testing.T, n int, test func(w *World)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := NewWorld(t, agenttest.Cluster(t, n, func(_ int, c *agent.Config) { c.Cluster.Tags = map[string]string{"role": "web"} }))
		test(w)
	})
}

func NewWorld(t *testing.T, cluster *agenttest.World) *World {
	w := &World{World: cluster, T: t, Alice: sshsigtest.NewKey(), SignersFile: filepath.Join(t.TempDir(), "allowed")}
	w.Allow("alice " + w.Alice.Line())
	for _, a := range w.Agents {
		w.Hosts = append(w.Hosts, w.NewHost(a))
	}
	return w
}

// NewHost makes a reply to commands. It calls the prepare functions before any request arrives.
func (w *World) NewHost(a *agent.Agent, prepare ...func(*Host)) *Host {
	h := &Host{World: w, Name: a.Name(), Log: journal.New(journal.Options{}), Duration: time.Second, Handlers: map[string]runhost.Match{
		"deploy": {Handlers: 1, Signed: true}, "sh": {Handlers: 1, Signed: true}, "uptime": {Handlers: 1},
	}}
	h.Statuses = func() []check.Status { return nil }
	prepared := make(chan struct{})
	defer close(prepared)
	h.Agent, h.Network, h.Relay = a, access.To(a).Runs(), relay.New(a)
	h.Server, h.Responder = new(runmember.Server), new(releasemember.Responder)
	h.SetSignersFile(w.SignersFile)
	h.Responder.Init(a, h.Server, h.ask, h.Log)
	h.Serve(a, h, h.Responder, func() []check.Status { <-prepared; return h.Statuses() }, h.Log)
	for _, f := range prepare {
		f(h)
	}
	return h
}

// Allow replaces the allowed signers file of all members.
func (w *World) Allow(lines ...string) {
	if err := os.WriteFile(w.SignersFile, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		w.T.Fatal(err)
	}
}

// Restart replaces the agent of member i by one that remembers nothing.
func (w *World) Restart(i int) {
	w.Crash(i)
	h := w.NewHost(w.Start(i))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.Hosts[i] = h
}

// Change calls f while no script starts or ends.
func (w *World) Change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// Block keeps a server from asking the others, like a firewall.
func (h *Host) Block() { h.isBlocked.Store(true) }

func (h *Host) ask(ctx context.Context, member string, body []byte) []byte {
	if h.isBlocked.Load() {
		return wire.Encode(wire.Relayed{Error: "timeout"})
	}
	return h.Relay.Send(ctx, member, body, true)
}

func (h *Host) Find(name string) runhost.Match {
	h.World.mu.Lock()
	defer h.World.mu.Unlock()
	return h.Handlers[name]
}

func (h *Host) Reserve(s runhost.Script) runhost.Slot {
	h.World.mu.Lock()
	defer h.World.mu.Unlock()
	if h.Handlers[s.Name] != (runhost.Match{Handlers: 1, Signed: s.Signer != ""}) {
		return nil
	}
	h.Handlers[s.Name] = runhost.Match{Handlers: 1, Signed: s.Signer != "", Busy: true}
	return &slot{Host: h, script: s}
}

func (h *Host) Stop(string) []<-chan struct{} { return h.Others }

// slot is a simulated script. It implements runhost.Slot.
type slot struct {
	*Host
	script  runhost.Script
	started bool
}

func (s *slot) Run(ctx context.Context) runhost.Exit {
	w := s.World
	var duration time.Duration
	w.Change(func() {
		s.started, duration = true, s.Duration
		w.Starts = append(w.Starts, fmt.Sprintf("%s %s %s", s.Name, s.script.Name, s.script.Payload))
		w.running++
		w.RunningMax = max(w.RunningMax, w.running)
	})
	ended := wire.Pause(ctx, duration, s.Agent.Done())
	var onEnd func(string)
	w.Change(func() {
		w.running--
		onEnd = s.OnEnd
	})
	if !ended {
		return runhost.Exit{Failure: fmt.Sprint(context.Cause(ctx)), Status: -1}
	}
	if onEnd != nil {
		onEnd(string(s.script.Payload))
	}
	return s.Exit
}

func (s *slot) Output() (end []byte, omitted int64) {
	s.World.Change(func() {
		if s.started {
			end, omitted = s.Written, s.Omitted
		}
	})
	return end, omitted
}

func (s *slot) Release() {
	s.World.Change(func() { s.Handlers[s.script.Name] = runhost.Match{Handlers: 1, Signed: s.script.Signer != ""} })
}

func (h *Host) LogText() string {
	var b strings.Builder
	for _, l := range h.Log.Tail() {
		b.WriteString(l.Body() + "\n")
	}
	return b.String()
}

// WantStarts checks which scripts have started so far, in any order.
func (w *World) WantStarts(want ...string) {
	w.T.Helper()
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := slices.Sorted(slices.Values(w.Starts)); !slices.Equal(got, want) {
		w.T.Errorf("started %q, want %q", got, want)
	}
}

// Send passes a request to a member as the agent n0 would.
func (w *World) Send(member string, q *wire.Request) *wire.Reply {
	w.T.Helper()
	r, err := wire.Decode[wire.Relayed](w.Relay(w.T.Context(), member, wire.Encode(q)))
	answer, replyErr := wire.Decode[wire.Reply](r.Reply)
	if err := errors.Join(err, replyErr); err != nil {
		w.T.Fatalf("no reply from %s: %v, %s", member, err, r.Error)
	}
	return &answer
}

func (w *World) Relay(ctx context.Context, member string, body []byte) []byte {
	w.mu.Lock()
	h := w.Hosts[0]
	w.mu.Unlock()
	return h.Relay.Send(ctx, member, body, true)
}

func (w *World) List(context.Context) (list []wire.Member, _ error) {
	w.mu.Lock()
	h := w.Hosts[0]
	w.mu.Unlock()
	for _, m := range h.Agent.Members() {
		list = append(list, wire.Member{Name: m.Name, Status: m.Status.String(), Tags: m.Tags})
	}
	return list, nil
}

// After calls f in the background after a delay. wait returns when f has.
func After(delay time.Duration, f func()) (wait func()) {
	done := make(chan struct{})
	time.AfterFunc(delay, func() {
		defer close(done)
		f()
	})
	return func() { <-done }
}

func (w *World) Stop(name string, members ...string) *Trial {
	c := w.Command(name, members...)
	c.StopScripts, c.Payload = true, nil
	return c
}

// Passing makes the check http of n0 pass all the time, and Failing makes it fail.
func Passing() []check.Status { return []check.Status{{Name: "http", Up: true, PassedAt: time.Now()}} }

func Failing() []check.Status {
	return []check.Status{{Name: "http", Reason: "status 503", FailedAt: time.Now()}}
}

// TagsOf returns the tags KEY or KEY=VALUE in text. The default value is a port.
func TagsOf(text string) map[string]string {
	tags := make(map[string]string)
	for field := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(field, "=")
		tags[key] = cmp.Or(value, "80")
	}
	return tags
}
