package render

import (
	"bytes"
	"context"
	"maps"
	"slices"
)

// This file tests whether a reload has failed because of the new values in its text.

// valuesTest is the result of testValues.
type valuesTest struct {
	verdict valuesVerdict
	old     *content // the newest text without new values; nil if there is no such text
}

type valuesVerdict int

const (
	valuesUndecided valuesVerdict = iota // they were not tested, or the program has loaded nothing
	valuesAtFault                        // old gets through
	oldValuesStay                        // old has failed too, but stays until the next attempt
	oldValuesRisked                      // old has failed too, but the program may have it
)

// testValues reloads the newest text without new values, after the failed reload first.
func (r *reloader) testValues(ctx context.Context, first reloadResult) (valuesTest, error) {
	newest := r.file.newest()
	// A template that was repaired meanwhile would load with any values.
	mayBeValues := first.offered != nil && len(first.offered.suspects) > 0 &&
		first.offered.template == newest.template
	if !mayBeValues || first.effect == effectLate {
		return valuesTest{}, nil
	}
	failed := &r.standstill.values
	isFirst := failed.isFirst(newest.layout)
	isDue := failed.isDue(newest.layout)
	oldest, old := r.chooseOldValues(ctx, newest)
	if old == nil {
		return valuesTest{}, nil
	}
	// The program may have loaded newest, and old may name a former primary. That risk is taken
	// again only for newer servers: the first cause may have ended, and have left a bad value behind.
	isHarmless := first.effect == effectNone || newest.isRetry()
	isWorthTheRisk := isFirst || (isDue && old.servers != r.standstill.servers)
	if !isHarmless && !isWorthTheRisk {
		return valuesTest{valuesUndecided, oldest}, nil
	}

	getsThrough, err := r.reloadOldValues(ctx, old, first.err)
	if err != nil || getsThrough {
		return valuesTest{valuesAtFault, old}, err
	}
	if newest.isRetry() {
		return valuesTest{oldValuesStay, old}, nil // a stopped program could not start with newest
	}
	r.standstill.noteFailedValues(newest.layout, r.file.goodServers(), old.servers, r.timing)
	if first.effect != effectNone {
		return valuesTest{oldValuesRisked, oldest}, nil
	}
	// Another file of the program may have the same bad value, and its test needs this file without
	// that value. But if the command is broken, a reload by hand needs the new value.
	isShared := r.standstill.mark.set(r.pidFile)
	if isFirst || (isDue && isShared) {
		return valuesTest{oldValuesStay, oldest}, r.file.substitute(oldest)
	}
	return valuesTest{valuesUndecided, oldest}, nil
}

// chooseOldValues returns the first text to test in place of newest, and the one whose turn it is.
// Both are nil if leaving out values gives no other text.
func (r *reloader) chooseOldValues(ctx context.Context, newest *content) (oldest, next *content) {
	if newest.isRetry() {
		// Another change in the text may be a failover that the program has just loaded.
		old := newest.without(ctx, newest.retried, r.loaded)
		return old, old
	}
	// The program may need one of several changes, because the former primary's name no longer
	// resolves. So after all of them, each is left out in turn.
	choices := [][]*pendingChange{newest.values.changes}
	if len(newest.suspects) > 1 {
		choices = slices.AppendSeq(choices, slices.Chunk(newest.suspects, 1))
	}
	textFrom := func(start int) *content {
		for i := range choices {
			if old := newest.without(ctx, choices[(start+i)%len(choices)], r.loaded); old != nil {
				return old
			}
		}
		return nil
	}
	oldest = textFrom(0)
	turn := r.standstill.turn % len(choices)
	if oldest == nil || turn == 0 || r.standstill.values.isFirst(newest.layout) {
		return oldest, oldest
	}
	return oldest, textFrom(turn)
}

// reloadOldValues writes and reloads old after failure, and reports whether it gets through.
func (r *reloader) reloadOldValues(ctx context.Context, old *content, failure error) (bool, error) {
	if err := r.file.substitute(old); err != nil {
		return false, err
	}
	r.forgetLateLoads()
	e, err := r.try(ctx, old)
	r.forgetLateLoads()
	r.lateSince = nil
	if err == nil {
		r.justLoaded = old
	}
	// If the command fails only for the new values, a slow program need not finish its load.
	isAccepted := e == effectLate && isLate(err) && !isLate(failure)
	if ctx.Err() != nil && r.file.knownCause() == causeText {
		isAccepted = false // the exit has ended the wait, and old has a rejected template
	}
	if e != effectLoaded && !isAccepted {
		return false, nil
	}
	r.noteOwnLoad(failure)
	return true, nil
}

// without returns the text for the template and the servers of c, but with the loaded texts of the
// names that omitted changes. It returns nil if that gives no other text.
func (c *content) without(ctx context.Context, omitted, loaded []*pendingChange) *content {
	if ctx.Err() != nil {
		return nil
	}
	isOmitted := func(change *pendingChange) bool {
		sharesName := func(other *pendingChange) bool { return change.overlaps(other.Texts) }
		return slices.ContainsFunc(omitted, sharesName) && !slices.Contains(loaded, change)
	}
	changes := slices.DeleteFunc(slices.Clone(c.values.changes), isOmitted)
	input := maps.Clone(c.input)
	input[valuesKey] = list{values: valueSet{c.values.worked, changes}}
	p, err := c.layout.fill(ctx, input)
	if err != nil || bytes.Equal(p.text, c.text) {
		return nil
	}
	return &content{
		text: p.text, servers: p.serversDigest(), template: p.template,
		layout: p.layout, values: p.values,
	}
}
