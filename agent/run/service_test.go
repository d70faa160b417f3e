package run

import (
	"context"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/agent/check"
)

const checkInterval = 2 * time.Second

// service simulates the service http of a host, and its check. The payload of a script is its
// next release. It outlives the agents of its host.
type service struct {
	mu       sync.Mutex
	releases []release // the last one is installed
	status   check.Status
	against  int // results in a row that contradict status.Up
	drains   int
}

// release is what a script has installed.
type release struct {
	name              string
	installed, broken time.Time
}

// lifetime returns how long a release such as "v1/5s" works. Without a duration it does not break.
func lifetime(name string) time.Duration {
	_, text, _ := strings.Cut(name, "/")
	if d, err := time.ParseDuration(text); err == nil {
		return d
	}
	return 24 * time.Hour
}

func (s *service) install(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.releases = append(s.releases, release{name, time.Now(), time.Now().Add(lifetime(name))})
}

// attempt runs the check, and returns the tags to announce.
func (s *service) attempt(isFirst bool) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, c := time.Now(), &s.status
	passed := now.Before(s.releases[len(s.releases)-1].broken)
	if s.against++; passed == c.Up {
		s.against = 0
	}
	if isFirst || passed && s.against == 2 || s.against == 3 {
		c.Up, s.against = passed, 0
	}
	if !passed {
		c.FailedAt, c.Reason = now, "status 404"
	} else if c.PassedAt = now; c.Up {
		c.Reason = ""
	}
	if !c.Up {
		c.DownAt = now
	}
	if !c.Up || s.drains > 0 {
		return map[string]string{"role": "web", "down_http": "80"}
	}
	return map[string]string{"role": "web", "port_http": "80"}
}

func (s *service) drain(string) (release func(), _ error) {
	add := func(n int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.drains += n
	}
	add(1)
	return func() { add(-1) }, nil
}

func (s *service) isDrained() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drains > 0
}

// attach makes h check s until its agent exits.
func (s *service) attach(h *host) {
	h.w.change(func() { h.service, h.onEnd = s, s.install })
	h.statuses = func() []check.Status {
		s.mu.Lock()
		defer s.mu.Unlock()
		return []check.Status{s.status}
	}
	h.SetDrain(s.drain)
	first := s.attempt(true)
	go func() {
		var announced map[string]string
		for tags := first; ; tags = s.attempt(false) {
			if !maps.Equal(tags, announced) {
				announced = tags
				go h.agent.SetTags(context.Background(), tags)
			}
			if !pause(context.Background(), checkInterval, h.agent.Done()) {
				return
			}
		}
	}()
}

// inSite runs test in a world in which all members except n0 have a working service.
func inSite(t *testing.T, servers int, test func(w *world)) {
	t.Helper()
	inWorld(t, servers+1, func(w *world) {
		for _, h := range w.hosts[1:] {
			s := &service{status: check.Status{Name: "http"}}
			s.install("v0")
			s.attach(h)
		}
		w.Pass(time.Second)
		test(w)
	})
}

// deploy returns a command that installs a release on one server after another.
func (w *world) deploy(release string) *trial {
	c := w.command("deploy")
	delete(c.Members, "n0")
	c.Payload, c.Batch, c.WaitHealthy, c.HealthyFor = []byte(release), 1, 30*time.Second, 10*time.Second
	return c
}
