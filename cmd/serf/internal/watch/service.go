package watch

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"serf/agent/rpc"
	"serf/cmd/serf/internal/display"
)

// This file reads services from tags. While the check of a service fails, the tag drain_NAME is set
// or a run drains it, its agent announces the tag port_NAME as down_NAME. A run adds the tag
// deploying_NAME.

// outage is a service that is announced as down.
type outage struct {
	name   string
	state  string // one of outageStates
	reason string // of a drain for maintenance
}

// outageStates are the states of an outage, the most urgent first.
var outageStates = []string{"down", "deploying", "drained"}

// outages returns the services that are down on m, sorted by name. It has none unless it is alive.
func outages(m rpc.Member) (list []outage) {
	for key, value := range m.Tags {
		name, isDown := strings.CutPrefix(key, "down_")
		if !isDown || m.Status != "alive" || m.Tags["port_"+name] != "" {
			continue
		}
		if _, err := strconv.ParseUint(value, 10, 16); err == nil {
			list = append(list, newOutage(name, m.Tags))
		}
	}
	slices.SortFunc(list, func(a, b outage) int { return strings.Compare(a.name, b.name) })
	return list
}

func newOutage(name string, tags map[string]string) outage {
	if reason, isSet := tags["drain_"+name]; isSet {
		return outage{name, "drained", reason}
	}
	if _, isSet := tags["deploying_"+name]; isSet {
		return outage{name, "deploying", ""}
	}
	return outage{name, "down", ""}
}

// text returns "http drained: disk", "http deploying", or the name of the service followed by verb.
func (o outage) text(verb string) string {
	if o.state != "down" {
		verb = strings.TrimSuffix(o.state+": "+o.reason, ": ")
	}
	return display.Printable(o.name + " " + verb)
}

// condition returns the status of m. If it is alive, it returns the most urgent state of its
// outages.
func condition(m rpc.Member) string {
	list := outages(m)
	for _, state := range outageStates {
		if slices.ContainsFunc(list, func(o outage) bool { return o.state == state }) {
			return state
		}
	}
	return m.Status
}

// outageText describes the services that are down on m, or returns "".
func outageText(m rpc.Member) string {
	var texts []string
	for _, o := range outages(m) {
		texts = append(texts, o.text("is down"))
	}
	return strings.Join(texts, ", ")
}

// serviceChanges describes the services that went down or came back in t. It also returns the tags
// before and after t, without those that this explains.
func (t *transition) serviceChanges() (texts []string, before, after map[string]string) {
	before, after = maps.Clone(t.before.Tags), maps.Clone(t.after.Tags)
	add := func(name, text string) {
		texts = append(texts, text)
		for _, prefix := range []string{"port_", "down_", "drain_", "deploying_"} {
			delete(before, prefix+name)
			delete(after, prefix+name)
		}
	}
	old := outages(t.before)
	for _, o := range outages(t.after) {
		if !slices.Contains(old, o) {
			add(o.name, o.text("went down"))
		}
	}
	for _, o := range old {
		if t.after.Tags["port_"+o.name] != "" {
			add(o.name, display.Printable(o.name)+" came back")
		}
	}
	return texts, before, after
}
