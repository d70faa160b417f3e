//go:build unix

package sshkey

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// With DISPLAY and without a terminal, ssh-keygen starts ssh-askpass, which many hosts lack.
func TestMissingAskpassIsNotBlamedOnTheKey(t *testing.T) {
	testutil.NeedPrograms(t, "ssh-keygen")
	for _, format := range []string{"RFC4716", "PEM"} {
		key := filepath.Join(t.TempDir(), "key")
		create := exec.Command("ssh-keygen", "-t", "ecdsa", "-m", format, "-N", "secret", "-f", key)
		testutil.Require(t, create.Run())
		s := Signer{Identity: key, Notify: func(line string) { t.Log(line) }}
		s.Environ = []string{"DISPLAY=none", "SSH_ASKPASS=" + key + ".missing"}
		_, err := s.Sign(t.Context(), "", "serf:sh", []byte("run"))
		if err == nil || !strings.Contains(err.Error(), "passphrase") {
			t.Errorf("%s: got %v, want an error about the passphrase", format, err)
		}
	}
}
