//go:build real

package interop

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// Commands of HashiCorp Serf wait for the body of a reply, also after an error.
func TestDebiansCommandsEndWhenTheRoleIsTooLow(t *testing.T) {
	t.Parallel()
	const token = "0123456789abcdef"
	tokens := filepath.Join(t.TempDir(), "tokens")
	testutil.WriteFile(t, tokens, "metrics ci "+token+"\n")
	a := start(t, ours, "a", "-auth-tokens-file="+tokens)
	for _, line := range []string{
		"members", "members -name=a", "info", "rtt a", "join " + a.Bind, "leave", "force-leave a", "tags -set=a=b", "event x",
		"query x", "monitor", "reachability", "keys -list", "keys -install=" + keyOne, "keys -use=" + keyOne, "keys -remove=" + keyOne,
	} {
		words := strings.Fields(line)
		out, status := a.cli(t, theirs, words[0], append([]string{"-rpc-auth=" + token}, words[1:]...)...)
		if status != 1 || !strings.Contains(out, "Permission denied") {
			t.Errorf("serf %s: got status %d and %s", line, status, out)
		}
	}
}

const keyOne, keyTwo = "YWFhYWFhYWFhYWFhYWFhYQ==", "YmJiYmJiYmJiYmJiYmJiYg=="

func TestKeyIsNotUsedWhileDebiansAgentLacksIt(t *testing.T) {
	t.Parallel()
	a := start(t, ours, "a", "-encrypt="+keyOne)
	a.must(t, ours, "keys", "-install="+keyTwo)
	late := start(t, theirs, "late", "-encrypt="+keyOne, "-join="+a.Bind)
	awaitMembers(t, []*agent{a, late}, map[string]string{"a": "alive", "late": "alive"})
	for _, s := range []side{ours, theirs} {
		if out, status := a.cli(t, s, "keys", "-use="+keyTwo); status != 1 || !strings.Contains(out, "late") {
			t.Errorf("%s: got status %d and %s, want the name of the member", s.name, status, out)
		}
	}
	if out, _ := a.cli(t, ours, "doctor"); !strings.Contains(out, "a key is installed on only 1 of 2 members") {
		t.Errorf("serf doctor: got %s", out)
	}
	// HashiCorp Serf does not check, and locks itself out.
	late.cli(t, theirs, "keys", "-use="+keyTwo)
	eventually(t, "serf doctor names the key", func() error {
		if out, _ := a.cli(t, ours, "doctor"); !strings.Contains(out, "one side missed a key change") {
			return errors.New(out)
		}
		return nil
	})
	for _, step := range []string{"-force -use=" + keyOne, "-install=" + keyTwo, "-use=" + keyTwo, "-remove=" + keyOne} {
		eventually(t, "keys "+step+" succeeds", func() error {
			if out, status := a.cli(t, ours, "keys", strings.Fields(step)...); status != 0 {
				return errors.New(out)
			}
			return nil
		})
		awaitMembers(t, []*agent{a, late}, map[string]string{"a": "alive", "late": "alive"})
	}
}
