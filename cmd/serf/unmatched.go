package main

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/urfave/cli/v2"

	"serf/agent/rpc"
)

// statuses lists all member statuses.
var statuses = []string{"alive", "leaving", "left", "failed", "none"}

// noMembersHint explains why no member matches the filters of serf members. status is the value of
// -status, or "". others is true if there are other filters.
func noMembersHint(status string, others bool) string {
	switch {
	case status != "" && !matchesStatus(status):
		return fmt.Sprintf("%q is not a member status; valid statuses are alive, leaving, left and failed", status)
	case others:
		return "no member matches; filters must match the whole value: -name='web.*' matches web1, -name=web does not"
	}
	return ""
}

// matchesStatus reports whether the filter expr matches a status, or is invalid.
func matchesStatus(expr string) bool {
	re, err := rpc.CompileFilter(expr)
	return err != nil || slices.ContainsFunc(statuses, re.MatchString)
}

// explainSilence explains why members may not have responded to the query q. responded contains the
// names of those that did.
func (p *program) explainSilence(c *cli.Context, client *rpc.Client, q rpc.QueryParams, responded map[string]bool) {
	if !p.interactive() {
		return // a script would not get the explanation
	}
	silent := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(q.Nodes))), func(name string) bool { return responded[name] })
	members, err := membersNamed(c, client, silent...)
	if err != nil {
		return // the agent may have exited after the query
	}
	stats := sync.OnceValue(func() map[string]map[string]string {
		stats, _ := client.Stats(c.Context) // the warning is true without them
		return stats
	})
	for _, name := range silent {
		switch m, known := members[name]; {
		case !known:
			p.warn(unknownNameWarning(name, stats(), "see serf members"))
		case m.Status != "alive":
			p.hint(fmt.Sprintf("%q cannot respond because its status is %s", name, m.Status))
		}
	}
	if len(responded) == 0 && len(q.Tags) > 0 && !anyTagged(c, client, q.Tags) {
		p.hint("no live member has matching tags; see serf members")
	}
}

// anyTagged reports whether a live member matches the tag filters of a query. It returns true if
// the agent cannot tell.
func anyTagged(c *cli.Context, client *rpc.Client, tags map[string]string) bool {
	list, err := client.MembersFiltered(c.Context, nil, "alive", "")
	selected, invalid := withTags(list, tags, regexp.Compile)
	return err != nil || invalid != nil || len(selected) > 0
}

// alternativesHint names a member that serf members lists only because the agent puts ^ and $
// around a|b without a group. serf run would omit it. It returns "" if there is none.
func alternativesHint(list []rpc.Member, tags map[string]string, name string) string {
	check := func(expr string, valueOf func(rpc.Member) string) string {
		if !strings.Contains(expr, "|") {
			return ""
		}
		whole, err := rpc.CompileFilter("(?:" + expr + ")")
		i := slices.IndexFunc(list, func(m rpc.Member) bool { return err == nil && !whole.MatchString(valueOf(m)) })
		if i < 0 {
			return ""
		}
		return printable(fmt.Sprintf("write (%s) to match whole values, as serf run does; %[1]s is only a partial match on %s",
			expr, list[i].Name))
	}
	hint := check(name, func(m rpc.Member) string { return m.Name })
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		hint = cmp.Or(hint, check(tags[key], func(m rpc.Member) string { return m.Tags[key] }))
	}
	return hint
}

// withTags returns the members whose tags match the expressions, as compile interprets them.
func withTags(list []rpc.Member, tags map[string]string, compile func(string) (*regexp.Regexp, error)) ([]rpc.Member, error) {
	list = slices.Clone(list)
	for key, expr := range tags {
		filter, err := compile(expr)
		if err != nil {
			return nil, err
		}
		list = slices.DeleteFunc(list, func(m rpc.Member) bool { return !filter.MatchString(m.Tags[key]) })
	}
	return list, nil
}

// unknownMember is the hint about a name that the agent does not know.
func unknownMember(name string) string {
	return fmt.Sprintf("unknown member %q; see serf members", name)
}

// unknownNameWarning is the warning about a name that is not in the member list of the agent with
// these stats. It speaks only for that agent: other members may know a member that failed before
// this agent joined, and HashiCorp Serf does not say whether its list is complete.
func unknownNameWarning(name string, stats map[string]map[string]string, advice string) string {
	if doubt, _ := viewDoubt(stats["view"]); doubt != "" {
		advice = "its member list may be incomplete, because it is " + doubt
	}
	return fmt.Sprintf("unknown member %q on this agent; %s", name, advice)
}
