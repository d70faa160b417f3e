package daemon

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"serf/agent/shared/values"
	"serf/membership/valuetable"
)

// This file reports to other members whether this host has applied the values.

const (
	// renderReturnMax is how long "serf render" takes to report to an agent that has just started.
	renderReturnMax = 4 * time.Second

	ifRetired = "; if it is retired, reload the agent"
)

// valueUses returns the values.LocalUses of an agent that is starting now.
func (a *agentProcess) valueUses() values.LocalUses {
	startedAt := time.Now()
	a.rendered.readers.open(a.config.SnapshotPath, a.config.NodeName, a.log) // RPC starts later
	return func(text func(string) string) map[string]valuetable.Use {
		uses := a.handlers.ValueUses(text)
		if time.Since(startedAt) < renderReturnMax {
			const reason = "the agent has just started"
			uses[valuetable.AnyName] = valuetable.Use{State: valuetable.UseUnknown, Reason: reason}
		}
		a.rendered.addValueUses(uses, text)
		return uses
	}
}

// addValueUses adds the values that the templates read to uses.
func (f *renderedFiles) addValueUses(uses map[string]valuetable.Use, text func(string) string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	add := func(name string, state valuetable.UseState, reason string) {
		uses[name] = uses[name].Worse(valuetable.Use{State: state, Reason: reason})
	}
	for _, file := range slices.Sorted(maps.Keys(f.readers.Names)) {
		if f.hasReport(file) {
			continue
		}
		reason := file + ": serf render has not run since the agent started" + ifRetired
		for _, name := range f.readers.Names[file] {
			add(name, valuetable.UseFailed, reason)
		}
	}
	reports := f.credible()
	slices.SortFunc(reports, func(a, b *renderReport) int { return strings.Compare(a.File, b.File) })
	for _, r := range reports {
		if !r.HasValues {
			reason := "serf render does not report the values in " + r.File
			add(valuetable.AnyName, valuetable.UseUnknown, reason)
		}
		for name := range r.Values {
			state, reason := r.stateOf(name, text(name))
			add(name, state, reason)
		}
	}
}

// stateOf returns how far the file has applied a text of one of its values.
func (r *renderReport) stateOf(name, text string) (_ valuetable.UseState, reason string) {
	v, place := r.Values[name], cmp.Or(name, "a value")+" in "+r.File
	switch isCurrent := v.Text == text; {
	case r.isGone(time.Now()):
		// Its last report proves nothing: the operator may have failed this host over by hand since.
		return valuetable.UseFailed, place + ": serf render has exited or is frozen" + ifRetired
	case isCurrent && v.IsLoaded && v.Doubt != "":
		return valuetable.UseApplied, r.File + ": " + v.Doubt
	case isCurrent && v.IsLoaded:
		return valuetable.UseApplied, ""
	case isCurrent && v.Failure != "":
		return valuetable.UseFailed, place + ": " + v.Failure
	}
	return valuetable.UseApplying, place
}
