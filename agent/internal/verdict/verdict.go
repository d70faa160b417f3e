// Package verdict decides whether all is well with the members, services and releases of a cluster.
// The web page and "serf watch" show the result, and package doctor supplies the concerns.
package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"serf/agent"
	"serf/agent/journal"
	"serf/agent/shared/servicetag"
	"serf/membership"
)

// Results of a verdict.
const (
	OK      = "ok"
	Warn    = "warn"
	Bad     = "bad"
	Leaving = "leaving" // the agent no longer follows the cluster
)

const (
	concernsMax  = 200 // in a verdict, which each event stream sends
	namesMax     = 4   // in a sentence
	nameRunesMax = 60
)

// Concern is a warning of the doctor. A warning about several members is one Concern for each.
type Concern struct {
	ID     string `json:"id"` // as in doctor.Check
	Member string `json:"member"`
	Text   string `json:"text"`
	Remedy string `json:"remedy"` // as in doctor.Check

	ExplainsOutage bool `json:"-"` // it is the reason why a local service is down
}

// Verdict is the state of a cluster as one agent sees it.
type Verdict struct {
	Result string `json:"result"`
	Text   string `json:"text"` // printable sentences
	// Remedy is the next step for the problem that Text begins with. Each Warn and Bad has one.
	Remedy   string    `json:"remedy,omitempty"`
	Failed   int       `json:"failed"` // members; 0 if the view is doubtful
	Concerns []Concern `json:"concerns,omitempty"`

	isLocalOutage bool // Text begins with services that are down, and the local member has one
}

// Explained returns v with the cause and the next step for a local service that is down because of
// a release, as when no server knows the wanted version. local has the concerns that only this
// agent knows.
func (v Verdict) Explained(local []Concern) Verdict {
	i := slices.IndexFunc(local, func(c Concern) bool { return c.ExplainsOutage })
	if !v.isLocalOutage || i < 0 {
		return v
	}
	v.Text += " " + local[i].Text + "."
	v.Remedy = local[i].Remedy
	return v
}

// With returns v with the given concerns, the most urgent first. It is not OK if there are any.
func (v Verdict) With(concerns []Concern) Verdict {
	if len(concerns) == 0 {
		return v
	}
	// Members that share a warning have one concern each. If a release is undone on 300 servers,
	// their concerns must not take the room of all other warnings.
	var first, repeated []Concern
	isSeen := make(map[string]bool)
	for _, c := range concerns {
		if isSeen[c.Text] {
			repeated = append(repeated, c)
		} else {
			first = append(first, c)
		}
		isSeen[c.Text] = true
	}
	if v.Result == OK {
		v.Result = Warn
		v.Text = "Needs attention: " + first[0].Text
		v.Remedy = first[0].Remedy
		if len(first) > 1 {
			v.Text += " (and " + number(len(first)-1) + " more)"
		}
	}
	all := slices.Concat(v.Concerns, first, repeated)
	v.Concerns = all[:min(len(all), concernsMax)]
	return v
}

