//go:build real

package conform

import (
	"bytes"
	"strings"
)

var formChecks = []check{
	{"3.1", "bytes-are-raw-strings", wire, inEncoding,
		"Text and bytes of 32 to 255 bytes are sent in the raw form da, and neither as str8 nor as bin.", func(t *trial) {
			name := strings.Repeat("n", 40)
			s := t.start(setup{node: name}).table()
			t.expect(len(s.nodes) == 1, "one member", s)
			for _, want := range []string{"\xa4Name\xda\x00\x28" + name, "\xa3Vsn\xa6"} {
				t.expect(bytes.Contains(s.body, []byte(want)), "a push/pull with the bytes "+show([]byte(want)), s.body)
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
