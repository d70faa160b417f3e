package config

import (
	"os"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// inSite writes files into a new working directory, with the directory d and its link alias.
func inSite(t *testing.T, content map[string]string) {
	t.Chdir(t.TempDir())
	testutil.Require(t, os.Mkdir("d", 0o700))
	testutil.Require(t, os.Symlink("d", "alias"))
	for path, text := range content {
		testutil.WriteFile(t, path, text)
	}
}

func TestOwnFilesInADirectoryAreSkipped(t *testing.T) {
	for _, c := range [][2]string{
		{"keyring_file", `["MDEyMzQ1Njc4OWFiY2RlZg=="]`}, {"snapshot_path", "clock: 1\n"}, {"snapshot_path", ""},
		{"tags_file", `{"dc": "east"}`}, {"tags_file", `{"role": "web"}`},
	} {
		key, content := c[0], c[1]
		for _, path := range []string{"d/own.json", "./d/../d//own.json", "alias/own.json", "symbolic", "hard"} {
			for _, config := range []string{"d/a.json", "d/z.json", "flag"} {
				inSite(t, nil)
				for _, suffix := range keyNamed(key).writes {
					testutil.WriteFile(t, "d/own.json"+suffix, content)
				}
				testutil.Require(t, os.Symlink("d/own.json", "symbolic"))
				testutil.Require(t, os.Link("d/own.json", "hard"))
				flags := Layer{key: path}
				if config != "flag" {
					flags = nil
					testutil.WriteFile(t, config, `{"`+key+`": "`+path+`"}`)
				} else if !strings.HasSuffix(path, ".json") {
					continue // the other files are next to the link
				}
				if got, err := Load([]string{"d"}, flags); err != nil || got.Role != "" || len(got.Ignored) > 0 {
					t.Errorf("%s is %s in %s: got %v, the role %q and %q", key, path, config, err, got.Role, got.Ignored)
				}
			}
		}
	}
}

func TestLinkToAMissingOwnFileIsSkipped(t *testing.T) {
	inSite(t, nil)
	testutil.Require(t, os.Symlink("../tags", "d/tags.json"))
	if _, err := Load([]string{"d"}, Layer{"tags_file": "tags"}); err != nil {
		t.Error(err)
	}
}

func TestTagsAreNeverSettings(t *testing.T) {
	inSite(t, map[string]string{"d/a.json": `{"tags_file": "d/tags.json"}`, "d/b.json": `{"node_name": "b"}`,
		"d/tags.json": `{"tags_file": "d/b.json", "node_name": "tag"}`})
	c, err := Load([]string{"d"})
	if err != nil || c.NodeName != "b" || c.TagsFile != "d/tags.json" || !strings.Contains(strings.Join(c.Ignored, ""), "it is the tags file") {
		t.Errorf("got %v, %q, %q and %q", err, c.NodeName, c.TagsFile, c.Ignored)
	}
}

func TestFileWithTwoUsesIsRejected(t *testing.T) {
	for _, c := range []struct {
		config, path string
		flags        Layer
		want         string
	}{
		{`{"snapshot_path": "alias/a.json"}`, "d", nil, `'snapshot_path' (-snapshot) would overwrite "d/a.json", which is a configuration file`},
		{`{"bind": "x"}`, "d", Layer{"snapshot_path": "d/a.json"}, "which is a configuration file"},
		{`{}`, "d/a.json", Layer{"tags_file": "d/a.json"}, "which is a configuration file"},
		{`{"tags_file": "d/x"}`, "d", Layer{"snapshot_path": "alias/x"}, "which is the file for 'snapshot_path'"},
		{`{"keyring_file": "x"}`, "d", Layer{"tags_file": "x.sealed"}, "which is the file for 'tags_file'"},
		{`{"encrypt_key_file": "x"}`, "d", Layer{"snapshot_path": "x"}, "which is the file for 'encrypt_key_file'"},
		{`{"tags_file": "/dev/null"}`, "d", Layer{"snapshot_path": "/dev/null"}, ""},
		{`{"tags_file": "x"}`, "d", Layer{"snapshot_path": "x.compact", "encrypt_key_file": "x.sealed"}, ""},
		{`{"tags_file": "x.tmp"}`, "d", Layer{"snapshot_path": "x"}, ""},
	} {
		inSite(t, map[string]string{"d/a.json": c.config})
		_, err := Load([]string{c.path}, c.flags)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s and %v: got %v, want %s", c.config, c.flags, err, c.want)
		}
	}
}
