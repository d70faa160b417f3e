package main

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"serf/sim/testutil"
)

// The action of each command is replaced, so that the test also covers notes that are added later.
func TestSuccessWithJSONLeavesStandardErrorEmpty(t *testing.T) {
	for _, command := range (&program{}).commands() {
		if flagNamed(command.Flags, "format") == nil {
			continue
		}
		for _, test := range []struct {
			flag     string
			terminal bool
			end      error
			want     string
		}{
			{"-format=json", false, nil, ""},
			{"-format=json", false, exit{}, ""},
			{"-format=json", false, exit{status: exitStarted}, "note\n"},
			{"-format=json", true, nil, "note\n"},
			{"-format=text", false, nil, "note\n"},
		} {
			var out, errs bytes.Buffer
			p := &program{stdout: &out, stderr: &errs, terminal: test.terminal}
			p.noteSecrets(nil)
			command.Action = func(*cli.Context) error {
				fmt.Fprintln(p.stderr, "note")
				return test.end
			}
			p.execute(t.Context(), command, []string{test.flag})
			testutil.Want(t, fmt.Sprintf("serf %s with %+v", command.Name, test), errs.String(), test.want)
		}
	}
}

func TestWarningsOfSuccessesAreInTheJSON(t *testing.T) {
	run := commandRunner(t)
	for line, want := range map[string]string{
		"tags -format=json -set drain_none=x": "drain_none drains nothing",
		"force-leave -format=json -prune n1":  `"status_before": "alive"`,
	} {
		var out, errs bytes.Buffer
		if status := run(line, &out, &errs); status != 0 || errs.Len() > 0 || !strings.Contains(out.String(), want) {
			t.Errorf("serf %s: exit status %d, printed %q and %q", line, status, &out, &errs)
		}
	}
}

func TestFollowIsNotHeldBack(t *testing.T) {
	var out, errs bytes.Buffer
	testutil.Want(t, "exit status", commandRunner(t)("run -all -follow -format=json ok", &out, &errs), 0)
	testutil.Want(t, "the start is printed", strings.Contains(errs.String(), "started"), true)
}

func TestHeldNotesKeepTheirLastLines(t *testing.T) {
	var errs bytes.Buffer
	n, line := &heldNotes{w: &errs}, strings.Repeat("x", 1023)+"\n"
	for range heldBytesMax / len(line) {
		fmt.Fprint(n, line)
	}
	fmt.Fprintln(n, "last")
	n.end(true)
	fmt.Fprintln(n, "hint")
	const kept = heldBytesMax/2/1024 - 1
	want := fmt.Sprintf("[%d bytes left out]\n%slast\nhint\n", heldBytesMax-kept*len(line), strings.Repeat(line, kept))
	testutil.Want(t, "the notes are the last whole lines", errs.String() == want, true)
}
