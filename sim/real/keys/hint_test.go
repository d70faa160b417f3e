//go:build real

package keys

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

const (
	failedHint     = "hint: restart these members or remove them with serf force-leave, then run the command again\n"
	forceHint      = "hint: add -force only if the members that this agent cannot reach are gone for good; otherwise run the command again once they are reachable\n"
	incompleteHint = "hint: the rotation may not be complete; run the command again\n"
	missedSteps    = "replace the key file, delete the keyring file and restart the agent;"
)

// withFailedMember returns a site in which n3 has failed before n4 has joined.
func withFailedMember(t *testing.T) (s *site, n3, n4 *process.Agent) {
	s = newSite(t, 3)
	n3, n4 = s.Agents[2], s.add()
	n3.Kill()
	s.awaitStatus(n3, "failed")
	s.Join(n4)
	s.AwaitAgreement()
	return s, n3, n4
}

func TestRotationRefusesOnEveryHostUntilARestart(t *testing.T) {
	s, n3, n4 := withFailedMember(t)
	key := newKey()
	for _, a := range s.Running() {
		s.keys(a, "-rotate="+key, 1, "failed members would be locked out: n3\n", failedHint)
	}
	s.wantOnly(s.key, 3)
	s.restart(n3)
	s.AwaitAgreement()
	s.keys(n4, "-rotate="+key, 0, "All members use the new key")
	s.wantOnly(key, 4)
}

func TestForceLeaveWorksOnAHostThatLacksTheMember(t *testing.T) {
	s, n3, n4 := withFailedMember(t)
	key := newKey()
	s.keys(n4, "-rotate="+key, 1, failedHint)
	n4.MustRun(t, "force-leave", "n3")
	s.awaitStatus(n3, "left")
	s.keys(n4, "-rotate="+key, 0, "All members that have not left use", "before they return: n3\n")
	s.wantOnly(key, 3)
}

func TestUseAndRemovalWarnInAPipe(t *testing.T) {
	s, n3, n4 := withFailedMember(t)
	key := newKey()
	s.keys(n4, "-install="+key, 0)
	const warning = "warning: failed members will miss this change and may be locked out: n3\n"
	s.keys(n4, "-use="+key, 0, warning)
	s.keys(s.Agents[0], "-remove="+s.key, 0, warning)
	s.replaceKeyFile(n3, key)
	s.wantOnly(key, 4)
}

func TestMemberThatHasLeftIsNamedAfterARestart(t *testing.T) {
	s := newSite(t, 3)
	n1, n3, key := s.Agents[0], s.Agents[2], newKey()
	_, err := n3.Stop(os.Interrupt, process.Timeout)
	testutil.Require(t, err)
	s.awaitStatus(n3, "left")
	s.restart(n1)
	s.AwaitAgreement()
	s.keys(n1, "-rotate="+key, 0, "need the new key before they return: n3\n")
	s.replaceKeyFile(n3, key)
	s.wantOnly(key, 3)
}

func TestAgentThatWasAloneReturnsWithTheOldKey(t *testing.T) {
	s := newSite(t, 1)
	n2, key := s.add(), newKey()
	n2.MustStart(t, "-retry-join="+n2.Bind)
	process.Eventually(t, "n2 has joined itself", func() error {
		if r := n2.Run(t, "members", "-strict"); r.Status != 0 {
			return errors.New(r.Stdout)
		}
		return nil
	})
	s.keys(n2, "-rotate="+key, 0, "warning: this agent is alone")
	s.replaceKeyFile(n2, s.key)
	s.AwaitAgreement()
	s.keys(n2, "-rotate="+key, 0)
	s.wantOnly(key, 2)
}

// withJoiningAgent returns a site in which n1 has restarted while n2 is down.
func withJoiningAgent(t *testing.T) (s *site, n1, n2 *process.Agent) {
	s = newSite(t, 2)
	n1, n2 = s.Agents[0], s.Agents[1]
	n1.Kill()
	n2.Kill()
	n1.MustStart(t, "-retry-join="+n2.Bind, "-retry-interval=1s")
	return s, n1, n2
}

func TestDoubtfulAgentRotatesOnceItReachesTheOthers(t *testing.T) {
	s, n1, n2 := withJoiningAgent(t)
	key := newKey()
	s.keys(n1, "-rotate="+key, 1, forceHint)
	s.restart(n2)
	s.AwaitAgreement()
	s.keys(n1, "-rotate="+key, 0)
	s.wantOnly(key, 2)
}

