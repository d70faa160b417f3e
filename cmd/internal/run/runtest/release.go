package runtest

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/releasemember"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/wire"
)

// ReleaseSite is a world whose members are servers of http. The version "bad" fails its check.
type ReleaseSite struct {
	*World
	Servers []*ReleaseHost
}

// ReleaseHost adds the handler release:http and a check to a host. World.mu guards it.
type ReleaseHost struct {
	*Host
	Path      string
	Version   string
	Broken    string // the version that fails its check
	Services  []string
	Announced release.Announcement
	Fixed     []check.Status // replaces the check unless it is nil
	CatchUps  []string

	Outputs         map[string]string // by version
	IsScriptMissing bool
	ScriptErr       error
}

func InReleaseSite(t *testing.T, n int, test func(s *ReleaseSite)) {
	t.Helper()
	InWorld(t, n, func(w *World) {
		s := &ReleaseSite{World: w}
		for _, h := range w.Hosts {
			s.Servers = append(s.Servers, ServeReleases(h, filepath.Join(w.T.TempDir(), "releases.json"), "http"))
		}
		w.Pass(2 * time.Second)
		test(s)
		for i := range w.Hosts {
			w.Crash(i)
		}
		time.Sleep(2 * wire.QuestionTimeout)
	})
}

func ServeReleases(h *Host, path string, services ...string) *ReleaseHost {
	r := &ReleaseHost{Host: h, Path: path, Broken: "bad", Services: services}
	h.Statuses = r.checkStatuses
	h.OnEnd = func(version string) { h.World.Change(func() { r.Version = version }) }
	h.Releases = releasemember.Open(path, h.Name, nil, r, h.Log)
	h.Releases.Serve(h.Responder, r)
	go r.announceTags()
	return r
}

func (s *ReleaseSite) RestartServer(i int) {
	s.Restart(i)
	s.Servers[i] = ServeReleases(s.Hosts[i], s.Servers[i].Path, "http")
}

func (r *ReleaseHost) checkStatuses() []check.Status {
	statuses := []check.Status{{Name: "http", Up: true, PassedAt: time.Now()}}
	r.World.Change(func() {
		switch {
		case r.Fixed != nil:
			statuses = r.Fixed
		case r.Version == r.Broken:
			statuses[0] = check.Status{Name: "http", Reason: "status 503", FailedAt: time.Now(), DownAt: time.Now()}
		}
	})
	return statuses
}

func (r *ReleaseHost) announceTags() {
	for last := ""; wire.Pause(context.Background(), wire.PollInterval, r.Agent.Done()); {
		key := "port_http"
		if r.IsDrained() || !r.checkStatuses()[0].Up {
			key = "down_http"
		}
		if key != last {
			_ = r.Agent.SetTags(context.Background(), map[string]string{key: "80"})
			last = key
		}
	}
}

func (r *ReleaseHost) IsDrained() (drained bool) {
	r.World.Change(func() { drained = r.Announced.Drained })
	return drained
}

func (r *ReleaseHost) Status() wire.ReleaseStatus { return r.Releases.Statuses()[0] }

func (r *ReleaseHost) Announce(_ string, a release.Announcement) {
	r.World.Change(func() { r.Announced = a })
}

func (r *ReleaseHost) ReleaseServices() []string { return r.Services }

func (r *ReleaseHost) ReserveRelease(s runhost.Script) runhost.Slot {
	var output string
	var hasOutput bool
	r.World.Change(func() { output, hasOutput = r.Outputs[string(s.Payload)] })
	if hasOutput {
		return fixedOutput{&slot{Host: r.Host, script: s}, []byte(output)}
	}
	return &slot{Host: r.Host, script: s}
}

// fixedOutput is a script with its own output.
type fixedOutput struct {
	*slot
	all []byte
}

func (f fixedOutput) Output() (end []byte, omitted int64) {
	n := max(0, len(f.all)-wire.OutputBytesMax)
	return f.all[n:], int64(n)
}

func (r *ReleaseHost) CheckRelease(string) (isCertain bool, err error) {
	r.World.Change(func() { isCertain, err = r.IsScriptMissing, r.ScriptErr })
	return isCertain, err
}

func (r *ReleaseHost) NoteCatchUp(_, failure string) {
	r.World.Change(func() { r.CatchUps = append(r.CatchUps, failure) })
}

// ReleaseTrial is a release with its results.
type ReleaseTrial struct {
	*Trial
	Canaries []string
	Notes    []string            // without the plan
	OnResult func(runcmd.Result) // may be nil
}

func (c *ReleaseTrial) Request() releasecmd.Release {
	return releasecmd.Release{Command: c.Command, MinUp: 1, Canaries: c.Canaries, Note: c.note}
}

func (c *ReleaseTrial) note(line string) {
	if !strings.HasPrefix(line, releasecmd.PlanPrefix) {
		c.Notes = append(c.Notes, line)
	}
}

func (c *ReleaseTrial) Finished(r runcmd.Result) {
	c.Trial.Finished(r)
	if c.OnResult != nil {
		c.OnResult(r)
	}
}

func (s *ReleaseSite) Release(version string) *ReleaseTrial {
	c := &ReleaseTrial{Trial: s.Command("")}
	c.Service, c.Payload, c.Observer = "http", []byte(version), c
	c.Batch, c.Drain, c.WaitHealthy, c.HealthyFor = 1, time.Second, 3*time.Second, time.Second
	return c
}

func (c *ReleaseTrial) Relapsed(r runcmd.Result) {
	c.Results[r.Member] = r
}

// Want runs the release, and checks its exit status and its outcomes as Trial.Want does.
func (c *ReleaseTrial) Want(exitStatus int, outcomes ...string) {
	c.World.T.Helper()
	c.Began = time.Now()
	summary, err := c.Request().Run(c.World.T.Context())
	if err != c.SignErr || summary.ExitStatus != exitStatus {
		c.World.T.Errorf("got %+v, %v; want exit status %d", summary, err, exitStatus)
	}
	c.WantResults(outcomes...)
}

// RunWith runs the release with another value of MinUp.
func (c *ReleaseTrial) RunWith(minUp int) releasecmd.Summary {
	r := c.Request()
	r.MinUp = minUp
	summary, err := r.Run(c.World.T.Context())
	if err != nil {
		c.World.T.Fatal(err)
	}
	return summary
}

// Perform runs the release until its end, or until ctx ends.
func (c *ReleaseTrial) Perform(ctx context.Context) releasecmd.Summary {
	summary, _ := c.Request().Run(ctx)
	return summary
}

// CancelAfterFirst ends the command like SIGTERM when its first server is ok.
func (s *ReleaseSite) CancelAfterFirst(version string) releasecmd.Summary {
	ctx, cancel := context.WithCancel(s.T.Context())
	defer cancel()
	c := s.Release(version)
	c.OnResult = func(runcmd.Result) { cancel() }
	return c.Perform(ctx)
}

func (s *ReleaseSite) Overview() releasecmd.Overview {
	s.T.Helper()
	o, err := releasecmd.Release{Command: s.Release("").Command}.Overview(s.T.Context())
	if err != nil {
		s.T.Fatal(err)
	}
	return o
}

func (s *ReleaseSite) WantVersions(versions ...string) {
	s.T.Helper()
	var got []string
	for _, server := range s.Servers {
		s.Change(func() { got = append(got, server.Version) })
	}
	if !slices.Equal(got, versions) {
		s.T.Errorf("the versions are %q, want %q", got, versions)
	}
}

func (s *ReleaseSite) DryRun(version string) *ReleaseTrial {
	c := s.Release(version)
	c.DryRun = true
	return c
}
