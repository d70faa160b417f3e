//go:build real

package lab

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
)

// pollInterval is the interval at which conditions are checked.
const pollInterval = 50 * time.Millisecond

// lab runs one scenario.
type lab struct {
	scenario
	t       *testing.T
	ctx     context.Context
	network *process.Network
	dir     string // parent of the members' directories
	began   time.Time
	members []*member
	moves   int // number of calls of readdress

	// For the report.
	checks    []check
	chart     string
	completed bool

	mu           sync.Mutex
	byName       map[string]*member
	observations []observation
	events       map[string]map[string]int // event to member to number of deliveries
}

// check is the result of comparing a measurement with its bound.
type check struct {
	what, bound, measured string
	held                  bool
}

// play runs the scenario.
func (l *lab) play(t *testing.T) {
	t.Log(l.about)
	l.t, l.ctx, l.dir, l.network = t, t.Context(), t.TempDir(), process.NewNetwork(t)
	l.byName, l.events = make(map[string]*member), make(map[string]map[string]int)
	l.began = time.Now()
	defer func() { l.chart = l.statusChart("Status of each member as others reported it") }()
	l.run(l)
	l.completed = true
}

// member adds a member without starting it.
func (l *lab) member(name, path string, args ...string) *member {
	m := &member{lab: l, name: name, host: l.network.NewHost(), path: path, args: args}
	l.must(os.MkdirAll(filepath.Join(l.dir, name), 0o755))
	l.members = append(l.members, m)
	l.mu.Lock()
	l.byName[name] = m
	l.mu.Unlock()
	return m
}

// cluster starts size members of this project and waits until they have joined.
func (l *lab) cluster(size int, args ...string) []*member {
	var members []*member
	for i := range size {
		members = append(members, l.member(fmt.Sprintf("m%d", i+1), process.Ours, args...))
	}
	l.form(members)
	return members
}

// form starts members that join the first one, and waits until they agree.
func (l *lab) form(members []*member) {
	members[0].start()
	for _, m := range members[1:] {
		m.start("-retry-join="+members[0].gossipAddr(), "-retry-interval=1s")
	}
	l.agree(members, time.Minute)
}

// agree waits until all members list each other as alive, and returns how long that took.
func (l *lab) agree(members []*member, limit time.Duration) time.Duration {
	l.t.Helper()
	want := make(map[string]string)
	for _, m := range members {
		want[m.name] = "alive"
	}
	start := time.Now()
	l.eventually("all members agree", limit, func() error {
		for _, m := range members {
			got, err := m.statuses()
			if err != nil {
				return err
			}
			maps.DeleteFunc(got, func(name, status string) bool { return want[name] == "" && status != "alive" })
			if !maps.Equal(got, want) {
				return fmt.Errorf("%s lists %v", m.name, got)
			}
		}
		return nil
	})
	return time.Since(start)
}

// allList returns an error unless all members list the current address of subject.
func (l *lab) allList(members []*member, subject *member) error {
	for _, m := range members {
		var at string
		err := m.ask(func(c *rpc.Client, ctx context.Context) error {
			list, err := c.MembersFiltered(ctx, nil, "", subject.name)
			for _, found := range list {
				at = found.Addr.String()
			}
			return err
		})
		if err == nil && at != subject.host.Addr {
			err = fmt.Errorf("%s lists %s at %q, want %s", m.name, subject.name, at, subject.host.Addr)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// now returns the time since the scenario began.
func (l *lab) now() time.Duration { return time.Since(l.began) }

// wait lets a fault, or its effects, last for d.
func (l *lab) wait(d time.Duration) { time.Sleep(d) }

// eventually waits until ok returns nil, and aborts the scenario after the limit.
func (l *lab) eventually(what string, limit time.Duration, ok func() error) {
	l.t.Helper()
	process.Await(l.t, limit, pollInterval, what, ok)
}

// within checks a duration against its bound.
func (l *lab) within(what string, bound, measured time.Duration) {
	l.t.Helper()
	l.check(what, "≤ "+short(bound), short(measured), measured <= bound)
}

// none checks that a list is empty.
func (l *lab) none(what string, observations []observation) {
	l.t.Helper()
	measured := "none"
	if len(observations) > 0 {
		o := observations[0]
		measured = fmt.Sprintf("%d: %s reported %s as %s at %s", len(observations), o.observer, o.member, o.status, short(o.at))
	}
	l.check(what, "none", measured, len(observations) == 0)
}

// check records a result. The scenario continues even if the bound is broken.
func (l *lab) check(what, bound, measured string, held bool) {
	l.t.Helper()
	l.checks = append(l.checks, check{what, bound, measured, held})
	l.t.Logf("%s: %s: %s (%s)", verdictText(held), what, measured, bound)
	if !held {
		l.t.Fail()
	}
}

// must aborts the scenario if err is not nil.
func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func names(members []*member) []string {
	list := make([]string, len(members))
	for i, m := range members {
		list[i] = m.name
	}
	return list
}

// without returns members except one.
func without(members []*member, one *member) []*member {
	rest := make([]*member, 0, len(members))
	for _, m := range members {
		if m != one {
			rest = append(rest, m)
		}
	}
	return rest
}

func hostsOf(members []*member) []*process.Host {
	hosts := make([]*process.Host, len(members))
	for i, m := range members {
		hosts[i] = m.host
	}
	return hosts
}

// stillMissing returns an error that lists the names, or nil if there are none.
func stillMissing(names []string) error {
	if len(names) == 0 {
		return nil
	}
	return errors.New("missing: " + strings.Join(names, ", "))
}

// short formats a duration for a table.
func short(d time.Duration) string {
	if d < time.Second {
		return d.Round(time.Millisecond).String()
	}
	return d.Round(100 * time.Millisecond).String()
}
