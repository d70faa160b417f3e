package runtest

import (
	"context"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/wire"
)

const CheckInterval = 2 * time.Second

// service simulates a service of a host, and its check. The payload of a script is its next
// release. It outlives the agents of its host.
//
// It repeats the rules of check.Monitor, and must be changed with them.
type service struct {
	Mu        sync.Mutex
	Releases  []Deployed // the last one is installed
	status    check.Status
	against   int // results in a row that contradict status.Up
	drains    int
	unchecked bool // a reload removes the check in place of its next attempt

	interval  time.Duration // check_interval; attempts begin only at multiples of CheckInterval
	attempted time.Time     // start of the last attempt
	isHung    bool          // the last attempt has yet to time out
	isHeld    bool          // a drain has ended, and no attempt has passed since
	watches   int
}

// Deployed is what a script has installed.
type Deployed struct {
	Name              string
	Installed, Broken time.Time
	Failed            time.Time // the first attempt that has failed; zero without one
	Hangs             bool      // when it is broken, attempts time out instead of failing
}

// Lifetime returns how long a release such as "v1/5s" works. Without a duration it does not break.
func Lifetime(name string) time.Duration {
	_, text, _ := strings.Cut(name, "/")
	if d, err := time.ParseDuration(text); err == nil {
		return d
	}
	return 24 * time.Hour
}

func (s *service) Install(name string) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	s.Releases = append(s.Releases, Deployed{Name: name, Installed: time.Now(), Broken: time.Now().Add(Lifetime(name))})
}

// Kill breaks the installed release, unless it is broken already.
func (s *service) Kill(hangs bool) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if current := &s.Releases[len(s.Releases)-1]; time.Now().Before(current.Broken) {
		current.Broken, current.Hangs = time.Now(), hangs
	}
}

// attempt runs the check if that is due, and returns the key of the tag to announce.
func (s *service) attempt(isFirst bool) string {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	now, c := time.Now(), &s.status
	if s.unchecked {
		*c, s.against = check.Status{Name: c.Name}, 0
		return servicetag.Name(c.Name).PortKey()
	}
	isFirst = isFirst || !s.hasResult()
	isDue := isFirst || now.Sub(s.attempted) >= s.interval
	if isDue && s.isHung {
		s.record(false, false)
	}
	if isDue || (s.watches > 0 && !s.isHung) {
		current := &s.Releases[len(s.Releases)-1]
		passed := now.Before(current.Broken)
		s.attempted, s.isHung = now, !passed && current.Hangs && !isFirst
		if !passed && !s.isHung && current.Failed.IsZero() {
			current.Failed = now
		}
		if !s.isHung {
			s.record(passed, isFirst)
		}
	}
	if !c.Up || s.drains > 0 || s.isHeld {
		return servicetag.Name(c.Name).DownKey()
	}
	return servicetag.Name(c.Name).PortKey()
}

// record applies the result of an attempt. The caller holds s.mu.
func (s *service) record(passed, isFirst bool) {
	now, c := time.Now(), &s.status
	s.against++
	if passed == c.Up {
		s.against = 0
	}
	// These numbers are attempt.PassesToUp and attempt.FailuresToDown.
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

// Reload removes the check, or adds it again.
func (s *service) Reload(isChecked bool) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	s.unchecked = !isChecked
}

func (s *service) Drain(string) (release func(), _ error) {
	add := func(n int) {
		s.Mu.Lock()
		defer s.Mu.Unlock()
		s.drains += n
		if n < 0 {
			s.isHeld, s.isHung, s.attempted = true, false, time.Time{}
		}
	}
	add(1)
	return func() { add(-1) }, nil
}

func (s *service) IsDrained() bool {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	return s.drains > 0
}

// Services are those of one host. A payload such as "api-v1" is a release of the service api, and
// any other one of the first service. It implements runhost.Services.
//
// The services must be in the order of serviceNames, because the methods find them by index.
type Services []*service

func NewService(name string) *service {
	s := &service{status: check.Status{Name: name}}
	s.Install("v0")
	return s
}

