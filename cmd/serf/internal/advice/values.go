package advice

import "serf/agent/run"

// Package run has no names for these values, and the packages that define them are internal to the
// agent. A guard in sim/lint/packages_test.go compares each with its original.

// The values of run.ReleaseSummary.ExitStatus besides 0.
const (
	exitNotStarted = 1
	exitFailed     = 2
	exitIncomplete = 3
)

// Values of run.ReleaseStatus.State.
const (
	stateServing     = "serving"
	stateDown        = "down"
	stateInstalling  = "installing"
	stateHeld        = "held"
	stateMaintenance = "maintenance"
	stateLeft        = "left"
	stateUnreachable = string(run.Unreachable)
	stateUnsupported = string(run.Unsupported)
)

// Unfinished is the version of a server whose last script has not succeeded.
const Unfinished = "unfinished"

// historyMax is the number of wanted versions that servers remember.
const historyMax = 10
