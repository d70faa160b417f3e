//go:build unix

package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

func TestCommandsPromptForInputFromTerminal(t *testing.T) {
	t.Parallel()
	const prompt = `\Areading from standard input; end with Ctrl-D\n`
	w := newTerminal(t, 120, 24, "SERF_RPC_ADDR=unix://"+testutil.ShortTempDir(t)+"/none")
	for _, line := range []string{
		"keys -rotate=-", "keys -install=- -key-file=/dev/stdin", "event -payload-file=- deploy",
		"query -payload-file=- uptime", "run -all -payload-file=- deploy",
	} {
		for key, status := range map[string]string{"C-d": "1", "C-c": "130"} {
			// Unlike the interactive shell, this one continues after Ctrl-C.
			w.run("clear; bash -c 'trap : INT; serf " + line + "; echo status $?.'")
			w.shows(prompt + `\n*\z`)
			w.tmux("send-keys", key)
			w.shows(`status ` + status + `\.\nshell\$`)
		}
	}
	w.run("clear; serf keys -rotate=- </dev/null; echo | serf keys -rotate=-; echo done.")
	w.shows(`\A(Error reading key: .*\n){2}done\.$`)
}

func TestProgressLineAppearsOnlyInForeground(t *testing.T) {
	t.Parallel()
	needJobControl(t)
	dir := t.TempDir()
	n1 := startAgent(program{}, "n1",
		"-event-handler=query:slow=cd '"+dir+"'; while [ -d \"$PWD\" ] && [ ! -e end ]; do sleep 0.1; done")
	defer n1.stop()
	w := newTerminal(t, 20, 24, "SERF_RPC_ADDR="+n1.awaitOutput(t, banner)[2])
	w.run("clear; serf run -all slow &")
	n1.awaitOutput(t, "Run 'slow' .* started")
	w.tmux("send-keys", "typed")
	w.shows(`typed`)
	time.Sleep(3 * progressInterval) // gives the line a chance to appear
	if text := w.shows(`^shell\$ typed$`); strings.Contains(text, "0 of 1") {
		t.Fatalf("a background job has drawn\n%s", text)
	}
	w.tmux("send-keys", "C-u")
	w.run("clear; fg >/dev/null")
	w.shows(`\A0 of 1 done; runnin.?\n*\z`) // truncated, not wrapped
	testutil.WriteFile(t, filepath.Join(dir, "end"), "")
	w.shows(`\Aok `)
}
