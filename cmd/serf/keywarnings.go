package main

import (
	"fmt"
	"slices"
	"strings"

	"serf/agent/rpc"
)

const (
	failedMembersWarning = "warning: failed members will miss this change and may be locked out: "
	leftMembersWarning   = "warning: these members have left and will need the new key before they return: "
	doubtWarning         = "warning: this agent may not know all members: "
	aloneWarning         = "warning: this agent is alone; any other members will miss this change and may be locked out"
)

// keyWarnings holds what the success of a key command does not cover.
type keyWarnings struct {
	// locksOut reports that the command makes a change that can lock out the members that miss it.
	// It is set before the first such change, and never cleared. Until then, missed, left, unnamed
	// and alone do not cause a warning.
	locksOut bool
	// rotating is true from the start of a rotation until its last step has succeeded, so it stays
	// true after a failure.
	rotating bool
	// warned reports that the warnings have been printed, or that the error replaces them. It is
	// never cleared.
	warned bool

	// These lists hold sorted, printable names. They only grow, except that the result of an
	// installation starts missed and left anew.
	missed []string // failed members, which are not asked
	left   []string // members that have left, which are not asked either
	silent []string // alive members without which a rotation has continued; empty unless partial

	// Each result with a response replaces these fields.
	alone   bool   // only the agent itself has made the change
	unnamed int    // at least so many members have failed or left in addition to the named ones
	doubt   string // why a list of keys may lack members; noteMembers also sets it

	// notStored holds the members that would have other keys after a restart, by the latest result.
	// During a rotation, the result of a list does not count.
	notStored []string
	// needsRepeat reports that a member did not store its keys and does not try that again. It is
	// never cleared.
	needsRepeat bool
}

// note takes the warnings from the result of a.
func (w *keyWarnings) note(a keyAction, r rpc.KeyResult) {
	if r.NumResp == 0 {
		return
	}
	if a.flag == "install" { // a member that has returned by now misses nothing
		w.missed, w.left = nil, nil
	}
	w.missed, w.left = withNames(w.missed, r.Failed...), withNames(w.left, r.Left...)
	w.alone = r.NumNodes == 1 && r.NumErr == 0
	w.unnamed, w.doubt = r.Unnamed, printable(r.Doubt)
	// A list also names the members that are just storing the change of another command.
	if a.flag != "list" || !w.rotating {
		w.notStored = r.NotStored
	}
}

// withNames adds the printable form of names to a sorted list without duplicates.
func withNames(list []string, names ...string) []string {
	for _, name := range names {
		list = append(list, printable(name))
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// readMemberList adds the members that the agent lists as failed or left. The results of HashiCorp
// Serf do not name them. It returns the stats of the agent.
func (k *keyRun) readMemberList() (map[string]map[string]string, error) {
	members, err := k.client.Known(k.ctx, rpc.Selection{Status: "(failed|left)", Private: true})
	if err != nil {
		return nil, err
	}
	byStatus := make(map[string][]string)
	for _, m := range members {
		byStatus[m.Status] = append(byStatus[m.Status], m.Name)
	}
	stats, err := k.client.Stats(k.ctx)
	k.missed, k.left = withNames(k.missed, byStatus["failed"]...), withNames(k.left, byStatus["left"]...)
	return stats, err
}

// silentMembers returns the alive members that do not ack a ping. The result of a key operation
// only counts the members that have not responded.
func (k *keyRun) silentMembers() []string {
	members, err := k.client.Members(k.ctx)
	t := newReachabilityTest(members)
	if err != nil || k.program.collectAcks(k.ctx, k.client, t) != nil {
		return nil // the command still reports their number
	}
	return difference(t.live, t.acked)
}

// warn prints the warnings once. Unlike hints they are also for the logs of scripts, because
// nothing else shows the fault before a member is locked out. They come before the last line, which
// scripts match. A JSON result has them as fields.
func (k *keyRun) warn() {
	if k.warned || (k.json && !k.program.interactive()) {
		return
	}
	k.warned = true
	warnIf := func(is bool, text string) {
		if is {
			fmt.Fprintln(k.program.stderr, text)
		}
	}
	if k.locksOut {
		warnIf(len(k.missed) > 0, failedMembersWarning+strings.Join(k.missed, ", "))
		warnIf(len(k.left) > 0, leftMembersWarning+strings.Join(k.left, ", "))
		warnIf(k.unnamed > 0, fmt.Sprintf("warning: at least %d more members have failed or left; "+
			"run serf members on other hosts to list them", k.unnamed))
		warnIf(k.alone, aloneWarning)
	}
	warnIf(k.doubt != "", doubtWarning+k.doubt)
	if len(k.notStored) > 0 && !k.json {
		fmt.Fprintf(k.program.stderr, "warning: these members have not stored their keys and will lose the change "+
			"when they restart: %s\n", strings.Join(withNames(nil, k.notStored...), ", "))
		if !k.rotating { // otherwise the primary key may still be the old one
			k.program.hint("before they restart, make their keyring_file writable; if they have none, " +
				"replace their configured key with the primary key")
			if k.needsRepeat {
				k.program.hint("then run the command again, because HashiCorp Serf writes the file only when the keys change")
			}
		}
	}
}

// addWarnings adds the warnings to the fields of a JSON result.
func (w *keyWarnings) addWarnings(fields map[string]any) {
	addIf := func(is bool, field string, value any) {
		if is {
			fields[field] = value
		}
	}
	if w.locksOut {
		addIf(len(w.missed) > 0, "failed", w.missed)
		addIf(len(w.left) > 0, "left", w.left)
		addIf(w.unnamed > 0, "unnamed", w.unnamed)
		addIf(w.alone, "alone", true)
	}
	addIf(w.doubt != "", "doubt", w.doubt)
	addIf(len(w.notStored) > 0, "not_stored", w.notStored)
}
