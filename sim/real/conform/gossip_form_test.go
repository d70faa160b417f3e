//go:build real

package conform

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// newForm returns the first type byte in a sequence of MessagePack values that the old profile
// lacks, and the string before it, which is usually its key. The byte is 0 if there is none.
func newForm(b []byte) (form byte, after string) {
	for len(b) > 0 {
		var v any
		switch first := b[0]; {
		case first >= 0x80 && first <= 0x9f: // the items of maps and lists follow their header
			b = b[1:]
		case first == 0xdc || first == 0xde:
			b = b[min(3, len(b)):]
		case first == 0xdd || first == 0xdf:
			b = b[min(5, len(b)):]
		case (first >= 0xc4 && first <= 0xc9) || (first >= 0xd4 && first <= 0xd9): // bin, ext, str8
			return first, after
		default:
			n, err := decode(b, &v)
			if err != nil {
				return first, after
			}
			if s, isString := v.(string); isString {
				after = s
			}
			b = b[n:]
		}
	}
	return 0, ""
}

// expectOldProfile checks the forms of all values in b. A leading type byte counts as a number.
func (t *trial) expectOldProfile(what string, b []byte) {
	form, after := newForm(b)
	t.expect(form == 0, "only forms of the old profile in "+what, plain(fmt.Sprintf("the type byte %02x after %q", form, after)))
}

func TestNewFormsAreFound(t *testing.T) {
	for _, c := range []struct {
		hex   string
		form  byte
		after string
	}{
		{"82 a14b da0002 c4d9 a14c 92 ccc4 c0", 0, ""},
		{"ff de0001 da0001 4b db00000001 d9", 0, ""},
		{"81 a14b d901 78", 0xd9, "K"},
		{"80 81 a14b dc0002 01 c401 78", 0xc4, "K"},
	} {
		if form, after := newForm(unhex(c.hex)); form != c.form || after != c.after {
			t.Errorf("%s: got %02x after %q, want %02x after %q", c.hex, form, after, c.form, c.after)
		}
	}
}

