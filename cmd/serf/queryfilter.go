package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"serf/agent/journal"
	"serf/agent/rpc"
	"serf/cmd/internal/display"
)

// This file is about tag filters that match a part of a value. They do so in a query, as in
// HashiCorp Serf, although all other commands match the whole value.

// checkPartialMatches keeps a user at a terminal from sending a query for stage=prod to
// stage=preprod too. It warns about other partial matches. Scripts are not affected.
func (p *program) checkPartialMatches(c *cli.Context, client *rpc.Client, q rpc.QueryParams) error {
	if !p.isWatched() || len(q.Tags) == 0 {
		return nil
	}
	list, _ := client.Members(c.Context) // the query reports errors
	selected, _ := withTags(list, q.Tags, regexp.Compile)
	selected = slices.DeleteFunc(selected, func(m rpc.Member) bool {
		return m.Status != "alive" || (len(q.Nodes) > 0 && !slices.Contains(q.Nodes, m.Name))
	})
	for _, key := range slices.Sorted(maps.Keys(q.Tags)) {
		if err := checkWord(key, q.Tags[key], list, selected); err != nil {
			return err
		}
	}
	if warning := partialMatchWarning(selected, q.Tags); warning != "" {
		p.progress(warning)
	}
	return nil
}

// checkWord rejects the filter key=word if word is the whole value of a listed member, and only a
// part of the value of a selected one.
func checkWord(key, word string, list, selected []rpc.Member) error {
	// In version=1.2, a dot is not meant as a pattern.
	undotted := strings.ReplaceAll(word, ".", "")
	isPlain := regexp.QuoteMeta(undotted) == undotted
	// The member with the whole value may have failed. The query would then reach only wrong ones.
	isWhole := slices.ContainsFunc(list, func(m rpc.Member) bool { return m.Tags[key] == word })
	other := slices.IndexFunc(selected, func(m rpc.Member) bool { return m.Tags[key] != word })
	if !isPlain || !isWhole || other < 0 {
		return nil
	}
	literal := strings.ReplaceAll(word, ".", "[.]") // a backslash would need more quotes
	filter := func(expr string) string { return "-tag " + printable(journal.ShellWord(key+"="+expr)) }
	return failure("Nothing was sent: %s also selects %s, which has %s.\n"+
		"To match the whole value, write %s. To match any part of it, write %s.",
		filter(word), printable(selected[other].Name), printable(key+"="+selected[other].Tags[key]),
		filter("^"+literal+"$"), filter(".*"+literal+".*"))
}

// partialMatchWarning names the selected members that serf members does not list for the same
// filters. It returns "" if there are none.
func partialMatchWarning(selected []rpc.Member, tags map[string]string) string {
	const namesMax = 5
	var names []string
	whole, _ := withTags(selected, tags, rpc.CompileFilter)
	for _, m := range selected {
		if len(whole) > 0 && whole[0].Name == m.Name {
			whole = whole[1:]
		} else {
			names = append(names, printable(m.Name))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("warning: -tag matches only part of the value on %s, such as %s; write ^VALUE$ to exclude them",
		display.Count(len(names), "member"), strings.Join(names[:min(len(names), namesMax)], ", "))
}
