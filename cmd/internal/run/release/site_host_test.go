package release

import (
	"fmt"
	"time"
)

const keyNotAllowed, diskIsFull = "key is not allowed", DetailUnwritable + ": no space left"

var never = epoch.Add(1000 * time.Hour)

// host simulates a server: its service, its disk, its check, and the driver in its agent.
type host struct {
	observer
	site *site
	name string

	version     string    // on the disk
	worksUntil  time.Time // of the service
	lockedTill  time.Time // a script holds its lock, also after its agent has ended
	boots       int
	isOff       bool
	file        State
	isDiskFull  bool
	lacksKey    bool
	isHashiCorp bool // its agent has no releases

	pausedTill       time.Time // the service has a hiccup, or is still starting
	exitedTill       time.Time // the service has crashed, and its service manager starts it again
	keptUpAt         time.Time // when it last had no more requests than it can handle
	scriptEndsAgent  bool
	scriptFails      bool
	scriptStopsFirst bool
	cannotRun        string // a version that starts on other hosts, but not here

	maintenance   bool
	checkInterval time.Duration
	farewell      *listing // its last tags, if its agent has left

	agentState
	history hostHistory
}

// agentState is what a host loses when its agent ends.
type agentState struct {
	machine      *Server
	announcement Announcement
	isReturning  bool // the check has not passed since a drain
	check        Check
	against      int
	checkedAt    time.Time
	steppedAt    time.Time
	caller       *call // whose start is in progress
}

func (s *site) addHost(works bool) *host {
	h := &host{site: s, name: fmt.Sprint("web", len(s.hosts)+1), version: "v0", checkInterval: 2 * time.Second}
	if works {
		h.worksUntil = never
	}
	s.hosts = append(s.hosts, h)
	h.startAgent()
	return h
}

func (h *host) works() bool {
	return h.site.now.Before(h.worksUntil) && !h.site.now.Before(h.pausedTill)
}

// isOverloaded reports whether so many requests have queued up that the check times out.
func (h *host) isOverloaded() bool {
	s := h.site
	if s.needed == 0 || !h.works() || !s.balancer.lists(h) || s.balancer.carrying() >= s.needed {
		h.keptUpAt = s.now
	}
	return s.now.Sub(h.keptUpAt) > 2*time.Second
}

func (h *host) hiccup(d time.Duration) {
	h.pausedTill = h.site.now.Add(d)
	h.site.judge.noteFault()
}

// exit makes the service miss one or two attempts of a check with the usual interval.
func (h *host) exit() {
	const restartTime = 2 * time.Second
	h.hiccup(max(restartTime, h.pausedTill.Sub(h.site.now)))
	h.exitedTill = h.site.now.Add(restartTime)
}

// reboot shuts the host down in order. Its service starts the time late after its agent.
func (h *host) reboot(off, late time.Duration) {
	h.leave()
	h.crash()
	h.site.after(off, func() {
		h.hiccup(late)
		h.startAgent()
	})
}

func (h *host) isAnnounced() bool {
	return h.check.Up && !h.maintenance && !h.announcement.Drained && !h.isReturning
}

func (h *host) serves() bool { return h.works() && h.isAnnounced() }

func (h *host) tags() listing {
	isDeploying := h.announcement.Deploying && (h.announcement.Drained || h.isReturning)
	return listing{Member{Name: h.name, Presence: Alive, Up: h.isAnnounced(), Maintenance: h.maintenance}, isDeploying, h.announcement.Held}
}

func (h *host) startService() {
	h.worksUntil = never
	if lifetime, dies := h.site.lifetimes[h.version]; dies {
		h.worksUntil = h.site.now.Add(lifetime)
	}
	if h.version == h.cannotRun {
		h.worksUntil = h.site.now
	}
	h.history.startedAt = h.site.now
}

func (h *host) startAgent() {
	if h.machine != nil {
		return
	}
	if h.isOff {
		h.isOff = false
		h.startService()
	}
	h.forget()
	h.farewell, h.machine = nil, NewServer(h.site.now, h.file, h.site.random)
	h.announcement = h.machine.Announcement(h.site.now)
	h.runCheck()
	h.site.judge.agentStarted(h)
}

func (h *host) killAgent() {
	if h.machine == nil {
		return
	}
	h.site.judge.agentEnds(h)
	if h.caller != nil {
		h.caller.finish(h, Result{Outcome: Unknown, Detail: "the agent restarted"})
	}
	h.agentState = agentState{}
}

func (h *host) leave() {
	if h.machine != nil {
		h.farewell = new(h.tags())
		h.farewell.Presence = HasLeft
		h.killAgent()
	}
}

func (h *host) crash() {
	h.killAgent()
	h.boots++
	h.isOff, h.worksUntil = true, h.site.now
}

