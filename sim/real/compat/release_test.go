//go:build real && linux

package compat

// lastRelease is the commit in the first row of the table in docs/upgrade.md.
const lastRelease = "f1d62fc"

// wrongResults has, by test, the entries of lastRelease that the working tree corrects. Any other
// difference is a break. Empty it when lastRelease changes.
var wrongResults = map[string]difference{
	// With JSON, a success leaves standard error empty.
	"TestScriptsKeepWorking/JSON_from_a_paused_agent": {lost: []string{"force-leave: standard error", "tags: standard error"}},
	"TestScriptsKeepWorking/JSON_of_a_slow_release":   {lost: []string{"-stop: standard error", "slow: standard error"}},
	// R7 refused these names unless the servers knew them.
	"TestScriptsKeepWorking/names_of_versions": {lost: []string{"previous: status 1", "status: status 1", "typed -- undo: status 1"}},
}
