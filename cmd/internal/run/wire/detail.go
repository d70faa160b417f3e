package wire

// Details, or parts of them.
const (
	DetailNeedsSignature = "needs a signature"
	DetailKeyNotAllowed  = "key is not allowed"
	DetailRecordOf       = "record of " // followed by "VERSION: " and another detail
	DetailTagsDiffer     = "its tags do not match"
	DetailNotKnown       = "member is not known"
	DetailRestarted      = "the agent restarted"
	DetailPassedAfter    = "its checks passed only after "
	DetailReplaced       = "another run started after the command stopped polling"
	DetailEndedBefore    = "the run ended before "
	DetailStatus         = "member is " // followed by the status
	// DetailNoSigners is a denial that no line in the file would remedy.
	DetailNoSigners = DetailKeyNotAllowed + ": its allowed_signers_file is unusable; see its log"
	// DetailNoReply describes a member that closes each stream.
	DetailNoReply = "no reply: HashiCorp Serf or an embedded member"
	// DetailSilentBalancer begins the cause for a load balancer that a server cannot reach.
	DetailSilentBalancer = "its agent is not responding"
)