// runCheck makes an attempt. As in the agent, three failures or two passes change the verdict.
func (h *host) runCheck() {
	c, now, passes := &h.check, h.site.now, !h.isOverloaded() && h.works()
	h.checkedAt = now
	h.against++
	if passes == c.Up {
		h.against = 0
	}
	if c.Up == c.Down || (passes && h.against == 2) || h.against == 3 {
		c.Up, c.Down, h.against = passes, !passes, 0
	}
	if passes {
		c.PassedAt = now
	} else {
		c.FailedAt, c.Problem = now, "status 503"
	}
	if c.Down {
		c.DownAt = now
	}
	if c.Up && !passes && now.Before(h.exitedTill) {
		c.ExitedAt = now
	}
	if passes && c.Up {
		c.Problem, h.isReturning = "", false
	}
}

func (h *host) tick() {
	if h.machine == nil {
		return
	}
	interval := h.checkInterval
	if h.announcement.Watched {
		interval = time.Second
	}
	if h.site.now.Sub(h.checkedAt) >= interval {
		h.runCheck()
	}
	if h.machine.IsActive() || h.site.now.Sub(h.steppedAt) >= time.Second {
		h.step(func() {})
	}
	h.site.judge.examine(h)
}

// later returns a function that passes an input to the machine, unless its agent has ended by then.
func (h *host) later() func(input func()) {
	machine := h.machine
	return func(input func()) {
		if h.machine == machine {
			h.step(input)
		}
	}
}

func (h *host) step(input func()) {
	s, m := h.site, h.machine
	h.steppedAt = s.now
	m.SetBalancers(s.confirmerNames())
	m.Observe(s.now, Host{Check: h.check, Announced: h.isAnnounced(), Maintenance: h.maintenance})
	if m.Record() != nil {
		problem := ""
		if h.lacksKey {
			problem = keyNotAllowed
		}
		m.Verified(m.Record(), problem)
	}
	input()
	e := m.Tick(s.now)
	for _, line := range e.Log {
		s.logf("%s %s", h.name, line.Text)
	}
	s.judge.stepped(h, &e)
	if h.announcement.Drained && !e.Drained {
		h.isReturning, h.checkedAt = true, time.Time{}
	}
	h.announcement = e.Announcement
	if e.Store != nil {
		h.store(*e.Store)
	}
	for _, q := range e.Ask {
		h.ask(q)
	}
	if e.Script != nil {
		h.runScript(e.Script.Version)
	}
	if m.IsReverting() && s.ci.reaches(h) {
		h.caller.noteRevert(h)
	}
	if m.HasPassed() && s.ci.reaches(h) {
		h.caller.notePass()
	}
	if e.Finished != nil {
		h.caller.finish(h, *e.Finished)
		h.caller = nil
	}
}

func (h *host) store(state State) {
	s, step := h.site, h.later()
	s.after(s.upTo(600*time.Millisecond), func() {
		step(func() {
			if h.isDiskFull {
				h.history.diskFullAt = s.now
				h.machine.Stored(s.now, diskIsFull)
				return
			}
			h.file = state
			h.machine.Stored(s.now, "")
		})
	})
}

func (h *host) ask(q Question) {
	if q.Drain != nil {
		h.askConfirmer(q)
		return
	}
	step := h.later()
	h.history.questions++
	h.site.ask(&h.observer, q, nil, func(r Reply) {
		if r.Record != nil && h.lacksKey {
			r.Record, r.RecordError = nil, keyNotAllowed
		}
		step(func() { h.machine.Replied(h.site.now, q, r) })
	})
}

func (h *host) answer(q Question, commit *Record) (r Reply) {
	switch {
	case h.isHashiCorp:
		return Reply{Refusal: Result{Outcome: Unsupported, Detail: "no reply"}}
	case commit != nil && h.lacksKey:
		return Reply{Refusal: Result{Outcome: "denied", Detail: keyNotAllowed}}
	case commit != nil:
		h.step(func() { h.machine.Learn(h.site.now, commit) })
	}
	h.machine.AskedBy(h.site.now, q.Have)
	h.step(func() { r.Status = new(h.machine.Status(h.site.now, q.PassAgeMax)) })
	if r.Status.Wanted.After(q.Have) {
		r.Record = h.machine.Record()
	}
	return r
}

// runScript downloads a version, and restarts the service with it. The script survives its agent.
func (h *host) runScript(version string) {
	s, step, boots := h.site, h.later(), h.boots
	download, restart := max(0, h.lockedTill.Sub(s.now))+s.upTo(2*time.Second), s.upTo(2*time.Second)
	h.lockedTill = s.now.Add(download + restart)
	if h.scriptEndsAgent {
		s.after(s.upTo(download+restart), func() {
			h.killAgent()
			s.after(s.latency(), h.startAgent)
		})
	}
	s.after(download, func() {
		if h.boots != boots || h.scriptFails || (s.downloadsFail && version != h.version) {
			if h.scriptStopsFirst {
				h.worksUntil = s.now
			}
			step(func() { h.machine.ScriptEnded(s.now, "exit status 22") })
			return
		}
		h.version, h.worksUntil, h.history.restartsTill = version, s.now, s.now.Add(restart)
		s.after(restart, func() {
			if h.boots == boots {
				h.startService()
			}
			step(func() { h.machine.ScriptEnded(s.now, "") })
		})
	})
}
