package handler

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/agent/shared/procgroup"
	"serf/eventbus"
)

// Member is the member whose events are handled.
type Member interface {
	// Self returns the current state of the local member.
	Self() *eventbus.Member
	// Respond responds to a query. It returns the errors of agent.Agent.Respond.
	Respond(ctx context.Context, id eventbus.QueryID, payload []byte) error
}

// Handlers runs scripts for the events of one member.
type Handlers struct {
	member  Member
	log     *journal.Journal
	options atomic.Pointer[Options]
	shell   shell
	run     func(context.Context, runRequest) runResult // runScript, except in tests

	// mu guards the fields up to lastValueTurn, and all queues. Whatever lets a waiting job begin
	// must call dispatch before it releases mu, because no goroutine polls the queues.
	mu sync.Mutex
	// queues is in the order of the configuration. Arrivals share the slice as offeredTo, so Set
	// makes a new one, and nothing changes it in place.
	queues        []*queue
	removedQueues []*queue // removed by Set, but not empty yet
	lastEvent     uint64   // number of the last arrival
	// awaitedJobs is the number of jobs that have an overdueTimer. Handlers that take turns begin
	// only while it is 0. An early start can raise it above 1.
	awaitedJobs int
	closed      bool          // no further event is accepted; the waiting ones may still run
	doubtTimer  *time.Timer   // nil unless failed runs wait for the end of a doubt
	changed     chan struct{} // closed when the queues change; nil unless AwaitUserEvents waits
	// valueText returns the latest text of a value. It is nil until the agent knows the values.
	valueText func(name string) string
	// valueRuns is the number of running value handlers that have not exceeded valueRunCounts. It
	// is at most valueRunsMax.
	valueRuns     int
	lastValueTurn uint64 // see queue.valueTurn

	ctx  context.Context // cancelled to kill the scripts
	kill context.CancelFunc
	runs sync.WaitGroup // running jobs

	forwarder  *forwarder             // nil without an agent
	view       func() agent.RatedView // nil without an agent
	counters   counters
	runCounter runCounter
	heldOutput sync.Map                                                // the scripts that logHeldOutput has warned about
	measure    atomic.Pointer[func(script string, took time.Duration)] // nil: not measured
}

// Start runs handlers for the events of a until Close or Detach, and logs their results.
func Start(a *agent.Agent, log *journal.Journal, handlers []Handler, o Options) *Handlers {
	h := New(agentMember{a}, log)
	h.Set(handlers, o)
	h.subscribe(a)
	return h
}

// subscribe starts to handle the events of a.
func (h *Handlers) subscribe(a *agent.Agent) {
	h.view = a.RatedView
	h.forwarder = startForwarder(a, h)
}

// New returns Handlers without handlers; see Set. The caller passes events to Handle.
func New(m Member, log *journal.Journal) *Handlers {
	h := &Handlers{member: m, log: log}
	h.run = h.runScript
	reapOrphans()
	h.options.Store(new(Options))
	h.ctx, h.kill = context.WithCancel(context.Background())
	return h
}

// ReplaceShell makes h call run in place of each script, for tests on virtual time. Call it before
// the first script starts.
func (h *Handlers) ReplaceShell(run func(ctx context.Context, stdin []byte) error) {
	h.run = func(ctx context.Context, r runRequest) runResult {
		return runResult{err: run(ctx, r.stdin)}
	}
}

// agentMember implements Member for an agent.
type agentMember struct{ *agent.Agent }

var _ Member = agentMember{}

// Self returns the local member with the announced tags and those that have been set. A script
// thus finds the port of a service also while it is down.
func (m agentMember) Self() *eventbus.Member { return withTags(*m.View().Local, m.Tags()) }

// withTags adds the tags that self lacks. It keeps and changes the map.
func withTags(self eventbus.Member, tags map[string]string) *eventbus.Member {
	// The map is nil if the last tag was removed after self was read.
	if tags != nil && !maps.Equal(tags, self.Tags) {
		maps.Copy(tags, self.Tags)
		self.Tags = tags
	}
	return &self
}

