package runcmd

// These names serve the tests that use package runtest, which imports this one.

const (
	BusyInterval  = busyInterval
	BusyTimeout   = busyTimeout
	SurveyTimeout = surveyTimeout
)
