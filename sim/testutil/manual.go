package testutil

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	// commentParagraph matches a paragraph of an example file whose lines all begin with #. A
	// comment that is part of a block, such as #!/bin/sh, is in a paragraph with other lines.
	commentParagraph = regexp.MustCompile(`^(#.*\n)+$`)
	commentMark      = regexp.MustCompile(`(?m)^#(>? |$)`)
	// exampleLink matches the path of a page or of another example, in parentheses.
	exampleLink = regexp.MustCompile(`\((\.\./[\w/-]+\.md(#[\w-]+)?|[\w-]+\.txt)\)`)
)

// ReadManual returns a page of the manual as Markdown. It converts the commented files in
// docs/examples, so that tests find their blocks and links like those of any other page.
func ReadManual(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	Require(t, err)
	if filepath.Ext(path) == ".md" {
		return string(text)
	}
	var page, code string
	endBlock := func() {
		if code != "" {
			page += "```\n" + strings.TrimSuffix(code, "\n") + "```\n\n"
		}
		code = ""
	}
	for paragraph := range strings.SplitSeq(strings.TrimSuffix(string(text), "\n"), "\n\n") {
		paragraph += "\n"
		if !commentParagraph.MatchString(paragraph) {
			code += paragraph + "\n"
			continue
		}
		endBlock()
		prose := commentMark.ReplaceAllString(paragraph, "")
		if strings.HasPrefix(paragraph, "#> ") {
			page += "~~~text\n" + prose + "~~~\n\n"
		} else {
			page += exampleLink.ReplaceAllString(prose, "[]$0") + "\n"
		}
	}
	endBlock()
	return page
}
