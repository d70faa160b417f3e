package main

import (
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestErrorsOfOnePlatformAreFound(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"go.mod":      "module example\ngo 1.27\n",
		"a.go":        "package a\nimport \"syscall\"\nfunc f() { syscall.Kill(1, 0) }\n",
		"a_darwin.go": "package a\nimport \"fmt\"\nfunc h() { fmt.Printf(\"%d\", \"\") }\n",
		"a_test.go":   "package a\nfunc g() int { return 1 << 40 }\n",
	} {
		testutil.WriteFile(t, filepath.Join(dir, name), content)
	}
	for platform, want := range map[string]string{
		"windows_amd64": "undefined: syscall.Kill", "linux_arm": "overflows", "darwin_arm64": "format %d has arg",
	} {
		if got, err := check(dir, platform, ""); err != nil || len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%s: got %q, %v, want one error with %q", platform, got, err, want)
		}
	}
}
