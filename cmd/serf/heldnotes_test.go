package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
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
		"tags -format=json -set drain_none=x": "drain_none has no effect",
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

// warningsOfEntries returns "member: warning | warning" for each line of JSON.
func warningsOfEntries(t *testing.T, out string) (entries []string) {
	t.Helper()
	for line := range strings.Lines(out) {
		var entry struct {
			Member   string
			Warnings []string
		}
		testutil.Require(t, json.Unmarshal([]byte(line), &entry))
		entries = append(entries, entry.Member+": "+strings.Join(entry.Warnings, " | "))
	}
	return entries
}

func TestWarningsOfRunsAndReleasesAreInTheEntries(t *testing.T) {
	const unreacted = "Stopped the release of v2 by ci on the servers; its command did not respond and may have been killed"
	for name, test := range map[string]struct {
		flag          string
		before, after func(releaseOutput)
		a, b          string
	}{
		"dry run": {flag: "-dry-run", a: "a: could not revert", b: "b: gets no reply", before: func(o releaseOutput) {
			o.note("warning: b: gets no reply")
			o.note("warning: a: could not revert")
		}},
		"long wait": {before: func(o releaseOutput) { o.note("a: waiting for its script") }},
		"relapse": {b: "a was down", after: func(o releaseOutput) {
			o.Relapsed(runcmd.Result{Member: "a", Outcome: wire.OK, Detail: "was down"})
		}},
		"left out": {b: "Not selected", after: func(o releaseOutput) { o.finish([]string{"Not selected"}) }},
		"stop": {flag: "-stop", after: func(o releaseOutput) {
			o.note("Stopped the release of v2 by ci")
			o.ended(releasecmd.Summary{Stopped: "v2", HasReacted: true})
		}},
		"doubtful stop": {flag: "-stop", b: "too late | " + unreacted, after: func(o releaseOutput) {
			o.note("warning: too late")
			o.note(unreacted)
			o.ended(releasecmd.Summary{Stopped: "v2"})
		}},
	} {
		var out, errs bytes.Buffer
		p := &program{stdout: &out, stderr: &errs, shortWaits: testTimeout, getenv: func(string) string { return "" }}
		c, err := parse(t.Context(), p.releaseCommand(), strings.Fields("-format=json "+test.flag))
		testutil.Require(t, err)
		o := p.newReleaseOutput(c, serverList{"a": {Name: "a", Status: "alive"}, "b": {Name: "b", Status: "alive"}}, nil)
		if test.before != nil {
			test.before(o)
		}
		o.Finished(runcmd.Result{Member: "a", Outcome: wire.OK})
		if test.flag == "" {
			testutil.Want(t, name+": entries before the last outcome", strings.Count(out.String(), "\n"), 1)
		}
		o.Finished(runcmd.Result{Member: "b", Outcome: wire.OK})
		if test.after != nil {
			test.after(o)
		}
		o.finish(nil)
		testutil.WantList(t, name, warningsOfEntries(t, out.String()), "a: "+test.a, "b: "+test.b)
	}
}

func TestRequestToTouchAKeyIsNotHeldBack(t *testing.T) {
	var out, errs bytes.Buffer
	p := &program{stdout: &out, stderr: &errs, shortWaits: testTimeout, getenv: func(string) string { return "" }}
	c, err := parse(t.Context(), p.runCommand(), []string{"-format=json"})
	testutil.Require(t, err)
	p.holdNotes(c)
	o := p.newRunOutput(c, map[string]string{"a": "alive"})
	signer := p.newSigner("", o)
	signer.Notify("warning: ssh-agent has not responded")
	signer.Notify("Confirm user presence")
	testutil.Want(t, "standard error", errs.String(), "Confirm user presence\n")
	o.Finished(runcmd.Result{Member: "a", Outcome: wire.OK})
	o.finish(nil)
	testutil.WantList(t, "entries", warningsOfEntries(t, out.String()), "a: ssh-agent has not responded")
}
