// Package releasecmd is the command of a release: it drives release.Command, and makes each of its
// starts a run on one server. Start with Release.Run.
//
// Its state is the open requests to start a script, the heartbeats to servers, and long waits.
package releasecmd

import (
	"context"
	"math"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
)

// Release is one call of "serf release". The caller must refuse a view that is doubtful.
//
// Payload is the version. The servers are the members in List that offer Service, so Name, Members,
// Tags and KeepGoing are ignored. Batch, Drain and WaitHealthy must be positive. The Observer's
// Relapsed replaces any earlier result, and can be called repeatedly for one server.
type Release struct {
	runcmd.Command
	// MinUp is how many other servers must keep serving while one installs.
	MinUp int
	// Canaries are the only servers that install, if there are any. Nothing is committed then.
	Canaries []string
	// Note gets the two lines of the plan before any script, and a line about each long wait, each
	// warning, and the result of a stop. Other hosts have chosen parts of it. It is not called
	// concurrently with Observer, and may be nil.
	Note func(line string)
	// Stalled follows the repeated note of a wait that a hung script on the servers would explain.
	// Only the caller knows the command that ends such a script. It is called like Note, and may be
	// nil.
	Stalled func(servers []string)
}

// Summary describes the end of a release.
type Summary struct {
	release.Summary

	// The following describe a stop. Stopped is the version whose release it has stopped, or empty.
	// IsLeased is about that release, and HasReacted reports that its command has noticed the stop.
	Stopped    string
	HasReacted bool
	// Keeping has the servers that do not give up a version without a commit, by that version.
	Keeping map[string][]string
	// CatchingUp are the servers that still install the wanted version by themselves.
	CatchingUp []string
}

// Run releases the version, or with StopScripts ends the installs in progress and, without
// Canaries, their releases. The summary is also valid after an error, which is that of Command.Run
// or describes an invalid field.
func (r Release) Run(ctx context.Context) (Summary, error) {
	notStarted := Summary{ExitStatus: release.ExitNotStarted}
	output := newReleaseOutput(r)
	session, err := r.newSession(output)
	if err != nil {
		return notStarted, err
	}
	output.id = session.ID()
	if r.StopScripts {
		return r.stopInstalls(ctx, session, output)
	}
	options := release.Options{
		Plan: session.Release().Plan, Version: string(r.Payload), Canaries: r.Canaries, Timeout: r.Timeout, DryRun: r.DryRun,
	}
	return (&releaser{session: session, service: r.Service, options: options, output: output}).run(ctx)
}

// newSession returns a session with the manifest of the release. Its stamp is preliminary.
func (r Release) newSession(observer runcmd.Observer) (runcmd.Session, error) {
	c := r.Command
	c.Name, c.Members, c.Tags, c.KeepGoing, c.Observer = wire.ReleasePrefix+c.Service, nil, nil, false, observer
	if c.StopScripts {
		c.Payload, c.Batch, c.Drain, c.WaitHealthy, c.HealthyFor = nil, 0, 0, 0, 0
	} else if err := release.CheckVersion(string(c.Payload)); err != nil {
		return runcmd.Session{}, err
	}
	return runcmd.NewSession(c, &wire.ReleaseTerms{
		Stamp: 1, Batch: int32(min(c.Batch, math.MaxInt32)), MinUp: int32(min(r.MinUp, math.MaxInt32-1)),
		WaitHealthy: c.WaitHealthy, HealthyFor: c.HealthyFor,
	})
}
