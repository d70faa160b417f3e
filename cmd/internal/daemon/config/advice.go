package config

import (
	"errors"
	"fmt"
	"slices"

	"serf/agent/shared/diskwait"
)

// This file keeps warnings from waiting for a hung disk. The scripts and lists of an operator are
// often on the volume of an application, and the agent must also start while that volume hangs.

// Warning is a problem that does not keep the agent from starting.
type Warning struct {
	// Text has the form "problem" or "problem; remedy".
	Text string
	// IsDiskHung reports that a file was not checked, because its disk is hung.
	IsDiskHung bool
}

// AsWarnings returns a warning for each text. The texts must not be about a hung disk.
func AsWarnings(texts ...string) (warnings []Warning) {
	for _, text := range texts {
		warnings = append(warnings, Warning{Text: text})
	}
	return warnings
}

// warningsOf returns a warning for each error. An error about a hung disk must wrap
// diskwait.ErrHung.
func warningsOf(errs ...error) (warnings []Warning) {
	for _, err := range errs {
		isDiskHung := errors.Is(err, diskwait.ErrHung)
		warnings = append(warnings, Warning{Text: err.Error(), IsDiskHung: isDiskHung})
	}
	return warnings
}

// A look returns warnings for which it may read files. It limits its wait with package diskwait.
type look = func() []Warning

// lookAt returns a look for find, which does not limit its wait for the file that what names. key
// is as for diskwait.Do.
func lookAt(what, key string, find func() []Warning) look {
	return func() []Warning {
		warnings, err := diskwait.Look(key, find)
		if err != nil {
			return notChecked(what, err)
		}
		return warnings
	}
}

// runLooks returns the warnings of each look, and then those about the looks that it has not waited
// for. what names their files.
func runLooks(what string, looks []look) (found [][]Warning, late []Warning) {
	found, err := diskwait.Each(looks)
	if err != nil {
		late = notChecked("all "+what, err)
	}
	return found, late
}

// allWarnings is runLooks with a single list as its result.
func allWarnings(what string, looks []look) []Warning {
	found, late := runLooks(what, looks)
	return append(slices.Concat(found...), late...)
}

// notChecked returns the warning about files that were not read.
func notChecked(what string, cause error) []Warning {
	return warningsOf(fmt.Errorf("cannot check %s: %w", what, cause))
}
