package watch

import (
	"maps"
	"slices"
	"strings"

	"serf/agent/rpc"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/display"
)

// This file describes the services of members that are down or drained.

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
	if m.Status != "alive" {
		return nil
	}
	for _, s := range servicetag.Tags(m.Tags).Services() {
		if s.IsOut() {
			list = append(list, outage{s.Name, string(s.State), s.Reason})
		}
	}
	return list
}

// isInstalling reports whether a release is in progress on m, or its version is not committed.
func isInstalling(m rpc.Member) bool {
	tags := servicetag.Tags(m.Tags)
	hasInstall := func(service string) bool {
		progress := tags.Progress(service)
		return progress.Installing != "" || progress.Uncommitted != ""
	}
	return m.Status == "alive" && slices.ContainsFunc(tags.Names(), hasInstall)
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
		for _, key := range servicetag.Name(name).StateKeys() {
			delete(before, key)
			delete(after, key)
		}
	}
	old := outages(t.before)
	for _, o := range outages(t.after) {
		if !slices.Contains(old, o) {
			add(o.name, o.text("went down"))
		}
	}
	for _, o := range old {
		if servicetag.Tags(t.after.Tags).Service(o.name).IsUp() {
			add(o.name, display.Printable(o.name)+" came back")
		}
	}
	return texts, before, after
}
