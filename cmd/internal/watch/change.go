package watch

import (
	"slices"
	"strings"
	"time"

	"serf/agent"
)

const (
	// changesMax limits the changes that are kept. Few windows have more lines.
	changesMax = 256
	// namesMax limits the names that are kept of one change.
	namesMax = 64
	// mergeTime is the time in which the same change of several members counts as one.
	mergeTime = 5 * time.Second
)

// record is a change of one member, a user event, a query, or a change of the connection.
type record struct {
	at     time.Time
	kind   string   // an event type, "disconnected", "connected" or "dropped"
	name   string   // of the member or event
	text   string   // details for people
	fields []string // details for scripts

	cause agent.Cause // of a failure, if known
}

func (r record) ofMember() bool { return strings.HasPrefix(r.kind, "member-") }

// change is a line of the view: a record, or the same change of several members.
type change struct {
	at    time.Time // of the first record
	kind  string
	names []string // at most namesMax
	more  int      // further names
	text  string
}

// appendChange adds r to list, which is limited to changesMax.
func appendChange(list []change, r record) []change {
	if r.ofMember() && r.kind != "member-update" && len(list) > 0 {
		last := &list[len(list)-1]
		if last.kind == r.kind && r.at.Sub(last.at) < mergeTime {
			last.merge(r.name)
			if last.text != r.text {
				last.text = ""
			}
			return list
		}
	}
	if len(list) == changesMax {
		list = slices.Delete(list, 0, 1)
	}
	return append(list, change{at: r.at, kind: r.kind, names: []string{r.name}, text: r.text})
}

func (c *change) merge(name string) {
	switch {
	case slices.Contains(c.names, name):
		// The member is already named.
	case len(c.names) == namesMax:
		c.more++
	default:
		c.names = append(c.names, name)
	}
}
