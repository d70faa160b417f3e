//go:build real

package conform

import (
	"bytes"
	"encoding/binary"
	"math"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"
)

// This file checks how agents hand over the departed members, and keep them in the snapshot.

// handover is the last part of a user state.
type handover struct {
	id, age uint64
	sender  string
	hasList bool
	list    []departed
}

// departed is an entry of a handover.
type departed struct {
	name                string
	addr, meta          []byte
	hasLeft, isPresumed bool
	age, ltime          uint64
}

var handoverMark = body("w1")

// oldWatch has lasted for an hour, so it beats that of any agent in a check.
var oldWatch = handover{id: 7, age: uint64(time.Hour.Milliseconds()) + 1}

// encode returns h with the origin of a watch that began without a snapshot.
func (h handover) encode() []byte {
	b := slices.Concat(handoverMark, body(h.id), body(h.age), body(0), body(h.sender), body(h.hasList))
	for _, x := range h.list {
		b = slices.Concat(b, body(x.name), body(string(x.addr)), body(string(x.meta)),
			body(x.hasLeft), body(x.isPresumed), body(x.age), body(x.ltime))
	}
	return b
}

// afterUserState returns the bytes that follow the map of a user state.
func (t *trial) afterUserState(user []byte) []byte {
	t.expect(len(user) > 0, "a user state", user)
	n, err := decode(user[1:], new(serfStateFields))
	t.must(err, "decode the user state")
	return user[1+n:]
}

// handoverOf decodes the end of a user state without an offer.
func (t *trial) handoverOf(user []byte) (h handover) {
	rest, isMarked := bytes.CutPrefix(t.afterUserState(user), handoverMark)
	t.expect(isMarked, `the text "w1" after the user state`, user)
	read := func(values ...any) {
		for _, v := range values {
			n, err := decode(rest, v)
			t.must(err, "decode the handover")
			rest = rest[n:]
		}
	}
	var originAge, unused uint64
	read(&h.id, &h.age, &originAge)
	if originAge != 0 {
		read(&unused, &unused)
	}
	read(&h.sender, &h.hasList)
	for len(rest) > 0 {
		var x departed
		read(&x.name, &x.addr, &x.meta, &x.hasLeft, &x.isPresumed, &x.age, &x.ltime)
		h.list = append(h.list, x)
	}
	return h
}

// sendHandover starts a push/pull with h, and returns the handover in the reply.
func (p *peer) sendHandover(a *agentProc, h handover) handover {
	h.sender = p.name
	user := append(serfState(serfStateFields{}), h.encode()...)
	return p.t.handoverOf(p.pushPull(a, false, user, p.self(1)).user)
}

// gossipAddr returns the bytes of an address in a handover.
func gossipAddr(ip []byte, port uint16) []byte {
	return binary.LittleEndian.AppendUint16(slices.Clone(ip), port)
}

// failedEntry returns a member that has failed a minute ago. Its address is one of the peer's, because
// the agent will contact it.
func (p *peer) failedEntry(name string) departed {
	x := p.silentMember(name, 1)
	age := uint64(time.Minute.Milliseconds()) + 1
	return departed{name: name, addr: gossipAddr(x.Addr, x.Port), meta: tags(nil), age: age}
}

// entry returns the named member of the list.
func (h handover) entry(name string) (departed, bool) {
	i := slices.IndexFunc(h.list, func(x departed) bool { return x.name == name })
	if i < 0 {
		return departed{}, false
	}
	return h.list[i], true
}

// clusterWithOldWatch returns an agent that has taken oldWatch and the failed member x from its peer.
func (t *trial) clusterWithOldWatch() (*agentProc, *peer) {
	a, p := t.cluster()
	h := oldWatch
	h.sender = p.name
	h.hasList = true
	h.list = []departed{p.failedEntry("x")}
	reply := append(serfState(serfStateFields{}), h.encode()...)
	p.mu.Lock()
	p.answer = func(r streamRequest) []byte {
		if r.kind != typePushPull {
			return p.usualAnswer(r)
		}
		s, _ := parseState(r.body) // complete: read has seen to it
		return pushPull(s.header.Join, reply, p.self(1))
	}
	p.mu.Unlock()
	p.sendHandover(a, oldWatch)
	t.eventually("the agent continues the peer's watch", func() (any, bool) {
		own := p.sendHandover(a, handover{})
		return own, own.id == oldWatch.id
	})
	return a, p
}

