package testutil

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock    = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan     = regexp.MustCompile("`[^`]*`")
	linkTarget   = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)`)
	notInAnchors = regexp.MustCompile(`[^\w -]`)
)

// CheckLinks fails the test if a relative link of a Markdown page names a missing file or heading.
func CheckLinks(t testing.TB, page string) {
	t.Helper()
	for _, m := range linkTarget.FindAllStringSubmatch(codeSpan.ReplaceAllString(readProse(t, page), ""), -1) {
		if strings.Contains(m[1], "://") {
			continue
		}
		target := page
		file, anchor, _ := strings.Cut(m[1], "#")
		if file != "" {
			target = filepath.Join(filepath.Dir(page), file)
		}
		if _, err := os.Stat(target); err != nil {
			t.Errorf("%s: link %s: %v", page, m[1], err)
		} else if anchor != "" && !slices.Contains(anchors(readProse(t, target)), anchor) {
			t.Errorf("%s: link %s: no such heading", page, m[1])
		}
	}
}

// readProse returns a Markdown page without its blocks of code.
func readProse(t testing.TB, page string) string {
	t.Helper()
	return codeBlock.ReplaceAllString(ReadManual(t, page), "")
}

// anchors returns the names under which links reach the headings of a page.
func anchors(prose string) []string {
	var names []string
	for _, m := range heading.FindAllStringSubmatch(prose, -1) {
		names = append(names, strings.ReplaceAll(notInAnchors.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return names
}
