//go:build real && linux

package compat

// lastRelease is the commit in the first row of the table in docs/reference/upgrade.md.
const lastRelease = "07449c5d"

// wrongResults has, by test, the entries of lastRelease that the working tree corrects. Any other
// difference is a break. Empty it when lastRelease changes.
var wrongResults = map[string]difference{}
