package advice

import (
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/wire"
)

// Values of wire.ReleaseStatus.State.
const (
	stateServing     = string(release.Serving)
	stateDown        = string(release.Down)
	stateInstalling  = string(release.Installing)
	stateHeld        = string(release.Held)
	stateMaintenance = string(release.Maintenance)
	stateLeft        = releasecmd.StateLeft
	stateUnreachable = string(wire.Unreachable)
	stateUnsupported = string(wire.Unsupported)
)
