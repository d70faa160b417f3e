package run

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"

	"serf/agent/internal/release"
)

// Release is one call of "serf release". The caller must refuse a view that is doubtful.
//
// Payload is the version. The servers are the members in List that offer Service, so Name, Members,
// Tags and KeepGoing are ignored. Batch, Drain and WaitHealthy must be positive. Observer must be a
// Follower. Its Relapsed replaces any earlier result, and can be called repeatedly for one server.
type Release struct {
	Command
	// MinUp is how many other servers must keep serving while one installs.
	MinUp int
	// Canaries are the only servers that install, if there are any. Nothing is committed then.
	Canaries []string
}

// ReleaseSummary describes the end of a release.
type ReleaseSummary struct {
	// ExitStatus is 0 after a success, 1 if no script has started, 2 if no server has confirmed a
	// commit, and 3 if servers lack a committed release.
	ExitStatus int
	Committed  bool
	// Problem is the reason for the exit status 1 or 2. TooFew reports that it is about MinUp.
	Problem string
	TooFew  bool
	// Servers is the number of servers, without those that have left or are in maintenance.
	Servers int
	// Installed are the servers that have confirmed the version after a commit. Without a commit,
	// they are the servers that may have it.
	Installed []string
	// Lacking are the servers that cause the exit status 3.
	Lacking []string
	// Cause can have Superseded, and Interrupted if that is the Problem.
	Cause Cause
}

func newReleaseSummary(s *release.Summary) ReleaseSummary {
	return ReleaseSummary{
		ExitStatus: s.ExitStatus, Committed: s.Committed, Problem: s.Problem, TooFew: s.TooFew,
		Servers: s.Servers, Installed: s.Installed, Lacking: s.Lacking,
		Cause: Cause{Superseded: s.Superseded, Interrupted: s.Interrupted},
	}
}

// Run releases the version, or with StopScripts ends the installs in progress. The summary is also
// valid after an error, which is that of Command.Run or describes an invalid field.
func (r Release) Run(ctx context.Context) (ReleaseSummary, error) {
	notStarted := ReleaseSummary{ExitStatus: release.ExitNotStarted}
	follower, isFollower := r.Observer.(Follower)
	if !isFollower {
		return notStarted, errors.New("the observer of a release must be a Follower")
	}
	base, err := r.newRunner()
	if err != nil {
		return notStarted, err
	}
	output := newReleaseOutput(follower, base.manifest.ID)
	base.Observer = output
	if r.StopScripts {
		return r.stopInstalls(ctx, base, output)
	}
	options := release.Options{Plan: base.manifest.toRelease(nil).Plan, Canaries: r.Canaries, Timeout: r.Timeout, DryRun: r.DryRun}
	return (&releaser{base: base, output: output}).run(ctx, options)
}

// newRunner returns a runner with the manifest of the release. Its stamp is preliminary.
func (r Release) newRunner() (*runner, error) {
	c := r.Command
	c.Name, c.Members, c.Tags, c.KeepGoing = releasePrefix+c.Service, nil, nil, false
	if c.StopScripts {
		c.Payload, c.Batch, c.Drain, c.WaitHealthy, c.HealthyFor = nil, 0, 0, 0, 0
	} else if err := release.CheckVersion(string(c.Payload)); err != nil {
		return nil, err
	}
	m, key, err := newManifest(&c)
	if err != nil {
		return nil, err
	}
	m.Release = &releaseTerms{
		Stamp: 1, Batch: int32(min(c.Batch, math.MaxInt32)), MinUp: int32(min(r.MinUp, math.MaxInt32-1)),
		WaitHealthy: c.WaitHealthy, HealthyFor: c.HealthyFor,
	}
	if c.Service == "" || !m.isValid() {
		return nil, errors.New("a release needs a service, and a positive batch, drain and wait for its check")
	}
	if c.DryRun {
		key = nil
	}
	return &runner{Command: c, manifest: m, key: key}, nil
}

// stopInstalls is "serf run -stop" for the handler of the service.
func (r Release) stopInstalls(ctx context.Context, base *runner, output *releaseOutput) (ReleaseSummary, error) {
	summary := ReleaseSummary{ExitStatus: release.ExitNotStarted}
	list, err := r.List(ctx)
	if err != nil {
		return summary, err
	}
	base.Members = make(map[string]string)
	for _, name := range r.Canaries {
		base.Members[name] = ""
	}
	for _, m := range list {
		presence := m.asServer(r.Service).Presence
		if len(r.Canaries) == 0 && (presence == release.Alive || presence == release.HasFailed) {
			// A failed server may only be cut off, with its script still running. It must be
			// reported.
			base.Members[m.Name] = m.Status
		}
	}
	err = base.run(ctx)
	summary.Servers = len(base.Members)
	if err == nil && summary.Servers > 0 && output.count(Outcome.Succeeded) == summary.Servers {
		summary.ExitStatus = release.ExitOK
		return summary, nil
	}
	summary.Problem = "not all servers have confirmed the stop"
	if output.count(Outcome.Started) > 0 {
		summary.ExitStatus = release.ExitNotCommitted
	}
	return summary, err
}

// Servers asks all servers for their status, and returns them sorted by name. It uses only Service,
// Relay and List.
func (r Release) Servers(ctx context.Context) ([]ReleaseStatus, error) {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	c := newCaller(r.Relay, abort, 0)
	if _, err := c.agentName(ctx); err != nil {
		return nil, err
	}
	list, err := r.List(ctx)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	var replies []*release.Status
	var servers []ReleaseStatus
	members := make(map[string]release.Member)
	for _, m := range list {
		members[m.Name] = m.asServer(r.Service)
		if members[m.Name].Presence != release.Alive {
			continue
		}
		wg.Go(func() {
			server, status := r.describeServer(ctx, c, m.Name)
			mu.Lock()
			defer mu.Unlock()
			servers, replies = append(servers, server), append(replies, &status)
		})
	}
	wg.Wait()
	maps.Copy(members, release.Unlisted(members, replies))
	for name, m := range members {
		switch m.Presence {
		case release.HasFailed:
			servers = append(servers, ReleaseStatus{Member: name, Service: r.Service, State: string(Unreachable), Error: goneDetail("failed")})
		case release.HasLeft:
			servers = append(servers, ReleaseStatus{Member: name, Service: r.Service, State: "left"})
		}
	}
	slices.SortFunc(servers, func(a, b ReleaseStatus) int { return cmp.Compare(a.Member, b.Member) })
	return servers, cmp.Or(c.failure(), ctx.Err())
}

// describeServer asks a server for its status and its record.
func (r Release) describeServer(ctx context.Context, c *caller, name string) (ReleaseStatus, release.Status) {
	q := newQuestion(r.Service, release.Question{Server: name, PassAgeMax: release.AnyAge})
	q.Have = new(release.Stamp)
	answer, raw := c.askServer(ctx, q)
	if answer.Status == nil {
		return ReleaseStatus{Member: name, Service: r.Service, State: string(answer.Refusal.Outcome), Error: answer.Refusal.Detail}, release.Status{}
	}
	var record *release.Record
	if signed, err := decodeRecord(raw.Record, r.Service); err == nil {
		record = signed.toRecord(raw.Signer)
	}
	return newReleaseStatus(name, r.Service, *answer.Status, record), *answer.Status
}
