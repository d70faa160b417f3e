package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestValidateNamesFilesWithoutPermission(t *testing.T) {
	dir, err := filepath.EvalSymlinks(testutil.ShortTempDir(t))
	testutil.Require(t, err)
	path := func(name string) string { return filepath.Join(dir, name) }
	for name, mode := range map[string]os.FileMode{"snapshot": 0o400, "secret": 0, "ring": 0, "tags": 0, "keys.json": 0o400} {
		testutil.WriteFile(t, path(name), map[string]string{"keys.json": `["MDEyMzQ1Njc4OWFiY2RlZg=="]`}[name])
		if err := os.Chmod(path(name), mode); err != nil {
			t.Fatal(err)
		}
	}
	defer os.Chmod(dir, 0o700) // so that it can be removed
	if err := os.Chmod(dir, 0o500); err != nil {
		t.Fatal(err)
	}
	const denied = ": permission denied\n"
	for _, tt := range []struct {
		args   []string
		status int
		want   []string
	}{
		{[]string{"-snapshot=" + path("secret"), "-keyring-file=" + path("ring"), "-tags-file=" + path("tags")}, 1, []string{
			"==> Failed to setup snapshot: failed to open snapshot: open " + path("secret") + denied,
			"==> Failed to read keyring file: open " + path("ring") + denied,
			"==> Failed to read tags file: open " + path("tags") + denied,
			"==> hint: this process is running as user ",
		}},
		{[]string{"-rpc-addr=unix://" + path("sock")}, 1, []string{"listen unix " + path("sock") + ": bind" + denied}},
		{[]string{"-config-file=" + path("secret")}, 1, []string{"==> Error reading '" + path("secret") + "': open " + path("secret") + denied}},
		// The agent can start with these, so they are not errors.
		{[]string{"-snapshot=" + path("snapshot")}, 0, []string{"==> Warning: 'snapshot_path' (-snapshot) cannot be written"}},
		{[]string{"-snapshot=" + path("new")}, 0, []string{"cannot be written", "open " + path("new") + denied}},
		{[]string{"-keyring-file=" + path("keys.json"), "-tags-file=" + path("new")}, 0, []string{
			"==> Warning: 'keyring_file' (-keyring-file) cannot be written, so key changes (serf keys) will fail on this host: ",
			"==> Warning: 'tags_file' (-tags-file) cannot be written, so tag changes (serf tags) will be lost on restart: ",
			"==> Configuration is valid\n",
		}},
	} {
		testutil.Unprivileged(t, func() {
			out, status := validateOutput(t, tt.args...)
			if status != tt.status {
				t.Errorf("%v: status %d, want %d", tt.args, status, tt.status)
			}
			for _, want := range tt.want {
				if !strings.Contains(out, want) {
					t.Errorf("%v: no %q in\n%s", tt.args, want, out)
				}
			}
		})
	}
	if _, err := os.Stat(path("new")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a file was created: %v", err)
	}
}
