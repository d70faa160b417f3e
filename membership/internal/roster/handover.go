package roster

import (
	"bytes"
	"math"
	"net/netip"
	"slices"
	"time"

	"serf/broadcast"
	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/wire"
	"serf/swim"
	"serf/swim/msgpack"
)

// This file hands the departed members over to a member that has not seen them depart. All members
// then have the same list, whether they are new, have restarted, or have kept running.
//
// Each push/pull says which watch its sender keeps. The member with the worse one takes the watch
// and the list of the other. Lists are never united, so one from an old snapshot cannot spread.

const (
	longAgo = math.MinInt64 / 4
	ageMax  = int64(50 * 365 * 24 * time.Hour)
	// watchSlack covers the delays of transfers and writes, and the whole seconds of the snapshot.
	watchSlack = int64(2 * time.Second)
	// bootTime is how long after a power cut a newer snapshot can still replace the cluster's list.
	bootTime = int64(10 * time.Minute)
	// handoverBytesMax limits the departed members in a push/pull. The failed ones come first.
	handoverBytesMax = 4 << 20
)

// watch is an uninterrupted time during which members have seen all departures and removals. A
// member that takes it over continues it, so it outlasts rolling restarts.
type watch struct {
	id     uint64 // 0 before it begins; later watches have greater ones, if the clocks are right
	since  int64  // when it began, with the first contact of two members; env.Never before that
	before int64  // until when the snapshot that it began with was current, or longAgo
}

// covers reports whether w has known all members at the given time.
func (w watch) covers(at int64) bool {
	return at != longAgo && (at <= w.before+watchSlack || at+watchSlack >= w.since)
}

// beats reports whether w is at least as good as other. The older watch wins, unless it has just
// begun after a power cut, and the younger one has a newer snapshot.
func (w watch) beats(other watch, now int64) bool {
	isOlder := w.since <= other.since
	if w.id != 0 && other.id != 0 && max(w.since-other.since, other.since-w.since) < int64(time.Minute) {
		isOlder = w.id < other.id // the two members would disagree about ages that are nearly equal
	}
	if !isOlder {
		w, other = other, w
	}
	isSurpassed := w.since > now-bootTime && other.before != longAgo && !w.covers(other.before)
	return isOlder != isSurpassed
}

// ownWatch returns the local watch. A member that has lost its peers still knows what it has known.
func (t *Table) ownWatch(now int64) watch {
	w := t.memory.watch
	if w.id == 0 && t.memory.isCurrent {
		w.before = now
	}
	return w
}

// setWatch continues w, or begins it. The remembered members are in the view from now on.
func (t *Table) setWatch(now int64, w watch) {
	if w.id == 0 {
		w.id, w.since = uint64(t.env.Time(now).UnixMilli())<<16|broadcast.Hash(t.local)&0xffff|1, now
	}
	m := &t.memory
	if !m.isCurrent && len(m.byName) > 0 {
		t.statuses = nil
		m.absent = nil
		t.generation++
	}
	m.watch, m.isCurrent, m.asked = w, true, 0
}

// InterruptWatch is called when the local member is alone or was suspended, and may miss departures.
func (t *Table) InterruptWatch() {
	t.memory.watch.id, t.memory.watch.since, t.memory.asked = 0, env.Never, 0
}

// handoverMark starts the last bytes after the user state, which all other programs ignore:
//
//	mark  id uint  since age  before age  sender string  hasList bool
//	(name string  address bytes  tags bytes  hasLeft bool  isPresumed bool  since age  ltime uint)...
//
// An age is a uint of milliseconds plus 1, or 0 for none. Tags are empty if they are unknown.
const handoverMark = "\xa2w1"

func appendAge(dst []byte, now, at int64) []byte {
	if at == longAgo || at == env.Never {
		return msgpack.AppendUint(dst, 0)
	}
	return msgpack.AppendUint(dst, uint64(max(now-at, 0)/int64(time.Millisecond))+1)
}

