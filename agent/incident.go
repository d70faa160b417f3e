package agent

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"serf/agent/internal/diag"
	"serf/agent/journal"
	"serf/swim"
	"serf/transport/envelope"
)

// conflictsMax is the number of name conflicts that are stored.
const conflictsMax = 8

// WrongKey describes the last message that was encrypted with another key than those of this agent,
// or of which only one side is encrypted.
type WrongKey struct {
	From netip.AddrPort
	At   time.Time // zero: there was none
}

// NameConflict is a member name that two addresses claim.
type NameConflict struct {
	Name     string
	Addr     netip.AddrPort // of the member that has the name in the member list
	Claimant netip.AddrPort
	At       time.Time // of the latest claim
}

// ReachedLimits are the limits that were reached last. Their names are those in "serf info".
type ReachedLimits struct {
	Names []string
	At    time.Time // zero: there were none
}

// incidents stores the latest faults, with the details that a doctor needs to explain them.
type incidents struct {
	mu        sync.Mutex
	wrongKey  WrongKey
	conflicts []NameConflict // the latest last
	limits    ReachedLimits

	eventsMissedAt time.Time
	stalled        time.Duration // the latest long stall
	stalledAt      time.Time

	began         time.Time
	startWarnings []journal.Line
	joinErr       error // of an address of the last join
	// serviceTags holds, by member and tag, since when a member announces a service as down or
	// drained. The time is zero if the member had the tag when it joined.
	serviceTags map[string]map[string]time.Time
}

// noteStart keeps the warnings that log has got since the start began. Service checks already run
// then, but their results change.
func (i *incidents) noteStart(began time.Time, log *journal.Journal) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.began = began
	for _, line := range log.Tail() {
		if line.Level >= journal.Warn && !line.At.Before(began) && !strings.HasPrefix(line.Body(), "Check '") {
			i.startWarnings = append(i.startWarnings, line)
		}
	}
}

func (i *incidents) noteJoin(failures []error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.joinErr = nil
	for _, err := range failures {
		if i.joinErr == nil || isRejection(err) { // says more than an address without an agent
			i.joinErr = err
		}
	}
}

// noteTags updates serviceTags after a change of m.
func (i *incidents) noteTags(change EventType, m *Member) {
	i.mu.Lock()
	defer i.mu.Unlock()
	old := i.serviceTags[m.Name]
	delete(i.serviceTags, m.Name)
	if change != MemberJoin && change != MemberUpdate {
		return
	}
	for tag := range m.Tags {
		if !strings.HasPrefix(tag, diag.DownPrefix) && !strings.HasPrefix(tag, diag.DrainPrefix) {
			continue
		}
		since, known := old[tag]
		if !known && change == MemberUpdate {
			since = time.Now()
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

func (i *incidents) noteWrongKey(from netip.AddrPort) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.wrongKey = WrongKey{From: from, At: time.Now()}
}

func (i *incidents) noteConflict(e *swim.Event) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.conflicts = slices.DeleteFunc(i.conflicts, func(c NameConflict) bool { return c.Name == e.Info.Name })
	if len(i.conflicts) == conflictsMax {
		i.conflicts = slices.Delete(i.conflicts, 0, 1)
	}
	i.conflicts = append(i.conflicts, NameConflict{
		Name: e.Info.Name, Addr: infoAddr(e.Info), Claimant: infoAddr(e.Other), At: time.Now(),
	})
}

func (i *incidents) noteLimits(names []string, now time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.limits = ReachedLimits{Names: names, At: now}
}

func (i *incidents) noteEventsMissed() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.eventsMissedAt = time.Now()
}

func (i *incidents) noteStall(d time.Duration, now time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if d > diag.LongStall {
		i.stalled, i.stalledAt = d, now
	}
}

// isWrongKey reports whether gossip was rejected because of its encryption.
func isWrongKey(err error) bool {
	return errors.Is(err, envelope.ErrNoKey) || errors.Is(err, envelope.ErrEncrypted) ||
		errors.Is(err, envelope.ErrNotEncrypted) && !errors.Is(err, envelope.ErrType)
}

// WrongKey returns the source of the last message whose encryption differs.
func (a *Agent) WrongKey() WrongKey {
	a.incidents.mu.Lock()
	defer a.incidents.mu.Unlock()
	return a.incidents.wrongKey
}

// NameConflicts returns the latest conflicts, one for each name. They may have been resolved since.
func (a *Agent) NameConflicts() []NameConflict {
	a.incidents.mu.Lock()
	defer a.incidents.mu.Unlock()
	return slices.Clone(a.incidents.conflicts)
}

// ReachedLimits returns the limits that were reached last. Dropped packets are not among them; see
// Metrics.
func (a *Agent) ReachedLimits() ReachedLimits {
	a.incidents.mu.Lock()
	defer a.incidents.mu.Unlock()
	return a.incidents.limits
}
