package config

import (
	"fmt"
	"slices"
	"strings"

	"serf/agent/shared/diskwait"
)

// This file keeps warnings from waiting for a hung disk. The scripts and lists of an operator are
// often on the volume of an application, and the agent must also start while that volume hangs.

// A look returns warnings for which it may read files. It limits its wait with package diskwait.
type look = func() []string

// lookAt returns a look for find, which does not limit its wait for the file that what names. key
// is as for diskwait.Do.
func lookAt(what, key string, find func() []string) look {
	return func() []string {
		warnings, err := diskwait.Look(key, find)
		if err != nil {
			return notChecked(what, err)
		}
		return warnings
	}
}

// runLooks returns the warnings of each look, and then those about the looks that it has not waited
// for. what names their files.
func runLooks(what string, looks []look) (found [][]string, late []string) {
	found, err := diskwait.Each(looks)
	if err != nil {
		late = notChecked("all "+what, err)
	}
	return found, late
}

// allWarnings is runLooks with a single list as its result.
func allWarnings(what string, looks []look) []string {
	found, late := runLooks(what, looks)
	return append(slices.Concat(found...), late...)
}

// notChecked returns the warning about files that were not read. It must end with the cause, for
// IsAboutHungDisk.
func notChecked(what string, cause error) []string {
	return []string{fmt.Sprintf("cannot check %s: %v", what, cause)}
}

// IsAboutHungDisk reports whether this package has not waited for the file in a warning.
func IsAboutHungDisk(warning string) bool {
	return strings.HasSuffix(warning, ": "+diskwait.ErrHung.Error())
}
