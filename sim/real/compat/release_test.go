//go:build real && linux

package compat

// lastRelease is the commit in the first row of the table in docs/upgrade.md.
const lastRelease = "98d04fc"

// wrongResults has, by test, the entries of lastRelease that the working tree corrects. Any other
// difference is a break. Empty it when lastRelease changes.
var wrongResults = map[string]difference{
	// R6 broke these five, which work as with R5 again.
	"TestAgentsKeepWorking/late_lease":               {lost: []string{"10.1.0.1"}, added: []string{"10.91.0.1"}},
	"TestAgentsKeepWorking/leave_after_a_pause":      {lost: []string{"all events: false"}, added: []string{"all events: true"}},
	"TestAgentsKeepWorking/stop_after_a_cut":         {lost: []string{"status 1"}, added: []string{"status 0"}},
	"TestAgentsKeepWorking/removal_of_an_old_key":    {lost: []string{"status 1"}, added: []string{"status 0"}},
	"TestAgentsKeepWorking/reload_with_a_wrong_name": {lost: []string{"status 0"}, added: []string{"status 1"}},
}
