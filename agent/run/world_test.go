package run

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/agent/check"
	"serf/agent/internal/runlink"
	"serf/agent/internal/sshsig/sshsigtest"
	"serf/agent/journal"
	"serf/sim/testutil"
)

// world is a cluster on virtual time. Its members n0, n1 and so on have the tag role=web, the
// signed handlers deploy and sh, and the unsigned handler uptime. They allow the key alice.
// Commands connect to n0.
type world struct {
	*agenttest.World
	t       *testing.T
	hosts   []*host
	alice   sshsigtest.Key
	signers string // path

	mu         sync.Mutex
	starts     []string // "MEMBER NAME PAYLOAD" of each script
	running    int
	runningMax int
}

// host is a member with simulated scripts. It implements runlink.RunScripts. world.mu guards it.
type host struct {
	*Server
	w        *world
	name     string
	log      *journal.Journal
	handlers map[string]runlink.Match
	duration time.Duration
	exit     runlink.Exit
	output   []byte   // written at the start of each script
	omitted  int64    // bytes before output
	service  *service // the first of offered; nil without one
	offered  services
	onEnd    func(payload string) // called when a script ends by itself; may be nil
	statuses func() []check.Status
	others   []<-chan struct{} // the ends of the scripts for events and queries
}

// inWorld runs test in a cluster of n members.
func inWorld(t *testing.T, n int, test func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, agenttest.Cluster(t, n, func(_ int, c *agent.Config) { c.Cluster.Tags = map[string]string{"role": "web"} }))
		test(w)
	})
}

func newWorld(t *testing.T, cluster *agenttest.World) *world {
	w := &world{World: cluster, t: t, alice: sshsigtest.NewKey(), signers: filepath.Join(t.TempDir(), "allowed")}
	w.allow("alice " + w.alice.Line())
	for _, a := range w.Agents {
		w.hosts = append(w.hosts, w.newHost(a))
	}
	return w
}

// newHost makes a reply to commands. It calls the prepare functions before any request arrives.
func (w *world) newHost(a *agent.Agent, prepare ...func(*host)) *host {
	h := &host{w: w, name: a.Name(), log: journal.New(journal.Options{}), duration: time.Second, handlers: map[string]runlink.Match{
		"deploy": {Handlers: 1, Signed: true}, "sh": {Handlers: 1, Signed: true}, "uptime": {Handlers: 1},
	}}
	h.statuses = func() []check.Status { return nil }
	prepared := make(chan struct{})
	defer close(prepared)
	h.Server = serve(a, h, func() []check.Status { <-prepared; return h.statuses() }, w.signers, h.log)
	for _, f := range prepare {
		f(h)
	}
	return h
}

// allow replaces the allowed signers file of all members.
func (w *world) allow(lines ...string) { testutil.WriteFile(w.t, w.signers, strings.Join(lines, "\n")) }

// restart replaces the agent of member i by one that remembers nothing.
func (w *world) restart(i int) {
	w.Crash(i)
	h := w.newHost(w.Start(i))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hosts[i] = h
}

// change calls f while no script starts or ends.
func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (h *host) Find(name string) runlink.Match {
	h.w.mu.Lock()
	defer h.w.mu.Unlock()
	return h.handlers[name]
}

func (h *host) Reserve(s runlink.Script) runlink.Slot {
	h.w.mu.Lock()
	defer h.w.mu.Unlock()
	if h.handlers[s.Name] != (runlink.Match{Handlers: 1, Signed: s.Signer != ""}) {
		return nil
	}
	h.handlers[s.Name] = runlink.Match{Handlers: 1, Signed: s.Signer != "", Busy: true}
	return &slot{host: h, script: s}
}

func (h *host) Stop(string) []<-chan struct{} { return h.others }

// slot is a simulated script. It implements runlink.Slot.
type slot struct {
	*host
	script  runlink.Script
	started bool
}

func (s *slot) Run(ctx context.Context) runlink.Exit {
	w := s.w
	var duration time.Duration
	w.change(func() {
		s.started, duration = true, s.duration
		w.starts = append(w.starts, fmt.Sprintf("%s %s %s", s.name, s.script.Name, s.script.Payload))
		w.running++
		w.runningMax = max(w.runningMax, w.running)
	})
	ended := pause(ctx, duration, s.agent.Done())
	var onEnd func(string)
	w.change(func() {
		w.running--
		onEnd = s.onEnd
	})
	if !ended {
		return runlink.Exit{Failure: fmt.Sprint(context.Cause(ctx)), Status: -1}
	}
	if onEnd != nil {
		onEnd(string(s.script.Payload))
	}
	return s.exit
}

func (s *slot) Output() (end []byte, omitted int64) {
	s.w.change(func() {
		if s.started {
			end, omitted = s.output, s.omitted
		}
	})
	return end, omitted
}

func (s *slot) Release() {
	s.w.change(func() { s.handlers[s.script.Name] = runlink.Match{Handlers: 1, Signed: s.script.Signer != ""} })
}

func (h *host) logText() string {
	var b strings.Builder
	for _, l := range h.log.Tail() {
		b.WriteString(l.Body() + "\n")
	}
	return b.String()
}

// wantStarts checks which scripts have started so far, in any order.
func (w *world) wantStarts(want ...string) {
	w.t.Helper()
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := slices.Sorted(slices.Values(w.starts)); !slices.Equal(got, want) {
		w.t.Errorf("started %q, want %q", got, want)
	}
}

// send passes a request to a member as the agent n0 would.
func (w *world) send(member string, q *request) *reply {
	w.t.Helper()
	r, err := decode[relayed](w.relay(w.t.Context(), member, encode(q)))
	answer, replyErr := decode[reply](r.Reply)
	if err := errors.Join(err, replyErr); err != nil {
		w.t.Fatalf("no reply from %s: %v, %s", member, err, r.Error)
	}
	return &answer
}

