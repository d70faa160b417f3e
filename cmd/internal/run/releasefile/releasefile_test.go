package releasefile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func check(t *testing.T, content string) error {
	path := filepath.Join(t.TempDir(), "file")
	testutil.WriteFile(t, path, content)
	return Check(path)
}

func TestFilesOfOtherProgramsAreForeign(t *testing.T) {
	for name, content := range map[string]string{
		"database":             "SQLite format 3\x00" + zeroed,
		"log":                  "Jan  6 06:25:31 started\n",
		"large log":            strings.Repeat("started\n", BytesMax/8+1),
		"key":                  "MDEyMzQ1Njc4OWFiY2RlZg==",
		"keyring":              `["MDEyMzQ1Njc4OWFiY2RlZg=="]`,
		"tags":                 `{"role": "web"}`,
		"snapshot":             "alive: web1 10.0.0.1:7946\n",
		"JSON with a format":   `{"format": 2, "items": []}`,
		"JSON with services":   `{"services": {"web": {}}}`,
		"JSON with both":       `{"format": "compose", "services": {}}`,
		"torn JSON":            `{"name": "sh`,
		"disk image":           zeroed + zeroed + "\x01CD001\x01",
		"text after zeros":     zeroed + "started\n",
		"binary after a flash": erased + "\x7fELF}}",
	} {
		testutil.Want(t, name, check(t, content), ErrForeign)
	}
}

func TestRemainsOfAReleaseFileAreNotForeign(t *testing.T) {
	stored, err := os.ReadFile("../releasemember/testdata/releases-1.json")
	testutil.Require(t, err)
	whole := string(stored)
	for n := range len(whole) + 1 {
		for _, content := range []string{whole[:n], whole[:n] + zeroed, whole[:n] + erased, zeroed + whole[n:], erased + whole[n:]} {
			if isForeign([]byte(content)) {
				t.Fatalf("%q is foreign", content)
			}
		}
	}
	for name, content := range map[string]string{
		"whole":        whole,
		"empty":        "",
		"placeholder":  "{}\n",
		"edited":       "\uFEFF" + `{"services": {}, "node": "web1", "format": 1}`,
		"later format": `{"format": 2, "services": []}`,
	} {
		testutil.Want(t, name, check(t, content), nil)
	}
	testutil.Want(t, "a missing file", Check(filepath.Join(t.TempDir(), "missing")), nil)
}
