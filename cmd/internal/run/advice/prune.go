package advice

import "slices"

// prunedMax limits the members that a printed command removes, so that the hint fits on a screen.
const prunedMax = 100

// pruneHints returns the hints about members that may be gone for good. hint gets the command that
// removes them all.
func (c Call) pruneHints(purpose Purpose, names []string, hint func(remove Command) Line) []Line {
	if len(names) == 0 {
		return nil
	}
	remove := c.command(purpose, "force-leave").option("-prune").argument(names[:min(len(names), prunedMax)]...)
	hints := lines(c.absences(names), hint(remove))
	if len(names) > prunedMax {
		hints = append(hints, linef("that command removes only the first %d of %d members; "+
			"see the manual: operations.md#remove-or-replace-a-host", prunedMax, len(names)))
	}
	return hints
}

// ifGoneForGood is the hint for pruneHints if there is no other way out.
func ifGoneForGood(names []string) func(remove Command) Line {
	return func(remove Command) Line {
		return linef("if %s %s gone for good, run %s", listNames(names), oneOrSeveral(names, "is", "are"), remove)
	}
}

// absences explains the remembered ones among the named members, which "serf members" does not show.
func (c Call) absences(names []string) Line {
	absent := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return c.AbsentSince[name] == "" })
	if len(absent) == 0 {
		return Line{}
	}
	var latest string // times sort like their texts
	for _, name := range absent {
		latest = max(latest, c.AbsentSince[name])
	}
	return linef(oneOrSeveral(absent,
		"%s has not been seen since %s; the member list shows it only with -remembered",
		"%s have not been seen since %s or earlier; the member list shows them only with -remembered",
	), listNames(absent), latest)
}
