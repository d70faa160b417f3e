package testutil

import (
	"path/filepath"
	"testing"
)

func TestExampleFileIsReadAsAPage(t *testing.T) {
	const example = `## Title

# See Deploy (../deploy.md#next) and PHP (php.txt), if you like (or not).
#
# Write it:

#!/bin/sh
one

# a comment of the script
two

#> output

last
`
	const want = "## Title\n\n" +
		"See Deploy [](../deploy.md#next) and PHP [](php.txt), if you like (or not).\n\nWrite it:\n\n" +
		"```\n#!/bin/sh\none\n\n# a comment of the script\ntwo\n```\n\n" +
		"~~~text\noutput\n~~~\n\n" +
		"```\nlast\n```\n\n"
	path := filepath.Join(t.TempDir(), "example.txt")
	WriteFile(t, path, example)
	Want(t, "page", ReadManual(t, path), want)
}
