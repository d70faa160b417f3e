package health

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"serf/agent/internal/diag"
	"serf/agent/internal/netaddr"
	"serf/agent/journal"
	"serf/agent/shared/servicetag"
	"serf/eventbus"
	"serf/swim"
)

const (
	// conflictsMax is the number of name conflicts that are stored.
	conflictsMax = 8
	// wrongLabelsMax is the number of sources of packets with a wrong label that are stored. It is
	// more than the members that a doctor tests.
	wrongLabelsMax = 256
	// outagesMax is the number of outages that are stored for each member.
	outagesMax = 32
)

// Conflict is a member name that two addresses claim.
type Conflict struct {
	Name           string
	Addr, Claimant netip.AddrPort
	At             time.Time
}

// Incidents stores the latest faults, with the details that a doctor needs to explain them. The
// zero value is ready for use.
type Incidents struct {
	mu           sync.Mutex
	wrongKeyFrom netip.AddrPort
	wrongKeyAt   time.Time
	wrongLabels  map[netip.AddrPort]time.Time
	conflicts    []Conflict // the latest last
	limits       []string
	limitsAt     time.Time

	eventsMissedAt time.Time
	stalled        time.Duration // the latest long stall
	stalledAt      time.Time

	began         time.Time
	startWarnings []journal.Line
	joinErr       error // of an address of the last join
	// serviceTags holds, by member and tag, since when a member announces a service as down or
	// drained. The time is zero if the member had the tag when it joined.
	serviceTags map[string]map[string]time.Time
	outages     map[string][]outage // by member, the latest last
}

// outage is the moment at which a service went down without a drain.
type outage struct {
	service string
	at      time.Time
}

// NoteStart keeps the warnings that log has got since the start began. Service checks already run
// then, but their results change.
func (i *Incidents) NoteStart(began time.Time, log *journal.Journal) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.began = began
	for _, line := range log.Tail() {
		// A line has no field that marks it as the result of a check. The prefix must match the
		// lines of cmd/internal/daemon/check/monitor.go.
		if line.Level >= journal.Warn && !line.At.Before(began) && !strings.HasPrefix(line.Body(), "Check '") {
			i.startWarnings = append(i.startWarnings, line)
		}
	}
}

// NoteJoin keeps the most telling of the failures of a join.
//
// If one seed is down and another seed rejects the key, the operator needs to see the rejection.
func (i *Incidents) NoteJoin(failures []error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.joinErr = nil
	for _, err := range failures {
		if i.joinErr == nil || diag.IsRejection(err) { // says more than an address without an agent
			i.joinErr = err
		}
	}
}

// NoteTags notes which services m announces as down or drained after a change.
//
// The doctor uses this to find forgotten drains, and services that go down again and again.
func (i *Incidents) NoteTags(change eventbus.EventType, m *eventbus.Member) {
	i.mu.Lock()
	defer i.mu.Unlock()
	// The loop builds the entry anew, so that a tag that is gone loses its time, and one that
	// remains keeps it.
	old := i.serviceTags[m.Name]
	delete(i.serviceTags, m.Name)
	if change != eventbus.MemberJoin && change != eventbus.MemberUpdate {
		delete(i.outages, m.Name)
		return
	}
	for tag, value := range m.Tags {
		since, known := old[tag]
		// The time of an unfinished install begins when its deploy ends, and outlasts retries.
		isUnfinished := value == servicetag.Unfinished && (known || servicetag.IsUnfinishedOutsideDeploy(m.Tags, tag))
		if !servicetag.IsOutKey(tag) && !isUnfinished {
			continue
		}
		// A tag that a member already has when it joins is of unknown age.
		if !known && change == eventbus.MemberUpdate {
			since = time.Now()
			// A drained service is expected to go down, for example during a deploy.
			service, isDown := servicetag.CutDownKey(tag)
			if isDown && servicetag.StateOf(m.Tags, service) == servicetag.Down {
				i.noteOutage(m.Name, outage{service, since})
			}
		}
		if i.serviceTags == nil {
			i.serviceTags = make(map[string]map[string]time.Time)
		}
		if i.serviceTags[m.Name] == nil {
			i.serviceTags[m.Name] = make(map[string]time.Time)
		}
		i.serviceTags[m.Name][tag] = since
	}
}