var handoverChecks = []check{
	{"23", "watch-follows-the-user-state", extension, inHandover,
		"After a join, the user state ends with the agent's watch, and has no list for a peer that sends none.", func(t *trial) {
			a, p := t.cluster()
			p.addFailed(a, "x")
			h := t.handoverOf(p.pushPull(a, false, serfState(serfStateFields{}), p.self(1)).user)
			t.expect(h.id != 0 && h.age != 0 && !h.hasList && h.list == nil, "a watch that has begun, without a list", h)
		}},
	{"23", "worse-watch-gets-the-list", extension, inHandover,
		"The reply to a push/pull with a worse watch lists a failed member with its address, tags and age.", func(t *trial) {
			a, p := t.cluster()
			x := p.silentMember("x", 1)
			x.Meta = tags(map[string]string{"role": "web"})
			began := time.Now()
			p.add(a, x)
			p.send(a, message(typeDead, failureReport{1, "x", p.name}))
			a.awaitStatus("x", "failed")
			h := p.sendHandover(a, handover{})
			got, _ := h.entry("x")
			ageMax := uint64(time.Since(began).Milliseconds()) + 1
			t.expect(h.hasList && got.age > 0 && got.age <= ageMax, "a list with x and its age", h)
			t.equal("address", got.addr, gossipAddr(x.Addr, x.Port))
			t.equal("tags", got.meta, x.Meta)
			t.equal("left and presumed", []bool{got.hasLeft, got.isPresumed}, []bool{false, false})
		}},
	{"23", "same-watch-gets-no-list", extension, inHandover,
		"The reply to a push/pull with the agent's own watch has no list.", func(t *trial) {
			a, p := t.cluster()
			p.addFailed(a, "x")
			own := p.sendHandover(a, handover{})
			h := p.sendHandover(a, handover{id: own.id, age: own.age})
			t.expect(!h.hasList && h.list == nil, "no list", h)
		}},
	{"23", "older-watch-is-continued", extension, inHandover,
		"The agent takes the watch and the list of a peer with an older watch, and passes both on with their ages.", func(t *trial) {
			a, p := t.clusterWithOldWatch()
			h := p.sendHandover(a, handover{})
			x, _ := h.entry("x")
			t.expect(h.age >= oldWatch.age, "a watch of at least an hour", h)
			t.expect(x.age > uint64(time.Minute.Milliseconds()), "x with an age of at least a minute", h)
		}},
	{"23", "list-of-a-younger-watch-is-ignored", extension, inHandover,
		"The agent ignores the list of a peer whose watch is younger than its own.", func(t *trial) {
			a, p := t.cluster()
			p.sendHandover(a, handover{id: math.MaxUint64, age: 1, hasList: true, list: []departed{p.failedEntry("x")}})
			h := p.sendHandover(a, handover{})
			_, isListed := h.entry("x")
			t.expect(h.hasList && !isListed && h.id != math.MaxUint64, "the agent's own watch, and a list without x", h)
		}},
	{"23", "remembered-member-has-the-time-0", extension, inHandover,
		"A member from a handover is in StatusLTimes with the time 0, but not in the member table.", func(t *trial) {
			a, _ := t.clusterWithOldWatch()
			ltime, isNamed := a.userState().StatusLTimes["x"]
			t.expect(isNamed && ltime == 0, "x with the time 0", a.userState())
			_, isInTable := a.table().node("x")
			t.expect(!isInTable, "a table without x", a.table())
		}},
	{"23", "prune-removes-a-remembered-member", extension, inHandover,
		"A leave intent with Prune removes a member that the agent knows only from a handover.", func(t *trial) {
			a, p := t.clusterWithOldWatch()
			p.send(a, user(serfLeave, leaveIntent{9, "x", true}))
			t.eventually("a list without x", func() (any, bool) {
				h := p.sendHandover(a, handover{})
				_, isListed := h.entry("x")
				return h, h.hasList && !isListed
			})
		}},
}

// awaitMatch waits until a line of the snapshot matches, and returns the groups of the expression.
func (t *trial) awaitMatch(expr string) (groups []string) {
	line := regexp.MustCompile("(?m)^" + expr + "$")
	t.eventually("the snapshot has a line like "+expr, func() (any, bool) {
		text := t.content("snap")
		groups = line.FindStringSubmatch(text)
		return text, groups != nil
	})
	return groups
}

var rememberChecks = []check{
	{"7", "snapshot-describes-a-departure", extension, inSnapshotLines,
		`After a member has left, the snapshot has a line "# left:" with its address, and "# about:" with the time and its tags.`, func(t *trial) {
			a, p := t.agentWithSnapshot()
			began := time.Now().Unix()
			p.addMember(a, "x", tags(map[string]string{"role": "web"}))
			p.send(a, message(typeDead, failureReport{1, "x", "x"}))
			a.awaitStatus("x", "left")
			a.checkStop(syscall.SIGTERM, 1)
			t.awaitMatch(`# left: x 127\.[0-9.]+:7946`)
			at, err := strconv.ParseInt(t.awaitMatch(`# about: ([1-9]\d*) "x"\{"role""web"\}`)[1], 10, 64)
			t.expect(err == nil && at >= began && at <= time.Now().Unix(), "the Unix time of the leave", at)
		}},
	{"7", "snapshot-names-the-watch", extension, inSnapshotLines,
		`The snapshot has a line "# watch:" with the number that the agent sends in push/pulls.`, func(t *trial) {
			a, p := t.agentWithSnapshot()
			h := p.sendHandover(a, handover{})
			a.checkStop(syscall.SIGTERM, 1)
			t.awaitLine("snap", "# watch: "+strconv.FormatUint(h.id, 10))
		}},
}
