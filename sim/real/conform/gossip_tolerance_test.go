//go:build real

package conform

import (
	"encoding/hex"
	"strings"
)

// tolerated has unusual but valid bodies of pings, each with sequence number 77 and without a node
// name. In hexadecimal, 4e6f6465 is Node and 5365714e6f is SeqNo.
var tolerated = []struct {
	name      string
	level     level
	with, hex string
}{
	{"keys-in-another-order", wire, "keys that are not sorted", "82 a5 5365714e6f 4d a4 4e6f6465 a0"},
	{"duplicate-key", dropIn, "a repeated key, of which the last one counts,", "82 a5 5365714e6f 01 a5 5365714e6f 4d"},
	{"unknown-key", wire, "an unknown key that holds a number", "82 a3 666f6f 2a a5 5365714e6f 4d"},
	{"unknown-key-with-map", wire, "an unknown key that holds a map with a list", "82 a3 666f6f 81a16192c001 a5 5365714e6f 4d"},
	{"unknown-key-with-float", wire, "an unknown key that holds a float", "82 a3 666f6f cb3ff0000000000000 a5 5365714e6f 4d"},
	{"unknown-key-with-ext", dropIn, "an unknown key that holds an ext value", "82 a3 666f6f d401ff a5 5365714e6f 4d"},
	{"unknown-key-with-bin", dropIn, "an unknown key that holds a bin value", "82 a3 666f6f c403010203 a5 5365714e6f 4d"},
	{"missing-keys", wire, "SeqNo as its only key", "81 a5 5365714e6f 4d"},
	{"map16", wire, "a body in the form map16", "de0001 a5 5365714e6f 4d"},
	{"map32", wire, "a body in the form map32", "df00000001 a5 5365714e6f 4d"},
	{"array-body", dropIn, "a list of SeqNo and Node as its body", "92 4d a0"},
	{"short-array-body", dropIn, "a list of only SeqNo as its body", "91 4d"},
	{"long-array-body", dropIn, "a list of more values than it has fields as its body", "97 4d a0 c0 00 a0 01 02"},
	{"key-str8", dropIn, "a key in the form str8", "81 d905 5365714e6f 4d"},
	{"key-str16", wire, "a key in the form str16", "81 da0005 5365714e6f 4d"},
	{"key-bin8", dropIn, "a key in the form bin8", "81 c405 5365714e6f 4d"},
	{"string-nil", wire, "nil as its Node", "82 a4 4e6f6465 c0 a5 5365714e6f 4d"},
	{"string-bin8", dropIn, "an empty Node in the form bin8", "82 a4 4e6f6465 c400 a5 5365714e6f 4d"},
	{"string-str32", wire, "an empty Node in the form str32", "82 a4 4e6f6465 db00000000 a5 5365714e6f 4d"},
	{"string-array-of-integers", dropIn, "an empty list as its Node", "82 a4 4e6f6465 90 a5 5365714e6f 4d"},
	{"uint8", wire, "a SeqNo in the form uint8", "81 a5 5365714e6f cc4d"},
	{"uint16", wire, "a SeqNo in the form uint16", "81 a5 5365714e6f cd004d"},
	{"uint32", wire, "a SeqNo in the form uint32", "81 a5 5365714e6f ce0000004d"},
	{"uint64", wire, "a SeqNo in the form uint64", "81 a5 5365714e6f cf000000000000004d"},
	{"int8", wire, "a positive SeqNo in the form int8", "81 a5 5365714e6f d04d"},
	{"int16", wire, "a positive SeqNo in the form int16", "81 a5 5365714e6f d1004d"},
	{"int32", wire, "a positive SeqNo in the form int32", "81 a5 5365714e6f d20000004d"},
	{"int64", wire, "a positive SeqNo in the form int64", "81 a5 5365714e6f d3000000000000004d"},
	{"trailing-bytes", wire, "further bytes after its body", "81 a5 5365714e6f 4d ffff00c1"},
}

// refused has invalid bodies of pings with sequence number 77.
var refused = []struct{ name, with, hex string }{
	{"integer-key", "a number as a key", "82 01 02 a5 5365714e6f 4d"},
	{"integer-as-string", "a number as its Node", "82 a4 4e6f6465 05 a5 5365714e6f 4d"},
	{"map-as-string", "a map as its Node", "82 a4 4e6f6465 81a16101 a5 5365714e6f 4d"},
	{"negative-unsigned", "a negative SourcePort", "82 a5 5365714e6f 4d aa 536f75726365506f7274 ff"},
	{"float-unsigned", "a float as its SeqNo", "81 a5 5365714e6f cb4053400000000000"},
	{"bool-unsigned", "a boolean as its SourcePort", "82 a5 5365714e6f 4d aa 536f75726365506f7274 c3"},
	{"string-unsigned", "a string as its SeqNo", "81 a5 5365714e6f a14d"},
	{"seq-above-32-bits", "a SeqNo above 32 bits", "81 a5 5365714e6f cf000000010000004d"},
	{"port-above-16-bits", "a SourcePort above 16 bits", "82 a5 5365714e6f 4d aa 536f75726365506f7274 ce00010000"},
	{"reserved-byte", "the reserved byte c1 as a value", "82 a5 5365714e6f 4d a4 4e6f6465 c1"},
	{"truncated", "a body that ends within a key", "82 a5 5365714e6f 4d a4 4e6f64"},
	{"length-above-the-data", "a string that announces 4 GiB", "82 a5 5365714e6f 4d a4 4e6f6465 dbffffffff"},
	{"scalar-body", "a number as its body", "4d"},
	{"nesting-above-1024", "more than 1,024 nested lists", "82 a3 666f6f " + strings.Repeat("91", 1100) + "00 a5 5365714e6f 4d"},
}

func toleranceChecks() []check {
	var checks []check
	for _, c := range tolerated {
		checks = append(checks, check{"3.2", "takes-" + c.name, c.level, inEncoding,
			"A ping with " + c.with + " gets an ack.", func(t *trial) {
				a, p := t.sharedAgent(), t.peer("p1")
				p.raw(a, append([]byte{typePing}, unhex(c.hex)...))
				p.awaitAck(77)
			}})
	}
	for _, c := range refused {
		checks = append(checks, check{"3.2", "refuses-" + c.name, hardening, inEncoding,
			"A ping with " + c.with + " gets no ack.", func(t *trial) {
				a, p := t.sharedAgent(), t.peer("p1")
				if c.name == "length-above-the-data" {
					a = t.agent() // Debian's serf allocates the 4 GiB, which can stall other checks
				}
				p.raw(a, append([]byte{typePing}, unhex(c.hex)...))
				p.fence(a, 78)
				// A lenient decoder may also lose the sequence number.
				p.never("no ack to a malformed ping", func(m received) bool { return m.kind == typeAck && !isAck(78)(m) })
			}})
	}
	return append(checks, check{"3.2", "takes-nil-and-empty-bodies", dropIn, inEncoding,
		"A ping whose body is nil or an empty map gets an ack with SeqNo 0.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.raw(a, []byte{typePing, 0xc0})
			p.awaitAck(0)
			p.raw(a, []byte{typePing, 0x80})
			p.fence(a, 78)
			acks := 0
			for _, m := range p.since(0) {
				if isAck(0)(m) {
					acks++
				}
			}
			t.equal("acks with sequence number 0", acks, 2)
		}})
}

// unhex decodes hexadecimal with blanks.
func unhex(s string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		panic(err)
	}
	return b
}
