package process

import (
	"os"
	"testing"
)

func TestOnlyPersonalVariablesAreCleared(t *testing.T) {
	stays := map[string]bool{
		"SERF_RPC_AUTH": false, "SSH_AUTH_SOCK": false, "NOTIFY_SOCKET": false, "http_proxy": false,
		"GIT_DIR": false, "GIT_COMMON_DIR": false, "GIT_INDEX_FILE": false, "GIT_OBJECT_DIRECTORY": false,
		"CDPATH": false, builtVariable: true, "GOENV": true, "HTTPS_PROXY": true, "GIT_SSL_CAINFO": true,
	}
	for name := range stays {
		t.Setenv(name, "x")
	}
	ClearEnvironment()
	for name, want := range stays {
		if _, got := os.LookupEnv(name); got != want {
			t.Errorf("%s is set: %v, want %v", name, got, want)
		}
	}
}

func TestEmptyHomeIsTemporary(t *testing.T) {
	users := t.TempDir()
	t.Setenv("HOME", users)
	t.Setenv("XDG_CONFIG_HOME", users)
	var home string
	status := WithEmptyHome(func() int {
		home = os.Getenv("HOME")
		must(t, os.WriteFile(home+"/history", nil, 0o600))
		if home == users || os.Getenv("XDG_CONFIG_HOME") != "" {
			t.Error("a variable still names the user's home")
		}
		return 3
	})()
	if _, err := os.Stat(home); status != 3 || !os.IsNotExist(err) {
		t.Errorf("got status %d and %v, want 3 and a removed directory", status, err)
	}
}