// noteOutage adds an outage of a member. The caller holds mu.
func (i *Incidents) noteOutage(member string, o outage) {
	if i.outages == nil {
		i.outages = make(map[string][]outage)
	}
	list := slices.DeleteFunc(i.outages[member], func(old outage) bool { return o.at.Sub(old.at) > diag.OutagesAge })
	if len(list) == outagesMax {
		list = slices.Delete(list, 0, 1)
	}
	i.outages[member] = append(list, o)
}

// Outages returns how often each service of a member has gone down within diag.OutagesAge.
func (i *Incidents) Outages(member string) map[string]int {
	i.mu.Lock()
	defer i.mu.Unlock()
	counts := make(map[string]int)
	for _, o := range i.outages[member] {
		if time.Since(o.at) <= diag.OutagesAge {
			counts[o.service]++
		}
	}
	return counts
}

// NoteWrongKey notes a message whose encryption differs.
func (i *Incidents) NoteWrongKey(from netip.AddrPort) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.wrongKeyFrom, i.wrongKeyAt = from, time.Now()
}

// NoteWrongLabel notes a packet that was dropped because of its label.
func (i *Incidents) NoteWrongLabel(from netip.AddrPort) {
	i.mu.Lock()
	defer i.mu.Unlock()
	from = netaddr.Unmap(from)
	_, known := i.wrongLabels[from]
	isFull := !known && len(i.wrongLabels) == wrongLabelsMax
	if i.wrongLabels == nil || isFull {
		i.wrongLabels = make(map[netip.AddrPort]time.Time)
	}
	i.wrongLabels[from] = time.Now()
}

// NoteConflict notes a swim.EventConflict.
func (i *Incidents) NoteConflict(e *swim.Event) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.conflicts = slices.DeleteFunc(i.conflicts, func(c Conflict) bool { return c.Name == e.Info.Name })
	if len(i.conflicts) == conflictsMax {
		i.conflicts = slices.Delete(i.conflicts, 0, 1)
	}
	i.conflicts = append(i.conflicts, Conflict{
		Name: e.Info.Name, Addr: netaddr.Unmap(e.Info.Addr), Claimant: netaddr.Unmap(e.Other.Addr), At: time.Now(),
	})
}

// ForgetConflict removes the conflict in which claimant has claimed name, if it is stored.
func (i *Incidents) ForgetConflict(name string, claimant netip.AddrPort) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.conflicts = slices.DeleteFunc(i.conflicts, func(c Conflict) bool { return c.Name == name && c.Claimant == claimant })
}

// NoteLimits notes the names of limits that were reached.
func (i *Incidents) NoteLimits(names []string, now time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.limits, i.limitsAt = names, now
}

// NoteEventsMissed notes that user events could not be fetched.
func (i *Incidents) NoteEventsMissed() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.eventsMissedAt = time.Now()
}

// NoteStall notes that the process did not run for d.
func (i *Incidents) NoteStall(d time.Duration, now time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if d > diag.LongStall {
		i.stalled, i.stalledAt = d, now
	}
}

// WrongKey returns the source and the time of the last message whose encryption differs.
func (i *Incidents) WrongKey() (netip.AddrPort, time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.wrongKeyFrom, i.wrongKeyAt
}

// Conflicts returns the latest conflict for each name.
func (i *Incidents) Conflicts() []Conflict {
	i.mu.Lock()
	defer i.mu.Unlock()
	return slices.Clone(i.conflicts)
}

// Limits returns the limits that were reached last, and when.
func (i *Incidents) Limits() ([]string, time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.limits, i.limitsAt
}

// TaggedSince returns since when a member has a tag of a service that is down or drained, or the
// zero time if that is not known.
func (i *Incidents) TaggedSince(member, tag string) time.Time {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.serviceTags[member][tag]
}

// AddTo adds the incidents to the facts for a doctor.
func (i *Incidents) AddTo(f *diag.Facts) {
	i.mu.Lock()
	defer i.mu.Unlock()
	f.EventsMissedAt, f.Stalled, f.StalledAt = i.eventsMissedAt, i.stalled, i.stalledAt
	f.WrongLabels = maps.Clone(i.wrongLabels)
	f.Uptime, f.StartWarnings, f.JoinErr = time.Since(i.began), i.startWarnings, i.joinErr
}