func readAge(f *msgpack.Fields, now, none int64) int64 {
	if age := f.Uint64(); age > 0 {
		return now - int64(min(age-1, uint64(ageMax)/uint64(time.Millisecond)))*int64(time.Millisecond)
	}
	return none
}

// handover is what a peer has appended to its user state.
type handover struct {
	watch   watch
	sender  string
	hasList bool
	list    msgpack.Fields
}

// readHandover returns nil if the peer is another program or an older release.
func readHandover(now int64, rest []byte) *handover {
	rest, ok := bytes.CutPrefix(rest, []byte(handoverMark))
	f := msgpack.NewFields(rest)
	h := handover{watch: watch{f.Uint64(), readAge(&f, now, env.Never), readAge(&f, now, longAgo)}, sender: f.Text(), hasList: f.Bool()}
	if h.list = f; !ok || f.Fault() != nil {
		return nil
	}
	return &h
}

// WithHandover returns the user state of s with the local watch. If s replies to a request with a
// worse one, it also has the departed members.
func (t *Table) WithHandover(now int64, s *swim.State, request []byte) []byte {
	if t.cfg.HashiCorp {
		return s.User
	}
	_, rest := splitRest(restOf(request))
	own, peer := t.ownWatch(now), readHandover(now, rest)
	hasList := peer != nil && (own.id == 0 || own.id != peer.watch.id) && own.beats(peer.watch, now)
	if hasList {
		t.setWatch(now, own)
		own = t.memory.watch
	}
	b := msgpack.AppendUint(append(slices.Clip(s.User), handoverMark...), own.id)
	b = msgpack.AppendRawString(appendAge(appendAge(b, now, own.since), now, own.before), t.local)
	if b = msgpack.AppendBool(b, hasList); !hasList {
		return b
	}
	var tags []byte
	for _, x := range t.departed(now, s.Members) {
		if len(b)-len(s.User) > handoverBytesMax {
			break
		}
		if tags = tags[:0]; x.hasTags {
			tags = wire.AppendTags(tags, wire.ProtocolWithTags, x.member.Tags)
		}
		addr, _ := x.member.Addr.MarshalBinary() // it never fails
		b = msgpack.AppendRawBytes(msgpack.AppendRawBytes(msgpack.AppendRawString(b, x.member.Name), addr), tags)
		b = msgpack.AppendBool(msgpack.AppendBool(b, x.member.Status == eventbus.StatusLeft), x.isPresumed)
		b = msgpack.AppendUint(appendAge(b, now, x.since), x.ltime)
	}
	return b
}

// departed returns the members that a peer does not learn from members, the table of the failure
// detector. The failed ones come first. Suspects count as failed: they return if they refute.
// A member that is being pruned is omitted, because the peer has missed the prune and would keep it.
func (t *Table) departed(now int64, members []swim.MemberState) []*remembered {
	var failed, left []*remembered
	add := func(x *remembered) {
		switch r := t.find(x.member.Name); {
		case r != nil && t.prunes.isPending(r.id):
		case x.member.Status == eventbus.StatusLeft:
			left = append(left, x)
		default:
			failed = append(failed, x)
		}
	}
	for _, m := range members {
		if m.Status == swim.Suspect && t.IsPresent(m.Info.Name) {
			add(&remembered{member: t.Member(m.Info.Name), since: now, isPresumed: true, hasTags: true})
		}
	}
	if t.failed+t.left > 0 {
		for r := range t.each {
			if t.removable(r) {
				add(&remembered{member: r.member, since: t.departures[r.id].since, ltime: t.ltime(r), hasTags: true})
			}
		}
	}
	for _, x := range t.rememberedList() {
		if !x.isPrivate {
			add(x)
		}
	}
	return append(failed, left...)
}

