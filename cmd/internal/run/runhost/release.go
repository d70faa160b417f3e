package runhost

import "serf/cmd/internal/run/release"

// Announcer announces the drains and versions of "serf release".
type Announcer interface {
	// Announce applies a to a service. It may be called before the agent starts.
	Announce(service string, a release.Announcement)
}

// Checks is what package check offers to "serf run" and "serf release".
type Checks interface {
	Services
	Announcer
}

// ReleaseScripts runs the scripts of handlers with the filter release:SERVICE. The methods of
// RunScripts never match these handlers.
type ReleaseScripts interface {
	// ReleaseServices returns the sorted services that have a handler now. A reload changes them.
	ReleaseServices() []string
	// ReserveRelease is like RunScripts.Reserve. s.Name is the service, and s.Payload the version.
	// It returns nil if there is no such handler, or the agent exits. It does not limit concurrent
	// scripts: the caller runs one for each service at a time.
	ReserveRelease(s Script) Slot
	// CheckRelease returns an error if the script for service does not seem to be able to start.
	// isCertain reports that each install would fail.
	CheckRelease(service string) (isCertain bool, err error)
	// NoteCatchUp counts a failed catch-up as a failure of the handler, whether or not a script has
	// run. failure is empty after a success.
	NoteCatchUp(service, failure string)
}
