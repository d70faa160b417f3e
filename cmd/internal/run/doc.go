// Package run is the entrance to "serf run" and "serf release". Programs that embed a member do not
// need this package, and should call these commands instead.
//
// Start with [Command] or [Release] for the command, and with [Serve] and [OpenReleases] for the
// agent. The work is done below internal; docs/internals/architecture.md lists those packages.
package run
