package render

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// This file keeps the last values that worked. A value can fail in the template, or in the program
// that loads the file. Its default may be a former primary, and waiting for a correction would keep
// dead servers in the file.

// heldValues are the changes that the template does not get.
type heldValues struct {
	groups []heldGroup
	// failsAnyway reports that the values that had worked have failed too.
	failsAnyway bool
	retryAt     time.Time
	delay       time.Duration
}

// heldGroup has the values of one change that has failed. A host must not get through without its port.
type heldGroup struct {
	texts map[string]string
	cause error
}

// apply returns latest with the texts of worked for the held names. It first releases the groups in
// which a value has been corrected.
func (h *heldValues) apply(latest, worked map[string]string) map[string]string {
	h.groups = slices.DeleteFunc(h.groups, func(g heldGroup) bool {
		return slices.ContainsFunc(slices.Collect(maps.Keys(g.texts)), func(name string) bool { return latest[name] != g.texts[name] })
	})
	texts := maps.Clone(latest)
	for _, g := range h.groups {
		for name := range g.texts {
			texts[name] = worked[name]
		}
	}
	return texts
}

// replaceBad handles the error of a value that cannot be printed, and reports whether input has
// changed. The value gets the text that has worked, and so do the other names of its change.
//
// A new host uses the value's previous text, which the other hosts keep. The previous texts of the
// other names may be much older, so it has no remedy for a change of several names.
func (h *heldValues) replaceBad(input *lists, err error) bool {
	bad, isBad := errors.AsType[badValue](err)
	l, g := (*input)[valuesKey], heldGroup{map[string]string{}, err}
	if !isBad || h.has(bad.name) {
		return false
	}
	change, texts := l.changes[bad.name], maps.Clone(l.values)
	for name, c := range l.changes {
		if name != bad.name && c.Stamp == change.Stamp && c.Stamp != 0 && l.worked[name] != texts[name] {
			g.texts[name], texts[name] = texts[name], l.worked[name]
		}
	}
	if l.worked == nil && len(g.texts) > 0 {
		return false
	}
	text := l.worked[bad.name]
	if l.worked == nil || (text != "" && !isPrintable(text)) { // the template has not asked for it before
		text = change.Previous
	}
	g.texts[bad.name], texts[bad.name] = texts[bad.name], text
	l.values, h.groups, *input = texts, append(h.groups, g), maps.Clone(*input)
	(*input)[valuesKey] = l
	return true
}

func (h *heldValues) has(name string) bool {
	return slices.ContainsFunc(h.groups, func(g heldGroup) bool { _, isHeld := g.texts[name]; return isHeld })
}

// problem returns the warning about the held values, or nil.
func (h *heldValues) problem() error {
	var parts []string
	for _, g := range h.groups {
		var changes []string
		for _, name := range slices.Sorted(maps.Keys(g.texts)) {
			changes = append(changes, fmt.Sprintf("%s=%q", name, g.texts[name]))
		}
		parts = append(parts, fmt.Sprintf("%s (%v)", strings.Join(changes, ", "), g.cause))
	}
	if parts == nil {
		return nil
	}
	return errors.New("the file keeps the last values that worked, instead of " + strings.Join(parts, " and "))
}

// holdValues handles a failure with the values in tried, and reports whether any of them are new.
func (k *keeper) holdValues(tried map[string]string, cause error) bool {
	h, groups := &k.values.held, map[int64]map[string]string{} // by change
	if k.state.Worked == nil {
		return false
	}
	isNew := false
	for name, text := range tried {
		isNew = isNew || text != k.state.Worked[name]
		if text != k.state.Worked[name] && !h.has(name) {
			stamp := k.valueChanges[name].Stamp
			if groups[stamp] == nil {
				groups[stamp] = map[string]string{}
			}
			groups[stamp][name] = text
		}
	}
	h.failsAnyway = h.failsAnyway || !isNew
	for _, stamp := range slices.Sorted(maps.Keys(groups)) {
		h.groups = append(h.groups, heldGroup{groups[stamp], cause})
	}
	if len(groups) > 0 {
		k.isOutdated = true
		h.delay = min(max(2*h.delay, k.timing.remind/2), k.timing.rejectedMax)
		h.retryAt = time.Now().Add(h.delay)
	}
	return isNew
}

// holdAfterExecution is holdValues for an error of the template.
func (k *keeper) holdAfterExecution(e execution) bool {
	failure, usesValues := errors.AsType[*valuesFailure](e.err)
	return usesValues && k.holdValues(failure.tried, failure.error)
}

// noteWorkingValues stores the values of a file that is in use, and gives held ones another try: a
// name may resolve by now.
func (k *keeper) noteWorkingValues(now time.Time) {
	h, p := &k.values.held, k.output.current
	isLoaded := k.options.Reload == "" || k.drains.loaded == k.reloader.latest.Load()
	if p == nil || !isLoaded || k.state.Values == nil {
		return
	}
	if texts := p.input[valuesKey].values; texts != nil && (k.state.Worked == nil || !maps.Equal(texts, k.state.Worked)) {
		k.state.Worked, k.isUnsaved = texts, true
		if k.err != nil { // it may have failed before any value had worked
			k.executor.last = execution{}
		}
	}
	if len(h.groups) > 0 {
		k.log.set("held values", levelWarn, h.problem())
	}
	switch {
	case k.page != p:
	case len(h.groups) == 0 && maps.Equal(p.offered, k.state.Values):
		*h = heldValues{}
		k.log.set("held values", levelWarn, nil)
	case h.failsAnyway:
		*h, k.isOutdated = heldValues{}, true
	case len(h.groups) > 0 && !now.Before(h.retryAt):
		h.groups, h.retryAt, k.isOutdated = h.groups[1:], now.Add(h.delay), true
	}
}
