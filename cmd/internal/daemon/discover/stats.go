package discover

// Stats has the counters of a Discovery since its start.
type Stats struct {
	Polls       uint64
	PollsFailed uint64 // polls that could not send a query
	Found       uint64 // new addresses
	Joined      uint64 // new addresses that were joined

	Answered     uint64 // queries with a response
	AnswersLimit uint64 // queries above answersPerSecondMax
	AnswersLost  uint64 // responses that could not be sent

	PacketsPort      uint64 // not from the port of multicast DNS
	PacketsMalformed uint64 // not a valid response
	PacketsSource    uint64 // above sourcePacketsMax
	PacketsLimit     uint64 // polls with more than packetsMax packets on a socket
	PacketsDropped   uint64 // above answersMax
	GapsLimit        uint64 // incomplete instances above followUpsMax
	AddrsUnusable    uint64 // addresses that no agent can have
	AddrsLimit       uint64 // addresses above joinsMax or sourceJoinsMax
}

// Ignored returns how many packets, queries and addresses were ignored.
func (s Stats) Ignored() uint64 {
	return s.AnswersLimit + s.PacketsPort + s.PacketsMalformed + s.PacketsSource + s.PacketsLimit + s.PacketsDropped + s.GapsLimit +
		s.AddrsUnusable + s.AddrsLimit
}

// Stats returns the counters.
func (d *Discovery) Stats() Stats {
	d.counting.Lock()
	defer d.counting.Unlock()
	return d.stats
}

// count adds n to a counter in d.stats.
func (d *Discovery) count(counter *uint64, n int) {
	d.counting.Lock()
	defer d.counting.Unlock()
	*counter += uint64(n)
}
