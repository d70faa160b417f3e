//go:build real && linux

package compat

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// awaitRemembered waits until the agent trusts its view, and lists exactly these departed members.
func awaitRemembered(t *testing.T, a *process.Agent, want string) {
	t.Helper()
	testutil.Eventually(t, a.Node+" lists "+want, func() bool {
		r := a.Run(t, "members", "-strict", "-remembered", "-status=failed|left", "-columns=name,status")
		return r.Status == 0 && strings.Join(strings.Fields(r.Stdout), " ") == want
	})
}

// A downgrade must find the cluster through the snapshot, and the next upgrade must read the file.
func TestOlderProgramsStartWithTheSnapshot(t *testing.T) {
	t.Parallel()
	for name, program := range map[string]string{"last release": released, "HashiCorp Serf": process.Theirs} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, path := process.NewCluster(t), t.TempDir()+"/snapshot"
			seed := c.Add(process.Ours)
			a := c.Add(process.Ours, "-snapshot="+path, "-rejoin", "-tag=port_http=80", "-check=http=exec:true")
			left, failed := c.Add(process.Ours, "-tag=role=web"), c.Add(process.Ours, "-tag=role=web")
			c.Join(c.Agents...)
			c.AwaitAgreement()
			left.MustRun(t, "leave")
			failed.Kill()
			a.MustRun(t, "tags", "-set", "drain_http=disk")
			awaitRemembered(t, a, "n3 left n4 failed")
			// After a leave, the seed does not reconnect, so only the snapshot leads back.
			_, err := a.Stop(syscall.SIGINT, process.Timeout)
			testutil.Require(t, err)
			content, err := os.ReadFile(path)
			testutil.Require(t, err)
			for _, line := range []string{"# about: ", "# left: ", "# known-at: ", "# watch: ", "# left-watch: ", "# drains: "} {
				testutil.Want(t, "the snapshot has "+line, strings.Contains(string(content), line), true)
			}

			a.Args = a.Args[:len(a.Args)-1] // HashiCorp Serf has no checks
			for _, a.Path = range []string{program, process.Ours} {
				a.MustStart(t)
				c.AwaitAgreement()
				for _, complaint := range []string{"snapshot: skipped", "snapshot: file is damaged", "Unrecognized snapshot", "Failed to parse"} {
					testutil.Want(t, a.Path+" logs "+complaint, strings.Contains(a.Log(), complaint), false)
				}
				if a.Path == process.Ours {
					awaitRemembered(t, a, "n3 left n4 failed")
				}
				_, err := a.Stop(syscall.SIGINT, process.Timeout)
				testutil.Require(t, err)
				testutil.Require(t, seed.AwaitMembers(t.Context(), 1, process.Timeout))
			}
		})
	}
}

// The agents go through a rolling restart, a power cut and a joint restart.
func TestDeadMemberStaysFailedInAMixedCluster(t *testing.T) {
	t.Parallel()
	for name, programs := range map[string][2]string{
		"last release first": {released, process.Ours}, "last release second": {process.Ours, released},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := process.NewCluster(t)
			for i := range 5 {
				c.Add(programs[i%2], "-snapshot="+t.TempDir()+"/snapshot", "-rejoin")
			}
			c.Join(c.Agents...)
			c.AwaitAgreement()
			c.Agents[4].Kill()
			agents := c.Running()
			awaitFailure := func() {
				c.AwaitAgreement()
				for _, a := range agents {
					awaitRemembered(t, a, "n5 failed")
				}
			}
			awaitFailure()
			for _, a := range agents {
				_, err := a.Stop(syscall.SIGINT, process.Timeout)
				testutil.Require(t, err)
				c.Join(a)
				awaitFailure()
			}

			c.Stop() // a power cut
			c.Join(agents...)
			awaitFailure()

			for _, a := range agents {
				testutil.Require(t, a.Signal(syscall.SIGINT))
			}
			for _, a := range agents {
				_, err := a.Wait(process.Timeout)
				testutil.Require(t, err)
			}
			c.Join(agents...)
			awaitFailure()
		})
	}
}

// The peers cannot say whether they have removed the member or only forgotten it.
func TestUpgradedHostDoesNotListAMemberPrunedMeanwhile(t *testing.T) {
	t.Parallel()
	for name, program := range map[string]string{"last release": released, "HashiCorp Serf": process.Theirs} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := process.NewCluster(t)
			seed := c.Add(program)
			a := c.Add(program, "-snapshot="+t.TempDir()+"/snapshot", "-rejoin")
			pruned := c.Add(program)
			c.Join(c.Agents...)
			c.AwaitAgreement()
			_, err := a.Stop(syscall.SIGINT, process.Timeout)
			testutil.Require(t, err)
			// A restart of the only peer has the effect of a prune that no member can repeat.
			pruned.Kill()
			seed.Kill()
			c.Join(seed)

			a.Path = process.Ours
			c.Join(a)
			c.AwaitAgreement()
			awaitRemembered(t, a, "")
			testutil.Want(t, "it is private", strings.Contains(a.MustRun(t, "info"), "lost_names = n3"), true)
			a.MustRun(t, "force-leave", "-prune", "n3")
			testutil.Want(t, "it is still private", strings.Contains(a.MustRun(t, "info"), "n3"), false)
		})
	}
}