// Of returns the verdict about a member list. Its time grows with the number of members.
func Of(view agent.RatedView) Verdict {
	const findCause = "run serf doctor on this host"
	switch {
	case view.State != membership.StateAlive:
		return Verdict{Result: Leaving, Text: "This agent is leaving the cluster."}
	case view.Quality == agent.ViewJoining:
		return Verdict{Result: Warn, Text: "This agent has not joined its cluster yet.", Remedy: findCause}
	case view.Quality == agent.ViewRejected:
		return Verdict{Result: Bad, Text: "The cluster has rejected this agent.", Remedy: findCause}
	case view.Quality == agent.ViewIsolated:
		return Verdict{Result: Bad, Text: "This agent has lost contact with its cluster.", Remedy: findCause}
	}
	c := count(view.Known())
	services := Services(view.Known())
	all := fmt.Sprintf("All %s members are alive", number(c.total))
	if c.total == 2 {
		all = "Both members are alive"
	}
	down := c.down.describe(servicetag.Down)
	// A run deploys too, but only a release has a version.
	deploying := cmp.Or(describeReleases(services), c.deploying.describe(servicetag.Deploying),
		describeUncommitted(services))
	switch {
	case len(c.failed) > 0:
		verb := "have"
		if len(c.failed) == 1 {
			verb = "has"
		}
		text := fmt.Sprintf("%s of %s members %s failed: %s", number(len(c.failed)), number(c.total), verb, list(c.failed))
		if down != "" {
			text += ". Also, " + down + "."
		}
		return Verdict{Result: Bad, Text: text, Remedy: findCause, Failed: len(c.failed)}
	case c.total <= 1:
		// Suppose that this is the load balancer, and that all its servers were shut down.
		text := "This agent is the only member of the cluster." + describeAbandoned(services)
		return Verdict{Result: Warn, Text: text, Remedy: "to join other members: serf join ADDRESS"}
	case down != "":
		v := Verdict{Result: Warn, Text: all + ", but " + down + "."}
		// Only that member knows whether its check or a release is at fault.
		v.Remedy = "serf doctor on " + name(c.down.members[0]) + " shows the cause"
		v.isLocalOutage = slices.Contains(c.down.members, view.Local.Name)
		for service := range c.down.services {
			if !isUp(view.Known(), service) {
				v.Result = Bad
			}
		}
		return v
	case deploying != "":
		return Verdict{Result: OK, Text: all + ", and " + deploying + "."}
	}
	return Verdict{Result: OK, Text: all + "."}
}

// IsPlain reports that m has no tag of a service that is out or drained, or whose last release has
// not succeeded yet. It is much faster than listing the services, and true for nearly all members
// of a large cluster.
func IsPlain(m *agent.Member) bool {
	for key, value := range m.Tags {
		if servicetag.IsOutKey(key) || servicetag.IsProgressKey(key) || value == servicetag.Unfinished {
			return false
		}
	}
	return true
}

func isUp(members []*agent.Member, service string) bool {
	return slices.ContainsFunc(members, func(m *agent.Member) bool {
		return m.Status == agent.StatusAlive && servicetag.StateOf(m.Tags, service) == servicetag.Up
	})
}

// census holds what a verdict needs from a member list.
type census struct {
	total           int // without the members that have left
	failed          []string
	down, deploying outages
}

func count(members []*agent.Member) census {
	var c census
	for _, m := range members {
		if m.Status != agent.StatusLeft {
			c.total++
		}
		if m.Status == agent.StatusFailed {
			c.failed = append(c.failed, m.Name)
		}
		if m.Status != agent.StatusAlive || IsPlain(m) {
			continue
		}
		for _, s := range servicetag.Tags(m.Tags).Services() {
			switch s.State {
			case servicetag.Down:
				c.down.add(m.Name, s.Name)
			case servicetag.Deploying:
				c.deploying.add(m.Name, s.Name)
			}
		}
	}
	return c
}

// outages holds the services in one state, and their members.
type outages struct {
	services map[string]bool
	first    string // service
	members  []string
}

func (o *outages) add(member, service string) {
	if o.services == nil {
		o.services, o.first = make(map[string]bool), service
	}
	o.services[service] = true
	if len(o.members) == 0 || o.members[len(o.members)-1] != member {
		o.members = append(o.members, member)
	}
}

// describe returns a clause such as "http is down on web1", or "" without outages.
func (o *outages) describe(state servicetag.State) string {
	if len(o.members) == 0 {
		return ""
	}
	what, where := name(o.first)+" is", name(o.members[0])
	if len(o.services) > 1 {
		what = number(len(o.services)) + " services are"
	}
	if len(o.members) > 1 {
		where = number(len(o.members)) + " members"
	}
	return fmt.Sprintf("%s %s on %s", what, state, where)
}

// list returns up to namesMax names, or fewer and the number of the others.
func list(names []string) string {
	rest := ""
	if len(names) > namesMax {
		names, rest = names[:namesMax-1], fmt.Sprintf(" and %s more", number(len(names)-namesMax+1))
	}
	shown := make([]string, len(names))
	for i, n := range names {
		shown[i] = name(n)
	}
	return strings.Join(shown, ", ") + rest
}

func name(text string) string {
	if runes := []rune(text); len(runes) > nameRunesMax {
		text = string(runes[:nameRunesMax]) + "…"
	}
	return journal.QuoteUnprintable(text)
}

// number returns n with commas between the thousands.
func number(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", number(n/1000), n%1000)
}
