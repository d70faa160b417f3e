//go:build unix

package handler

import (
	"testing"

	"serf/sim/testutil"
)

func TestQuotesAroundAWholeLineForCmdAreRemoved(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{`C:\a.bat`, `C:\My Tools\a.bat`, `my tool.bat`} {
		testutil.WriteFile(t, name, "")
	}
	for _, line := range []string{`"C:\My Tools\a.bat" "x y"`, `"C:\My Tools\a.bat"`, `C:\a.bat "x y"`, `C:\a.bat x`, `echo a & echo b`} {
		if got := withoutOuterQuotes(`"` + line + `"`); got != line {
			t.Errorf(`"%s": got %s`, line, got)
		}
		if err := checkForCmd(`"` + line + `"`); err != nil {
			t.Error(err)
		}
	}
	for _, line := range []string{
		`"C:\My Tools\a.bat" "x y"`, `"C:\My Tools\a.bat"`, `"C:\a.bat" "x"`, `"my tool.bat"`, `"C:\no ne\a.bat"`,
		`"%ProgramFiles%\My Tools\a.bat"`, `echo "a b"`, `"`,
	} {
		if got := withoutOuterQuotes(line); got != line {
			t.Errorf("%s: got %s, want no change", line, got)
		}
	}
}