func TestDoubtfulAgentIsForcedIfTheOthersAreGone(t *testing.T) {
	s, n1, _ := withJoiningAgent(t)
	key := newKey()
	s.keys(n1, "-rotate="+key, 1, forceHint)
	s.keys(n1, "-force -rotate="+key, 0, "warning: this agent is alone")
	s.wantOnly(key, 1)
}

func TestRejectedAgentRefusesUntilItHasTheKey(t *testing.T) {
	s := newSite(t, 2)
	n3, key := s.add(), newKey()
	n3.Args = append(n3.Args, "-snapshot="+filepath.Join(s.dir, "snapshot"))
	s.Join(n3)
	s.AwaitAgreement()
	process.Eventually(t, "the snapshot has n1", func() error {
		if text, _ := os.ReadFile(filepath.Join(s.dir, "snapshot")); !strings.Contains(string(text), "alive: n1") {
			return errors.New(string(text))
		}
		return nil
	})
	n3.Kill()
	s.awaitStatus(n3, "failed")
	s.keys(s.Agents[0], "-force -rotate="+key, 1, "or may still accept an old key: n3\n")
	// a removed key is still accepted briefly
	testutil.WriteFile(t, s.keyringFile(n3), `["`+newKey()+`"]`)
	n3.MustStart(t)
	s.keys(n3, "-rotate="+newKey(), 1, "this agent may not know all members", forceHint)
	s.replaceKeyFile(n3, key)
	s.wantOnly(key, 3)
}

func TestHashiCorpAgentReturnsWithANewKeyringFile(t *testing.T) {
	s := newSite(t, 2)
	n3, key := s.Add(process.Theirs), newKey()
	testutil.WriteFile(t, s.keyringFile(n3), `["`+s.key+`"]`)
	n3.Args = append(n3.Args, "-keyring-file="+s.keyringFile(n3))
	s.Join(n3)
	s.AwaitAgreement()
	s.keysWith(process.Ours, n3, "-rotate="+s.key, 0, "warning: this agent may not know all members: it runs HashiCorp Serf")
	n3.Kill()
	s.awaitStatus(n3, "failed")
	s.keys(s.Agents[0], "-force -rotate="+key, 1, "or may still accept an old key: n3\n")
	testutil.WriteFile(t, s.keyringFile(n3), `["`+key+`"]`)
	s.restart(n3)
	s.wantOnly(key, 3)
}

// withRareProbes returns a site in which a frozen member counts as alive for minutes.
func withRareProbes(t *testing.T) (s *site, n1, n3 *process.Agent) {
	config := filepath.Join(t.TempDir(), "config.json")
	testutil.WriteFile(t, config, `{"probe_interval": "1m", "gossip_interval": "100ms"}`)
	s = newSite(t, 3, "-config-file="+config)
	return s, s.Agents[0], s.Agents[2]
}

func TestChangeSucceedsOnceASilentMemberResponds(t *testing.T) {
	s, n1, n3 := withRareProbes(t)
	key := newKey()
	s.keys(n1, "-install="+key, 0)
	testutil.Require(t, n3.Signal(syscall.SIGSTOP))
	s.keys(n1, "-use="+key, 1, forceHint)
	testutil.Require(t, n3.Signal(syscall.SIGCONT))
	s.keys(n1, "-use="+key, 0)
	s.keys(n1, "-remove="+s.key, 0)
	s.wantOnly(key, 3)
}

func TestSilentMembersReturnAfterAForcedRotation(t *testing.T) {
	s, n1, n3 := withRareProbes(t)
	n2, key := s.Agents[1], newKey()
	testutil.Require(t, errors.Join(n2.Signal(syscall.SIGSTOP), n3.Signal(syscall.SIGSTOP)))
	s.keys(n1, "-force -rotate="+key, 1, "the rest may be locked out: n2, n3\n", missedSteps, `only a keyring file`, `write ["KEY"] to`)
	s.replaceKeyFile(n3, key)
	n2.Args = slices.DeleteFunc(n2.Args, func(arg string) bool { return strings.HasPrefix(arg, "-encrypt-file=") })
	testutil.WriteFile(t, s.keyringFile(n2), `["`+key+`"]`)
	s.restart(n2)
	s.wantOnly(key, 3)
}

func TestMemberWithoutKeyringFileSurvivesARestart(t *testing.T) {
	s := newSite(t, 2)
	n3, key := s.add(), newKey()
	n3.Args = slices.DeleteFunc(n3.Args, func(arg string) bool { return strings.HasPrefix(arg, "-keyring-file=") })
	s.Join(n3)
	s.AwaitAgreement()
	s.keys(s.Agents[0], "-rotate="+key, 1, "would revert to the old key when they restart: n3\n",
		"run serf keys -use with the new key, replace their configured key, then run the command again\n")
	s.keys(s.Agents[0], "-use="+key, 0)
	testutil.WriteFile(t, s.keyFile(n3), key)
	s.keys(s.Agents[0], "-rotate="+key, 0)
	s.restart(n3)
	s.wantOnly(key, 3)
}

