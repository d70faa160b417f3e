package main

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"serf/agent/rpc"
)

// TestSuccessIsExplainedOnTerminal runs commands that succeed, probably without the intended
// effect.
func TestSuccessIsExplainedOnTerminal(t *testing.T) {
	addr := fakeAgent(t, rpc.ServerConfig{})
	const wholeValue, unknown = "hint: no member matches; filters must match the whole value", `hint: unknown member "wbe1"`
	const tagless = "hint: no live member has matching tags"
	const partial = "warning: -tag matches only a part of the value on "
	const itself = " is the address of this agent; to join another agent on the same host, add its port"
	for _, tt := range []struct {
		args string // separated by spaces
		want string // part of the only hint; "": there is none
	}{
		{"members -status=dead", `hint: "dead" is not a member status`},
		{"members -status=ALIVE", `hint: "ALIVE" is not a member status`},
		{`members -status=\Qalive -name=x`, wholeValue},
		{"members -status=none", ""}, // as expected
		{"members -name=web", wholeValue},
		{"members -name=x|we", wholeValue},
		{"members -name=web|d", "hint: write (web|d) to match whole values"}, // begins with web
		{"members -tag role=we|x", "hint: write (we|x) to match whole values"},
		{"members -name=web1|db", ""},
		{"members -status=dead|gone", `hint: "dead|gone" is not a member status`},
		{"members -status=al|x", ""},
		{"members -tag dc=eas", wholeValue},
		{"members -name=web1", ""},
		{"members -role=web -format=json", "hint: -role is deprecated"},

		{"query up", ""},
		{"query -node=wbe1 -node=web1 up", unknown},
		{"query -node=db up", `hint: "db" cannot respond because it is failed`},
		{"query -tag role=^we$ none", tagless},
		{"query -tag role=web none", ""},
		{"query -tag role=e|x none", partial},
		{`query -tag role=\Qwe none`, partial},
		{`query -tag role=\Qwe. none`, tagless},

		{"join 10.0.0.5", "hint: 10.0.0.5" + itself},
		{"join db/10.0.0.5:7946 10.0.0.6", "hint: db/10.0.0.5:7946" + itself},
		{"join 10.0.0.5:7947 [::1]", ""},

		{"force-leave wbe1", unknown + " on this agent; the command affects only members that know this name"},
		{"force-leave web1", `hint: "web1" is alive and will rejoin`},
		{"force-leave old", `hint: "old" has already left`},
		{"force-leave -prune old", ""},
		{"event -coalesce false x", `hint: this sent an event named "false"`},
		{"event -- deploy -coalesce", ""},
		{"keys -use=MDEyMzQ1Njc4OWFiY2RlZg==", "warning: failed members miss this change and may be locked out: db\nwarning: these members have left"},
		{"keys -list", "hint: primary key on 1 of 2 members"},
	} {
		args := strings.Fields(tt.args)
		_, hints, status := runOn(addr, true, args...)
		if status != 0 || !strings.Contains(hints, tt.want) || strings.Count(hints, "\n") != min(len(tt.want), 1)+strings.Count(tt.want, "\n") {
			t.Errorf("serf %s: exit status %d, got %q, want %q", tt.args, status, hints, tt.want)
		}
		_, hints, _ = runOn(addr, false, args...)
		if hints != "" {
			t.Errorf("serf %s printed %q without a terminal", tt.args, hints)
		}
	}
}

func TestFlagAsPayloadIsRejectedOnTerminal(t *testing.T) {
	addr := fakeAgent(t, rpc.ServerConfig{})
	for _, args := range [][]string{{"event", "deploy", "-coalesce"}, {"query", "deploy", "-node=web1"}} {
		if out, hints, status := runOn(addr, true, args...); status != 1 || !strings.HasPrefix(out, "Nothing was sent") {
			t.Errorf("serf %v on a terminal: exit status %d, got %q and %q", args, status, out, hints)
		}
		if _, _, status := runOn(addr, false, args...); status != 0 {
			t.Errorf("serf %v in a script: exit status %d", args, status)
		}
	}
}

// runOn runs a command against the agent at addr, with or without a terminal as standard error.
func runOn(addr string, terminal bool, args ...string) (stdout, stderr string, status int) {
	var out, errs bytes.Buffer
	p := &program{stdin: strings.NewReader(""), stdout: &out, stderr: &errs, terminal: terminal,
		shortWaits: testTimeout, getenv: func(name string) string { return map[string]string{"SERF_RPC_ADDR": addr}[name] }}
	status = p.run(context.Background(), args)
	return out.String(), errs.String(), status
}
