package membership

import (
	"slices"
	"strings"
	"time"

	"serf/eventbus"
)

// FindMember returns the member with a name, or nil.
func FindMember(view *View, name string) *Member {
	i, found := slices.BinarySearchFunc(view.Members, name, func(m *Member, name string) int {
		return strings.Compare(m.Name, name)
	})
	if !found {
		return nil
	}
	return view.Members[i]
}

// IsPresent reports whether m is alive or leaving. m may be nil.
func IsPresent(m *Member) bool {
	return m != nil && (m.Status == eventbus.StatusAlive || m.Status == eventbus.StatusLeaving)
}

// RestartWithin is how long lists of hosts keep a member after it leaves. Every restart of an agent
// begins with a leave, although its host keeps running.
const RestartWithin = 2 * time.Minute
