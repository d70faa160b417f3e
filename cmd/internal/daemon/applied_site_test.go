package daemon

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/agent/journal"
	"serf/agent/rpc"
	"serf/agent/shared/access"
	"serf/cmd/internal/applied"
	"serf/cmd/internal/daemon/handler"
	"serf/cmd/internal/render"
	"serf/sim/testutil"
)

// This file has a site on virtual time in which values are changed. The agents, their handlers,
// "serf render" and the wait of "serf values" are the real code. The programs that load the values
// are mocks, and record what they have loaded.

const (
	// failoverTemplate gives the pairs that parseTexts reads.
	failoverTemplate = `{{if value "maintenance"}}maintenance={{value "maintenance"}}` +
		`{{else}}maintenance=,host={{value "host"}},port={{value "port"}}{{end}}`
	// rejectedHost is a text that no program loads.
	rejectedHost = "typo"
)

// parseTexts reads "a=1,b=2".
func parseTexts(pairs string) map[string]string {
	texts := map[string]string{}
	for pair := range strings.SplitSeq(pairs, ",") {
		name, text, _ := strings.Cut(pair, "=")
		texts[name] = text
	}
	return texts
}

// loadMode is how a program and its command behave. The zero value loads immediately.
type loadMode struct {
	takes      time.Duration
	readsLate  bool // it reads its input after that time, and not before
	fails      bool
	failsAfter bool // it loads its input, and then the command fails
}

// hungLoad outlasts each timeout of a command.
var hungLoad = loadMode{takes: 2 * time.Minute}

// valueProgram is a program that uses values.
type valueProgram struct {
	names []string // that it reads

	mu    sync.Mutex
	mode  loadMode
	loads []valueLoad
}

type valueLoad struct {
	at    time.Time
	texts map[string]string // lacks the names that the loaded text does not need
}

func (p *valueProgram) setMode(m loadMode) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mode = m
}

// load is the reload command, or the script of the handler.
func (p *valueProgram) load(ctx context.Context, read func() string) error {
	p.mu.Lock()
	mode := p.mode
	p.mu.Unlock()
	input := read()
	if !waitUnless(ctx.Done(), mode.takes+time.Millisecond) {
		return ctx.Err()
	}
	if mode.readsLate {
		input = read()
	}
	texts := parseTexts(input)
	if mode.fails || input == "" || texts["host"] == rejectedHost {
		return errors.New("rejected")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.loads = append(p.loads, valueLoad{time.Now(), texts})
	if mode.failsAfter {
		return errors.New("rejected")
	}
	return nil
}

// hadLoaded reports whether the program has had those of texts that it uses, all together, at any
// moment since a time.
func (p *valueProgram) hadLoaded(texts map[string]string, since time.Time) bool {
	isUsed := func(name string) bool { _, isChanged := texts[name]; return isChanged }
	if !slices.ContainsFunc(p.names, isUsed) {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range slices.Backward(p.loads) {
		differs := func(name string) bool {
			text, isNeeded := l.texts[name]
			return isUsed(name) && isNeeded && text != texts[name]
		}
		if !slices.ContainsFunc(p.names, differs) {
			return true
		}
		if l.at.Before(since) {
			break
		}
	}
	return false
}

func (p *valueProgram) lastLoad() valueLoad {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.loads[len(p.loads)-1]
}

// valueHost is a host of a valueSite. Only the goroutine of the test starts and stops its parts.
type valueHost struct {
	site  *valueSite
	index int
	name  string
	dir   string
	// balancer reads the file of "serf render", and hook is a handler for the value host. Either may
	// be nil.
	balancer, hook *valueProgram
	reload         string // -reload

	process    *agentProcess // nil while the agent is stopped
	stopRender func()        // nil while render is stopped
	reread     chan os.Signal
	renderLog  siteLog

	mu    sync.Mutex
	pipes *sitePipes
	// runsSince is when the agent has started, or zero while it is stopped.
	runsSince time.Time
}

// valueSite has n0 without programs, n1 with a load balancer, n2 with a load balancer and a
// handler, and n3 with a handler.
type valueSite struct {
	*agenttest.World
	t     *testing.T
	hosts []*valueHost
}

// withValueSite runs test when all programs have loaded host=db1 and port=5432.
func withValueSite(t *testing.T, test func(s *valueSite)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := &valueSite{World: agenttest.Cluster(t, 0), t: t}
		defer s.close()
		for i := range 4 {
			h := &valueHost{site: s, index: i, name: fmt.Sprint("n", i), reload: "reload"}
			h.dir = filepath.Join(dir, h.name)
			testutil.Require(t, os.Mkdir(h.dir, 0o700))
			if i == 1 || i == 2 {
				h.balancer = &valueProgram{names: []string{"maintenance", "host", "port"}}
				testutil.WriteFile(t, h.path("template"), failoverTemplate)
			}
			if i >= 2 {
				h.hook = &valueProgram{names: []string{"host"}}
			}
			s.hosts = append(s.hosts, h)
			h.startAgent()
			h.startRender()
		}
		s.Pass(15 * time.Second)
		s.wantOutcome(s.set("host=db1,port=5432"), true, "Applied by: n1, n2, n3")
		s.Pass(5 * time.Second)
		test(s)
	})
}

