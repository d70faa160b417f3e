package render

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/template"

	"serf/agent/internal/serverlist"
)

// lists is the input of a template, by service.
type lists map[string]list

type list struct {
	servers []serverlist.Server
	isReady bool // there has been a trusted view
	isKept  bool // the rule lists no server, and servers is the previous list
}

func (l list) equal(other list) bool {
	return l.isReady == other.isReady && l.isKept == other.isKept &&
		slices.EqualFunc(l.servers, other.servers, func(a, b serverlist.Server) bool {
			return a.Name == b.Name && a.Addr == b.Addr && maps.Equal(a.Tags, b.Tags)
		})
}

// unknownList is the error for a list that has no content yet.
type unknownList string

func (e unknownList) Error() string { return string(e) }

const errNoView unknownList = "the agent has not had a trusted view yet, and no servers are stored"

// page is one execution of a template.
type page struct {
	input   lists
	text    []byte
	used    map[string][]server // the lists that the template got
	kept    map[string]bool     // the services of which it got the previous list
	badTags map[badTag]bool
}

func (p *page) functions() template.FuncMap {
	return template.FuncMap{"service": p.service, "members": p.members}
}

func (p *page) Write(b []byte) (int, error) {
	if len(p.text)+len(b) > textBytesMax {
		return 0, fmt.Errorf("the template produces more than %d bytes", textBytesMax)
	}
	p.text = append(p.text, b...)
	return len(b), nil
}

func (p *page) service(name string, options ...string) ([]server, error) {
	l, hasCheck := p.input[name]
	isOptional := slices.Equal(options, []string{"optional"})
	switch {
	case len(options) > 0 && !isOptional:
		return nil, fmt.Errorf(`invalid options %q: want "optional" or none`, options)
	case !hasCheck:
		return nil, missingCheck(name)
	case !l.isReady:
		return nil, errNoView
	case isOptional && l.isKept:
		return nil, nil
	case len(l.servers) == 0:
		return nil, unknownList(fmt.Sprintf("the service %q has no server yet: no selected member is alive with the tag port_%[1]s", name))
	}
	p.kept[name] = l.isKept
	return p.use(name), nil
}

func (p *page) members() (members []member, _ error) {
	if !p.input[membersKey].isReady {
		return nil, errNoView
	}
	for _, s := range p.use(membersKey) {
		members = append(members, s.member)
	}
	return members, nil
}

func (p *page) use(key string) []server {
	if p.used[key] == nil {
		p.used[key] = present(p.input[key].servers, p.badTags)
	}
	return p.used[key]
}

// removes reports whether p lacks a server of old.
func (p *page) removes(old *page) bool {
	for key, servers := range old.used {
		remains := make(map[string]bool, len(servers))
		for _, s := range p.used[key] {
			remains[s.HostPort] = true
		}
		if slices.ContainsFunc(servers, func(s server) bool { return !remains[s.HostPort] }) {
			return true
		}
	}
	return false
}

// relieves reports whether p more than doubles a list of old. When all servers recover together,
// the first must not carry the load alone for long. One server that flaps cannot have this effect.
func (p *page) relieves(old *page) bool {
	for key, servers := range old.used {
		if len(servers) > 0 && len(p.used[key]) > 2*len(servers) {
			return true
		}
	}
	return false
}

// summary returns the lengths of the lists, such as "db: 1, http: 3".
func (p *page) summary() string {
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(p.used)) {
		parts = append(parts, fmt.Sprintf("%s: %d", label(key), len(p.used[key])))
	}
	return cmp.Or(strings.Join(parts, ", "), "no servers")
}

// label returns a key of lists as the log shows it.
func label(key string) string { return strings.Trim(key, "()") }