var formChecks = []check{
	{"3.1", "bytes-are-raw-strings", wire, inEncoding,
		"Text and bytes are sent in the raw forms, and neither as str8 nor as bin, also if they have 32 to 255 bytes.", func(t *trial) {
			long := strings.Repeat("n", 40)
			a, p := t.start(setup{node: long, args: []string{"-tag", "k=" + long}}), t.peer("p1")
			p.joinFirst(a)
			p.store(a, userEvent{LTime: 5, Name: long, Payload: []byte(long)})
			s := a.table()
			t.expectOldProfile("the push/pull", s.body[:len(s.body)-len(s.user)])
			t.expectOldProfile("the user state", s.user)
			n, _ := s.node(long)
			t.expectOldProfile("the tags", n.Meta)
			t.prepare("the agent refutes a suspicion", func() { p.expectRefutation(a, typeSuspect, 1, 2) })
			t.expectOldProfile("an alive message", p.await("an alive message", isAbout(typeAlive, a.Node)).body)
			t.expectOldProfile("a ping", p.awaitBy(membersAreProbed, "a ping", isKind(typePing)).body)
			p.askForAck(a, p.query(5, 1, "up"))
			t.expectOldProfile("the ack of a query", p.await("the ack", isReplyTo(1)).body)
			// The peer sends only the old profile, so this also holds for messages that are passed
			// on.
			x := t.peer(strings.Repeat("x", 40))
			x.joinFirst(a)
			q := x.query(6, 2, "_serf_conflict")
			q.Payload, q.RelayFactor = []byte(x.name), 1
			var r response
			t.relyOn(voteIsAnswered, func() { r = x.ask(a, q, "a vote", isAnswerOf) })
			t.expectOldProfile("a vote", r.Payload)
			x.setSilent(true, true)
			t.relyOn(silenceIsSuspected, func() { t.awaitAny("a suspect message", x.isAccused(typeSuspect), p, x) })
			for _, m := range slices.Concat(p.since(0), x.since(0)) {
				t.expectOldProfile(show(m), m.body)
			}
			a, p = t.encryptedCluster()
			q = p.query(5, 1, "_serf_list-keys")
			q.Payload = keyQuery(nil)
			t.relyOn(keysAreListed, func() { r = p.ask(a, q, "a list of keys", isAnswerOf) })
			t.expectOldProfile("a list of keys", r.Payload)
		}},
	{"3.2", "unknown-keys-are-skipped-everywhere", wire, inEncoding,
		"An unknown key is skipped in each kind of message: in acks, indirect pings, push/pulls, queries, and alive, suspect and dead messages.", func(t *trial) {
			extended := func(v any) fields {
				f := decodeAs[fields](body(v))
				f["Aaa"], f["Zzz"] = []any{1, "x", fields{"k": nil}}, noise(40)
				return f
			}
			a, p := t.agent(), t.peer("p1")
			p.request(a, append(message(typePushPull, extended(pushPullHeader{Nodes: 1, Join: true})), body(extended(p.self(1)))...))
			a.awaitStatus(p.name, "alive")
			p.follow(script{onMessage: func(m received) {
				if m.kind == typePing {
					p.sendTo(a.udpAddr(), message(typeAck, extended(ack{SeqNo: decodeAs[ping](m.body).SeqNo})))
				}
			}})
			p.setSilent(true, true)
			p.expectNoSuspicion(a)
			p.resume()
			// Without the unknown keys, these messages show whether the agent handles them at all.
			p.askForAck(a, p.query(4, 2, "plain"))
			x := p.silentMember("x", 1)
			p.send(a, message(typeIndirectPing, p.indirectTo(6, x)))
			p.awaitBy(helperSendsNack, "a nack", isNack(6))
			p.send(a, user(serfQuery, extended(p.query(5, 1, "up"))))
			p.await("the ack of its query", isReplyTo(1))
			p.send(a, message(typeIndirectPing, extended(p.indirectTo(7, x))))
			p.await("a nack", isNack(7))
			p.send(a, message(typeAlive, extended(x)))
			a.awaitStatus("x", "alive")
			p.send(a, message(typeSuspect, extended(failureReport{2, "x", p.name})))
			p.awaitEntry(a, "x", "has incarnation 2", func(n nodeState) bool { return n.Incarnation == 2 })
			p.send(a, message(typeDead, extended(failureReport{3, "x", "x"})))
			t.timed(func() { a.awaitStatus("x", "left") }) // the suspicion may end first
		}},
	{"3.2", "incarnations-have-32-bits", wire, inEncoding,
		"Incarnations keep their values and their order beyond 8, 16 and 31 bits, for other members and for the agent.", func(t *trial) {
			a, p := t.cluster()
			x := p.liveMember("x", 1)
			for _, x.Incarnation = range []uint32{127, 255, 256, 1<<16 - 1, 1 << 16, 1<<31 - 1, 1 << 31} {
				p.send(a, message(typeAlive, x))
				p.await(fmt.Sprint("alive about x with incarnation ", x.Incarnation), isAliveAt("x", x.Incarnation))
			}
			for _, i := range []uint32{127, 255, 1<<16 - 1, 1<<31 - 1} {
				p.expectRefutation(a, typeSuspect, i, i+1)
			}
		}},
	{"3.2", "names-and-tags-are-any-bytes", wire, inEncoding,
		"Members keep their names and tags byte for byte: names that differ only in case or after 127 bytes, text that is not ASCII, and 512 bytes of tags that are not UTF-8.", func(t *trial) {
			a, p := t.cluster()
			long := strings.Repeat("n", 127)
			for _, name := range []string{"x", "X", "x.example", "N1", "n11", long + "a", long + "b", "zürich"} {
				x := p.liveMember(name, 1)
				x.Meta = padded(512, func(padding []byte) []byte { return tags(map[string]string{"k": string(padding), "name": name}) })
				p.send(a, message(typeAlive, x))
				t.hasFields(p.await("alive about "+name, isAbout(typeAlive, name)).body, x)
				n, _ := a.table().node(name)
				t.equal("entry of "+name, n.alive(), x)
			}
		}},
	{"3.1", "keys-are-sorted", dropIn, inEncoding,
		"Probes, indirect pings, replies and messages about members have sorted keys and the shortest forms.", func(t *trial) {
			a, p, target := t.relayCluster()
			target.setSilent(true, true)
			p.ask(a, p.query(5, 1, "up"), "an ack", isAckOf)
			p.send(a, message(typeIndirectPing, p.indirect(4243, target, true)), message(typeSuspect, failureReport{1, a.Node, p.name}))
			for _, kind := range []byte{typePing, typeIndirectPing, typeNack, typeSuspect, typeAlive, typeUser} {
				b := p.await("a message of each kind", isKind(kind)).body
				if kind == typeUser {
					b = p.await("the ack", isSerf(serfResponse)).body[1:]
				}
				t.equal("bytes", b, body(decodeAs[map[string]any](b)))
			}
		}},
	{"11.2", "errors-name-their-cause", dropIn, inStreams,
		"The error message for a stream says whether encryption is missing, is unexpected, or has an unknown key.", func(t *trial) {
			m := message(typePing, ping{SeqNo: 1})
			a, p := t.encrypted(key1)
			for want, got := range map[string]string{
				"encryption is configured but remote state is not encrypted": p.expectErrorReply(a, m),
				"no installed keys could decrypt the message":                p.expectErrorReply(a, wrapping{key: key2}.stream(m)),
				"remote state is encrypted and encryption is not configured": t.peer("p2").expectErrorReply(t.sharedAgent(), p.stream(m)),
			} {
				t.contains("error", strings.ToLower(got), want)
			}
		}},
}
