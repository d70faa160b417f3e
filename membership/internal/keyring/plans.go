package keyring

import (
	"bytes"
	"maps"
	"time"

	"serf/eventbus"
)

// plansMax is the maximum number of other members whose plans are kept.
const plansMax = 64

// Plan is the change that a member makes if its check of all keyrings succeeds.
type Plan struct {
	eventbus.KeyRequest
	Member  string
	IsLocal bool
	LTime   uint64    // of the query that has announced or ended the plan
	Expires time.Time // in case the end is lost
}

// Plans holds the latest plan of each member, so that the use and the removal of one key exclude
// each other. Both checks need the responses of all members, and each member gets one of the two
// first. The other one then finds the plan or its result, and stops. The zero value is empty.
type Plans struct {
	byMember map[string]Plan
}

// Note replaces the plan of p.Member, unless another member has the opposite plan for the same key.
// It returns the name of that member, or "".
//
// One operator makes a key primary while another operator removes it. If both changes went ahead,
// some members would encrypt with a key that other members no longer have.
func (ps *Plans) Note(now time.Time, p Plan) (rival string) {
	maps.DeleteFunc(ps.byMember, func(_ string, old Plan) bool { return !now.Before(old.Expires) })
	previous, known := ps.byMember[p.Member]
	if known && previous.LTime > p.LTime {
		return "" // the sender no longer waits for this query
	}
	for name, other := range ps.byMember { //order-free: the greatest name is taken
		if name != p.Member && other.opposes(p) {
			rival = max(rival, name)
		}
	}
	// Without room the exclusion still holds: each of the two members keeps its own plan.
	isFull := !known && !p.IsLocal && len(ps.byMember) >= plansMax
	if rival != "" || isFull {
		return rival
	}
	if ps.byMember == nil {
		ps.byMember = make(map[string]Plan)
	}
	p.Key = bytes.Clone(p.Key)
	ps.byMember[p.Member] = p
	return ""
}

func (p Plan) opposes(other Plan) bool {
	const use, remove = eventbus.QueryUseKey, eventbus.QueryRemoveKey
	isOpposite := (p.Plan == use && other.Plan == remove) || (p.Plan == remove && other.Plan == use)
	return isOpposite && bytes.Equal(p.Key, other.Key)
}
