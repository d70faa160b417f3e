//go:build real

package conform

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file decodes messages for the reports of failures.

// plain is a text that show does not quote.
type plain string

var (
	messageNames = map[byte]string{
		typePing: "ping", typeIndirectPing: "indirect ping", typeAck: "ack", typeSuspect: "suspect", typeAlive: "alive",
		typeDead: "dead", typePushPull: "push/pull", typeNack: "nack", typeErr: "error",
	}
	serfNames = map[byte]string{
		serfLeave: "leave intent", serfJoin: "join intent", serfPushPull: "user state", serfUserEvent: "user event",
		serfQuery: "query", serfResponse: "reply", serfRelay: "relay", serfFetch: "fetch", serfComparison: "comparison",
	}
)

// describedBytesMax is the length at which the description of a message is truncated.
const describedBytesMax = 1000

// describe returns the name and the fields of a message, and points out a field of the wrong type.
func describe(kind byte, b []byte) string {
	name := messageNames[kind]
	if kind == typeUser && len(b) > 0 {
		name = "user message"
		if serfNames[b[0]] != "" {
			name, b = serfNames[b[0]], b[1:]
		}
	}
	if name == "" {
		return fmt.Sprintf("type %d, bytes %.200x", kind, b)
	}
	text := name + " " + describeValues(b)
	if err := checkBody(kind, b); err != nil && !errors.Is(err, errIncomplete) {
		text += ": " + err.Error()
	}
	return text
}

// describeValues returns the MessagePack values in b, and in hexadecimal what cannot be decoded.
func describeValues(b []byte) string {
	var text strings.Builder
	for len(b) > 0 && text.Len() < describedBytesMax {
		var v any
		n, err := decode(b, &v)
		if err != nil || n == 0 {
			fmt.Fprintf(&text, "and the invalid bytes %.200x", b)
			break
		}
		text.WriteString(describeValue("", v) + " ")
		b = b[n:]
	}
	if text.Len() >= describedBytesMax {
		return fmt.Sprintf("%.*s…", describedBytesMax, &text)
	}
	return strings.TrimSpace(text.String())
}

// describeValue returns the value of a field.
func describeValue(field string, v any) string {
	var parts []string
	switch v := v.(type) {
	case nil:
		return "nil"
	case map[any]any:
		named := map[string]any{}
		for key, value := range v {
			named[fmt.Sprint(key)] = value
		}
		for _, key := range slices.Sorted(maps.Keys(named)) {
			parts = append(parts, key+": "+describeValue(key, named[key]))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case []any:
		for _, item := range v {
			if item != nil { // most slots of a user state are empty
				parts = append(parts, describeValue(field, item))
			}
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case string, []byte:
		return describeText(field, bytesOf(v))
	default:
		return fmt.Sprint(v)
	}
}

// describeText returns a raw string as an address, as text or in hexadecimal.
func describeText(field, s string) string {
	isAddress := slices.Contains([]string{"Addr", "SourceAddr", "Target", "IP"}, field)
	switch {
	case isAddress && (len(s) == net.IPv4len || len(s) == net.IPv6len):
		addr, _ := netip.AddrFromSlice([]byte(s)) // shows IPv4 in 16 bytes as ::ffff:127.0.0.1
		return addr.String()
	case utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl):
		return fmt.Sprintf("%.200q", s)
	case len(s) > 1 && isMap(s[1]) && field != "Digest" && field != "Sums":
		return fmt.Sprintf("%02x %s", s[0], describeValues([]byte(s[1:])))
	}
	return fmt.Sprintf("%.200x", s)
}

func isMap(first byte) bool { return first&0xf0 == 0x80 }

// describeBytes returns b in hexadecimal, and decoded if it is a body, with or without a type byte.
func describeBytes(b []byte) string {
	if len(b) == 0 {
		return "(no bytes)"
	}
	for start := range min(2, len(b)) {
		if isMap(b[start]) {
			return fmt.Sprintf("%.500x, which is %s", b, describeValues(b[start:]))
		}
	}
	return fmt.Sprintf("%.500x", b)
}

func describeLayers(layers string) string {
	if layers == "" {
		return ""
	}
	return " (" + strings.TrimSpace(layers) + ")"
}

// decodedBytesMax is the size above which a packet or a request is not decoded: it may be a bomb.
const decodedBytesMax = 4096

// describePacket returns a line for each message in a packet.
func (w wrapping) describePacket(datagram []byte) string {
	messages, err := w.unwrap(datagram[:min(len(datagram), decodedBytesMax)])
	if err != nil && len(datagram) <= decodedBytesMax {
		return fmt.Sprintf("packet of %d bytes (%v): %.100x", len(datagram), err, datagram)
	}
	if len(messages) == 0 {
		return fmt.Sprintf("packet of %d bytes: %.100x", len(datagram), datagram)
	}
	var lines []string
	for _, m := range messages {
		lines = append(lines, fmt.Sprintf("packet%s: %s", describeLayers(m.layers), show(m)))
	}
	return strings.Join(lines, "\n")
}

// describeStream returns a line for what a check writes to a stream.
func (w wrapping) describeStream(raw []byte) string {
	r, err := w.parseStream(raw[:min(len(raw), decodedBytesMax)])
	if err != nil {
		return fmt.Sprintf("stream of %d bytes: %.100x", len(raw), raw)
	}
	return describeRead(r, nil)
}

// describeRead returns a line for the result of reading a stream.
func describeRead(r streamRequest, err error) string {
	return fmt.Sprintf("stream%s: %s", describeLayers(r.layers), answerText(r, err))
}
