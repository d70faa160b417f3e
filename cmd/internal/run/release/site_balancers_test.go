package release

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// confirmer simulates a load balancer with the tag lists_http: its agent, its "serf render" and its
// program, whose list lags behind the rule.
type confirmer struct {
	balancer
	name string

	isAgentOff, isRenderOff, reloadFails bool
	reloadTime                           time.Duration // in addition to the usual one

	file, program map[string]bool // the servers that they have
	loading       map[string]bool // nil unless a reload is in progress
	troubledAt    time.Time       // when it last could not confirm
	trustedAt     time.Time       // when its view was last trusted
}

func (s *site) addConfirmer() {
	c := &confirmer{name: fmt.Sprint("lb", len(s.confirmers)+1)}
	c.site, c.list.Service = s, "http"
	s.confirmers = append(s.confirmers, c)
	s.every(time.Second, c.render)
}

func (s *site) confirmerNames() (names []string) {
	for _, c := range s.confirmers {
		names = append(names, c.name)
	}
	return names
}

func (c *confirmer) render() {
	s := c.site
	if c.isAgentOff || c.isRenderOff || c.reloadFails || c.side != s.ci.side {
		c.troubledAt = s.now
	}
	if c.isRenderOff {
		return
	}
	side := c.side
	if c.isAgentOff {
		c.side = -1 // it then lists what passes its check, as if it were cut off
	}
	c.poll(s)
	c.side = side
	if c.view.Trusted {
		c.trustedAt = s.now
	}
	c.file = map[string]bool{}
	for _, server := range c.list.Last {
		c.file[server.Name] = true
	}
	if c.loading != nil || maps.Equal(c.file, c.program) {
		return
	}
	c.loading = c.file
	s.after(s.upTo(time.Second)+c.reloadTime, func() {
		if !c.reloadFails {
			c.program = c.loading
		}
		c.loading = nil
	})
}

// answer replies as the agent does.
func (c *confirmer) answer(h *host, q *DrainQuestion) Reply {
	isAbsent := c.program != nil && !c.program[h.name] && !c.loading[h.name] && !c.file[h.name]
	cause := "it still has the server"
	switch {
	case c.isRenderOff:
		cause = "its serf render has exited"
	case !c.view.Trusted:
		cause = "its view is doubtful"
	case !q.IsDrained, isAbsent && c.members[h.name].Deploying, q.MayKeep && len(c.file) == 1 && c.file[h.name]:
		return Reply{}
	}
	return Reply{Refusal: Result{Outcome: Skipped, Detail: cause}}
}

func (h *host) askConfirmer(q Question) {
	s, step := h.site, h.later()
	c := s.confirmers[slices.Index(s.confirmerNames(), q.Server)]
	s.judge.asksConfirmer(h)
	s.after(s.latency(), func() {
		r, delay := Reply{Refusal: Result{Outcome: Skipped, Detail: "timeout"}}, silenceTime
		if !c.isAgentOff && c.side == h.side {
			r, delay = c.answer(h, q.Drain), s.latency()
		}
		s.after(delay, func() { step(func() { h.machine.Replied(s.now, q, r) }) })
	})
}

// confirmerFaults returns the faults of the load balancers with the tag, if the site has any.
func (y *history) confirmerFaults() map[string]func(*host) {
	if len(y.confirmers) == 0 {
		return nil
	}
	one := func() *confirmer { return pick(y.site, y.confirmers...) }
	return map[string]func(*host){
		"render stops":            func(*host) { forAWhile(y, &one().isRenderOff, true, false) },
		"agent of a list stops":   func(*host) { forAWhile(y, &one().isAgentOff, true, false) },
		"reload fails":            func(*host) { forAWhile(y, &one().reloadFails, true, false) },
		"reload is slow":          func(*host) { forAWhile(y, &one().reloadTime, pick(y.site, 8*sec, 25*sec), false) },
		"cut a list with the tag": func(*host) { forAWhile(y, &one().side, 3, false) },
	}
}

// hasReturnedTo reports whether version was committed more than once.
func (j *judge) hasReturnedTo(version string) bool {
	commits := 0
	for _, c := range j.calls {
		if c.record != nil && c.release.Version == version {
			commits++
		}
	}
	return commits > 1
}

func (j *judge) asksConfirmer(h *host) {
	isRollback := h.caller != nil && h.caller.notice.Purpose == ForRollback
	j.expect("no rollback or revert waits for a load balancer", !isRollback && len(h.history.scripts) == 0, h.name)
}

// judgeLists judges the first script of an install by the lists of the programs.
func (j *judge) judgeLists(h *host, script Script) {
	p := &h.history
	goesBack := h.caller != nil && (script.Record != nil || h.caller.notice.Purpose == ForRollback)
	undoesByHand := h.caller != nil && script.Version == h.file.wanted() && p.installed.After(h.file.Record.stamp())
	endsRollback := h.caller == nil && j.hasReturnedTo(script.Version)
	wasOut := p.wasHeld || !h.check.DownAt.Before(p.beganAt.Add(-h.checkInterval))
	// The only server of a site catches up although its lists keep it.
	acceptsOutage := h.machine.job.release.MinUp == 0
	if goesBack || undoesByHand || endsRollback || wasOut || acceptsOutage {
		return
	}
	for _, c := range j.confirmers {
		// A load balancer that loses contact after its last reply lists a server that passes.
		if hasJustLostContact := !c.view.Trusted && j.now.Sub(c.trustedAt) < 2*sec; hasJustLostContact {
			continue
		}
		promise := "no script starts on a listed server"
		if j.now.Sub(c.troubledAt) < time.Minute || c.reloadTime > 0 {
			promise += " when a load balancer has had trouble"
		}
		j.expect(promise, !c.program[h.name], h.name+" on "+c.name)
	}
}
