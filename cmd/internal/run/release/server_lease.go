package release

import "time"

// Rule "An uncommitted version has a lease".
//
// A command can be killed, or lose a server, before it has committed or undone its installs. So an
// install is a lease, which the command renews with a Notice. When the lease lapses, the server is
// behind, and its catch-up installs the record.

const (
	// leaseTime is no shorter than contactTimeout, after which a silent server fails the release.
	leaseTime = time.Minute
	// NoticeInterval is the time between two notices of a command to each server.
	NoticeInterval = 15 * time.Second
	// silenceMax is the time without a notice after which a command counts as gone.
	silenceMax = 2 * NoticeInterval
)

// Purpose is why a command installs a version. It is not signed: it allows no script but that of
// the record, which is.
type Purpose string

// The purposes of a command. Only ForLease has a lease.
const (
	ForLease    Purpose = "lease"
	ForCanary   Purpose = "canary"
	ForRollback Purpose = "rollback" // see isRollback
	// WithoutLease is any other release: see choosePurpose.
	WithoutLease Purpose = "plain"
)

// Notice tells a server that a command is at work. The names of its fields are on the wire.
type Notice struct {
	Stamp           Stamp
	Version, Signer string
	Purpose         Purpose
	// HasFailed reports that the command starts no more installs. HasEnded reports its last notice.
	HasFailed, HasEnded bool
	GoesOn              bool // after its commit, and then sends a last notice
	// Age is the time since the server has got the notice. It is set only in a Status.
	Age time.Duration
}

// IsValid reports whether n can be shown and compared. Any member can send a notice.
func (n *Notice) IsValid(now time.Time) bool {
	return n != nil && n.Stamp.IsPlausible(now) && CheckVersion(n.Version) == nil && len(n.Purpose) <= len(ForRollback)
}

// Outranks reports whether the command of n can be at work although there is the given record.
func (n Notice) Outranks(record Stamp) bool {
	return n.Stamp.After(record) || (n.Stamp == record && n.GoesOn)
}

// claim is the effect of a notice. It lasts for leaseTime at most, because any member can send one.
type claim struct {
	Notice
	at time.Time
}

func (c claim) lasts(now time.Time, record Stamp) bool {
	return now.Sub(c.at) < leaseTime && c.Outranks(record)
}

// commands is what a server knows of the commands that are at work.
type commands struct {
	latest  claim
	renewal claim // of any release but a canary; it will replace all leased versions

	// Releases up to the stamp stopped get no further install. stoppedBy is the text for that.
	stopped   Stamp
	stoppedBy string
}

// Notify passes the notice of a command, or one that another server has got n.Age ago. A server
// that has just joined, or that the command cannot reach, has only the latter.
func (s *Server) Notify(now time.Time, n Notice) {
	if !n.IsValid(now) || !n.Outranks(s.state.Record.stamp()) {
		return
	}
	s.state.endSetbackBefore(n.Stamp.Millis)
	n.Signer = truncateSigner(n.Signer)
	c, heard := &s.commands, claim{n, now.Add(-max(0, n.Age))}
	// A command that was overtaken sends notices for a while, and its last one can overtake
	// another.
	isNewer := heard.at.After(c.latest.at)
	isCurrent := n.Stamp == c.latest.Stamp && !c.latest.HasEnded && (isNewer || n.HasEnded)
	isLatestGone := c.latest.HasEnded || heard.at.Sub(c.latest.at) > silenceMax
	if isCurrent || n.Stamp.After(c.latest.Stamp) || (isLatestGone && isNewer && n.Stamp != c.latest.Stamp) {
		c.latest = heard
	}
	if n.Purpose != ForCanary && !heard.at.Before(c.renewal.at) {
		c.renewal = heard
	}
	if n.HasEnded && s.state.Leased {
		// A server whose revert has failed may be switched off before the lease ends.
		s.peers.unasked = s.peers.alive
	}
}

// StopReleases rejects further installs of the releases up to the given stamp, and reports that to
// their commands. Undos stay possible. why is a text such as "stopped by alice".
//
// Rule "A stop undoes and a cancel does not".
func (s *Server) StopReleases(now time.Time, millis int64, why string) {
	stamp := Stamp{Millis: millis + 1} // higher than any digest of that millisecond
	if stamp.IsPlausible(now) && stamp.After(s.commands.stopped) {
		s.commands.stopped, s.commands.stoppedBy = stamp, why
	}
}

// running returns the notice of the release in progress, or nil.
func (s *Server) running(now time.Time) *Notice {
	c := s.commands.latest
	if c.HasEnded || !c.lasts(now, s.state.Record.stamp()) {
		return nil
	}
	c.Age = now.Sub(c.at)
	return &c.Notice
}

// isAhead reports whether the installed version is later than the record, and so not committed.
func (s State) isAhead() bool { return s.Record != nil && s.Installed.After(s.Record.Stamp) }

// leaseLeft returns the time until the lease ends. An agent that has just started has missed the
// notices, and waits for the next one.
func (s *Server) leaseLeft(now time.Time) time.Duration {
	age := now.Sub(s.startedAt)
	if c := s.commands.renewal; c.lasts(now, s.state.Record.stamp()) {
		age = min(age, now.Sub(c.at))
	}
	return max(0, leaseTime-age)
}

// isCommandGone reports whether the command that renews the lease has ended or is silent. It is
// only shown to operators: the lease itself lasts longer.
func (s *Server) isCommandGone(now time.Time) bool {
	renewal := s.commands.renewal
	hasEnded := renewal.HasEnded && renewal.Stamp == s.state.Installed
	return hasEnded || s.leaseLeft(now) < leaseTime-silenceMax
}

// hasLeaseLapsed reports whether the server must give up its version.
func (s *Server) hasLeaseLapsed(now time.Time) bool {
	return s.state.Leased && s.state.isAhead() && s.leaseLeft(now) == 0
}

// isEverywhere reports whether all servers work with the leased version. Time alone must not take
// away a fix whose command was killed at the last server.
//
// As long as any server has failed, is silent or has left without draining, the others cannot know
// that all servers have the version, so they return to the wanted one.
func (s *Server) isEverywhere(now time.Time, others tally) bool {
	knowsAll := len(s.peers.failed)+len(s.peers.reserves)+len(others.silent) == 0 && (others.replied > 0 || s.isAlone())
	return s.hasLeaseLapsed(now) && knowsAll && !others.differs && new(s.Status(now, 0)).shares(s.state)
}

// isAlone reports whether the site seems to have no other server. An agent that has not joined
// knows none either, so the record must also be one that allows an outage.
func (s *Server) isAlone() bool {
	return len(s.peers.alive)+len(s.peers.failed) == 0 && s.state.Record != nil && s.state.Record.MinUp == 0
}
