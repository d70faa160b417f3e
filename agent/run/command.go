package run

import (
	"serf/agent/internal/release"
	"serf/agent/run/internal/releasecmd"
	"serf/agent/run/internal/runcmd"
	"serf/agent/run/internal/wire"
)

// The package that declares each of these types describes its fields and methods.
type (
	// Command is one call of "serf run". Run runs the handler Name with Payload on the Members that
	// match Tags and Service. Batch, KeepGoing, DryRun, Timeout, WaitHealthy, HealthyFor,
	// NeedsHealthyFor, Drain, StopScripts and Follow are its flags, and Stop is its signal. Relay
	// and List call an agent. It also needs a Signer and an Observer.
	Command = runcmd.Command
	// Member is an entry of the member list, with its Name, Status and Tags.
	Member = wire.Member
	// Signer chooses among SSH keys, and signs with one.
	Signer = runcmd.Signer
	// Observer learns of the signature, each start and each Result.
	Observer = runcmd.Observer
	// Follower is an Observer that also gets progress, output and relapses.
	Follower = runcmd.Follower
	// Result has the Outcome of a Run on one Member, with its Detail and Cause, the Signer or
	// KeyRejected, and the script's ExitStatus, Duration, Output, Omitted bytes and FailedOutput.
	Result = runcmd.Result
	// Outcome is the result of a run on one member. Started reports whether the script has started
	// or may have, and Succeeded whether it is OK or Ready.
	Outcome = release.Outcome
	// Cause says why a Result or a ReleaseSummary is as it is: MemberFailed, MemberLeft,
	// AgentRestarted, CheckPaused, BrokeLate, Overtaken or Unconfirmed, and in a release also
	// Reverted, MayGoOn, Unwritable, Unanswered, Balancer, Superseded or Interrupted.
	Cause = runcmd.Cause

	// Release is one call of "serf release": a Command with MinUp, Canaries and a function to Note
	// waits and warnings. Run releases its payload. Overview and Servers only ask the servers.
	Release = releasecmd.Release
	// ReleaseSummary describes the end of a release: ExitStatus, Committed, Problem, TooFew, Cause,
	// IsLeased, IsRollback, the number of Servers, and those that have Installed it or are Lacking.
	ReleaseSummary = releasecmd.Summary
	// ReleaseOverview is what the Servers of a service report: the History of wanted versions, a
	// Running release, an unfinished Rollback, and the Outlook for versions without a commit.
	ReleaseOverview = releasecmd.Overview
	// ReleaseStatus describes a Service on a Member: its Version, State, Behind and FailedVersion,
	// its record (Wanted, Signer, Stamp, Released), and its Error, RecordError and FileError.
	ReleaseStatus = wire.ReleaseStatus
	// WantedVersion is a Version that is or was committed, with Signer, Stamp and Released.
	WantedVersion = releasecmd.WantedVersion
	// RunningRelease is a release whose command was at work within the last minute. It has Version,
	// Signer, Stamp, IsCanary, IsRollback, HasFailed and IsSilent.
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
