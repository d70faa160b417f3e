package run

import (
	"context"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"serf/agent/check"
	"serf/agent/internal/release"
	"serf/agent/internal/runlink"
)

// releaseSite is a world whose members are servers of http. The version "bad" fails its check.
type releaseSite struct {
	*world
	servers []*releaseHost
}

// releaseHost adds the handler release:http and a check to a host. world.mu guards it.
type releaseHost struct {
	*host
	path      string
	version   string
	broken    string // the version that fails its check
	services  []string
	announced release.Announcement
	fixed     []check.Status // replaces the check unless it is nil
	catchUps  []string

	outputs         map[string]string // by version
	isScriptMissing bool
	scriptErr       error
}

func inReleaseSite(t *testing.T, n int, test func(s *releaseSite)) {
	t.Helper()
	inWorld(t, n, func(w *world) {
		s := &releaseSite{world: w}
		for _, h := range w.hosts {
			s.servers = append(s.servers, serveReleases(h, filepath.Join(w.t.TempDir(), "releases.json"), "http"))
		}
		w.Pass(2 * time.Second)
		test(s)
		for i := range w.hosts {
			w.Crash(i)
		}
		time.Sleep(2 * questionTimeout)
	})
}

func serveReleases(h *host, path string, services ...string) *releaseHost {
	r := &releaseHost{host: h, path: path, broken: "bad", services: services}
	h.statuses = r.checkStatuses
	h.onEnd = func(version string) { h.w.change(func() { r.version = version }) }
	releases := &Releases{
		file: openReleaseFile(path, h.name, h.log), announcer: r, installers: map[string]*installer{}, server: h.Server, scripts: r,
	}
	releases.Reload()
	h.releases.Store(releases)
	go r.announceTags()
	return r
}

func (s *releaseSite) restartServer(i int) {
	s.restart(i)
	s.servers[i] = serveReleases(s.hosts[i], s.servers[i].path, "http")
}

func (r *releaseHost) checkStatuses() []check.Status {
	statuses := []check.Status{{Name: "http", Up: true, PassedAt: time.Now()}}
	r.w.change(func() {
		switch {
		case r.fixed != nil:
			statuses = r.fixed
		case r.version == r.broken:
			statuses[0] = check.Status{Name: "http", Reason: "status 503", FailedAt: time.Now(), DownAt: time.Now()}
		}
	})
	return statuses
}

func (r *releaseHost) announceTags() {
	for last := ""; pause(context.Background(), pollInterval, r.agent.Done()); {
		key := "port_http"
		if r.isDrained() || !r.checkStatuses()[0].Up {
			key = "down_http"
		}
		if key != last {
			_ = r.agent.SetTags(context.Background(), map[string]string{key: "80"})
			last = key
		}
	}
}

func (r *releaseHost) isDrained() (drained bool) {
	r.w.change(func() { drained = r.announced.Drained })
	return drained
}

func (r *releaseHost) status() ReleaseStatus { return r.releases.Load().Statuses()[0] }

func (r *releaseHost) Announce(_ string, a release.Announcement) {
	r.w.change(func() { r.announced = a })
}

func (r *releaseHost) ReleaseServices() []string { return r.services }

func (r *releaseHost) ReserveRelease(s runlink.Script) runlink.Slot {
	var output string
	var hasOutput bool
	r.w.change(func() { output, hasOutput = r.outputs[string(s.Payload)] })
	if hasOutput {
		return fixedOutput{&slot{host: r.host, script: s}, []byte(output)}
	}
	return &slot{host: r.host, script: s}
}

// fixedOutput is a script with its own output.
type fixedOutput struct {
	*slot
	all []byte
}

func (f fixedOutput) Output() (end []byte, omitted int64) {
	n := max(0, len(f.all)-outputBytesMax)
	return f.all[n:], int64(n)
}

func (r *releaseHost) CheckRelease(string) (isCertain bool, err error) {
	r.w.change(func() { isCertain, err = r.isScriptMissing, r.scriptErr })
	return isCertain, err
}

func (r *releaseHost) NoteCatchUp(_, failure string) {
	r.w.change(func() { r.catchUps = append(r.catchUps, failure) })
}

// releaseTrial is a release with its results.
type releaseTrial struct {
	*trial
	canaries []string
	notes    []string
	onResult func(Result) // may be nil
}

func (c *releaseTrial) request() Release {
	return Release{Command: c.Command, MinUp: 1, Canaries: c.canaries, Note: func(line string) { c.notes = append(c.notes, line) }}
}

func (c *releaseTrial) Finished(r Result) {
	c.trial.Finished(r)
	if c.onResult != nil {
		c.onResult(r)
	}
}

func (s *releaseSite) release(version string) *releaseTrial {
	c := &releaseTrial{trial: s.command("")}
	c.Service, c.Payload, c.Observer = "http", []byte(version), c
	c.Batch, c.Drain, c.WaitHealthy, c.HealthyFor = 1, time.Second, 3*time.Second, time.Second
	return c
}

func (c *releaseTrial) Relapsed(r Result) { c.results[r.Member] = r }

// want runs the release, and checks its exit status and its outcomes as trial.want does.
func (c *releaseTrial) want(exitStatus int, outcomes ...string) {
	c.w.t.Helper()
	c.began = time.Now()
	summary, err := c.request().Run(c.w.t.Context())
	if err != c.signErr || summary.ExitStatus != exitStatus {
		c.w.t.Errorf("got %+v, %v; want exit status %d", summary, err, exitStatus)
	}
	c.wantResults(outcomes...)
}

func wantValue[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s is %+v, want %+v", what, got, want)
	}
}
