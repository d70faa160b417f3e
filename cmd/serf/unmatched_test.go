package main

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"serf/agent/rpc"
	"serf/eventbus"
	"serf/sim/testutil"
)

// TestSuccessIsExplainedOnTerminal runs commands that succeed, probably without the intended
// effect.
func TestSuccessIsExplainedOnTerminal(t *testing.T) {
	addr := fakeAgent(t, rpc.ServerConfig{})
	const wholeValue = "hint: no member matches; filters must match the whole value"
	const tagless = "hint: no live member has matching tags"
	const partial = "warning: -tag matches only part of the value on "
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
		{"query -node=db up", `hint: "db" cannot respond because its status is failed`},
		{"query -tag role=^we$ none", tagless},
		{"query -tag role=web none", ""},
		{"query -tag role=e|x none", partial},
		{`query -tag role=\Qwe none`, partial},
		{`query -tag role=\Qwe. none`, tagless},

		{"join 10.0.0.5", "hint: 10.0.0.5" + itself},
		{"join db/10.0.0.5:7946 10.0.0.6", "hint: db/10.0.0.5:7946" + itself},
		{"join 10.0.0.5:7947 [::1]", ""},

		{"force-leave web1", `hint: "web1" is alive and will rejoin`},
		{"force-leave old", `hint: "old" has already left`},
		{"force-leave -prune old", ""},
		{"event -coalesce false x", `hint: this sent an event named "false"`},
		{"event -- deploy -coalesce", ""},
		{"keys -use=MDEyMzQ1Njc4OWFiY2RlZg==", "warning: failed members will miss this change and may be locked out: db\nwarning: these members have left"},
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

// forgetful is an agent with the given stats and without members.
type forgetful struct {
	fakeBackend
	stats map[string]map[string]string
}

func (*forgetful) Members() []*eventbus.Member { return nil }

func (f *forgetful) Stats() map[string]map[string]string { return f.stats }

func TestUnknownNamesAreReportedOnATerminal(t *testing.T) {
	type stats = map[string]map[string]string
	const unknown = `warning: unknown member "db" on this agent; `
	const seeList, onlyOthers = unknown + "see serf members\n", unknown + "the command takes effect only on members and server lists that have this name\n"
	const doubtful = unknown + "its member list may be incomplete, because it is isolated; run serf doctor\n"
	for name, tt := range map[string]struct {
		stats             stats
		query, forceLeave string
	}{
		"joined":         {stats{"view": {"state": "joined", "missing_members": "0"}}, seeList, onlyOthers},
		"HashiCorp Serf": {stats{"serf": {"members": "1"}}, seeList, onlyOthers},
		"isolated":       {stats{"view": {"state": "isolated", "missing_members": "2"}}, doubtful, doubtful},
	} {
		addr := serveBackend(t, &forgetful{stats: tt.stats}, rpc.ServerConfig{})
		for args, want := range map[string]string{"query -node=db -node=db up": tt.query, "force-leave db": tt.forceLeave} {
			for _, terminal := range []bool{false, true} {
				out, errs, status := runOn(addr, terminal, strings.Fields(args)...)
				errs, _, _ = strings.Cut(errs, "hint: check whether all members received it")
				want := want
				if !terminal {
					want = "" // cron would send an email
				}
				if status != 0 || errs != want || strings.Contains(out, "db") {
					t.Errorf("%s: serf %s: got status %d, %q and %q, want %q", name, args, status, out, errs, want)
				}
			}
		}
	}
}

func TestSilentMembersAreNotUnknown(t *testing.T) {
	_, errs, _ := runOn(fakeAgent(t, rpc.ServerConfig{}), true, "query", "-node=db", "-node=old", "-node=we", "-node=web1", "none")
	errs, _, _ = strings.Cut(errs, "hint: ")
	testutil.Want(t, "standard error", errs, "warning: unknown member \"we\" on this agent; see serf members\n")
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
