package main

import (
	"regexp"
	"strings"
	"testing"
)

// matchedLines has each pattern with which the manual filters serf's output, and the texts in the
// source that the pattern, or a collector of those lines, depends on. A filter that no longer matches
// loses lines silently, so change such a text only with a step in the changelog.
var matchedLines = map[string][]string{
	`"Run 'sh'"`: {
		`"Run '%s' %s %s"`, `"Run '%s' %x denied from %v: %s"`,
		`"started %s from %v: %s"`, `"finished after %.1fs: %s"`,
	},
	`'Received event|Not logging'`: {`"Received event: %s"`, `"Not logging every %s`},
	`" = (down: |no result)"`:      {`"down: "`, `"no result yet"`},
	`'Value db.host'`:              {`"Value %s is now %q`, `"Value %s was deleted`},
	`member-failed`:                {`"member-failed"`},
}

// filterOfOutput finds the pattern with which a command filters the output or the log of serf.
var filterOfOutput = regexp.MustCompile(`(?:journalctl -u serf -g |` +
	`(?:journalctl -u serf|\bserf [a-z]+)[^|\n]*\| grep (?:-\w+ )*)` +
	`("[^"]*"|'[^']*'|[\w-]+)`)

func TestLinesThatPeopleMatchKeepTheirWords(t *testing.T) {
	source := readSources(t, false, "agent", "cmd", "eventbus")
	for pattern, texts := range matchedLines {
		for _, text := range texts {
			if !strings.Contains(source, text) {
				t.Errorf("the manual tells people to match %s, but the source no longer has %s", pattern, text)
			}
		}
	}
	found := 0
	for _, page := range manualPages(t) {
		if strings.Contains(page, "internals") {
			continue // their commands show how to check another implementation
		}
		for _, match := range filterOfOutput.FindAllStringSubmatch(readFile(t, page), -1) {
			found++
			if matchedLines[match[1]] == nil {
				t.Errorf("%s matches %s; add that pattern to matchedLines", page, match[1])
			}
		}
	}
	if found == 0 {
		t.Error("found no filter in the manual")
	}
}
