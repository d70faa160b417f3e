package render

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
)

// standIn is an address at which connections fail immediately: the kernel refuses a TCP connection
// to a multicast address without sending a packet.
const standIn = "224.0.0.0:1"

// These patterns apply to the text of nginx without its comments.
var (
	comment = lazyRegexp(`(?m)(?:^|[\s;{}])(#.*)`)
	// upstream matches a block, and has its directives as a group. An argument may contain ${name}.
	// A brace after $, =, an opening quote or a lone ) does not begin a block, as in
	// log_format upstream '{...}'.
	upstream = regexp.MustCompile(`\bupstream\s+[^\s;{}]*[^\s;{}$='")]\)*['"]?\s*\{((?:[^{}]|\$\{\w+\})*)\}`)
)

// fillUpstreams adds the stand-in to each upstream of nginx that has no server, or only backups.
// nginx rejects such a block, and would then miss the changes of all other lists. The stand-in
// takes no request from a server there. text is the result of the template source.
func fillUpstreams(text []byte, source string) []byte {
	code := bytes.Clone(text)
	for _, at := range comment().FindAllSubmatchIndex(text, -1) {
		copy(code[at[2]:], bytes.Repeat([]byte(" "), at[3]-at[2]))
	}
	var filled []byte
	copied := 0
	for _, at := range upstream.FindAllSubmatchIndex(code, -1) {
		if bytes.HasSuffix(code[:at[0]], []byte("$")) {
			continue // a variable, as in: map $upstream $pool {
		}
		begin, end := at[2], at[3]
		hasServer, hasInclude := readUpstream(code[begin:end])
		// A block without actions does not depend on a list. With hash or ip_hash, even a server
		// that is down would move clients between its included servers.
		isFixed := hasInclude && strings.Contains(source, string(text[at[0]:at[1]]))
		if hasServer || isFixed {
			continue
		}
		server := standIn
		if hasInclude {
			// The included file may have servers, or only settings. A server that is down makes the
			// block valid in both cases, and gets no request. nginx counts it as a second server,
			// so a single included one needs max_fails=0.
			server += " down"
		}
		filled = append(append(filled, text[copied:begin]...), "\n  server "+server+";"...)
		copied = begin
	}
	return append(filled, text[copied:]...)
}

// readUpstream reports whether the directives of an upstream name a server that is not a backup,
// and whether they include a file.
func readUpstream(directives []byte) (hasServer, hasInclude bool) {
	for directive := range bytes.SplitSeq(directives, []byte(";")) {
		words := strings.Fields(string(directive))
		switch {
		case len(words) < 2:
			// Both directives have an argument.
		case words[0] == "include":
			hasInclude = true
		case words[0] == "server" && !slices.Contains(words[2:], "backup"):
			hasServer = true
		}
	}
	return hasServer, hasInclude
}
