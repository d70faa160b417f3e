package sim

import (
	"slices"

	"serf/swim"
)

// digestsMax is the number of cached member lists: as many as a swim.Interner keeps, and some that
// it has dropped recently.
const digestsMax = 16

// digest is the hash and encoded size of a member list.
type digest struct {
	members []swim.MemberState
	sum     mixer
	bytes   int
}

// userDigest is the hash of a user state.
type userDigest struct {
	user []byte
	sum  mixer
}

// digests caches the hashes of member lists, since many hosts share the same list.
type digests struct {
	list [digestsMax]digest
	// turn is the index in list that the next new digest replaces.
	turn  int
	users [digestsMax]userDigest
	// next is the index in users that the next new digest replaces.
	next    int
	members []memberDigest // by the last two bytes of the address
	expect  int            // index at which the search for the next member starts
	scratch []byte
}

// of returns the digest of a list. It depends only on the list's content. The result points into
// the cache, so read it before the next call.
func (d *digests) of(members []swim.MemberState) *digest {
	for i := range d.list {
		if known := &d.list[i]; sameMembers(known.members, members) {
			return known
		}
	}
	made := &d.list[d.turn]
	d.turn = (d.turn + 1) % digestsMax
	*made = digest{members: members}
	d.expect = 0
	for i := range members {
		m := d.member(&members[i])
		made.sum.word(m.sum)
		made.bytes += m.bytes
	}
	return made
}

// memberDigest is the hash and encoded size of one member.
type memberDigest struct {
	member swim.MemberState
	sum    uint64
	bytes  int
}

// aheadMax is the number of cached members that are compared before the lookup by address.
const aheadMax = 8

// member returns the digest of m. It depends only on m. The cache has one member for each address.
func (d *digests) member(m *swim.MemberState) *memberDigest {
	for i := d.expect; i < min(d.expect+aheadMax, len(d.members)); i++ {
		if known := &d.members[i]; known.member == *m {
			d.expect = i + 1
			return known
		}
	}
	i := 0
	if a := m.Info.Addr.Addr(); a.Is4() {
		ip := a.As4()
		i = int(ip[2])<<8 | int(ip[3])
	}
	if i >= len(d.members) {
		d.members = slices.Grow(d.members, i+1-len(d.members))[:i+1]
	}
	known := &d.members[i]
	d.expect = i + 1
	if known.member != *m {
		d.scratch = swim.AppendStateMembers(d.scratch[:0], []swim.MemberState{*m})
		var sum mixer
		sum.write(d.scratch)
		*known = memberDigest{member: *m, sum: sum.a ^ sum.b, bytes: len(d.scratch)}
	}
	return known
}

// ofUser returns the hash of a user state. It recognises a state by its address, so the bytes must
// never change.
func (d *digests) ofUser(user []byte) mixer {
	for i := range d.users {
		if known := &d.users[i]; len(user) > 0 && len(known.user) == len(user) && &known.user[0] == &user[0] {
			return known.sum
		}
	}
	made := userDigest{user: user}
	made.sum.write(user)
	d.users[d.next] = made
	d.next = (d.next + 1) % digestsMax
	return made.sum
}

// sameMembers reports whether a and b are the same slice. Lists never change.
func sameMembers(a, b []swim.MemberState) bool {
	return len(a) == len(b) && len(a) > 0 && &a[0] == &b[0]
}
