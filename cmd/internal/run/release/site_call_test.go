package release

import (
	"slices"
	"time"
)

// call simulates one call of "serf release": the driver of a Command.
type call struct {
	site    *site
	options Options
	release Release
	machine *Command // nil after it has ended or was killed
	skew    time.Duration
	began   time.Time

	cancels     int
	reverting   []*host
	hasPassed   bool
	notice      Notice // the last one
	noticedAt   time.Time
	record      *Record   // nil until the commit is signed
	committedAt time.Time // when a server first had the record
	reports     map[string]Report
	summary     *Summary

	history callHistory
}

func defaultOptions() Options {
	plan := Plan{Batch: 1, MinUp: 1, Drain: 3 * time.Second, WaitHealthy: 10 * time.Second, HealthyFor: 4 * time.Second}
	return Options{Plan: plan, Timeout: 2 * time.Minute}
}

func (s *site) startCall(version string, o Options) *call {
	o.Version = version
	c := &call{site: s, options: o, release: Release{Version: version, Plan: o.Plan}, skew: s.skew, began: s.now, reports: map[string]Report{}}
	s.logf("call %s %+v, clock off by %v", version, o, c.skew)
	c.machine = NewCommand(c.now(), o, s.ci.sorted(), s.random)
	s.calls = append(s.calls, c)
	return c
}

func (c *call) now() time.Time   { return c.site.now.Add(c.skew) }
func (c *call) isRollback() bool { return c.notice.Purpose == ForRollback }
func (c *call) hasEnded() bool   { return c.machine == nil }

func (c *call) kill() {
	if !c.hasEnded() {
		c.machine, c.history.endedAt = nil, c.site.now
	}
}

func (c *call) interrupt() {
	c.history.isInterrupted = true
	c.step(c.machine.Interrupt)
}

func (c *call) step(input func()) {
	if c.hasEnded() {
		return
	}
	s := c.site
	input()
	e := c.machine.Tick(c.now())
	if e.Cancel {
		c.cancel()
	}
	for _, r := range e.Reports {
		s.logf("call %s: %v", c.release.Version, r)
		c.reports[r.Server] = r
		c.history.wasOK = c.history.wasOK || r.Outcome == OK
	}
	for _, q := range e.Ask {
		c.ask(q)
	}
	if e.Sign != nil {
		c.sign(e.Sign)
	}
	for _, start := range e.Start {
		c.start(start)
	}
	c.notify()
	if e.Done != nil {
		s.logf("call %s ends: %+v", c.release.Version, *e.Done)
		c.summary = e.Done
		c.kill()
		s.judge.callEnded(c)
	}
}

func (c *call) notify() {
	s, n := c.site, c.machine.Notice()
	if n == nil || (*n == c.notice && s.now.Sub(c.noticedAt) < NoticeInterval) {
		return
	}
	c.notice, c.noticedAt = *n, s.now
	for _, h := range s.hosts {
		if s.ci.members[h.name].Presence != Alive {
			continue
		}
		s.after(s.latency(), func() {
			if s.ci.reaches(h) && !h.isHashiCorp {
				h.step(func() { h.machine.Notify(s.now, *n) })
				c.step(func() { c.machine.Noticed(new(h.machine.Status(s.now, 0))) })
			}
		})
	}
}

// notePass carries the first pass of a check to the command.
func (c *call) notePass() {
	if !c.hasPassed {
		c.hasPassed = true
		c.site.after(c.site.latency(), func() { c.step(func() { c.machine.Passing() }) })
	}
}

func (c *call) ask(q Question) {
	if q.Commit && c.record == nil {
		c.record = &Record{Release: c.release, Signer: "ci"}
		c.site.judge.commitSigned(c)
	}
	var commit *Record
	if q.Commit {
		commit = c.record
	}
	c.site.ask(&c.site.ci, q, commit, func(r Reply) {
		if r.Status != nil && c.release.Stamp == (Stamp{}) {
			c.history.surveyed = max(c.history.surveyed, r.Status.Wanted.Millis)
			c.site.judge.surveyed(c, c.site.host(q.Server), r.Status)
		}
		c.step(func() { c.machine.Replied(c.now(), q, r) })
	})
}

func (c *call) sign(p *Proposal) {
	s := c.site
	c.release.Stamp = Stamp{Millis: p.Millis, Digest: [32]byte{byte(s.random.Uint64()), byte(s.random.Uint64()), byte(s.random.Uint64())}}
	s.after(s.latency(), func() {
		refusals := map[string]Result{}
		for _, name := range p.Servers {
			if refusal := c.refusalOf(s.host(name)); refusal != nil {
				refusals[name] = *refusal
			}
		}
		c.step(func() { c.machine.Signed(c.release.Stamp, refusals) })
	})
}

func (c *call) refusalOf(h *host) *Result {
	switch {
	case !c.site.ci.reaches(h):
		return &Result{Outcome: Unreachable, Detail: "timeout"}
	case h.lacksKey:
		return &Result{Outcome: "denied", Detail: keyNotAllowed}
	}
	return nil
}

func (c *call) start(start Start) {
	s, h, cancels := c.site, c.site.host(start.Server), c.cancels
	s.after(s.latency(), func() {
		refusal := c.refusalOf(h)
		if c.cancels != cancels {
			refusal = &Result{Outcome: Skipped}
		}
		if refusal != nil {
			c.step(func() { c.machine.Finished(c.now(), h.name, *refusal) })
			return
		}
		h.step(func() {
			begin := h.machine.Start
			if start.IsUndo {
				begin = h.machine.Undo
			}
			r := c.release
			r.Purpose, r.HasWorked = start.Purpose, start.HasWorked
			if refusal := begin(s.now, r); refusal != nil {
				c.finish(h, *refusal)
				return
			}
			h.caller = c
		})
	})
}

// noteRevert carries the progress of a failed install to the command, but never after its result.
func (c *call) noteRevert(h *host) {
	if slices.Contains(c.reverting, h) {
		return
	}
	c.reverting = append(c.reverting, h)
	c.site.after(c.site.latency(), func() {
		if h.caller == c && h.machine.IsReverting() {
			c.step(func() { c.machine.Reverting(h.name) })
		}
	})
}

// finish carries the result of a start to the command.
func (c *call) finish(h *host, r Result) {
	s := c.site
	delay := s.latency()
	if h.side != s.ci.side {
		r, delay = Result{Outcome: Unknown, Detail: "no contact"}, s.upTo(time.Minute)
	}
	s.after(delay, func() { c.step(func() { c.machine.Finished(c.now(), h.name, r) }) })
}

func (c *call) cancel() {
	c.cancels++
	for _, h := range c.site.hosts {
		if h.caller == c && c.site.ci.reaches(h) {
			h.step(func() { h.machine.Cancel(c.site.now) })
		}
	}
}