// Set replaces the handlers and options. A handler with an unchanged specification keeps its queue.
// The events that wait for any other handler go to the new handlers that match them, or are dropped
// with a warning. But an event that a removed handler has begun keeps its old handlers. Running
// scripts continue, and the options apply from the next run on.
func (h *Handlers) Set(handlers []Handler, o Options) {
	h.options.Store(&o)
	h.mu.Lock()
	defer h.mu.Unlock()
	old := slices.Clone(h.queues)
	h.queues = nil
	for _, handler := range handlers {
		h.runCounter.add(handler.filters(), Runs{})
		i := slices.IndexFunc(old, func(q *queue) bool { return q.handler.same(handler) })
		if i < 0 {
			h.queues = append(h.queues, &queue{handler: handler})
			continue
		}
		h.queues = append(h.queues, old[i])
		old = slices.Delete(old, i, i+1)
	}
	// Only the removed handlers remain in old. handOver needs them marked, and in removedQueues.
	for _, q := range old {
		q.isRemoved = true
	}
	h.removedQueues = append(h.removedQueues, old...)
	h.handOver(old)
	h.dispatch()
}

// Handle queues e for every handler that it matches. It never waits for a script. A member's own
// leave runs no handler of that member. After Close or Detach, Handle does nothing.
func (h *Handlers) Handle(e eventbus.Event) {
	if e.Type == eventbus.MemberLeave {
		e.Members = others(e.Members, h.member.Self().Name)
		if len(e.Members) == 0 {
			return
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return
	}
	jobs := h.enqueueAll(h.queues, h.arrive(e))
	h.dispatch()
	h.scheduleEarlyStart(jobs)
}

// arrive gives e its place in the order of events.
func (h *Handlers) arrive(e eventbus.Event) *arrival {
	h.lastEvent++
	return &arrival{event: e, number: h.lastEvent, queued: time.Now(), offeredTo: h.queues}
}

// enqueueAll adds a job for a to queues, once for each filter that matches, and returns the jobs.
func (h *Handlers) enqueueAll(queues []*queue, a *arrival) (jobs []*job) {
	var before *job
	for _, q := range queues {
		for range q.handler.matches(a.event) {
			before = h.enqueue(q, a, before)
			jobs = append(jobs, before)
		}
	}
	return jobs
}

// enqueue adds a job for a to q. before is the job of the previous handler for a, or nil.
func (h *Handlers) enqueue(q *queue, a *arrival, before *job) *job {
	j := &job{queue: q, arrival: a, before: before, done: make(chan struct{})}
	dropped := q.put(j)
	if dropped > 0 {
		h.onDropped(q.handler.Script, len(q.waiting), dropped, q.dropped)
	}
	return j
}

// others returns members without the one called name.
func others(members []*eventbus.Member, name string) []*eventbus.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m *eventbus.Member) bool { return m.Name == name })
}

// Close accepts no further events and waits until all waiting ones have been handled. When ctx ends
// first, the waiting events are dropped and running scripts are killed. Background processes of
// scripts continue.
func (h *Handlers) Close(ctx context.Context) {
	h.stopAccepting()
	done := make(chan struct{})
	go func() {
		// This includes the waiting events, because each job starts the next before it ends.
		h.runs.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
	h.kill()
	// A script may ignore SIGTERM until Docker kills the agent, so log the dropped events first.
	h.mu.Lock()
	h.dropWaiting()
	h.mu.Unlock()
	if !ended(done, procgroup.EndTimeout) {
		h.log.Printf(journal.Warn, "agent", "event handler scripts are still running, and cannot be killed")
	}
	h.shell.close()
}

// Detach accepts no further events, drops the waiting ones, and returns immediately. Running
// scripts continue, also after this process has exited. Another process then reads their output,
// because a script would be killed when it writes to a closed pipe.
func (h *Handlers) Detach() {
	h.stopAccepting()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dropWaiting()
	for _, q := range slices.Concat(h.removedQueues, h.queues) {
		if len(q.begun) > 0 {
			h.log.Printf(journal.Info, component, "Script '%s' will keep running after the agent exits", q.handler.Script)
		}
	}
	h.shell.detach()
}

// stopAccepting makes h ignore all further events.
func (h *Handlers) stopAccepting() {
	// This precedes closed, so that Handle still takes the events that the forwarder passes on.
	h.forwarder.close()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	h.noteChange()
}

// List returns the handlers in the form of "serf info"; see list.
func (h *Handlers) List() map[string]string {
	h.mu.Lock()
	defer h.mu.Unlock()
	handlers := make([]Handler, len(h.queues))
	for i, q := range h.queues {
		handlers[i] = q.handler
	}
	return list(handlers)
}

func (h *Handlers) current() *Options { return h.options.Load() }
