package release

import "cmp"

// Cause says why the result of a run or a release is as it is, so that callers need not search its
// text. Several fields can be set. Other hosts have chosen its texts.
type Cause struct {
	MemberFailed, MemberLeft bool // MemberLeft includes a member that is leaving
	AgentRestarted           bool
	CheckPaused              bool
	// BrokeLate reports a problem after the checks had passed.
	BrokeLate bool
	// Overtaken reports that another run or a reload has kept the checks from judging the script.
	Overtaken bool
	// Unconfirmed reports that the run ended while it waited for the services after a script.
	Unconfirmed bool
	// NoReply reports that the member closes each stream, because it has no Server.
	NoReply bool
	// SeveralHandlers reports that the outcome no-handler is due to more than one handler.
	SeveralHandlers bool

	// The following occur only in a release.
	Reverted    bool // the server works again, with the wanted version
	MayGoOn     bool // the command has timed out in the install, or was cancelled in its script
	Unwritable  bool // the server cannot write its release_file
	Unanswered  bool // the server has no turn, and gets no reply from other servers
	Balancer    bool // a load balancer has not confirmed the drain
	Superseded  bool // a later release has begun
	Interrupted bool // the command has got a signal or an error

	// LastServer reports that the load balancer works, but its list has no other working server.
	LastServer bool
	// OthersUnreached reports that the load balancer works, but cannot connect to any other server.
	OthersUnreached bool
	// SilentBalancer is the name of the load balancer if its agent does not reply, or else empty.
	SilentBalancer string
	// FailedRevert is the version to which the server has failed to return after a failed install.
	// FailedUndo is the one that has failed in the command's undo. Both are empty otherwise.
	FailedRevert, FailedUndo string
}

// FullCause adds to a Cause what only the next step of the protocol depends on. The names of
// the fields of both types are on the wire.
type FullCause struct {
	_struct struct{} `codec:",omitempty"` //lint:ignore U1000 options of the library

	Cause

	RejectsKey bool
	IsLasting  bool // an install waits for its check to keep passing
	NoReleases bool // the server has no handler for the service, or no release_file
	// UndoVersion is the version that an undo has failed to install. Read it only after an undo.
	UndoVersion string

	// The relaying agent gives these as the reason why it has no reply.
	TargetLeft, TargetNotKnown bool
	Overloaded                 bool // it has not even sent the request
}

// followedBy returns the cause of a failure together with that of its revert or undo. Whether the
// member has failed or restarted is taken from later, because it may have come back for the undo.
func (c FullCause) followedBy(later FullCause) FullCause {
	later.MemberLeft = later.MemberLeft || c.MemberLeft
	later.CheckPaused = later.CheckPaused || c.CheckPaused
	later.BrokeLate = later.BrokeLate || c.BrokeLate
	later.Overtaken = later.Overtaken || c.Overtaken
	later.Unwritable = later.Unwritable || c.Unwritable
	later.FailedRevert = cmp.Or(later.FailedRevert, c.FailedRevert)
	return later
}