// Of returns the service that a release is for.
func (all Services) Of(release string) *service {
	if strings.HasPrefix(release, "api-") {
		return all[1]
	}
	return all[0]
}

func (all Services) Drain(_, name string) (release func(), _ error) {
	var releases []func()
	for i, s := range all {
		if name == "" || name == serviceNames[i] {
			release, _ := s.Drain("")
			releases = append(releases, release)
		}
	}
	return func() {
		for _, release := range releases {
			release()
		}
	}, nil
}

func (all Services) Watch(name string, _ time.Duration) (end func()) {
	add := func(n int) {
		for i, s := range all {
			if name == "" || name == serviceNames[i] {
				s.Mu.Lock()
				s.watches += n
				s.Mu.Unlock()
			}
		}
	}
	add(1)
	return func() { add(-1) }
}

// SetCheckInterval sets the check_interval of all servers.
func (w *World) SetCheckInterval(interval time.Duration) {
	for _, h := range w.Hosts {
		for _, s := range h.Offered {
			s.Mu.Lock()
			s.interval = interval
			s.Mu.Unlock()
		}
	}
}

func (all Services) Statuses() (statuses []check.Status) {
	for _, s := range all {
		s.Mu.Lock()
		if s.hasResult() {
			statuses = append(statuses, s.status)
		}
		s.Mu.Unlock()
	}
	return statuses
}

// attempt runs the checks, and returns the tags to announce.
func (all Services) attempt(isFirst bool) map[string]string {
	tags := map[string]string{"role": "web"}
	for _, s := range all {
		tags[s.attempt(isFirst)] = "80"
	}
	return tags
}

// Offer gives h the services, runs their checks once, and returns the tags to announce.
func (all Services) Offer(h *Host) map[string]string {
	h.World.Change(func() {
		h.Service, h.Offered, h.OnEnd = all[0], all, func(release string) { all.Of(release).Install(release) }
		h.Handlers["deploy-api"] = h.Handlers["sh"]
	})
	h.Statuses = all.Statuses
	h.SetServices(all)
	return all.attempt(true)
}

// Attach makes h check the services until its agent exits.
func (all Services) Attach(h *Host) {
	first := all.Offer(h)
	go func() {
		var announced map[string]string
		for tags := first; ; tags = all.attempt(false) {
			if !maps.Equal(tags, announced) {
				announced = tags
				go h.Agent.SetTags(context.Background(), tags)
			}
			if !wire.Pause(context.Background(), CheckInterval, h.Agent.Done()) {
				return
			}
		}
	}()
}

// InSite runs test in a world in which all members except n0 have a working service.
func InSite(t *testing.T, servers int, test func(w *World)) {
	t.Helper()
	InSiteWith(t, servers, 1, test)
}

var serviceNames = []string{"http", "api"}

// InSiteWith is InSite with the first n of serviceNames.
func InSiteWith(t *testing.T, servers, n int, test func(w *World)) {
	t.Helper()
	InWorld(t, servers+1, func(w *World) {
		for _, h := range w.Hosts[1:] {
			var all Services
			for _, name := range serviceNames[:n] {
				all = append(all, NewService(name))
			}
			all.Attach(h)
		}
		w.Pass(time.Second)
		test(w)
	})
}

// Deploy returns a command that installs a release on one server after another.
func (w *World) Deploy(release string) *Trial {
	c := w.Command("deploy")
	delete(c.Members, "n0")
	c.Payload, c.Batch, c.WaitHealthy, c.HealthyFor = []byte(release), 1, 30*time.Second, 10*time.Second
	return c
}

// DrainOnly is deploy with a drain, and without a wait for health.
func (w *World) DrainOnly(release string) *Trial {
	c := w.Deploy(release)
	c.Drain, c.WaitHealthy, c.HealthyFor = 5*time.Second, 0, 0
	return c
}

// DrainFunc is a runhost.Services that calls itself for each drain, and has no checks to repeat.
type DrainFunc func() (endDrain func(), err error)

func (f DrainFunc) Drain(_, _ string) (func(), error) { return f() }
func (DrainFunc) Watch(string, time.Duration) func()  { return func() {} }
