//go:build real

package lab

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"testing"
	"time"

	"serf/agent/rpc"
)

// eventLine is what both implementations log when they deliver a user event.
var eventLine = regexp.MustCompile(`agent: Received event: user-event: (\S+)`)

// countDelivery counts the delivery of an event to a member.
func (l *lab) countDelivery(member, event string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.events[event] == nil {
		l.events[event] = make(map[string]int)
	}
	l.events[event][member]++
}

// send sends a user event from m. Each name can be used only once.
func (m *member) send(event string) {
	m.lab.must(m.ask(func(c *rpc.Client, ctx context.Context) error { return c.UserEvent(ctx, event, nil, false) }))
}

// count returns the number of deliveries of an event by member.
func (l *lab) count(event string) map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.events[event])
}

// duplicateDelay is longer than an event is gossiped.
const duplicateDelay = 2 * time.Second

// exactlyOnce checks that each event is delivered to each member exactly once, within the limit.
// With -short, it sees only the duplicates that arrive before the last delivery.
func (l *lab) exactlyOnce(what string, members []*member, events []string, limit time.Duration) {
	var lost, twice []string
	ok := func() error {
		lost, twice = nil, nil
		for _, event := range events {
			counts := l.count(event)
			for _, m := range members {
				switch n := counts[m.name]; {
				case n == 0:
					lost = append(lost, event+" at "+m.name)
				case n > 1:
					twice = append(twice, event+" at "+m.name)
				}
			}
		}
		return stillMissing(lost)
	}
	for deadline := time.Now().Add(limit); ok() != nil && time.Now().Before(deadline); {
		l.wait(pollInterval)
	}
	if len(lost) == 0 && !testing.Short() {
		l.wait(duplicateDelay)
		_ = ok() // counts again
	}
	measured := fmt.Sprintf("%d events, each once", len(events))
	if len(lost)+len(twice) > 0 {
		measured = fmt.Sprintf("%d lost %v, %d twice %v", len(lost), firstFew(lost), len(twice), firstFew(twice))
	}
	l.check(what, "each once", measured, len(lost)+len(twice) == 0)
}

func firstFew(list []string) []string { return list[:min(len(list), 3)] }