func TestKeysAreStoredOnceTheFileIsWritable(t *testing.T) {
	s := newSite(t, 2)
	n1, n2, key := s.Agents[0], s.Agents[1], newKey()
	testutil.Require(t, os.Remove(s.keyringFile(n2)))
	testutil.Require(t, os.Mkdir(s.keyringFile(n2), 0o700))
	s.keys(n1, "-rotate="+key, 1, "make the keyring_file writable, then run the command again\n")
	testutil.Require(t, os.Remove(s.keyringFile(n2)))
	s.keys(n1, "-rotate="+key, 0)
	s.restart(n2)
	s.wantOnly(key, 2)
}

func TestForcePassesTheUnwritableKeyringOfHashiCorpSerf(t *testing.T) {
	s := newSite(t, 1)
	n1, n2, key := s.Agents[0], s.Add(process.Theirs), newKey()
	testutil.WriteFile(t, s.keyringFile(n2), `["`+s.key+`"]`)
	n2.Args = append(n2.Args, "-keyring-file="+s.keyringFile(n2))
	s.Join(n2)
	s.AwaitAgreement()
	testutil.Require(t, os.Remove(s.keyringFile(n2)))
	testutil.Require(t, os.Mkdir(s.keyringFile(n2), 0o700))
	s.keys(n1, "-rotate="+key, 1, "make the keyring_file writable, then run the command again\n")
	s.keys(n1, "-force -rotate="+key, 0, "lose the change when they restart: n2\n")
	s.wantOnly(key, 2)
	testutil.Require(t, os.Remove(s.keyringFile(n2)))
	s.keys(n1, "-rotate="+key, 0)
	s.restart(n2)
	s.wantOnly(key, 2)
}

func TestRotationOutlivesTheReaderOfItsOutput(t *testing.T) {
	s, key := newSite(t, 2), newKey()
	reader, writer, err := os.Pipe()
	testutil.Require(t, err)
	defer writer.Close()
	testutil.Require(t, reader.Close())
	rotation := s.Agents[0].Command(t.Context(), "keys", "-rotate="+key)
	rotation.Stdout = writer
	if err := rotation.Run(); err == nil {
		t.Error("the lost output is not reported")
	}
	s.wantOnly(key, 2)
}

func TestInterruptedRotationIsRepeated(t *testing.T) {
	s, n1, n3 := withRareProbes(t)
	key := newKey()
	testutil.Require(t, n3.Signal(syscall.SIGSTOP)) // each step now takes seconds
	var hints strings.Builder
	rotation := n1.Command(t.Context(), "keys", "-rotate="+key)
	rotation.Stderr = &hints
	p, err := process.Start(rotation)
	testutil.Require(t, err)
	defer p.Kill()
	n1.AwaitLog(t, "Initiating key listing")
	if status, err := p.Stop(syscall.SIGTERM, process.Timeout); status != 1 || !strings.Contains(hints.String(), incompleteHint) {
		t.Fatalf("exit status %d, error %v, printed %q", status, err, &hints)
	}
	testutil.Require(t, n3.Signal(syscall.SIGCONT))
	s.keys(n1, "-rotate="+key, 0)
	s.wantOnly(key, 3)
}

func TestRefusalLeadsToAMemberWithAnOldKey(t *testing.T) {
	s := newSite(t, 3)
	n1, n3, key := s.Agents[0], s.Agents[2], newKey()
	n3.Kill()
	s.awaitStatus(n3, "failed")
	s.keys(n1, "-force -rotate="+key, 1, "or may still accept an old key: n3\n")
	n3.MustStart(t)
	s.keys(n1, "-rotate="+key, 1, "hint: if they are running, one side may have missed a rotation; run serf doctor on both\n")
	s.replaceKeyFile(n3, key)
	s.wantOnly(key, 3)
}

func TestPlainClusterIsEncryptedByRestarts(t *testing.T) {
	s := newSite(t, 0)
	key := newKey()
	s.Start(2, process.Ours)
	s.keys(s.Agents[0], "-rotate="+key, 1,
		"hint: the cluster is not encrypted; restart all agents with the same key in -encrypt-file and a -keyring-file\n")
	for _, a := range s.Agents {
		s.encrypt(a)
		s.restart(a)
	}
	s.wantOnly(s.key, 2)
	s.keys(s.Agents[0], "-rotate="+key, 0)
	s.wantOnly(key, 2)
}
