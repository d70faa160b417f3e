package main

import (
	"slices"
	"strings"
	"sync"

	"serf/cmd/internal/run/runcmd"
)

// This file puts the warnings of a run or a release into its entries in JSON. Scripts get no
// standard error after a success, and count the entries, so a warning cannot have its own.

// runWarnings has the warnings that no entry has carried yet. It is safe for concurrent use.
type runWarnings struct {
	mu      sync.Mutex
	pending []runWarning
}

type runWarning struct {
	member string // whose entry it waits for; empty for the next entry
	text   string
}

func (w *runWarnings) add(member, text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending = append(w.pending, runWarning{member, strings.TrimPrefix(text, "warning: ")})
}

// take removes and returns the warnings for the entry of member. The last entry gets all.
func (w *runWarnings) take(member string, isLast bool) (texts []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending = slices.DeleteFunc(w.pending, func(p runWarning) bool {
		isDue := isLast || p.member == "" || p.member == member
		if isDue {
			texts = append(texts, p.text)
		}
		return isDue
	})
	return texts
}

// warn prints a line to standard error, and keeps it for the next entry.
func (o *runOutput) warn(line string) {
	o.progress.note(line)
	o.warnings.add("", line)
}

// printEntry prints r as JSON. It holds back an entry that may be the last one of a success,
// because some warnings follow all outcomes.
func (o *runOutput) printEntry(r runcmd.Result) {
	o.printHeld(false)
	o.held = &r
	mayBeLast := o.isBrief || len(o.results)+1 >= o.members
	hasFailed := r.Outcome.Started() && !r.Outcome.Succeeded()
	if !mayBeLast || hasFailed {
		o.printHeld(false)
	}
}

// printHeld prints the entry that is held back, if there is one.
func (o *runOutput) printHeld(isLast bool) {
	if r := o.held; r != nil {
		o.held = nil
		o.print(jsonFor(o.w, resultJSON(*r, o.warnings.take(r.Member, isLast))))
	}
}
