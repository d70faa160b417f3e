package process

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
)

// personalVariables are patterns for the variables that would lead a program to something of the
// user's. HTTPS_PROXY and git's configuration stay, because the go command may need them. So do
// Docker's variables, for a script that starts the agent of the conformance tests.
var personalVariables = []string{
	"SERF_*", "SSH_*", "ANSIBLE_*",
	// Git sets several of these for its hooks. A test would then commit to the user's repository.
	"GIT_DIR", "GIT_*_DIR", "GIT_WORK_TREE", "GIT_*_FILE", "GIT_*OBJECT_*", "GIT_NAMESPACE",
	"GIT_QUARANTINE_PATH", "GIT_CONFIG", "GIT_CONFIG_PARAMETERS", "GIT_AUTHOR_*", "GIT_COMMITTER_*",
	// An agent would report to the systemd service that runs the tests.
	"NOTIFY_SOCKET", "WATCHDOG_*", "MAINPID", "JOURNAL_STREAM",
	// curl uses a proxy even for loopback addresses.
	"http_proxy", "HTTP_PROXY", "all_proxy", "ALL_PROXY",
	"CDPATH", "ENV", "BASH_ENV", "ZDOTDIR", "HISTFILE", "TMUX", "TMUX_PANE",
	"DISPLAY", "WAYLAND_DISPLAY", "DBUS_SESSION_BUS_ADDRESS",
}

// ClearEnvironment removes the variables of this process with which the programs that it starts
// would use the user's agent, repository, ssh-agent, service manager, proxy or desktop.
func ClearEnvironment() { unset(personalVariables...) }

// WithEmptyHome returns a function that calls run with a temporary home directory, so that programs
// neither sign with the keys in ~/.ssh nor leave files in the user's home. It does not suit tests
// that run the go command, which has its caches there.
func WithEmptyHome(run func() int) func() int {
	return func() int {
		home, err := os.MkdirTemp("", "home-")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer os.RemoveAll(home)
		unset("XDG_*_HOME", "XDG_RUNTIME_DIR")
		_ = os.Setenv("HOME", home) // fails only for invalid names
		return run()
	}
}

// unset removes the variables whose names match one of the patterns.
func unset(patterns ...string) {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		matches := func(pattern string) bool {
			ok, _ := path.Match(pattern, name) // the patterns are valid
			return ok
		}
		if slices.ContainsFunc(patterns, matches) {
			_ = os.Unsetenv(name) // fails only for invalid names
		}
	}
}
