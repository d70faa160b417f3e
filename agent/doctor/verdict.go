package doctor

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"serf/agent"
	"serf/agent/internal/verdict"
	"serf/agent/shared/access"
)

// verdictAgeMax is how long a verdict is reused if time alone can change it, as during a deploy
// that may hang.
const verdictAgeMax = 5 * time.Second

// verdictCache holds the part of the verdict that needs a pass over all members.
type verdictCache struct {
	mu      sync.Mutex
	view    agent.RatedView
	expires time.Time // zero: only with the view
	members membersVerdict
	// These depend only on view, and need the tags of all members, so they outlast expires.
	ofView   verdict.Verdict
	affected []*agent.Member
	services []verdict.Service
}

// membersVerdict is the verdict without Config.LocalFindings.
type membersVerdict struct {
	verdict  verdict.Verdict // without concerns
	concerns []verdict.Concern
	// ofReleases are about a release that has failed. They can last for weeks, so they come last and
	// do not hide a new problem.
	ofReleases []verdict.Concern
}

// Verdict reports whether all is well with the members, services and releases. It is not ok if a
// run would warn about them without testing the network. It requires Config.Agent, sends nothing,
// and may be called concurrently.
func (d *Doctor) Verdict() verdict.Verdict {
	m := d.judgeMembers()
	local := d.localConcerns()
	return m.verdict.Explained(local).With(slices.Concat(m.concerns, local, m.ofReleases))
}

// localSummaries describes the findings that have no Check.Summary, by their ID.
var localSummaries = map[string]string{
	"service":  "a service has a problem",
	"release":  "a release has a problem",
	"render":   "a rendered file has a problem",
	"handlers": "an event handler has a problem",
	"values":   "its values have a problem",
}

// localConcerns returns the concerns for the warnings in Config.LocalFindings. Their texts can
// quote scripts and servers, and clients that may not run a doctor can read a verdict.
func (d *Doctor) localConcerns() (list []verdict.Concern) {
	if d.cfg.LocalFindings == nil {
		return nil
	}
	for _, check := range d.cfg.LocalFindings() {
		summary := cmp.Or(check.Summary, localSummaries[check.ID], "there is a problem")
		for _, c := range d.concerns([]Check{check}) {
			c.Text = quote(c.Member) + ": " + summary
			c.ExplainsOutage = check.ExplainsOutage
			c.Remedy = "serf doctor on " + quote(c.Member) + " shows the details"
			if check.Summary != "" && check.Remedy != "" {
				c.Remedy = check.Remedy + "; " + c.Remedy
			}
			if !slices.Contains(list, c) {
				list = append(list, c)
			}
		}
	}
	return list
}

// judgeMembers returns the cached part of the verdict. Its lists must not be modified.
func (d *Doctor) judgeMembers() membersVerdict {
	c := &d.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	view := d.cfg.Agent.RatedView()
	now := time.Now()
	isSameView := view.View == c.view.View && view.Quality == c.view.Quality
	if isSameView && (c.expires.IsZero() || now.Before(c.expires)) {
		return c.members
	}
	if !isSameView {
		c.view = view
		c.ofView = verdict.Of(view)
		c.affected = affectedOf(view.Known())
		c.services = verdict.Services(view.Known())
	}
	var checks []Check
	r := &run{Config: d.cfg, started: now, access: access.To(d.cfg.Agent).Doctor(), collected: &checks}
	for _, s := range c.services {
		r.checkOffered(s) // first, because the verdict quotes the first concern
	}
	r.checkServicesOf(view.Known(), c.affected)
	r.checkBalancers()
	checks = append(checks, privateFindings(view)...)
	checks = append(checks, r.returnedMembers(view.Known())...)
	if d.cfg.MemberFindings != nil {
		checks = append(checks, d.cfg.MemberFindings(c.affected)...)
	}
	var ofReleases []Check
	r.collected = &ofReleases
	for _, s := range c.services {
		r.checkLastRelease(s)
	}
	c.members = membersVerdict{c.ofView, d.concerns(checks), d.concerns(ofReleases)}
	c.expires = time.Time{}
	if len(checks) > 0 || len(c.affected) > 0 {
		c.expires = now.Add(verdictAgeMax)
	}
	return c.members
}

// privateFindings returns the findings about members that only this agent's snapshot names.
func privateFindings(view agent.RatedView) []Check {
	c := conclusion{evidence: &evidence{private: privatePeers(view.View)}}
	c.local.doubtful = view.Quality != agent.ViewJoined
	c.privateMembers()
	return c.checks
}

// returnedMembers returns the findings about alive members that have failed before. A member in a
// crash loop is alive most of the time.
func (r *run) returnedMembers(members []*agent.Member) []Check {
	hasReturned := func(m *agent.Member) bool { return m.Status == agent.StatusAlive && r.access.Failures(m.Name) > 0 }
	if !slices.ContainsFunc(members, hasReturned) {
		return nil
	}
	c := conclusion{evidence: new(evidence)}
	for _, m := range members {
		if m.Status == agent.StatusAlive && m.Name != r.Agent.Name() {
			p := &peer{name: m.Name, addr: m.Addr, status: m.Status, tags: m.Tags}
			r.noteFailures(p)
			c.untested = append(c.untested, p)
		}
	}
	c.earlierFailures()
	return c.checks
}

// concerns returns the warnings and failures among checks.
func (d *Doctor) concerns(checks []Check) (concerns []verdict.Concern) {
	for _, c := range checks {
		if c.Member == "" {
			c.Member = d.cfg.Agent.Name()
		}
		if c.Result == Warn || c.Result == Fail {
			concerns = append(concerns, verdict.Concern{ID: c.ID, Member: c.Member, Text: c.Text, Remedy: c.Remedy})
		}
	}
	return concerns
}
