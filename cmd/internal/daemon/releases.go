package daemon

import (
	"cmp"
	"fmt"

	"serf/agent/doctor"
	"serf/agent/httpapi"
	"serf/agent/journal"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/run/wire"
)

// This file shows the state of "serf release" on this member in the metrics and in serf doctor.

func collectReleaseMetrics(e *httpapi.Exposition, statuses []wire.ReleaseStatus) {
	e.Gauge("serf_release_wanted_info", "Version of the latest committed release known to this server. Always 1.")
	for _, s := range statuses {
		if s.Wanted != "" {
			e.Sample(1, "service", s.Service, "version", s.Wanted)
		}
	}
	e.Gauge("serf_release_behind", "Whether this server has yet to install the wanted version, also during maintenance.")
	for _, s := range statuses {
		behind := 0.0
		if s.Behind {
			behind = 1
		}
		e.Sample(behind, "service", s.Service)
	}
}

// releaseChecks returns the findings about the services that have a release handler.
func releaseChecks(statuses []wire.ReleaseStatus) (checks []doctor.Check) {
	for _, s := range statuses {
		add := func(result doctor.Result, text, remedy string) {
			checks = append(checks, doctor.Check{ID: "release", Result: result, Text: s.Service + ": " + text, Remedy: remedy})
		}
		if s.FileError != "" {
			add(doctor.Warn, journal.QuoteUnprintable(s.FileError), "see the manual: reference/release.md#the-release-file")
		}
		if s.RecordError != "" {
			add(doctor.Warn, "this server cannot catch up or revert: "+journal.QuoteUnprintable(s.RecordError),
				"see the manual: reference/release.md#a-server-is-behind")
		}
		add(judgeVersion(s))
	}
	return checks
}

// versionTagChecks finds tags of the user that take the place of the installed version. tags are
// those that the member announces.
func versionTagChecks(statuses []wire.ReleaseStatus, tags map[string]string) (checks []doctor.Check) {
	for _, s := range statuses {
		key := servicetag.Name(s.Service).VersionKey()
		// During an install, the tag follows the version a moment later.
		if value, isSet := tags[key]; isSet && s.Version != "" && value != s.Version && s.State != "installing" {
			checks = append(checks, doctor.Check{
				ID: "release", Result: doctor.Warn,
				Text:   fmt.Sprintf("%s: the tag %s=%s hides the installed version %s", s.Service, key, journal.QuoteUnprintable(value), s.Version),
				Remedy: "see the manual: reference/release.md#listing-versions",
			})
		}
	}
	return checks
}

// judgeVersion returns the finding about the installed version. The finding "handlers" reports an
// install that takes too long.
func judgeVersion(s wire.ReleaseStatus) (result doctor.Result, text, remedy string) {
	const seeManual = "see the manual: reference/release.md#common-situations"
	wanted, why := cmp.Or(s.Wanted, "the wanted version"), ""
	if s.Error != "" && s.Error != s.RecordError {
		why = ": " + journal.QuoteUnprintable(s.Error)
	}
	switch {
	case s.State == "installing":
		return doctor.OK, "an install is in progress", ""
	case s.State == "held":
		return doctor.Warn, "this server stays drained until an install succeeds" + why, seeManual
	case s.Behind && s.State == "maintenance":
		return doctor.OK, fmt.Sprintf("this server will install %s after maintenance", wanted), ""
	case s.Behind:
		return doctor.Warn, "this server has not installed the latest release" + why, seeManual
	case s.Version == "unfinished":
		return doctor.Warn, "the last install did not succeed, and there is no release to revert to" + why, "release a version that works"
	case s.Wanted == "":
		return doctor.OK, "this server does not know of any committed release", ""
	case s.Version != s.Wanted:
		return doctor.OK, fmt.Sprintf("%s is installed but not committed, as on a canary; the wanted version is %s", s.Version, wanted), ""
	}
	return doctor.OK, fmt.Sprintf("the wanted version %s is installed", wanted), ""
}
