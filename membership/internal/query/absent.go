package query

import (
	"slices"

	"serf/eventbus"
)

// This file finds the members that miss a key operation. A join does not pass on members that have
// failed or left, so the list of one member is not enough: each response names those of its sender.

// absentRepeats is the number of responses that name each absent member, if all members know it and
// the names fit. If all responses named all, those of a large cluster would be ten times as long.
const absentRepeats = 8

// absent returns the sorted names of the members that have failed, and of those that have left.
func (qs *Service) absent() (failed, left []string) {
	remembered := qs.table.Memory().All()
	if qs.table.Present() == qs.table.Len() && len(remembered) == 0 {
		return nil, nil
	}
	for _, m := range slices.Concat(qs.table.List(), remembered) {
		switch m.Status {
		case eventbus.StatusFailed:
			failed = append(failed, m.Name)
		case eventbus.StatusLeft:
			left = append(left, m.Name)
		}
	}
	return union(failed), union(left)
}

// nameAbsent adds the local member's share of the absent members to a response.
//
// A member that is down during a key rotation cannot return afterwards, so the operator must be
// warned. The agent that runs the command may have joined after that member failed, and not know
// it.
func (qs *Service) nameAbsent(r *eventbus.KeyResponse) {
	failed, left := qs.absent()
	r.Absent = len(failed) + len(left)
	if r.Absent == 0 {
		return
	}
	rank := 0
	for m := range qs.table.All {
		if m.Name < qs.env.Name() && qs.table.IsPresent(m.Name) {
			rank++
		}
	}
	present := max(qs.table.Present(), 1)
	r.Failed, r.Left = share(failed, rank, present), share(left, rank, present)
}

// share returns the names that are reported by the member with the given rank among n members.
// Each begins at another name, so that truncated responses complement each other.
func share(names []string, rank, n int) []string {
	first := rank * len(names) / n
	count := min(len(names), absentRepeats+absentRepeats*len(names)/n)
	return slices.Concat(names[first:], names[:first])[:count]
}

// mergeAbsent completes the names that the responses to a key operation have reported. The local
// table decides about the members in it, because the operation was sent according to that table.
func (qs *Service) mergeAbsent(r *eventbus.KeyResult, absentMax int) {
	failed, left := qs.absent()
	r.Unnamed = max(0, absentMax-len(union(r.Failed, r.Left, failed, left)))
	isKnown := func(name string) bool { return qs.table.Member(name) != nil }
	r.Left = union(slices.DeleteFunc(r.Left, isKnown), left)
	// A member that one list has as failed and another as left was removed with a forced leave.
	r.Failed = slices.DeleteFunc(union(slices.DeleteFunc(r.Failed, isKnown), failed), func(name string) bool {
		_, hasLeft := slices.BinarySearch(r.Left, name)
		return hasLeft
	})
}

// nameUnasked adds the members that were absent at the start of q and have returned since without
// responding. The operation did not wait for them, and the table no longer shows that they missed it.
func (qs *Service) nameUnasked(q *runningQuery) {
	for _, m := range q.members {
		switch {
		case !qs.table.IsPresent(m.Name) || slices.Contains(q.returned, m.Name):
		case m.Status == eventbus.StatusFailed:
			q.keys.Failed = insert(q.keys.Failed, m.Name)
		case m.Status == eventbus.StatusLeft:
			q.keys.Left = insert(q.keys.Left, m.Name)
		}
	}
}

// union returns the sorted names that are in any of the lists.
func union(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

// insert adds names to a sorted list without duplicates.
func insert(list []string, names ...string) []string {
	for _, name := range names {
		if i, found := slices.BinarySearch(list, name); !found {
			list = slices.Insert(list, i, name)
		}
	}
	return list
}
