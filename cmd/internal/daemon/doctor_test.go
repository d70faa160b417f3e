//go:build unix

package daemon

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"serf/agent/journal"
	"serf/cmd/internal/daemon/config"
	"serf/sim/testutil"
)

func TestDoctorUnderstandsWarningsOfConfig(t *testing.T) {
	path := filepath.Join(t.TempDir(), "agent.json")
	testutil.WriteFile(t, path, `{"node_name": "a", "bind": "127.0.0.1:0", "rpc_addr": "127.0.0.1:0",
		"rpc_auth": "0123456789abcdef0123", "retry_interval": "1ms", "rejoin_after_leave": true}`)
	testutil.Require(t, os.Chmod(path, 0o644))
	command := Command{
		ConfigPaths: []string{path}, Stdout: io.Discard, Stderr: io.Discard,
		Flag:   func(string) (any, bool) { return nil, false },
		Getenv: func(string) string { return "" },
	}
	a, err := command.process()
	testutil.Require(t, err)
	_, checks := a.source.examine(command, unknownUID)
	remedies := make(map[string]string)
	for _, c := range checks {
		remedies[c.Text] = c.Remedy
	}

	for _, text := range []string{
		"'RetryInterval' is too low. Setting to 1s",
		"'RejoinAfterLeave' enabled without snapshot file",
	} {
		testutil.Want(t, "remedy for "+text, remedies[text], "fix the configuration; "+validateRemedy)
	}

	word := journal.ShellWord(path)
	remedy := remedies[path+" contains a secret and is readable by all users (mode 0644)"]
	testutil.Want(t, "remedy for the open file", remedy, "run chmod o-rwx "+word)

	hung := warningCheck(config.Warning{Text: "cannot check a.sh", IsDiskHung: true})
	testutil.Want(t, "remedy for a hung disk", hung.Remedy,
		"check that the volume holding that file is responding")
}