// MergeHandover follows the merge of a whole push/pull. It returns the name of a peer whose list is
// better, but was not included. A push/pull with that peer brings it.
func (t *Table) MergeHandover(now int64, s *PushPull) (ask string) {
	m, own, peer := &t.memory, t.ownWatch(now), readHandover(now, s.Handover)
	switch {
	case peer == nil || t.cfg.HashiCorp:
		t.compareNames(now, s)
		if !m.isCurrent {
			own.before = longAgo // this snapshot may never have been given a list
		}
	case (own.id != 0 && own.id == peer.watch.id) || own.beats(peer.watch, now):
		// The peer has the same list, or takes it. If one of the two has missed a prune, the other
		// repeats it: see missedPrunes.
	case peer.hasList:
		t.takeList(now, peer)
		own = peer.watch
	case m.asked != peer.watch.id+1: // once, in case the two members disagree
		m.asked = peer.watch.id + 1
		return peer.sender
	default:
		return ""
	}
	t.setWatch(now, own)
	return ""
}

// compareNames handles the push/pull of another program or an older release. If that is the first
// peer, only the members that it names are in the view. A later peer can add to them. The others
// stay private, because such a peer forgets departed members when it restarts.
func (t *Table) compareNames(now int64, s *PushPull) {
	if !t.memory.isCurrent {
		for _, x := range t.rememberedList() {
			t.setPrivate(x, true)
		}
	}
	for _, m := range s.StatusLTimes {
		if x := t.memory.byName[m.Name]; x != nil && !t.hasExpired(now, x) {
			t.setPrivate(x, false)
		}
	}
}

// takeList replaces the remembered members with the departed ones of a peer. A member that the
// peer lacks was removed, if the peer's watch has known it. Otherwise it becomes private.
func (t *Table) takeList(now int64, peer *handover) {
	for _, x := range t.rememberedList() {
		t.setPrivate(x, true)
	}
	taken := make(map[netip.AddrPort]bool) // addresses of present members
	if len(peer.list.R.Rest())+len(t.memory.byName) > 0 {
		for r := range t.each {
			taken[r.member.Addr] = taken[r.member.Addr] || !t.removable(r)
		}
	}
	for f := &peer.list; len(f.R.Rest()) > 0 && len(t.memory.byName) < t.cfg.MembersMax; {
		m := &eventbus.Member{Name: f.Text(), Status: eventbus.StatusFailed}
		f.Fail(m.Addr.UnmarshalBinary(f.Bytes()))
		tags := f.Bytes()
		m.Tags, _ = t.tags.decode(tags)
		hasLeft := f.Bool()
		x := &remembered{member: m, hasTags: len(tags) > 0, isPresumed: f.Bool(), since: readAge(f, now, now), ltime: f.Uint64()}
		if f.Fault() != nil {
			t.env.Stats.StateMalformed++
			return
		}
		if i := t.intents[m.Name]; hasLeft || (i.leave && i.ltime > x.ltime) { // it may have overtaken the list
			m.Status, x.ltime = eventbus.StatusLeft, max(x.ltime, i.ltime)
		}
		_, isPruned := t.prunes.done[m.Name]
		if isPruned || t.find(m.Name) != nil || !m.Addr.IsValid() || (x.isPresumed && taken[m.Addr]) || t.hasExpired(now, x) {
			continue
		}
		if x.seen = x.since; t.memory.byName[m.Name] != nil {
			old := t.memory.byName[m.Name]
			if x.isOwn = old.isOwn; !x.hasTags {
				m.Tags = old.member.Tags
				x.hasTags = old.hasTags
			}
		}
		if t.remember(x); !x.isPresumed { // while hosts boot, most of those return
			t.recordMemory(x)
		}
	}
	for _, x := range t.rememberedList() {
		if x.isPrivate && peer.watch.covers(x.seen) && !t.hasExpired(now, x) {
			t.forget(x.member.Name)
			t.removals = t.removals.with(x.member.Name)
		} else if x.isPrivate && taken[x.member.Addr] {
			t.Displace(x.member.Name)
		}
	}
}
