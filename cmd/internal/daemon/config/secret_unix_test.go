//go:build unix

package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// The packaged agent does not run as root, which usually owns its files.
func TestRemedyForAnOpenSecretKeepsTheAccessOfTheAgent(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	testutil.WriteFile(t, path, "secret")
	testutil.Require(t, os.Chmod(path, 0o644))
	for user, want := range map[int]string{
		os.Geteuid():     "; run chmod o-rwx " + path,
		os.Geteuid() + 1: "; run chgrp GROUP " + path + " && chmod 0640 " + path + ", where GROUP is the agent's group",
	} {
		if got := fileWarnings(user, false, path); len(got) != 1 || !strings.HasSuffix(got[0], want) {
			t.Errorf("user %d: got %q, want %q", user, got, want)
		}
	}

	const rootUID = 0
	problem := path + " contains a secret and is readable by all users (mode 0644); "
	testutil.WantList(t, "an agent of root", fileWarnings(rootUID, false, path),
		problem+"run chmod o-rwx "+path)
	testutil.WantList(t, "a check by root", fileWarnings(rootUID, true, path),
		problem+"if the agent does not run as root, first run chgrp GROUP "+path+
			" with the agent's group; run chmod o-rwx "+path)
}
