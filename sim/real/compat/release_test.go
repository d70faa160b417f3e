//go:build real && linux

package compat

// lastRelease is the commit in the first row of the table in docs/releases.md.
const lastRelease = "22e6bf9"

// wrongResults has, by test, the entries of lastRelease that the working tree corrects. Any other
// difference is a break. Empty it when lastRelease changes.
var wrongResults = map[string]difference{
	// A member that was still ok got a second entry, so scripts counted three of two members.
	"TestRunsKeepWorking/one_failed_attempt/healthy": {lost: []string{`"ok" "n2" 0 ""`}},
	"TestRunsKeepWorking/one_failed_attempt/service": {lost: []string{"ok n2"}},
}
