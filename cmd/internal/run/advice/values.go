package advice

import (
	"serf/cmd/internal/run/wire"
)

// Package run has no names for these values, and the packages that define them are internal to the
// agent. A guard in sim/lint/packages_test.go compares each with its original.

// The values of releasecmd.Summary.ExitStatus besides 0.
const (
	exitNotStarted = 1
	exitFailed     = 2
	exitIncomplete = 3
)

// Values of wire.ReleaseStatus.State.
const (
	stateServing     = "serving"
	stateDown        = "down"
	stateInstalling  = "installing"
	stateHeld        = "held"
	stateMaintenance = "maintenance"
	stateLeft        = "left"
	stateUnreachable = string(wire.Unreachable)
	stateUnsupported = string(wire.Unsupported)
)

// Unfinished is the version of a server whose last script has not succeeded.
const Unfinished = "unfinished"

// historyMax is the number of wanted versions that servers remember.
const historyMax = 10
