package main

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"serf/agent/rpc"
	"serf/cmd/internal/display"
)

// rotateRepeats is how often a rotation repeats each step if members do not respond.
const rotateRepeats = 2

// rotateToTheEnd is rotate, except that it never stops silently between two steps, which would
// leave the old key valid.
func (k *keyRun) rotateToTheEnd(key string) error {
	if k.program.signals == nil {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // as from "| head"
		var stop func()
		k.ctx, stop = signal.NotifyContext(k.ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
	}
	err := k.rotate(key)
	if e, _ := errors.AsType[exit](err); err != nil && (k.ctx.Err() != nil || errors.Is(e.cause, rpc.ErrClosed)) {
		k.program.hint("the rotation may not be complete; run the command again")
	}
	return err
}

// rotate makes key the only key of all members. Each step is verified before the next. The new key
// is not used, and no other is removed, while a member is failed: if it rejoined without the new
// key, it could not read the messages of the others. After a failure, the command can be repeated.
//
// Each operation and each recheckMembers updates k.keyWarnings, which the later steps and the
// report read. The rules for its fields stand at that type.
func (k *keyRun) rotate(key string) error {
	k.repeats = rotateRepeats
	k.rotating = true
	// Agents accept a key with a carriage return at its end, but list it without one.
	if raw, err := base64.StdEncoding.DecodeString(key); err == nil {
		key = base64.StdEncoding.EncodeToString(raw)
	}
	// Other members may know failed ones that this agent does not. Errors and doubts are left to
	// the installation.
	first, _ := k.client.ListKeys(k.ctx)
	first.Doubt = ""
	k.note(keyList, first)
	isInUse := first.PrimaryKeys[key] > 0 && len(first.PrimaryKeys) == 1
	if err := k.recheckMembers(lockedOut); err != nil {
		return err
	}
	if _, err := k.do(keyInstall, key); err != nil {
		return err
	}
	if err := k.checkStored(isInUse); err != nil {
		return err
	}
	// Only the error matters here: it reports a member that lacks the new key.
	if _, _, err := k.otherKeys(key); err != nil {
		return err
	}
	// A member that failed just before the installation does not have the new key.
	if err := k.recheckMembers(lockedOut); err != nil {
		return err
	}
	k.locksOut = true // up to here, a member that missed a step could still read all messages
	if _, err := k.do(keyUse, key); err != nil {
		return err
	}
	// A member that failed in the meantime may still encrypt with an old key.
	if err := k.recheckMembers(lockedOut); err != nil {
		return err
	}
	removed, err := k.removeOtherKeys(key)
	if err != nil {
		return err
	}
	// This must follow the last operation, whose result replaces k.doubt.
	if err := k.recheckMembers("failed members may still accept an old key"); err != nil {
		return err
	}
	k.rotating = false
	return k.reportRotation(removed)
}

// checkStored returns an error if a member has not stored the installed key. After the rotation, a
// restart would lock that member out. isInUse reports that all members already encrypt with the
// key, so that a refusal would only keep the old keys valid.
func (k *keyRun) checkStored(isInUse bool) error {
	if len(k.notStored) == 0 || k.force || isInUse || k.program.getsKeyFromPlatform() {
		return nil
	}
	k.program.hint("set keyring_file on these members and restart their agents, then run the command again")
	k.program.hint("if they cannot store a file, run serf keys -use with the new key, " +
		"replace their configured key, then run the command again")
	k.warned = true // the error names them
	return k.failure("these members would revert to the old key when they restart: %s",
		strings.Join(withNames(nil, k.notStored...), ", "))
}

// failure is rotationFailure with the warnings as fields of the JSON result.
func (k *keyRun) failure(format string, args ...any) error {
	e := rotationFailure(format, args...).(exit)
	e.fields = map[string]any{"action": "rotate"}
	k.addWarnings(e.fields)
	return e
}

// getsKeyFromPlatform reports whether this command runs in the container of an agent whose key is a
// secret of the platform. No agent can write that secret, so the operator replaces it afterwards.
func (p *program) getsKeyFromPlatform() bool {
	return p.getenv("SERF_AGENT_ENCRYPT_KEY_FILE") != "" || p.getenv("SERF_AGENT_ENCRYPT_KEY") != ""
}

// removeOtherKeys removes all keys except key, and returns their number.
func (k *keyRun) removeOtherKeys(key string) (int, error) {
	removed := make(map[string]bool)
	for unseen := true; ; {
		others, truncated, err := k.otherKeys(key)
		switch {
		case err != nil:
			return 0, err
		case len(others) == 0:
			return len(removed), nil
		case !unseen || slices.ContainsFunc(others, func(other string) bool { return removed[other] }):
			k.program.hint(rivalHint)
			remain, them := fmt.Sprint(len(others), " old keys remain"), "them"
			if len(others) == 1 {
				remain, them = "1 old key remains", "it"
			}
			return 0, rotationFailure("%s because a member joined during the rotation, "+
				"or another command installed %s", remain, them)
		}
		for _, other := range others {
			if _, err := k.do(keyRemove, other); err != nil {
				return 0, err
			}
			removed[other] = true
		}
		unseen = truncated
	}
}

// replaceKeyFile is the remedy for a host that has missed a rotation.
const replaceKeyFile = "replace the key file, delete the keyring file and restart the agent; " +
	`if the host has only a keyring file, as with HashiCorp Serf, write ["KEY"] to that file instead of deleting it; ` + doctorFirstHint

// doctorFirstHint follows each hint that restarts running agents. A restart can end a drain, or
// fail.
const doctorFirstHint = "run serf doctor on each host after the change and before restarting"

// reportRotation prints the result of a rotation that has removed n keys.
func (k *keyRun) reportRotation(n int) error {
	k.warn()
	if len(k.missed) > 0 {
		k.program.hint("run the command again once the failed members have rejoined; remove any that are gone for good with serf force-leave")
	}
	if len(k.missed)+len(k.left) > 0 && !k.json && !k.partial {
		k.program.hint("on each of these members that you want back, " + replaceKeyFile)
	}
	if k.partial {
		find, names := "run serf reachability to find them; on each, ", ""
		if len(k.silent) > 0 {
			find, names = "on each of these members that does not rejoin, ", ": "+strings.Join(k.silent, ", ")
		}
		k.program.hint(find + replaceKeyFile)
		return k.failure("the members that responded now use the new key and have removed %s; "+
			"the rest may be locked out%s", display.Count(n, "old key"), names)
	}
	// A member that was only paused applies the steps that wait in its socket. It may miss the last
	// one, and then rejoins with both keys, through which the old key reaches the whole cluster.
	if len(k.missed) > 0 {
		return k.failure("the members that responded now use the new key and have removed %s; "+
			"failed members may be locked out or may still accept an old key: %s", display.Count(n, "old key"), strings.Join(k.missed, ", "))
	}
	if k.json {
		fields := map[string]any{"action": "rotate", "removed": n}
		k.addWarnings(fields)
		return writeJSON(k.program.stdout, fields)
	}
	who, limit := "All members", ""
	if len(k.left) > 0 {
		who = "All members that have not left"
	}
	if k.force {
		who = "The members that this agent can reach"
	}
	if len(k.notStored) > 0 {
		limit = fmt.Sprintf(", %d of them only until they restart", len(k.notStored))
	}
	k.announce(fmt.Sprintf("%s use the new key%s; removed %s", who, limit, display.Count(n, "old key")))
	return nil
}

const (
	lockedOut      = "failed members would be locked out"
	uncheckedDoubt = "it runs HashiCorp Serf, so it cannot check whether it is cut off " +
		"or whether other agents list failed members"
)

// recheckMembers updates the warnings from the agent's member list, and then returns an error if a
// member is failed. risk says what that means for the member. A forced rotation continues despite
// failed members, but needs the update for its report.
func (k *keyRun) recheckMembers(risk string) error {
	view, err := k.noteMembers()
	if err != nil {
		return rotationFailure("%v", err)
	}
	if len(k.missed) == 0 || k.force {
		return nil
	}
	return k.failedMembersError(view, risk)
}

// noteMembers adds to k.missed, k.left and k.silent, and sets k.doubt if the agent cannot judge its
// view. It returns the section "view" of the agent's stats.
func (k *keyRun) noteMembers() (map[string]string, error) {
	stats, err := k.readMemberList()
	if err != nil {
		return nil, err
	}
	view := stats["view"] // HashiCorp Serf lacks it
	if view == nil {
		k.doubt = uncheckedDoubt
	}
	if k.partial {
		k.silent = withNames(k.silent, k.silentMembers()...)
	}
	return view, nil
}

// failedMembersError gives the hints about the members in k.missed, and returns the error that ends
// the rotation. It does not change the warnings.
func (k *keyRun) failedMembersError(view map[string]string, risk string) error {
	// These members may be healthy. Without them, a rotation would split the cluster.
	if doubt, _ := viewDoubt(view); doubt != "" {
		k.program.hint(unreachedHint)
		return rotationFailure("this agent may not know all members: %s", doubt)
	}
	k.program.hint("restart these members or remove them with serf force-leave, then run the command again")
	k.program.hint("remove only members that are gone for good: a member that is merely cut off keeps the old key")
	k.program.hint("if they are running, one side may have missed a rotation; run serf doctor on both")
	return rotationFailure("%s: %s", risk, strings.Join(k.missed, ", "))
}

// otherKeys returns the listed keys except key, sorted, and whether a member has more keys than fit
// into its response. It returns an error if a member lacks key.
func (k *keyRun) otherKeys(key string) (others []string, truncated bool, err error) {
	result, err := k.require(keyList, "")
	if err != nil {
		return nil, false, err
	}
	// After a success, only truncated lists have a message. The installation has confirmed these.
	if have := result.Keys[key]; have+len(result.Messages) < result.NumResp {
		k.program.hint(rivalHint)
		return nil, false, rotationFailure("only %d of %d members have the new key; a member joined, or "+
			"another command removed the key", have, result.NumNodes)
	}
	delete(result.Keys, key)
	return slices.Sorted(maps.Keys(result.Keys)), len(result.Messages) > 0, nil
}

func rotationFailure(format string, args ...any) error {
	return failure("\nError rotating keys: "+format, args...)
}
