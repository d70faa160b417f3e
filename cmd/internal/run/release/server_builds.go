package release

import "slices"

// Rule "A script reuses only a committed build".
//
// CI can publish another build under the same name. A script cannot tell whether its copy of a
// version is the build that the operator means, so the server decides that.

// The values of Script.Kind, which scripts get in SERF_RELEASE_KIND.
const (
	KindNew  = "new"  // a copy may be another build, from a canary or a failed release
	KindSame = "same" // a copy is the committed build, and the published one must not differ
	KindBack = "back" // a copy is the committed build, and the download may fail or differ
)

// Uncommitted holds the versions that a script has begun to install here, and whose build is not
// known to be a committed one: latest first, and then empty strings. As an array, it keeps State
// comparable.
type Uncommitted [HistoryMax]string

// Versions returns the entries of u that are not empty.
func (u Uncommitted) Versions() []string { return u.without("") }

func (u Uncommitted) without(version string) []string {
	return slices.DeleteFunc(u[:], func(v string) bool { return v == version || v == "" })
}

func (u *Uncommitted) add(version string) {
	copy(u[:], append([]string{version}, u.without(version)...))
}

func (u *Uncommitted) remove(version string) {
	rest := u.without(version)
	*u = Uncommitted{}
	copy(u[:], rest)
}

// wasWanted reports whether the server remembers a commit of the version.
func (s State) wasWanted(version string) bool {
	return slices.ContainsFunc(s.History(), func(w Wanted) bool { return w.Version == version })
}

// confirmBuild notes that the installed build is committed, if it was installed for a commit of its
// version or after one.
func (s *State) confirmBuild() {
	if s.isBehind() && s.Version == s.wanted() {
		// If a clock was ahead, a canary and the fix that this server missed have equal Millis.
		return
	}
	covers := func(w Wanted) bool { return w.Version == s.Version && w.Millis <= s.Installed.Millis }
	if slices.ContainsFunc(s.History(), covers) {
		s.Uncommitted.remove(s.Version)
	}
}

// scriptKind returns the kind of the script for the target of the job.
func (s *Server) scriptKind() string {
	switch j := s.job; {
	case slices.Contains(s.state.Uncommitted[:], j.target.Version):
		// The server had a flawed canary, and was away when the fix was released under that name.
		return KindNew
	case j.installsRecord(), j.release.Purpose == ForRollback, s.restoresWanted():
		return KindBack
	case s.state.wasWanted(j.target.Version):
		return KindSame
	}
	return KindNew
}

// restoresWanted reports whether a command releases the wanted version to replace an uncommitted
// one on any server, as at the end of a canary. That must work even if CI has rebuilt the version.
func (s *Server) restoresWanted() bool {
	j, wanted := s.job, s.state.wanted()
	if j.installsRecord() || j.release.Version != wanted {
		return false
	}
	for _, reply := range j.round.replies { //order-free: any reply decides
		status := reply.Status
		if status == nil {
			continue
		}
		hasOther := status.Installed.After(status.Wanted) && status.Version != wanted
		// The server of the canary may have had its turn already.
		if hasOther || status.RestoredIn == j.release.Stamp {
			return true
		}
	}
	return s.state.isAhead() && s.state.Version != wanted
}
