package serf

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/sim/testutil"
)

// TestMain finds goroutines that the tests with sockets leave running. On virtual time, package
// synctest finds them.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// settleTime is enough for a message to reach all members, and for a member to detect a crash.
const settleTime = 30 * time.Second

// world is a virtual network. Member i is called n0, n1 and so on.
type world struct {
	*agenttest.World
	t *testing.T
}

// member is a Serf with what its program has.
type member struct {
	*Serf
	w      *world
	conf   *Config
	events chan Event
	log    logBuffer // of both configurations
}

type option = func(*Config)

func inWorld(t *testing.T, test func(t *testing.T, w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, &world{agenttest.Cluster(t, 0), t}) })
}

// start starts member i without joining it.
func (w *world) start(i int, options ...option) *member {
	w.t.Helper()
	m := &member{w: w, conf: DefaultConfig(), events: make(chan Event, 4096)}
	c := m.conf
	c.NodeName, c.EventCh, c.LogOutput, c.MemberlistConfig.LogOutput = fmt.Sprint("n", i), m.events, &m.log, &m.log
	c.MemberlistConfig.BindAddr = netip.MustParseAddrPort(w.Addr(i)).Addr().String()
	for _, o := range options {
		o(c)
	}
	var err error
	m.Serf, err = create(c, func(cfg agent.Config) (*agent.Agent, error) {
		virtual := w.Config(i)
		cfg.Transport, cfg.Resolver, cfg.Rand = virtual.Transport, virtual.Resolver, virtual.Rand
		return agent.Start(cfg)
	})
	testutil.Require(w.t, err)
	w.t.Cleanup(func() { _ = m.Shutdown() })
	return m
}

// cluster starts n members that know each other, and discards their events so far.
func (w *world) cluster(n int, options ...option) (members []*member) {
	w.t.Helper()
	for i := range n {
		members = append(members, w.start(i, options...))
		members[i].join(0)
	}
	w.Pass(settleTime)
	for _, m := range members {
		testutil.Want(w.t, "members", m.NumNodes(), n)
		m.take()
	}
	return members
}

func (w *world) pair(options ...option) (a, b *member) {
	w.t.Helper()
	members := w.cluster(2, options...)
	return members[0], members[1]
}

func (m *member) join(i int) {
	m.w.t.Helper()
	_, err := m.Join([]string{m.w.Addr(i)}, false)
	testutil.Require(m.w.t, err)
}

// take returns the events that are in the channel.
func (m *member) take() (events []Event) {
	synctest.Wait()
	for len(m.events) > 0 {
		events = append(events, <-m.events)
	}
	return events
}

// wantEvents lets the cluster settle, and checks the events since the last check.
func (m *member) wantEvents(want ...string) {
	m.w.t.Helper()
	m.w.Pass(settleTime)
	var got []string
	for _, e := range m.take() {
		got = append(got, describe(e))
	}
	testutil.WantList(m.w.t, "events of "+m.conf.NodeName, got, want...)
}

func (m *member) wantMembers(want ...string) {
	m.w.t.Helper()
	testutil.WantList(m.w.t, "members of "+m.conf.NodeName, statuses(m.Members()), want...)
}

func (m *member) query(p *QueryParam) *QueryResponse {
	m.w.t.Helper()
	r, err := m.Query("q", nil, p)
	testutil.Require(m.w.t, err)
	return r
}

// respond makes m respond to each query with its name.
func (m *member) respond() {
	go func() {
		for {
			select {
			case e := <-m.events:
				if q, ok := e.(*Query); ok {
					_ = q.Respond([]byte(m.LocalMember().Name))
				}
			case <-m.ShutdownCh():
				return
			}
		}
	}()
}

// describe returns a text such as "member-join n1:alive".
func describe(e Event) string {
	if e, ok := e.(MemberEvent); ok {
		return e.String() + " " + strings.Join(statuses(e.Members), " ")
	}
	return e.String()
}

func statuses(members []Member) (list []string) {
	for _, m := range members {
		list = append(list, m.Name+":"+m.Status.String())
	}
	slices.Sort(list)
	return list
}

func withTags(text string) option { return func(c *Config) { c.Tags = testutil.Tags(text) } }
func withKey(b byte) option       { return func(c *Config) { c.MemberlistConfig.SecretKey = key(b) } }
func key(b byte) []byte           { return bytes.Repeat([]byte{b}, 32) }
func keyText(b byte) string       { return base64.StdEncoding.EncodeToString(key(b)) }

func errorOf[T any](_ T, err error) error { return err }

func wantError(t *testing.T, what string, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("%s: got the error %v, want one with %q", what, err, text)
	}
}

func isClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

// logBuffer is a log that is safe for concurrent use.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
