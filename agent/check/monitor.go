package check

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"serf/agent"
	"serf/agent/internal/procgroup"
	"serf/agent/journal"
)

const (
	// DefaultInterval is the usual time between two attempts of a check.
	DefaultInterval = 2 * time.Second
	// IntervalMin is the shortest one. Each change of a service is gossiped to all members.
	IntervalMin = time.Second
	// killWait is how long Close waits for the programs that it has killed.
	killWait = procgroup.KillDelay + time.Second
)

// Monitor runs the checks of a member. It is the [agent.Config.TagFilter] of one agent. Its methods
// are safe for concurrent use.
type Monitor struct {
	log     *journal.Journal
	attempt attemptFunc
	ctx     context.Context // canceled by Close
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	mu       sync.Mutex
	agent    *agent.Agent // nil before Start
	opened   time.Time    // start of the first attempts; zero before Open
	tags     map[string]string
	interval time.Duration
	services map[string]*service
	drains   []string // the reasons of the calls of Drain that are not released
}

var _ agent.TagFilter = (*Monitor)(nil)

// New returns a monitor without checks. It logs each change of a service unless log is nil.
func New(log *journal.Journal) *Monitor {
	m := &Monitor{log: log, attempt: Check.attempt}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// Set replaces the checks. interval, which is raised to [IntervalMin], is the time between two
// attempts and the time limit of each. Checks that have not changed keep their state. A service
// that no longer has a check is announced as up.
func (m *Monitor) Set(checks []Check, interval time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	interval = max(interval, IntervalMin)
	old := m.services
	m.services = make(map[string]*service, len(checks))
	for _, c := range checks {
		s := old[c.name]
		switch {
		case s == nil:
			s = newService(c)
		case s.check != c:
			s.check = c
			s.reset()
		case interval != m.interval:
			s.halt()
		}
		if !m.opened.IsZero() {
			s.follow(m.tags)
		}
		m.services[c.name] = s
		delete(old, c.name)
	}
	for _, s := range old {
		s.halt()
	}
	m.interval = interval
	m.resume(0)
	if len(old) > 0 && m.isRunning() {
		m.wg.Go(m.announce)
	}
}

// Open implements [agent.TagFilter]. It waits for the first result of each check, for one interval
// at most, so that a restart does not change the announced tags.
func (m *Monitor) Open(addr netip.Addr, tags map[string]string) {
	var first sync.WaitGroup
	defer first.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.opened, m.tags = time.Now(), tags
	for _, s := range m.services {
		if s.follow(tags); s.port != 0 {
			first.Go(func() { m.test(m.ctx, s, addr) })
		}
	}
}

// Start begins the regular attempts. a is the agent whose TagFilter is m.
func (m *Monitor) Start(a *agent.Agent) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.agent = a
	m.resume(m.interval - time.Since(m.opened))
}

// Validate implements [agent.TagFilter]. It rejects the tag down_NAME of each check.
func (m *Monitor) Validate(tags map[string]string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(m.services)) {
		if err := m.services[name].check.ValidateTags(tags); err != nil {
			return err
		}
	}
	return nil
}

// Apply implements [agent.TagFilter]. It renames the tags of services that are down, and pauses or
// resumes the checks whose tag has changed.
func (m *Monitor) Apply(tags map[string]string) map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tags = tags
	announced := maps.Clone(tags)
	for name, s := range m.services {
		if s.follow(tags) {
			m.logStatus(s.status)
		}
		delete(announced, downPrefix+name) // from a time without this check
		if s.port == 0 {
			continue
		}
		delete(announced, upPrefix+name)
		if s.held || m.drainOf(s) != "" {
			announced[downPrefix+name] = tags[upPrefix+name]
		} else if s.prefix != "" {
			announced[s.prefix+name] = tags[upPrefix+name]
		}
	}
	m.resume(0)
	return announced
}

