//go:build real

package conform

import (
	"fmt"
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
			p.join(a)
			p.send(a, user(serfUserEvent, userEvent{LTime: 5, Name: long, Payload: []byte(long)}))
			a.awaitStored(long)
			s := a.table()
			t.expectOldProfile("the push/pull", s.body[:len(s.body)-len(s.user)])
			t.expectOldProfile("the user state", s.user)
			n, _ := s.node(long)
			t.expectOldProfile("the tags", n.Meta)
			t.prepare("the agent refutes a suspicion", func() { p.expectRefutation(a, typeSuspect, 1, 2) })
			t.expectOldProfile("an alive message", p.await("an alive message", isAbout(typeAlive, a.Node)).body)
			t.expectOldProfile("a ping", p.await("a ping", isKind(typePing)).body)
			p.ask(a, p.query(5, 1, "up"), "an ack", isAckOf)
			t.expectOldProfile("the ack of a query", p.await("the ack", isReplyTo(1)).body)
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
