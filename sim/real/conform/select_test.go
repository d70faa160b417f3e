//go:build real

package conform

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
)

// selection has the levels and sections to check. An empty list selects all.
type selection struct {
	levels  []level
	anchors []string
}

var selected selection

func (s selection) has(c check) bool {
	hasLevel := len(s.levels) == 0 || slices.Contains(s.levels, c.level)
	return hasLevel && (len(s.anchors) == 0 || slices.Contains(s.anchors, c.section.anchor()))
}

// needsRPC reports whether a selected check may use more than the gossip ports.
func (s selection) needsRPC() bool {
	return slices.ContainsFunc(families, func(f family) bool {
		return slices.ContainsFunc(f.checks, func(c check) bool { return s.has(c) && !f.portsOnly(c) })
	})
}

// parseSelection parses the flags -level and -section. A section without checks is an error, so
// that a misspelled one cannot pass.
func parseSelection(levelList, sectionList string) (s selection, err error) {
	for name := range strings.FieldsFuncSeq(levelList, func(r rune) bool { return r == ',' || r == ' ' }) {
		switch {
		case name == "all":
			s.levels = append(s.levels, levels...)
		case slices.Contains(levels, level(name)):
			s.levels = append(s.levels, level(name))
		default:
			return s, fmt.Errorf("unknown level %q: use wire, interface, hardening, extension or all, separated by commas", name)
		}
	}
	anchors := map[string]bool{}
	for _, f := range families {
		for _, c := range f.checks {
			if s.has(c) {
				anchors[c.section.anchor()] = true
			}
		}
	}
	for name := range strings.FieldsFuncSeq(sectionList, func(r rune) bool { return r == ',' }) {
		anchor := section{heading: strings.TrimSpace(name)}.anchor()
		if !anchors[anchor] {
			return s, fmt.Errorf("section %q has no checks at the selected levels: use %s", name, strings.Join(sortedKeys(anchors), ", "))
		}
		s.anchors = append(s.anchors, anchor)
	}
	return s, nil
}

// testFlag returns the value of a flag of package testing.
func testFlag(name string) string { return flag.Lookup("test." + name).Value.String() }

// inPackageFolder reports whether the working directory is the one that go test uses.
func inPackageFolder() bool {
	_, err := os.Stat("../conform/checks.txt")
	return err == nil
}

// omitTestsOfSuite makes -test.run select only the checks if it is empty and the program runs
// outside its folder, as bin/conform does. The tests of the suite itself would fail there.
func omitTestsOfSuite() error {
	if testFlag("run") != "" || inPackageFolder() {
		return nil
	}
	var names []string
	for _, f := range families {
		names = append(names, f.name)
	}
	return flag.Set("test.run", "^Test("+strings.Join(names, "|")+")$")
}

// expectsVerdicts reports whether a run without any check is a mistake, such as a misspelled name
// in -test.run. Without -level, go test may select only tests of the suite itself.
func expectsVerdicts() bool {
	return testFlag("list") == "" && (*levelList != "" || !inPackageFolder())
}
