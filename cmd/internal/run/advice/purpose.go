package advice

// Purpose is a kind of printed command: its situation, and what it achieves there.
type Purpose int

// The purposes of commands. Each is used in one place. Purposes is their number.
const (
	// These release a version after a commit.

	RollBack          Purpose = iota // to the version before a release
	UndoRollback                     // return to the version that a rollback has replaced
	ReturnAfterRepeat                // the same, after the repeat of a finished rollback
	ReturnAfterOutage                // return to the version with which servers were down
	FinishCatchUps                   // of a committed rollback, without their pauses
	FinishAfterOutage                // a committed rollback after which no server serves
	FinishAfterRepair                // a committed rollback that has left a server down

	// These release a version after a command without a commit.

	KeepVersion           // finish a release
	ReturnToWanted        // end a release or a canary
	RollBackPastWanted    // the wanted version has died
	ResumeRollback        // that was interrupted
	AbandonRollback       // that was interrupted, because it was a mistake
	RetryRollback         // whose check has failed
	RepeatRollback        // whose script has failed
	FinishEarlierRollback // of another command
	RestartWanted         // when the outage is over in which an install has stopped servers

	// This follows -list.

	ReleaseLostVersion // that no server knows; the user adds the version

	// These follow -stop.

	ReturnAfterStop   // end a version that stays without a commit
	RollBackAfterStop // the wanted version has died
	ReplaceWanted     // end a committed version that still spreads
	StopRelease       // that goes on after a stop with -node

	// These free a release, or show its state.

	PruneServer    // that is gone
	PruneBalancer  // that is gone
	UntagBalancer  // that cannot confirm drains
	DrainServer    // that fails each install
	EndMaintenance // that keeps a release from starting
	StopInstall    // whose script hangs, after the command has ended
	StopAwaited    // a hung script for which the command is waiting
	ListVersions   // of the servers
	DiagnoseServer // that gets no replies
	DiagnoseView   // of an agent that may not know all members
	ShowHelp       // after a guessed subcommand

	// These follow a run.

	StopScripts       // that still run
	StopBusy          // the scripts of another run
	RemoveMember      // that has failed
	ResumeCheck       // that is paused
	ListMembers       // to see whether a service is down
	SelectForRollback // the members that need the previous release
	SelectFailed      // the failed members, which need it when they are back
	SelectLeft        // the members that have left, which need it too
	SelectOthers      // the members that have yet to run the script
	LoadKey           // into ssh-agent

	Purposes
)
