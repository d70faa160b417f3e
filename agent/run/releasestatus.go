package run

import (
	"cmp"
	"time"

	"serf/agent/internal/release"
)

// ReleaseStatus describes one service on one server. Other hosts may have chosen its texts.
type ReleaseStatus struct {
	Member, Service string
	// Version is the installed version, "unfinished", or empty if it is not known.
	Version string
	// State is serving, down, checking, drained, installing, held or maintenance. Without a reply
	// of the server it is left, unreachable or unsupported.
	State string
	// Behind reports that the server has yet to install the wanted version.
	Behind bool
	// Error is the last error, why the server waits for a turn, or why there is no reply.
	Error string

	// These describe the server's record. Wanted is empty without one.
	Wanted, Signer string
	Stamp          int64     // milliseconds
	Released       time.Time // by the clock of the command

	// RecordError is why its record, or a later one of another server, cannot be verified.
	RecordError string
	// FileError is why release_file was ignored, or cannot be written.
	FileError string
	// FailedVersion is the version whose check has failed in its last failed install. It is empty
	// once that version has succeeded there, or is committed.
	FailedVersion string
}

// newReleaseStatus combines a status with the record of its server, which may be nil.
func newReleaseStatus(member, service string, status release.Status, record *release.Record) ReleaseStatus {
	s := ReleaseStatus{
		Member: member, Service: service, Version: status.Version, State: string(status.Health), Behind: status.Behind,
		Error:       cmp.Or(status.RecordError, status.StoreError, status.LastError, status.Problem),
		RecordError: status.RecordError, FileError: status.StoreError,
	}
	if status.FailedCheck {
		s.FailedVersion = status.FailedVersion
	}
	if record != nil {
		s.Wanted, s.Signer, s.Stamp, s.Released = record.Version, record.Signer, record.Stamp.Millis, time.UnixMilli(record.Released)
	}
	return s
}
