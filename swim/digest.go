package swim

import (
	"net/netip"

	"serf/broadcast"
)

// Digester adds digests of the state to probes, so that members notice when they differ. The node
// does not interpret the bytes. Both methods must not change any state, and are called during
// inputs.
type Digester interface {
	// AppendRequest appends the field Digest of a probe's ping.
	AppendRequest(dst []byte) []byte
	// AppendDigest appends the field Digest of the ack for a ping with that request.
	AppendDigest(dst, request []byte) []byte
}

// SetDigester makes probes request digests, and acks contain them. Each ack that the target of a
// probe sends is then reported by EventDigest.
func (n *Node) SetDigester(d Digester) { n.digester = d }

// Sum returns a hash of the names, addresses, metadata and incarnations of all members that are
// alive or suspect. It differs from that of all other nodes while the table may be outdated.
func (n *Node) Sum() uint64 {
	if n.absence.unsynced {
		return n.table.sum + n.names.hash(n.table.Get(n.self))
	}
	return n.table.sum
}

// NoteEqual reports that the digest of the last EventDigest equals the local one. A push/pull with
// that member would change nothing.
func (n *Node) NoteEqual() { n.pushPulls.last.equal = true }

// digestRequest returns the field Digest of a probe's ping. It is valid until the next digest.
func (n *Node) digestRequest() []byte {
	if n.digester == nil {
		return nil
	}
	n.names.digest = n.digester.AppendRequest(n.names.digest[:0])
	return n.names.digest
}

// digestFor returns the field Digest of an ack. It is valid until the next digest. Members that
// send no request, such as those of HashiCorp Serf, get none.
func (n *Node) digestFor(request []byte) []byte {
	if n.digester == nil || len(request) == 0 {
		return nil
	}
	n.names.digest = n.digester.AppendDigest(n.names.digest[:0], request)
	return n.names.digest
}

// reportDigest handles an ack that the target of the probe c has sent itself.
func (n *Node) reportDigest(c *check, digest []byte) {
	n.pushPulls.last = lastAck{member: c.member, info: c.info, at: n.now, hasDigest: len(digest) > 0}
	if n.digester != nil {
		n.out.payload(EventDigest, digest).Info = c.info
	}
}

// hash returns the part of a member in table.sum.
func (d *Interner) hash(r record) uint64 {
	if !r.known() || r.status() > Suspect {
		return 0
	}
	return broadcast.Mix(d.identities[r.info()].hash + uint64(r.incarnation()))
}

// hashInfo returns a hash of an Info that is the same for both forms of an IPv4 address. Each field
// is mixed separately: names and addresses often differ in the same way, and would cancel out.
func hashInfo(name string, addr netip.AddrPort, meta []byte, versions Versions) (h uint64) {
	ip := addr.Addr().As16()
	for _, field := range [...]uint64{
		broadcast.Hash(name), broadcast.Hash(ip[:]), uint64(addr.Port()), broadcast.Hash(meta), broadcast.Hash(versions[:]),
	} {
		h = broadcast.Mix(h + field)
	}
	return h
}