func (s *valueSite) close() {
	for _, h := range s.hosts {
		h.endRender()
		h.stopAgent()
		if s.t.Failed() && h.balancer != nil {
			s.t.Log("render on ", h.name, ":\n", h.renderLog.text.String())
		}
	}
	time.Sleep(10 * time.Minute) // for the timers of retries
}

func (h *valueHost) path(name string) string { return filepath.Join(h.dir, name) }

// startAgent connects the parts of an agent, as agentProcess does. It does nothing if that runs.
func (h *valueHost) startAgent() {
	if h.process != nil {
		return
	}
	s, a := h.site, &agentProcess{log: journal.New(journal.Options{})}
	cfg := s.Config(h.index)
	cfg.Logger, cfg.SharesValues, cfg.SnapshotPath = nil, true, h.path("snapshot")
	a.config.SnapshotPath, a.config.NodeName = cfg.SnapshotPath, h.name
	for _, other := range s.hosts {
		if other != h {
			cfg.Seeds = append(cfg.Seeds, s.Addr(other.index))
		}
	}
	var handlers []handler.Handler
	if h.hook != nil {
		var err error
		handlers, err = handler.ParseAll([]string{"value:host=hook"})
		testutil.Require(s.t, err)
	}
	cfg.OnStart = func(member *agent.Agent) {
		a.agent, a.values = member, access.To(member).Values()
		a.handlers = handler.Start(member, a.log, handlers, handler.Options{})
		a.handlers.ReplaceShell(func(ctx context.Context, stdin []byte) error {
			return h.hook.load(ctx, func() string { return "host=" + strings.TrimSpace(string(stdin)) })
		})
		a.values.SetLocalUses(a.valueUses())
	}
	_, err := agent.Start(cfg)
	testutil.Require(s.t, err)
	a.server = rpc.NewServer(rpc.ForAgent(a.agent),
		rpc.ServerConfig{AuthKey: "token", Values: a.values, TakeRenderReport: a.rendered.take})
	pipes := &sitePipes{make(chan net.Conn), make(chan struct{})}
	go a.server.Serve(pipes)
	go a.agent.Join(s.t.Context(), cfg.Seeds, false) // the other agents may be stopped
	a.values.Run(a.handlers.ForValues())
	h.process = a
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pipes, h.runsSince = pipes, time.Now()
}

// stopAgent crashes the agent, and kills its scripts.
func (h *valueHost) stopAgent() {
	a := h.process
	if a == nil {
		return
	}
	h.process = nil
	h.mu.Lock()
	h.runsSince = time.Time{}
	h.mu.Unlock()
	synctest.Wait() // the server must have begun to serve
	_ = a.agent.Shutdown()
	_ = a.server.Close()
	canceled, cancel := context.WithCancel(context.Background())
	cancel()
	a.handlers.Close(canceled)
	a.rendered.readers.close()
}

