package render

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"serf/cmd/internal/render/serverlist"
)

// This file has all that a template can learn about a member. None of it can contain a space, a
// quotation mark or a line break.

// fieldNames are the fields and methods of a server or a host.
var fieldNames = []string{
	"Node", "Address", "Port", "HostPort", "Name", "ID", "Tag", "Number", "Network", "Base64",
	"Local", "Failed",
}

// member has what a host and a server have in common.
type member struct {
	Node, Address string
	// tag returns the value of a tag if it is valid, or "". It is a function, because printf would
	// show the raw text in a map.
	tag func(key string, isValid func(string) bool) string
}

// host is an element of the template function "members".
type host struct {
	member
	Failed              bool
	isLocal, knowsLocal bool
}

// Local reports whether h is the member of the local agent. A stored state without Hosts.Self does
// not say which one that is, so the template must then wait for the agent.
func (h host) Local() (bool, error) {
	if !h.knowsLocal {
		return false, unknownList("the agent has not reported its name yet")
	}
	return h.isLocal, nil
}

// server is an element of the template function "service".
type server struct {
	member
	Port     int
	HostPort string
	Name     string // of the service
	ID       string
}

// service is an element of the template function "services".
type service struct{ Name string }

func (m member) String() string  { return m.Address }
func (s server) String() string  { return s.HostPort }
func (s service) String() string { return s.Name }

// Tag returns the value of a tag if it is a plain word, and otherwise fallback.
func (m member) Tag(key, fallback string) string {
	return cmp.Or(m.tag(key, isWord), fallback)
}

// Network returns the value of a tag if it is an IP address or a network, and otherwise fallback.
func (m member) Network(key, fallback string) string {
	return cmp.Or(m.tag(key, func(text string) bool {
		addr, addrErr := netip.ParseAddr(text)
		_, prefixErr := netip.ParsePrefix(text)
		return (addrErr == nil && addr.Zone() == "") || prefixErr == nil
	}), fallback)
}

// Base64 returns the value of a tag if it is in base64, as a public key is, and otherwise fallback.
func (m member) Base64(key, fallback string) string {
	return cmp.Or(m.tag(key, func(text string) bool {
		raw, _ := base64.StdEncoding.DecodeString(text)
		return base64.StdEncoding.EncodeToString(raw) == text // the decoder skips line breaks
	}), fallback)
}

// Number returns the value of a tag if it is a positive integer, and otherwise fallback.
func (m member) Number(key string, fallback int) int {
	text := m.tag(key, func(text string) bool { return positive(text) != 0 || (text == "0" && fallback == 0) })
	return cmp.Or(positive(text), fallback)
}

// positive returns the number in text, or 0. The limit is the same on hosts with 32 bits.
func positive(text string) int {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0
	}
	return int(n)
}

func isWord(text string) bool { return toWord(text) == text }

// toWord replaces all but letters, digits, dots and dashes with underscores.
func toWord(text string) string {
	return strings.Map(func(r rune) rune {
		isLetter := ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z')
		isDigit := '0' <= r && r <= '9'
		if isLetter || isDigit || r == '.' || r == '-' {
			return r
		}
		return '_'
	}, cmp.Or(text, "_"))
}

// badTag is a value that was replaced by its default.
type badTag struct{ member, key, value string }

// present returns the list of a service as a template sees it. Invalid tags are added to bad when
// they are used, and a server is added to idle if the default has replaced its weight of 0.
func present(service string, list []serverlist.Server, bad map[badTag]bool, idle map[serverKey]bool) []server {
	servers := make([]server, len(list))
	for i, node := range nodeNames(list) {
		s := list[i]
		tag := func(key string, isValid func(string) bool) string {
			value, isSet := s.Tags[key]
			if isSet && !isValid(value) {
				bad[badTag{s.Name, key, value}] = true
				if key == "weight" && value == "0" && service != membersKey {
					idle[serverKey{service, s.Name}] = true
				}
				return ""
			}
			return value
		}
		servers[i] = server{
			Node: node, Address: s.Addr.Addr().String(), tag: tag,
			Port: int(s.Addr.Port()), HostPort: s.Addr.String(), Name: service, ID: serverID(service, s.Name),
		}
	}
	return servers
}

// serverID returns a word without dots that depends only on its arguments, and differs for each
// member. In a host name, underscores replace the dots. Other names also get a hash, after two
// underscores, which the ID of a host name cannot contain.
func serverID(service, member string) string {
	word := toWord(member)
	id := strings.ReplaceAll(service+"-"+word, ".", "_")
	if word == member && !strings.Contains(member, "_") && !strings.Contains(member, "..") {
		return id
	}
	hash := sha256.Sum256([]byte(member))
	return fmt.Sprintf("%s__%x", id, hash[:8])
}

// nodeNames returns a different word for each server. A name that is a word never changes, so
// "db 1" cannot take the place of "db_1" in a hosts file.
func nodeNames(list []serverlist.Server) []string {
	names, isTaken := make([]string, len(list)), make(map[string]bool, len(list))
	for i, s := range list {
		if isWord(s.Name) && !isTaken[s.Name] {
			names[i], isTaken[s.Name] = s.Name, true
		}
	}
	repeats := map[string]int{}
	for i, s := range list {
		if names[i] != "" {
			continue
		}
		word := toWord(s.Name)
		name := word
		for isTaken[name] {
			repeats[word]++
			name = fmt.Sprintf("%s_%d", word, repeats[word]+1)
		}
		names[i], isTaken[name] = name, true
	}
	return names
}
