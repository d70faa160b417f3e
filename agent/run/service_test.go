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

// service simulates a service of a host, and its check. The payload of a script is its next
// release. It outlives the agents of its host.
type service struct {
	mu        sync.Mutex
	releases  []deployed // the last one is installed
	status    check.Status
	against   int // results in a row that contradict status.Up
	drains    int
	unchecked bool // a reload removes the check in place of its next attempt

	interval  time.Duration // check_interval; attempts begin only at multiples of checkInterval
	attempted time.Time     // start of the last attempt
	isHung    bool          // the last attempt has yet to time out
	isHeld    bool          // a drain has ended, and no attempt has passed since
	watches   int
}

// deployed is what a script has installed.
type deployed struct {
	name              string
	installed, broken time.Time
	failed            time.Time // the first attempt that has failed; zero without one
	hangs             bool      // when it is broken, attempts time out instead of failing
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
	s.releases = append(s.releases, deployed{name: name, installed: time.Now(), broken: time.Now().Add(lifetime(name))})
}

// kill breaks the installed release, unless it is broken already.
func (s *service) kill(hangs bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if current := &s.releases[len(s.releases)-1]; time.Now().Before(current.broken) {
		current.broken, current.hangs = time.Now(), hangs
	}
}

// attempt runs the check if that is due, and returns the key of the tag to announce.
func (s *service) attempt(isFirst bool) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, c := time.Now(), &s.status
	if s.unchecked {
		*c, s.against = check.Status{Name: c.Name}, 0
		return "port_" + c.Name
	}
	isFirst = isFirst || !s.hasResult()
	isDue := isFirst || now.Sub(s.attempted) >= s.interval
	if isDue && s.isHung {
		s.record(false, false)
	}
	if isDue || (s.watches > 0 && !s.isHung) {
		current := &s.releases[len(s.releases)-1]
		passed := now.Before(current.broken)
		s.attempted, s.isHung = now, !passed && current.hangs && !isFirst
		if !passed && !s.isHung && current.failed.IsZero() {
			current.failed = now
		}
		if !s.isHung {
			s.record(passed, isFirst)
		}
	}
	if !c.Up || s.drains > 0 || s.isHeld {
		return "down_" + c.Name
	}
	return "port_" + c.Name
}

// record applies the result of an attempt. The caller holds s.mu.
func (s *service) record(passed, isFirst bool) {
	now, c := time.Now(), &s.status
	s.against++
	if passed == c.Up {
		s.against = 0
	}
	if isFirst || (passed && s.against == 2) || s.against == 3 {
		c.Up, s.against = passed, 0
	}
	if passed {
		c.PassedAt = now
	} else {
		c.FailedAt, c.Reason = now, "status 404"
	}
	if passed && c.Up {
		c.Reason, s.isHeld = "", false
	}
	if !c.Up {
		c.DownAt = now
	}
}

// hasResult reports whether the service has a check. The caller holds s.mu.
func (s *service) hasResult() bool { return !s.status.PassedAt.IsZero() || !s.status.FailedAt.IsZero() }

// reload removes the check, or adds it again.
func (s *service) reload(isChecked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unchecked = !isChecked
}

func (s *service) drain(string) (release func(), _ error) {
	add := func(n int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.drains += n
		if n < 0 {
			s.isHeld, s.isHung, s.attempted = true, false, time.Time{}
		}
	}
	add(1)
	return func() { add(-1) }, nil
}

func (s *service) isDrained() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drains > 0
}

// services are those of one host. A payload such as "api-v1" is a release of the service api, and
// any other one of the first service. It implements runlink.Services.
type services []*service

func newService(name string) *service {
	s := &service{status: check.Status{Name: name}}
	s.install("v0")
	return s
}

// of returns the service that a release is for.
func (all services) of(release string) *service {
	if strings.HasPrefix(release, "api-") {
		return all[1]
	}
	return all[0]
}

func (all services) Drain(_, name string) (release func(), _ error) {
	var releases []func()
	for i, s := range all {
		if name == "" || name == serviceNames[i] {
			release, _ := s.drain("")
			releases = append(releases, release)
		}
	}
	return func() {
		for _, release := range releases {
			release()
		}
	}, nil
}

func (all services) Watch(name string, _ time.Duration) (end func()) {
	add := func(n int) {
		for i, s := range all {
			if name == "" || name == serviceNames[i] {
				s.mu.Lock()
				s.watches += n
				s.mu.Unlock()
			}
		}
	}
	add(1)
	return func() { add(-1) }
}

// setCheckInterval sets the check_interval of all servers.
func (w *world) setCheckInterval(interval time.Duration) {
	for _, h := range w.hosts {
		for _, s := range h.offered {
			s.mu.Lock()
			s.interval = interval
			s.mu.Unlock()
		}
	}
}

func (all services) statuses() (statuses []check.Status) {
	for _, s := range all {
		s.mu.Lock()
		if s.hasResult() {
			statuses = append(statuses, s.status)
		}
		s.mu.Unlock()
	}
	return statuses
}

// attempt runs the checks, and returns the tags to announce.
func (all services) attempt(isFirst bool) map[string]string {
	tags := map[string]string{"role": "web"}
	for _, s := range all {
		tags[s.attempt(isFirst)] = "80"
	}
	return tags
}

// offer gives h the services, runs their checks once, and returns the tags to announce.
func (all services) offer(h *host) map[string]string {
	h.w.change(func() {
		h.service, h.offered, h.onEnd = all[0], all, func(release string) { all.of(release).install(release) }
		h.handlers["deploy-api"] = h.handlers["sh"]
	})
	h.statuses = all.statuses
	h.SetServices(all)
	return all.attempt(true)
}

// attach makes h check the services until its agent exits.
func (all services) attach(h *host) {
	first := all.offer(h)
	go func() {
		var announced map[string]string
		for tags := first; ; tags = all.attempt(false) {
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
	inSiteWith(t, servers, 1, test)
}

var serviceNames = []string{"http", "api"}

// inSiteWith is inSite with the first n of serviceNames.
func inSiteWith(t *testing.T, servers, n int, test func(w *world)) {
	t.Helper()
	inWorld(t, servers+1, func(w *world) {
		for _, h := range w.hosts[1:] {
			var all services
			for _, name := range serviceNames[:n] {
				all = append(all, newService(name))
			}
			all.attach(h)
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

// drainOnly is deploy with a drain, and without a wait for health.
func (w *world) drainOnly(release string) *trial {
	c := w.deploy(release)
	c.Drain, c.WaitHealthy, c.HealthyFor = 5*time.Second, 0, 0
	return c
}
