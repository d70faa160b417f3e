package handler

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"serf/cmd/internal/run/runhost"
	"serf/eventbus"
)

// environment returns the variables that a script gets for e, in addition to those of the agent, as
// "NAME=VALUE":
//
//	SERF_EVENT         type of the event
//	SERF_SELF_NAME     name of the local member
//	SERF_SELF_ROLE     its tag "role"; empty without one
//	SERF_TAG_NAME      one for each of its tags, sorted; see variable
//	SERF_USER_EVENT    name of a user event
//	SERF_USER_LTIME    its Lamport time
//	SERF_QUERY_NAME    name of a query
//	SERF_QUERY_LTIME   its Lamport time
//
// With extra there are also
//
//	SERF_SELF_ADDR     IP address at which the local member gossips
//	SERF_SELF_PORT     its port
//	SERF_QUERY_ID      distinguishes queries with the same Lamport time
//	SERF_QUERY_FROM    name of the member that sent the query; empty if unknown
//	SERF_QUERY_DEADLINE  deadline for responses, in seconds since 1970
//
// notes describes values that had to be changed. If several tags have the same variable, the last
// one in the order of tag names is used. A NUL, which a variable cannot contain, becomes the four
// characters \x00.
func environment(self *eventbus.Member, e eventbus.Event, extra bool) (env, notes []string) {
	var b environ
	b.addCommon(e.Type.String(), self)
	switch e.Type {
	case eventbus.User:
		b.add("SERF_USER_EVENT", e.Name)
		b.add("SERF_USER_LTIME", strconv.FormatUint(e.LTime, 10))
	case eventbus.Query:
		b.add("SERF_QUERY_NAME", e.Name)
		b.add("SERF_QUERY_LTIME", strconv.FormatUint(e.LTime, 10))
	}
	if extra {
		b.addAddress(self)
	}
	if extra && e.Type == eventbus.Query {
		b.add("SERF_QUERY_ID", strconv.FormatUint(uint64(e.ID), 10))
		b.add("SERF_QUERY_FROM", e.From)
		b.add("SERF_QUERY_DEADLINE", strconv.FormatInt(e.Deadline.Unix(), 10))
	}
	return b.env, b.notes
}

// signedEnvironment is like environment for a handler with the filter run:NAME or release:SERVICE.
// Instead of the variables of a query, the script gets
//
//	SERF_RUN_NAME      name of the handler
//	SERF_RUN_ID        identifies the run on all members
//	SERF_RUN_SIGNER    first field of the line that allows the key
func signedEnvironment(kind string, self *eventbus.Member, s runhost.Script, extra bool) (env, notes []string) {
	var b environ
	b.addCommon(kind, self)
	b.add("SERF_RUN_NAME", s.Name)
	b.add("SERF_RUN_ID", s.ID)
	b.add("SERF_RUN_SIGNER", s.Signer)
	if s.ReleaseKind != "" {
		b.add("SERF_RELEASE_KIND", s.ReleaseKind)
	}
	if extra {
		b.addAddress(self)
	}
	return b.env, b.notes
}

// environ collects variables.
type environ struct{ env, notes []string }

func (b *environ) add(name, value string) {
	if strings.ContainsRune(value, 0) {
		b.notes = append(b.notes, fmt.Sprintf("%s contains a NUL, which is not allowed in environment variables; passing it as \\x00", name))
		value = strings.ReplaceAll(value, "\x00", `\x00`)
	}
	b.env = append(b.env, name+"="+value)
}

func (b *environ) addCommon(kind string, self *eventbus.Member) {
	b.add("SERF_EVENT", kind)
	b.add("SERF_SELF_NAME", self.Name)
	b.add("SERF_SELF_ROLE", self.Tags["role"])
	b.addTags(self.Tags)
}

func (b *environ) addTags(tags map[string]string) {
	last := make(map[string]string) // tag by variable
	for _, tag := range slices.Sorted(maps.Keys(tags)) {
		name := variable(tag)
		if first, taken := last[name]; taken {
			b.notes = append(b.notes, fmt.Sprintf("the tags %q and %q both map to %s; using the value of %q", first, tag, name, tag))
		}
		last[name] = tag
	}
	for _, name := range slices.Sorted(maps.Keys(last)) {
		b.add(name, tags[last[name]])
	}
}

func (b *environ) addAddress(self *eventbus.Member) {
	b.add("SERF_SELF_ADDR", self.Addr.Addr().Unmap().String())
	b.add("SERF_SELF_PORT", strconv.Itoa(int(self.Addr.Port())))
}

// variable returns the name of the variable for a tag: in upper case, with "_" for each character
// except A-Z, 0-9 and _.
func variable(tag string) string {
	return "SERF_TAG_" + strings.Map(func(r rune) rune {
		if r == '_' || ('A' <= r && r <= 'Z') || ('0' <= r && r <= '9') {
			return r
		}
		return '_'
	}, strings.ToUpper(tag))
}
