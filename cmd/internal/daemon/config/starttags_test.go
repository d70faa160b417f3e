package config

import (
	"path/filepath"
	"testing"

	"serf/sim/testutil"
)

func TestTagsOfAnInvalidFileAreNotCalledMissing(t *testing.T) {
	c := Default()
	c.TagsFile, c.Checks = filepath.Join(t.TempDir(), "tags"), []string{"http=tcp"}
	const paused = `check "http" is paused until the tag port_http is set`
	testutil.WantList(t, "without a file", textsOf(c.ServiceWarnings()), paused)
	for content, want := range map[string][]string{
		`{}`: {paused}, `{"port_http": 80}`: nil, `{"port_http": "80",}`: nil, "{\"port_http\": \"80\", \"a\": \"\xf6\"}": nil,
	} {
		testutil.WriteFile(t, c.TagsFile, content)
		testutil.WantList(t, content, textsOf(c.ServiceWarnings()), want...)
	}
}