func (h *valueHost) restartAgent() {
	h.stopAgent()
	h.startAgent()
	h.site.Pass(15 * time.Second)
}

// hasRunSince reports whether the agent has been running without a break since a time.
func (h *valueHost) hasRunSince(t time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !h.runsSince.IsZero() && !h.runsSince.After(t)
}

func (h *valueHost) connect(ctx context.Context) (*rpc.Client, error) {
	h.mu.Lock()
	pipes := h.pipes
	h.mu.Unlock()
	conn, err := pipes.dial()
	if err != nil {
		return nil, err
	}
	return rpc.NewClient(ctx, conn, rpc.Options{AuthKey: "token"})
}

// startRender does nothing if render runs, or the host has no load balancer.
func (h *valueHost) startRender() {
	if h.balancer == nil || h.stopRender != nil {
		return
	}
	readFile := func() string {
		content, _ := os.ReadFile(h.path("out")) // a program rejects a missing file
		return string(content)
	}
	h.reread = make(chan os.Signal)
	o := render.Options{
		Template: h.path("template"), Out: h.path("out"), Reload: h.reload, Reread: h.reread,
		RunReload: func(ctx context.Context) error { return h.balancer.load(ctx, readFile) },
		Stderr:    &h.renderLog, Connect: h.connect,
	}
	ctx, cancel := context.WithCancel(context.Background())
	result := make(chan error, 1)
	go func() { result <- render.Run(ctx, o) }()
	h.stopRender = func() {
		cancel()
		testutil.Require(h.site.t, <-result)
	}
}

func (h *valueHost) endRender() {
	if h.stopRender != nil {
		h.stopRender()
		h.stopRender = nil
	}
}

// hadLoaded is valueProgram.hadLoaded for all programs of the host.
func (h *valueHost) hadLoaded(texts map[string]string, since time.Time) bool {
	lacks := func(p *valueProgram) bool { return p != nil && !p.hadLoaded(texts, since) }
	return !lacks(h.balancer) && !lacks(h.hook)
}

// The waits of "serf values" in a script, on a terminal, and with -applied.
var (
	inScript   = applied.Question{}
	onTerminal = applied.Question{Timeout: applied.DefaultTimeout}
	withFlag   = applied.Question{
		IsStrict: true, Timeout: applied.DefaultTimeout, BusyTimeout: applied.DefaultBusyTimeout,
	}
)

// change does what "serf values -set" does.
func (h *valueHost) change(q applied.Question, pairs string) (applied.Outcome, error) {
	ctx := h.site.t.Context()
	client, err := h.connect(ctx)
	if err != nil {
		return applied.Outcome{}, err
	}
	defer client.Close()
	if pairs == "" {
		return q.Ask(ctx, client)
	}
	q.Texts = parseTexts(pairs)
	q.Required = slices.Collect(maps.Keys(q.Texts))
	r, err := client.SetValues(ctx, q.Texts)
	if err != nil {
		return applied.Outcome{}, err
	}
	return q.AfterWrite(ctx, client, r), nil
}

// run changes values on n0. Without pairs, it asks about all values.
func (s *valueSite) run(q applied.Question, pairs string) applied.Outcome {
	s.t.Helper()
	o, err := s.hosts[0].change(q, pairs)
	testutil.Require(s.t, err)
	return o
}

func (s *valueSite) set(pairs string) applied.Outcome {
	s.t.Helper()
	return s.run(withFlag, pairs)
}

// wantOutcome checks the verdict and all lines. "FILE" stands for the path of a rendered file.
func (s *valueSite) wantOutcome(o applied.Outcome, isApplied bool, want ...string) {
	s.t.Helper()
	lines := o.Lines()
	for i := range lines {
		for _, h := range s.hosts {
			lines[i] = strings.ReplaceAll(lines[i], h.path("out"), "FILE")
		}
	}
	testutil.WantList(s.t, "lines", lines, want...)
	testutil.Want(s.t, "applied", o.IsApplied(), isApplied)
}