// Drain announces all checked services as down, and returns when the agent has begun to gossip
// that. reason appears in [Status.Drain]. The checks go on. After release, each service is tested
// immediately, and is announced as up when an attempt has passed and its check is up.
//
// Drains can overlap. They exist only in memory, so a restart ends them. Call Drain after
// [Monitor.Start]. It returns an error, and nothing stays drained, if the tags cannot be announced.
func (m *Monitor) Drain(reason string) (release func(), err error) {
	reason = cmp.Or(reason, noReason)
	m.mu.Lock()
	m.drains = append(m.drains, reason)
	m.mu.Unlock()
	release = sync.OnceFunc(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		i := slices.Index(m.drains, reason)
		m.drains = slices.Delete(m.drains, i, i+1)
		for _, s := range m.services {
			s.held = true
			s.halt() // an attempt in progress may have tested the previous release
		}
		m.resume(0)
	})
	if err := m.agent.RefreshTags(m.ctx); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// noReason stands for an empty reason of a drain.
const noReason = "no reason given"

// drainOf returns the Status.Drain of s. The caller holds mu.
func (m *Monitor) drainOf(s *service) string {
	switch reason, isSet := m.tags[drainPrefix+s.check.name]; {
	case s.port == 0:
	case isSet:
		return cmp.Or(reason, noReason)
	case len(m.drains) > 0:
		return m.drains[0]
	}
	return ""
}

// statusOf returns the complete status of s. The caller holds mu.
func (m *Monitor) statusOf(s *service) Status {
	status := s.status
	status.Drain = m.drainOf(s)
	return status
}

// Statuses returns the state of each check, sorted by name.
func (m *Monitor) Statuses() []Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	var statuses []Status
	for _, name := range slices.Sorted(maps.Keys(m.services)) {
		statuses = append(statuses, m.statusOf(m.services[name]))
	}
	return statuses
}

// Close ends all checks and kills their programs. The announced tags stay as they are.
func (m *Monitor) Close() {
	m.mu.Lock()
	m.cancel()
	services := slices.Collect(maps.Values(m.services))
	m.mu.Unlock()
	m.wg.Wait()
	deadline := time.Now().Add(killWait)
	for _, s := range services { // programs would survive the exit of this process
		_ = s.within(context.Background(), time.Until(deadline), func(context.Context) error { return nil })
	}
}

// isRunning reports whether m is between Start and Close. The caller holds mu.
func (m *Monitor) isRunning() bool { return m.agent != nil && m.ctx.Err() == nil }

// resume starts the attempts of each check that has none and is not paused. The first one begins
// after delay. The caller holds mu.
func (m *Monitor) resume(delay time.Duration) {
	for _, s := range m.services {
		if m.isRunning() && s.port != 0 && s.stop == nil {
			ctx, stop := context.WithCancel(m.ctx)
			s.stop = stop
			interval := m.interval
			m.wg.Go(func() { m.run(ctx, s, delay, interval) })
		}
	}
}

// run tests s until ctx ends.
func (m *Monitor) run(ctx context.Context, s *service, delay, interval time.Duration) {
	for sleep(ctx, delay) {
		start := time.Now()
		if m.test(ctx, s, m.agent.View().Local.Addr.Addr()) {
			m.announce()
		}
		delay = interval - time.Since(start)
	}
}

// test makes one attempt, and reports whether the service has gone up or down.
func (m *Monitor) test(ctx context.Context, s *service, host netip.Addr) (changed bool) {
	m.mu.Lock()
	c, addr, timeout := s.check, netip.AddrPortFrom(host.Unmap(), s.port), m.interval
	m.mu.Unlock()
	start := time.Now()
	failure := s.within(ctx, timeout, func(ctx context.Context) error { return m.attempt(c, ctx, addr) })
	m.mu.Lock()
	defer m.mu.Unlock()
	if ctx.Err() != nil { // the result of a halted check is stale
		return false
	}
	wasHeld := s.held
	if changed = s.record(start, failure); changed {
		m.logStatus(m.statusOf(s))
	}
	return changed || s.held != wasHeld
}

func (m *Monitor) logStatus(s Status) {
	level := journal.Info
	if s.IsDown() && s.Drain == "" {
		level = journal.Warn
	}
	m.log.Printf(level, "agent", "Check '%s' is %v", s.Name, s)
}

// announce makes the agent call Apply. Errors other than ErrBusy mean that the member has left or
// stopped.
func (m *Monitor) announce() {
	for errors.Is(m.agent.RefreshTags(m.ctx), agent.ErrBusy) && sleep(m.ctx, IntervalMin) {
	}
}

// sleep waits for d. It reports false if ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
