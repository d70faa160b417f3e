package release

// Setback is a release that a server has begun to install, and has not kept. The server announces
// it until the next release. After an undo, all servers have the wanted version and pass their
// checks, so nothing else would show that the release has failed.
type Setback struct {
	Version string // empty if there is no setback
	Millis  int64  // of the release's stamp
	// IsUndone reports that the version has worked here. The release failed for another reason.
	IsUndone bool
}

// noteFailure records that the release of j has failed, if j installs that release.
func (s *State) noteFailure(j *job) {
	// A rollback can be committed already. The server is then behind, and catches up.
	if !j.installsRecord() && j.release.Stamp.After(s.Record.stamp()) {
		s.Setback = Setback{Version: j.release.Version, Millis: j.release.Stamp.Millis}
	}
}

// noteReplacement updates the setback before the next script of j replaces the installed version.
func (s *State) noteReplacement(j *job) {
	// The lease lapses if the command was cancelled or killed before its commit.
	endsLease := j.kind == catchingUp && s.Leased && s.isAhead()
	switch {
	case !j.installsRecord():
		s.Setback = Setback{}
	case j.kind == undoing || endsLease:
		s.Setback = Setback{Version: s.Version, Millis: s.Installed.Millis, IsUndone: !j.hadLapsed}
	}
}

// endSetbackBefore removes a setback whose release is older than millis.
func (s *State) endSetbackBefore(millis int64) {
	if s.Setback.Millis < millis {
		s.Setback = Setback{}
	}
}
