package main

import (
	"flag"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestPrintedCommandsRepeatARelativePath(t *testing.T) {
	for typed, want := range map[string]string{
		"serf": "serf", "bin/serf": "bin/serf", "./serf": "./serf", "/usr/bin/serf": "serf", "": "serf",
	} {
		testutil.Want(t, "the program for "+typed, printedProgram(typed), want)
	}
}

func TestRunExplainsHandlersOnlyIfNoMemberHasOne(t *testing.T) {
	missing := runcmd.Result{Outcome: wire.NoHandler, Detail: "no handler for up"}
	doubled := runcmd.Result{Outcome: wire.NoHandler, Detail: "2 handlers for query:up; serf run needs exactly one"}
	doubled.Cause.SeveralHandlers = true
	for name, tt := range map[string]struct {
		results []runcmd.Result
		want    bool
	}{
		"all missing": {[]runcmd.Result{missing, missing}, true},
		"one ok":      {[]runcmd.Result{missing, {Outcome: wire.OK}}, false},
		"one doubled": {[]runcmd.Result{missing, doubled}, false},
		"all doubled": {[]runcmd.Result{doubled}, false},
		"no results":  {nil, false},
	} {
		p, flags := new(program), flag.NewFlagSet("run", flag.ContinueOnError)
		flags.Var(new(textList), "tag", "")
		p.hintAfterRun(cli.NewContext(cli.NewApp(), flags, nil), "up", nil, tt.results, nil)
		for _, kind := range []string{"run:NAME=SCRIPT", "query:NAME=SCRIPT"} {
			got := strings.Contains(strings.Join(p.hints, "\n"), kind)
			testutil.Want(t, name+": a hint has "+kind, got, tt.want)
		}
	}
}
