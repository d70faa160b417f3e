package membership

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/snapshot"
	"serf/sim/testutil"
)

// site is a world whose hosts have disks, so that they can be switched off and on.
type site struct {
	*world
	disks map[*host]*disk
	// options apply to each start.
	options []configure
}

// disk has the snapshot of a host.
type disk struct {
	state   *snapshot.State
	file    []byte
	written time.Time
	// jump is how far the clock of the host is ahead at its next start.
	jump time.Duration
}

// newSite returns n hosts that have the tag role=web and have joined the first one.
func newSite(t *testing.T, n int, options ...configure) *site {
	s := &site{world: newWorld(t, 164, 0), disks: make(map[*host]*disk), options: options}
	s.switchOn(s.addHost())
	for range n - 1 {
		s.boot(s.addHost(), s.hosts[0])
	}
	s.run(15 * time.Second)
	return s
}

// switchOn starts a member from the disk of h, as package agent does. It contacts the members of
// its snapshot.
func (s *site) switchOn(h *host) {
	d := s.disks[h]
	if d == nil {
		d = new(disk)
		s.disks[h] = d
	}
	d.state, _ = snapshot.Replay(bytes.NewReader(d.file), true)
	recovered := d.state.Recovered()
	h.records = []snapshot.Record{{Kind: snapshot.RecordNode, Name: h.name}, recovered.Date(d.written)}
	// To a clock that has jumped ahead, all times on the disk seem earlier.
	if !recovered.KnownAt.IsZero() {
		recovered.KnownAt = recovered.KnownAt.Add(-d.jump)
	}
	if !recovered.LeftAt.IsZero() {
		recovered.LeftAt = recovered.LeftAt.Add(-d.jump)
	}
	for name, about := range recovered.About {
		if about.Since != 0 {
			about.Since -= int64(d.jump / time.Second)
			recovered.About[name] = about
		}
	}
	h.start(append([]configure{withLAN, func(c *Config) {
		c.Tags = map[string]string{"role": "web"}
		c.SnapshotEnabled = true
		c.Recovered = &recovered
	}}, s.options...)...)
}

// boot switches h on, and lets it join a seed.
func (s *site) boot(h, seed *host) {
	s.t.Helper()
	s.switchOn(h)
	testutil.Require(s.t, h.join(seed).Err)
}

// switchOff cuts the power of the hosts that are running.
func (s *site) switchOff(hosts ...*host) {
	for _, h := range hosts {
		if h.Cluster == nil {
			continue
		}
		d := s.disks[h]
		for _, r := range h.records {
			d.file = d.state.AppendRecord(d.file, r)
		}
		d.written = s.now
		h.crash()
	}
}

// stop lets a member leave, and switches its host off.
func (s *site) stop(h *host) {
	h.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
	h.wait(2)
	s.switchOff(h)
}

// restart stops a member and starts it again. It discards the earlier events.
func (s *site) restart(h, seed *host) {
	s.t.Helper()
	s.stop(h)
	h.events = nil
	s.boot(h, seed)
	s.run(3 * time.Second)
}

// kill switches hosts off, and waits until the others have noticed.
func (s *site) kill(hosts ...*host) {
	s.t.Helper()
	s.switchOff(hosts...)
	for _, h := range hosts {
		s.waitFor(2*time.Minute, h.name+" has failed", func() bool {
			return !slices.ContainsFunc(s.hosts, func(viewer *host) bool {
				return viewer.Cluster != nil && viewer.status(h) == "alive"
			})
		})
	}
}

// prune removes members with a command on h.
func (s *site) prune(h *host, members ...*host) {
	for _, m := range members {
		h.do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 3, m.name, true) })
		h.wait(3)
	}
	s.run(2 * time.Second)
}

// departed describes the members that h knows and that are not alive: "n3 failed, n4 left".
func (h *host) departed() string {
	var words []string
	for _, m := range h.View().Known() {
		if m.Status != eventbus.StatusAlive {
			words = append(words, fmt.Sprint(m.Name, " ", m.Status))
		}
	}
	return strings.Join(words, ", ")
}

func namesOf(members []*Member) (names []string) {
	for _, m := range members {
		names = append(names, m.Name)
	}
	return names
}

// wantDeparted compares the result of departed on each of the hosts.
func (s *site) wantDeparted(when, want string, hosts ...*host) {
	s.t.Helper()
	for _, h := range hosts {
		testutil.Want(s.t, when+": departed members on "+h.name, h.departed(), want)
	}
}

// withoutWatch makes a member send no handover, like HashiCorp Serf.
func withoutWatch(c *Config) { c.Swim.Variant.HashiCorp = true }