func (w *world) relay(ctx context.Context, member string, body []byte) []byte {
	w.mu.Lock()
	h := w.hosts[0]
	w.mu.Unlock()
	return h.Relay(ctx, member, body)
}

func (w *world) list(context.Context) (list []Member, _ error) {
	w.mu.Lock()
	h := w.hosts[0]
	w.mu.Unlock()
	for _, m := range h.agent.Members() {
		list = append(list, Member{Name: m.Name, Status: m.Status.String(), Tags: m.Tags})
	}
	return list, nil
}

// trial is a command with its results. It implements Signer and Follower.
type trial struct {
	Command
	w    *world
	keys []sshsigtest.Key
	// intercept, if set, plays the agent for each request. pass sends a request to its member. With
	// a nil result, the command gets no reply.
	intercept func(q *request, pass func(*request) *reply) *reply

	signErr  error
	signed   []string // fingerprints
	results  map[string]Result
	finished map[string]time.Duration
	began    time.Time
	observed []string // "signed NAME FINGERPRINT" and "started MEMBER"
	followed []string // "MEMBER > PROGRESS" and "MEMBER OMITTED OUTPUT"
}

// command returns a command that runs a handler on members, or else on all, with the payload v1.
func (w *world) command(name string, members ...string) *trial {
	c := &trial{w: w, keys: []sshsigtest.Key{w.alice}, results: map[string]Result{}, finished: map[string]time.Duration{}}
	c.Command = Command{Name: name, Payload: []byte("v1"), Members: map[string]string{}, Signer: c, Observer: c, Relay: c.relay, List: w.list}
	for _, m := range w.Agents[0].Members() {
		if len(members) == 0 || slices.Contains(members, m.Name) {
			c.Members[m.Name] = m.Status.String()
		}
	}
	return c
}

func (c *trial) relay(ctx context.Context, member string, body []byte) ([]byte, error) {
	if c.intercept == nil || member == "" {
		return c.w.relay(ctx, member, body), ctx.Err()
	}
	q, err := decode[request](body)
	if r := c.intercept(&q, func(q *request) *reply { return c.w.send(q.Member, q) }); r != nil {
		return encode(relayed{Reply: encode(r)}), err
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

// onStart makes f play the agent for starts only.
func (c *trial) onStart(f func(q *request, pass func(*request) *reply) *reply) *trial {
	c.intercept = func(q *request, pass func(*request) *reply) *reply {
		if q.Step != stepStart {
			return pass(q)
		}
		return f(q, pass)
	}
	return c
}

func (c *trial) Keys(context.Context) (fingerprints []string, choose bool) {
	for _, k := range c.keys {
		fingerprints = append(fingerprints, k.Fingerprint())
	}
	return fingerprints, true
}

func (c *trial) Sign(_ context.Context, fingerprint, namespace string, message []byte) ([]byte, error) {
	c.signed = append(c.signed, fingerprint)
	key := c.keys[slices.IndexFunc(c.keys, func(k sshsigtest.Key) bool { return k.Fingerprint() == fingerprint })]
	return key.SignFile(namespace, message), c.signErr
}

func (c *trial) Signed(name, key string) { c.observed = append(c.observed, "signed "+name+" "+key) }
func (c *trial) Started(member string)   { c.observed = append(c.observed, "started "+member) }

func (c *trial) Progress(member, text string) { c.followed = append(c.followed, member+" > "+text) }

func (c *trial) Output(member string, omitted int64, output []byte) {
	c.followed = append(c.followed, fmt.Sprintf("%s %d %.20s", member, omitted, output))
}

func (c *trial) Relapsed(r Result) {
	if before := c.results[r.Member]; before.Outcome != OK || strings.HasPrefix(before.Detail, "was ok") {
		c.w.t.Errorf("%s has relapsed after %+v", r.Member, before)
	}
	c.results[r.Member] = r
}

func (c *trial) Finished(r Result) {
	if _, twice := c.results[r.Member]; twice {
		c.w.t.Errorf("%s has two outcomes", r.Member)
	}
	c.results[r.Member], c.finished[r.Member] = r, time.Since(c.began)
}

// want runs the command and checks its outcomes, "MEMBER OUTCOME[: DETAIL]", sorted by member.
func (c *trial) want(want ...string) {
	c.w.t.Helper()
	c.began = time.Now()
	if err := c.Run(c.w.t.Context()); err != nil {
		c.w.t.Errorf("run: %v", err)
	}
	c.wantResults(want...)
}

func (c *trial) wantResults(want ...string) {
	c.w.t.Helper()
	var got []string
	for _, name := range slices.Sorted(maps.Keys(c.results)) {
		r := c.results[name]
		got = append(got, strings.TrimSuffix(fmt.Sprintf("%s %s: %s", name, r.Outcome, r.Detail), ": "))
	}
	if !slices.Equal(got, want) {
		c.w.t.Errorf("outcomes\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// wantFinished checks that a member had its outcome after about the duration d.
func (c *trial) wantFinished(member string, d time.Duration) {
	c.w.t.Helper()
	if got := c.finished[member]; got < d || got > d+time.Second {
		c.w.t.Errorf("%s had its outcome after %v, want %v", member, got, d)
	}
}

// after calls f in the background after a delay. wait returns when f has.
func after(delay time.Duration, f func()) (wait func()) {
	done := make(chan struct{})
	time.AfterFunc(delay, func() {
		defer close(done)
		f()
	})
	return func() { <-done }
}
