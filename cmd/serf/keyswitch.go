package main

import (
	"fmt"
	"strings"

	"serf/agent/rpc"
	"serf/cmd/internal/display"
	"serf/cmd/internal/keyhint"
)

// expect gives the key to this agent only. It prints one line, because it runs in a loop.
func (k *keyRun) expect(key string) error {
	if err := k.client.ExpectKey(k.ctx, key); err != nil {
		k.program.hint(keyhint.For(key))
		return k.failed(keyExpect, rpc.KeyResult{}, err)
	}
	if k.json {
		return writeJSON(k.program.stdout, map[string]any{"action": keyExpect.flag})
	}
	k.announce("This agent expects the new key for an hour")
	return nil
}

// switchWithout makes the cluster switch to the expected key, and locks out the named members.
func (k *keyRun) switchWithout(names []string) error {
	k.announce("Checking that all other members expect the new key, then switching...")
	r, err := k.client.SwitchKey(k.ctx, names...)
	k.notStored = r.NotStored
	if len(r.Failed) > 0 {
		k.announce("Locked out and removed: " + strings.Join(withNames(nil, r.Failed...), ", "))
	}
	if len(r.Left) > 0 {
		k.announce("Also locked out, because they had left: " + strings.Join(withNames(nil, r.Left...), ", "))
	}
	if err != nil {
		k.program.hint(switchHint(err.Error()))
		return k.failed(keySwitch, r, err)
	}
	if k.json {
		fields := k.fields(keySwitch.flag, r)
		fields["removed"] = append([]string{}, withNames(r.Failed, r.Left...)...)
		return writeJSON(k.program.stdout, fields)
	}
	k.warn()
	k.program.hint("to bring a trusted host back, reset it; see the manual: security.md#if-a-host-is-compromised")
	k.announce(fmt.Sprintf("Only the new key is accepted, by %s; now put it in their key files and in your images",
		display.Count(r.NumResp, "member")))
	return nil
}

// switchHint returns the remedy for the error of a switch.
func switchHint(text string) string {
	switch {
	case strings.Contains(text, "locked out too"):
		return "run serf keys -expect on these hosts, or add -without=NAME for each; then run this command again"
	case strings.Contains(text, "no other member"):
		return "run serf keys -expect on the other hosts; add -force only if this is the one host that you trust"
	case strings.Contains(text, "expects no key"):
		return "serf keys -list shows whether the members already use the new key; otherwise run serf keys -expect"
	case strings.Contains(text, "not complete"):
		return "reset each of these hosts that does not rejoin; if one has the new key but must not, start again with another key"
	}
	return ""
}
