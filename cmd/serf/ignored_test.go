package main

import (
	"bytes"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

// warningsFor returns what a command line prints on a terminal before its command starts.
func warningsFor(t *testing.T, args ...string) string {
	t.Helper()
	var errs bytes.Buffer
	p := &program{stderr: &errs, terminal: true}
	p.noteSecrets(args)
	c, err := parse(t.Context(), find(p.commands(), args[0]), args[1:])
	testutil.Require(t, err)
	p.warnOfIgnored(c, args[1:])
	return errs.String()
}

func TestIgnoredPartsOfACommandLineAreNamed(t *testing.T) {
	for line, want := range map[string]string{
		"members -tag role=web -tag role=db":   "-tag role is repeated, so its earlier value is ignored; to select either value",
		"query -tag role=web -tag role=db up":  "-tag role is repeated",
		"watch -tag role=web -tag role=db":     "-tag role is repeated",
		"doctor -tag role=web -tag role=db":    "-tag role is repeated",
		"members -role=web -tag role=db":       "-tag role is repeated",
		"tags -set a=1 -set a=2":               "-set a is repeated",
		"members -status=alive -status failed": "-status is repeated, so its earlier value is ignored; to select either value",
		"monitor -event=user -event=query":     "with commas between the values",
		"run -all -i a up -identity b":         "-identity is repeated",
		"members -tag role=web role=db":        "ignoring 1 argument; give each filter its own flag",
		"tags -set a=1 b=2 c=3":                "ignoring 2 arguments; give each tag its own flag",
		"tags -set a=1 -delete a":              "ignoring -delete a because of -set",
		"tags -delete a b":                     "as in -delete role -delete dc",
		"tags -set a=1 -delete b c":            "as in -delete role -delete dc",
		"tags -list x":                         "ignoring 1 argument; -list prints all tags",
		"doctor web1 web2":                     "ignoring 1 argument; specify one member",
		"members -name=":                       "ignoring -name because it has no value",
		"keys -list -expect=":                  "ignoring -expect because it has no value",
		"keys -list -remove=":                  "ignoring -remove because it has no value",
		"members -columns=name -format=json":   "ignoring -columns because of -format=json",
		"members -columns=name -detailed":      "ignoring -detailed because of -columns",
		"monitor -no-events -event=user":       "ignoring -event because of -no-events",
		"monitor -no-log -log-level=debug":     "ignoring -log-level because of -no-log",
		"doctor -quick -peers=3":               "ignoring -peers because of -quick",
		// Nothing is lost in these.
		"members -tag a=1 -tag b=2 -tag a=1 -name=x -name=x": "",
		"query -node=a -node=b up -- -node=c":                "",
		"doctor -config-dir=a -config-dir=b web1":            "",
		"tags -set a=1 -delete b":                            "",
		"version -format json":                               "",
		"keygen --format=json":                               "",
	} {
		got := warningsFor(t, strings.Fields(line)...)
		if !strings.Contains(got, want) || strings.Count(got, "\n") != min(1, len(want)) {
			t.Errorf("serf %s: got %q, want %q", line, got, want)
		}
	}
}

func TestEachCommandNamesARepeatedFlag(t *testing.T) {
	for _, command := range (&program{}).commands() {
		for _, f := range command.Flags {
			name, first, second := f.Names()[0], "1", "2"
			switch f.(type) {
			case *cli.BoolFlag:
				first, second = "true", "false"
			case *cli.DurationFlag:
				first, second = "1s", "2s"
			}
			isRejected := startsScripts(command.Name) && slices.Contains([]string{"name", "service", "status"}, name) ||
				command.Name == "values" && slices.Contains([]string{"set", "delete", "get", "import"}, name)
			hasOwnWarnings := command.Name == "agent" || command.Name == "render"
			if hasOwnWarnings || repeatable(f) || isRejected {
				continue
			}
			if got := warningsFor(t, command.Name, "-"+name+"="+first, "-"+name+"="+second); !strings.Contains(got, " is repeated") {
				t.Errorf("serf %s with -%s twice: got %q", command.Name, name, got)
			}
		}
	}
}

func TestEachCommandNamesOrRejectsFurtherArguments(t *testing.T) {
	run := commandRunner(t)
	for _, command := range (&program{}).commands() {
		if command.Name == "agent" || command.Name == "leave" || command.Name == "join" {
			continue // agent and leave have their own tests, and join uses all arguments
		}
		line := command.Name + " hunter2 hunter2 hunter2"
		got := warningsFor(t, strings.Fields(line)...)
		if strings.Contains(got, "hunter2") || (got == "" && run(line, io.Discard, io.Discard) == 0) {
			t.Errorf("serf %s: got %q", line, got)
		}
	}
}

func TestWarningChangesNeitherResultNorScript(t *testing.T) {
	addr := fakeAgent(t, rpc.ServerConfig{})
	want, _, _ := runOn(addr, false, "members", "-status=alive")
	for _, terminal := range []bool{false, true} {
		out, errs, status := runOn(addr, terminal, "members", "-status=failed", "-status=alive", "web")
		testutil.Want(t, "exit status", status, 0)
		testutil.Want(t, "members", out, want)
		testutil.Want(t, "warnings", strings.Count(errs, "\n"), map[bool]int{true: 2}[terminal])
	}
	_, errs, _ := runOn(addr, false, "members", "-status=(", "web")
	testutil.Want(t, "a failure names the argument", strings.Contains(errs, "hint: ignoring 1 argument"), true)
}

func TestAdviceSelectsBothValues(t *testing.T) {
	addr := fakeAgent(t, rpc.ServerConfig{})
	alive, _, _ := runOn(addr, false, "members", "-columns=name", "-status=alive")
	failed, _, _ := runOn(addr, false, "members", "-columns=name", "-status=failed")
	both, errs, _ := runOn(addr, true, "members", "-columns=name", "-status=(alive|failed)")
	testutil.WantList(t, "members", strings.Fields(both), slices.Sorted(strings.FieldsSeq(alive+failed))...)
	testutil.Want(t, "warnings", errs, "")
}

func TestScriptThatDiscardsErrorsMaySendAFlagAsPayload(t *testing.T) {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	testutil.Require(t, err)
	defer null.Close()
	args := []string{"event", "-rpc-addr=" + fakeAgent(t, rpc.ServerConfig{}), "deploy", "-coalesce"}
	testutil.Want(t, "exit status", runLine(t.Context(), args, null, io.Discard, null), 0)
}

func TestGetOfATagLeadsToTheList(t *testing.T) {
	_, errs, _ := runOn("", false, "tags", "-get", "load")
	testutil.Want(t, "the hint names -list", strings.Contains(errs, "did you mean -list?"), true)
}

func TestRenderNamesEachRepeatedFlagOnce(t *testing.T) {
	addr, template := fakeAgent(t, rpc.ServerConfig{}), t.TempDir()+"/template"
	testutil.WriteFile(t, template, "text")
	for _, terminal := range []bool{false, true} {
		_, errs, _ := runOn(addr, terminal, "render", "-template=other", "-template="+template, "-tag=role=db", "-tag=role=web")
		testutil.Want(t, "warnings in "+errs, strings.Count(errs, " is repeated"), 2)
	}
}

func TestLeaveCallsAnArgumentIgnoredOnlyIfItIs(t *testing.T) {
	addr := fakeAgent(t, rpc.ServerConfig{})
	names, _, _ := runOn(addr, false, "members", "-columns=name", "-status=failed")
	for argument, want := range map[string]bool{strings.Fields(names)[0]: false, "unknown": true} {
		out, errs, _ := runOn(addr, true, "leave", argument)
		testutil.Want(t, "rejection of "+argument, strings.Contains(out, "this command stops the agent"), !want)
		testutil.Want(t, "warning with "+argument, strings.Contains(errs, "ignoring 1 argument"), want)
	}
}
