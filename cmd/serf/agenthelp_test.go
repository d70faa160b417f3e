package main

import (
	"regexp"
	"testing"
)

func TestAgentHelpHasEachFlagInOneGroup(t *testing.T) {
	p := &program{}
	command := find(p.commands(), "agent")
	groups := make(map[string][]string) // of each flag
	heading := ""
	for _, m := range regexp.MustCompile(`(?m)^ (\w.*):$|^  -([a-z0-9-]+)`).FindAllStringSubmatch(p.help(command), -1) {
		if m[1] != "" {
			heading = m[1]
		} else {
			groups[m[2]] = append(groups[m[2]], heading)
		}
	}
	for _, f := range withoutHiddenFlags(command).Flags {
		if got := groups[f.Names()[0]]; len(got) != 1 || got[0] == "" {
			t.Errorf("-%s stands under %q, want one heading; correct agentFlagGroups", f.Names()[0], got)
		}
	}
}
