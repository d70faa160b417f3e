package judge

const (
	DepartureChecksMax = departureChecksMax
	ClaimChecksMax     = claimChecksMax
)

func (j *Judge) RecentContact(member uint32) bool { return j.recentContact(member) }
