package swim

import "net/netip"

// checks are the reports that are being verified, and the data to recognise reports that need it.
type checks struct {
	departures map[uint32]*departureCheck // by member
	claims     map[claimant]*claimCheck
	reaped     recent[departure]     // members that were removed after their departure
	rejected   recent[rejectedClaim] // claims to names of members that were alive elsewhere
}

// A member table can be outdated, for example that of a host that was suspended, or on the other
// side of a partition. Its alive messages must not bring back members that have departed. If such a
// message is not newer than the departure, the member is pinged at the claimed address. A live
// member refutes its departure, and all members accept the refutation.
//
// An alive message with the name of a member that is alive at another address is a name conflict.
// The cause may disappear within seconds, when the old member turns out to have failed. The
// claimant is then pinged, too.
const (
	// departuresMax is the number of stored members that were reaped. Claims about others are
	// applied without a check.
	departuresMax = 4096
	// rejectedMax is the number of stored rejected claims, one for each name.
	rejectedMax = 1024
	// claimChecksMax limits the concurrent claim checks. More claims arrive when half of a large
	// cluster returns after a partition. They are applied without a check, so that all members see
	// each other soon. The limit must be high enough for the hundreds of members that may have
	// departed while a peer was suspended.
	claimChecksMax = pingsMax / 2
	// claimCheckTries is how often a claimant is checked.
	claimCheckTries = 3
)

// departure is what is stored about a member that was reaped.
type departure struct {
	incarnation uint32
	left        bool
}

// rejectedClaim is a claim that was rejected because the member is alive at another address.
type rejectedClaim struct {
	info        *Info
	incarnation uint32
}

// recent stores the latest values by name: at least max/2, and at most max.
type recent[V any] struct{ latest, older map[string]V }

func (r *recent[V]) put(name string, v V, max int) {
	if len(r.latest) >= max/2 {
		r.older, r.latest = r.latest, nil
	}
	delete(r.older, name)
	put(&r.latest, name, v)
}

func (r *recent[V]) get(name string) (v V, ok bool) {
	if v, ok = r.latest[name]; !ok {
		v, ok = r.older[name]
	}
	return v, ok
}

func (r *recent[V]) remove(name string) {
	delete(r.latest, name)
	delete(r.older, name)
}

// claimant is a member name at an address.
type claimant struct {
	name string
	addr netip.AddrPort
}

// claimCheck verifies an alive message about a departed member.
type claimCheck struct {
	claim    aliveClaim // has its own memory
	info     *Info
	departed departure
	tries    int
}

// startClaimCheck verifies a claim to the name of a departed member. It returns false if that is
// disabled or too many checks are open.
func (n *Node) startClaimCheck(info *Info, incarnation uint32, quiet bool, d departure) bool {
	who := claimant{info.Name, unmap(info.Addr)}
	switch {
	case !n.cfg.VerifyDepartures:
		return false
	case n.checks.claims[who] != nil:
		n.stats.ClaimsRepeated++
		return true
	case len(n.checks.claims) >= claimChecksMax || !n.hasRoomForPing():
		n.stats.ClaimsUnverified++
		return false
	}
	n.stats.ClaimsVerified++
	q := &claimCheck{info: info, departed: d, claim: aliveClaim{
		name: info.Name, incarnation: incarnation, addr: info.Addr, meta: info.Meta,
		versions: info.Versions, quiet: quiet, verified: true,
	}}
	put(&n.checks.claims, who, q)
	q.start(n)
	return true
}

// needsClaimCheck reports whether c may be older than the departure of the member and is being
// verified.
func (n *Node) needsClaimCheck(c *aliveClaim, d departure) bool {
	return !c.verified && c.incarnation <= d.incarnation &&
		n.startClaimCheck(c.info(), c.incarnation, c.quiet, d)
}

func (q *claimCheck) start(n *Node) {
	q.tries++
	n.startCheck(noMember, q.info, q, int64(n.cfg.ProbeTimeout), false)
}

func (q *claimCheck) appendReport(n *Node, dst []byte) []byte {
	return AppendDead(dst, &DeadMessage{Incarnation: q.departed.incarnation, Node: []byte(q.info.Name), From: n.local.name})
}

// isProven reports whether c shows that the claimant is alive. A member that left may still respond
// for a while, so it must refute its departure. It cannot if its packets do not arrive directly.
func (q *claimCheck) isProven(c *check) bool {
	return c.answered() && (!q.departed.left || !c.direct)
}

func (q *claimCheck) deadline(n *Node, c *check) int64 {
	if q.isProven(c) {
		return n.now
	}
	return c.end
}

func (q *claimCheck) conclude(n *Node, c *check) {
	if n.absence.stalledUntil > c.start { // the ack may be lost
		q.tries = 0
	}
	m, known := n.Lookup(q.info.Name)
	if refuted := known && m.Status <= Suspect; !q.isProven(c) && !refuted && q.tries < claimCheckTries {
		q.start(n)
		return
	}
	delete(n.checks.claims, claimant{q.info.Name, unmap(q.info.Addr)})
	if q.isProven(c) {
		n.stats.ClaimsConfirmed++
		member, ok := n.names.find(q.info.Name)
		n.alive(member, ok, &q.claim)
	}
}

// noteRejected stores a rejected claim until the member with that name departs.
func (c *checks) noteRejected(info *Info, incarnation uint32) {
	c.rejected.put(info.Name, rejectedClaim{info, incarnation}, rejectedMax)
}

// checkRejected pings a member whose claim was rejected, because the member that had the name has
// departed.
func (n *Node) checkRejected(name string, d departure) {
	if r, ok := n.checks.rejected.get(name); ok && (d.left || n.cfg.DeadNodeReclaimTime > 0) {
		n.startClaimCheck(r.info, r.incarnation, false, d)
	}
}

// Claimed returns the address of the last rejected claim to a name: that of another member, or of
// the same one after it moved.
func (n *Node) Claimed(name string) (addr netip.AddrPort, ok bool) {
	r, ok := n.checks.rejected.get(name)
	if !ok {
		return netip.AddrPort{}, false
	}
	return r.info.Addr, true
}
