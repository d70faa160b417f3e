package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// rotateRepeats is how often a rotation repeats each step if members do not respond.
const rotateRepeats = 2

// rotate makes key the only key of all members. Each step is verified before the next. The new key
// is not used, and no other is removed, while a member is failed: if it rejoined without the new
// key, it could not read the messages of the others. After a failure, the command can be repeated.
func (k *keyRun) rotate(key string) error {
	k.repeats = rotateRepeats
	if err := k.checkNoFailedMember(lockedOut); err != nil {
		return err
	}
	if _, err := k.do(keyInstall, key); err != nil {
		return err
	}
	if _, err := k.otherKeys(key); err != nil {
		return err
	}
	if err := k.checkNoFailedMember(lockedOut); err != nil { // before the installation
		return err
	}
	if _, err := k.do(keyUse, key); err != nil {
		return err
	}
	if err := k.checkNoFailedMember(lockedOut); err != nil { // in the meantime
		return err
	}
	others, err := k.otherKeys(key)
	if err != nil {
		return err
	}
	for _, other := range others {
		if _, err := k.do(keyRemove, other); err != nil {
			return err
		}
	}
	if left, err := k.otherKeys(key); err != nil {
		return err
	} else if len(left) > 0 {
		return rotationFailure("%d old keys remain because a member joined during the rotation; run the command again", len(left))
	}
	if k.left, err = k.membersIn("left"); err != nil { // they block no change: most never return
		return rotationFailure("%v", err)
	}
	if err := k.checkNoFailedMember("failed members may still accept an old key"); err != nil {
		return err
	}
	return k.reportRotation(len(others))
}

// reportRotation prints the result of a rotation that has removed n keys.
func (k *keyRun) reportRotation(n int) error {
	if len(k.missed) > 0 && !k.json {
		fmt.Fprintln(k.program.stderr, failedMembersWarning+strings.Join(k.missed, ", "))
	}
	if len(k.left) > 0 && !k.json {
		fmt.Fprintln(k.program.stderr, leftMembersWarning+strings.Join(k.left, ", "))
		k.program.hint("on each of them that is to return, replace the key file and delete the keyring file")
	}
	if k.partial {
		k.program.hint("run serf members to find them; they need the new key and a restart")
		return rotationFailure("the members that responded use the new key, and have removed %d old keys; "+
			"the others may be locked out", n)
	}
	if k.json {
		fields := map[string]any{"action": "rotate", "removed": n}
		k.addOmitted(fields, k.notStored)
		return writeJSON(k.program.stdout, fields)
	}
	who, limit := "All members", ""
	if len(k.left) > 0 {
		who = "All members that have not left"
	}
	if k.force {
		who = "The members that this agent reaches"
	}
	if len(k.notStored) > 0 {
		limit = fmt.Sprintf(", %d of them only until they restart", len(k.notStored))
	}
	k.announce(fmt.Sprintf("%s use the new key%s; removed %d old keys", who, limit, n))
	return nil
}

const lockedOut = "failed members would be locked out"

// checkNoFailedMember returns an error if a member is failed. risk says what that means for it. A
// forced rotation only notes them.
func (k *keyRun) checkNoFailedMember(risk string) error {
	names, err := k.failedMembers()
	if err != nil {
		return rotationFailure("%v", err)
	}
	if k.missed = names; len(names) == 0 || k.force {
		return nil
	}
	k.program.hint("restart these members or remove them with serf force-leave, then run the command again")
	return rotationFailure("%s: %s", risk, strings.Join(names, ", "))
}

// failedMembers returns the sorted and printable names of the failed members, and of those that the
// agent has not reached since its restart.
func (k *keyRun) failedMembers() (names []string, err error) {
	if names, err = k.membersIn("failed"); err == nil {
		var stats map[string]map[string]string
		if stats, err = k.client.Stats(k.ctx); stats["serf"]["lost_names"] != "" {
			names = append(names, strings.Split(printable(stats["serf"]["lost_names"]), ", ")...)
		}
	}
	slices.Sort(names)
	return names, err
}

// otherKeys returns all keys except key, sorted. It returns an error unless every member has key.
func (k *keyRun) otherKeys(key string) ([]string, error) {
	result, err := k.ask(keyList, "")
	if err != nil {
		return nil, k.failed(keyList, result, err)
	}
	if have := result.Keys[key]; have != result.NumResp {
		return nil, rotationFailure("only %d of %d members have the new key; no key was removed, "+
			"run the command again", have, result.NumNodes)
	}
	delete(result.Keys, key)
	return slices.Sorted(maps.Keys(result.Keys)), nil
}

func rotationFailure(format string, args ...any) error {
	return failure("\nError rotating keys: "+format, args...)
}
