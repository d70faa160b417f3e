//go:build real

package lab

import (
	"regexp"
	"slices"
	"time"
)

// observation is a change of status that one member logged about another.
type observation struct {
	at               time.Duration // since the scenario began
	observer, member string
	status           string // alive, failed, left, reaped
	noFault          bool   // the scenario had stopped neither the member nor the observer
}

// changeLine is what both implementations log about a member.
var changeLine = regexp.MustCompile(`serf: EventMember(Join|Failed|Leave|Reap)(?: \(forced\))?: (\S+)`)

var statusOf = map[string]string{"Join": "alive", "Failed": "failed", "Leave": "left", "Reap": "reaped"}

// observe records the change of status or the user event in a log line of m.
func (l *lab) observe(m *member, line string) {
	at := time.Since(l.began)
	if event := eventLine.FindStringSubmatch(line); event != nil {
		l.countDelivery(m.name, event[1])
	}
	change := changeLine.FindStringSubmatch(line)
	if change == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	subject := l.byName[change[2]]
	noFault := subject != nil && !subject.down.Load() && !m.down.Load()
	l.observations = append(l.observations, observation{at, m.name, change[2], statusOf[change[1]], noFault})
}

// mark returns a position for since.
func (l *lab) mark() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.observations)
}

// since returns the observations after the mark.
func (l *lab) since(mark int) []observation {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.observations[mark:])
}

// falseFailures returns the false positives after the mark: members reported as failed without a
// fault.
func (l *lab) falseFailures(mark int) []observation {
	return slices.DeleteFunc(l.since(mark), func(o observation) bool { return o.status != "failed" || !o.noFault })
}

// failuresExcept returns the reported failures after the mark, except those of victim.
func (l *lab) failuresExcept(mark int, victim *member) []observation {
	return slices.DeleteFunc(l.since(mark), func(o observation) bool { return o.status != "failed" || o.member == victim.name })
}

// awaitAll waits until all observers have logged the status of subject after the mark. It returns
// the time from start until the last one did.
func (l *lab) awaitAll(observers []*member, subject *member, status string, mark int, start time.Duration, limit time.Duration) time.Duration {
	last := start
	l.eventually(subject.name+" is "+status+" everywhere", limit, func() error {
		missing := names(observers)
		for _, o := range l.since(mark) {
			if o.member != subject.name || o.status != status {
				continue
			}
			if i := slices.Index(missing, o.observer); i >= 0 {
				missing = slices.Delete(missing, i, i+1)
				last = max(last, o.at)
			}
		}
		return stillMissing(missing)
	})
	return last - start
}
