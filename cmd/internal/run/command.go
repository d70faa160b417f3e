package run

import (
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
)

// Pass the name in the comment of each type to go doc, which shows its fields and methods.
type (
	// Command is one call of "serf run". See [serf/cmd/internal/run/runcmd.Command].
	Command = runcmd.Command
	// Member is an entry of the member list. See [serf/cmd/internal/run/wire.Member].
	Member = wire.Member
	// Signer chooses among SSH keys, and signs with one. See
	// [serf/cmd/internal/run/runcmd.Signer].
	Signer = runcmd.Signer
	// Observer learns of the signature, and of each member's progress, output and Result. See
	// [serf/cmd/internal/run/runcmd.Observer].
	Observer = runcmd.Observer
	// Result describes a run on one member. See [serf/cmd/internal/run/runcmd.Result].
	Result = runcmd.Result
	// Outcome is the result of a run on one member, such as [OK]. See
	// [serf/cmd/internal/run/release.Outcome].
	Outcome = release.Outcome
	// Cause says why a Result or a ReleaseSummary is as it is. See
	// [serf/cmd/internal/run/release.Cause].
	Cause = release.Cause

	// Release is one call of "serf release". See [serf/cmd/internal/run/releasecmd.Release].
	Release = releasecmd.Release
	// ReleaseSummary describes the end of a release. See
	// [serf/cmd/internal/run/releasecmd.Summary].
	ReleaseSummary = releasecmd.Summary
	// ReleaseOverview is what the servers of a service report. See
	// [serf/cmd/internal/run/releasecmd.Overview].
	ReleaseOverview = releasecmd.Overview
	// ReleaseStatus describes a service on one member. See
	// [serf/cmd/internal/run/wire.ReleaseStatus].
	ReleaseStatus = wire.ReleaseStatus
	// WantedVersion is a version that is or was committed. See
	// [serf/cmd/internal/run/releasecmd.WantedVersion].
	WantedVersion = releasecmd.WantedVersion
	// RunningRelease is a release whose command was at work within the last minute. See
	// [serf/cmd/internal/run/releasecmd.RunningRelease].
	RunningRelease = releasecmd.RunningRelease
)

// After the first four outcomes, the script has started or may have started.
const (
	OK, Failed, Unhealthy, Unknown       = wire.OK, wire.Failed, wire.Unhealthy, wire.Unknown
	Denied, NoHandler, Busy, Unsupported = wire.Denied, wire.NoHandler, wire.Busy, wire.Unsupported
	Unreachable, Skipped, Ready          = wire.Unreachable, wire.Skipped, wire.Ready
)

// CompileFilter returns a function that reports whether a whole value matches a regular expression.
func CompileFilter(expr string) (func(value string) bool, error) { return wire.CompileFilter(expr) }
