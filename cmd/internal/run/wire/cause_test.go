package wire_test

import (
	"testing"

	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// causeOf returns the cause of a reply that has only a detail.
func causeOf(t *testing.T, detail string) wire.FullCause {
	t.Helper()
	r, err := wire.DecodeReply(wire.Encode(wire.Reply{Detail: detail}))
	testutil.Require(t, err)
	return r.Cause
}

// Members of the previous release send only these texts. They are typed out so that a rewording
// fails here.
func TestDetailsHaveTheirCauses(t *testing.T) {
	for detail, want := range map[string]wire.Cause{
		"check http: status 502":                                       {},
		"member is failed":                                             {MemberFailed: true},
		"was ok, but then: member is failed":                           {MemberFailed: true, BrokeLate: true},
		"was ok, but then: member has left":                            {MemberLeft: true, BrokeLate: true},
		"member has left undrained":                                    {MemberLeft: true},
		"member is leaving":                                            {MemberLeft: true},
		"the agent restarted":                                          {AgentRestarted: true},
		"check http: status 502, after it had passed":                  {BrokeLate: true},
		"check http: paused until the tag port_http is set":            {CheckPaused: true},
		"its checks passed only after a run of sh had started":         {Overtaken: true},
		"another run has started after the command had stopped asking": {Overtaken: true},
		"the run ended before it was back: http is down":               {Unconfirmed: true},
		"cannot write release_file: no space left":                     {Unwritable: true},
		"installed v2, but cannot write release_file: timeout":         {Unwritable: true},

		"check http: closed, after it had passed; reverted to v1":        {BrokeLate: true},
		"exit status 1; reverted to v1":                                  {},
		"exit status 1; failed to revert to app:1.2: check http: closed": {FailedRevert: "app:1.2"},
		"the undo has not succeeded: v1: exit status 1":                  {FailedUndo: "v1"},
		"the undo has not succeeded: the agent restarted":                {AgentRestarted: true},

		"the load balancer lb1 does not confirm the drain: the serf render of web.conf has exited or is frozen": {Balancer: true},
		"the load balancer lb1 does not confirm the drain: web.conf has no other working server outside this batch": {
			Balancer: true, LastServer: true,
		},
		"the load balancer lb1 does not confirm the drain: the serf render of web.conf cannot connect to any other server, possibly because of a firewall": {
			Balancer: true, OthersUnreached: true,
		},
		"the load balancer lb 2 does not confirm the drain: its agent does not reply (member is failed); start it, or prune the member if it is gone for good": {
			Balancer: true, SilentBalancer: "lb 2",
		},
		"no reply: HashiCorp Serf or an embedded member": {NoReply: true},
	} {
		testutil.WantEqual(t, detail, causeOf(t, detail).Cause, want)
	}
}

// These decide the next step of the protocol, and so are read before there is a Result.
func TestDetailsThatSteerTheProtocolKeepTheirText(t *testing.T) {
	for detail, want := range map[string]wire.FullCause{
		"needs a signature":                {RejectsKey: true},
		"key is not allowed":               {RejectsKey: true},
		"record of v1: key is not allowed": {RejectsKey: true},
		"key is not allowed: its allowed_signers_file is unusable; see its log": {},

		"app:1.2: exit status 1":                               {UndoVersion: "app:1.2"},
		"installed v2, but cannot write release_file: timeout": {},

		"its check to keep passing": {IsLasting: true},
		"member is not known":       {TargetNotKnown: true},
		"member has left":           {TargetLeft: true},
		"member has left undrained": {},

		"no handler for release:http":   {NoReleases: true},
		"its agent has no release_file": {NoReleases: true},
		"no handler for deploy":         {},
	} {
		got := causeOf(t, detail)
		got.Cause = wire.Cause{}
		testutil.WantEqual(t, detail, got, want)
	}
}

func TestTextIsReadOnlyIfAMessageHasNoCause(t *testing.T) {
	left := wire.FullCause{Cause: wire.Cause{MemberLeft: true}, TargetLeft: true}
	const text = "member has left"
	for name, tt := range map[string]struct {
		fields map[string]any
		want   wire.FullCause
	}{
		"previous release": {map[string]any{"Detail": text, "Error": text}, left},
		"only a text":      {map[string]any{"Detail": text, "Error": text, "HasCause": true}, wire.FullCause{}},
		"other words": {map[string]any{
			"Detail": "gone", "Error": "gone", "HasCause": true, "Cause": map[string]bool{"MemberLeft": true, "TargetLeft": true},
		}, left},
	} {
		reply, err := wire.DecodeReply(wire.Encode(tt.fields))
		testutil.Require(t, err)
		testutil.WantEqual(t, name+", a member", reply.Cause, tt.want)
		relayed, err := wire.DecodeRelayed(wire.Encode(tt.fields))
		testutil.Require(t, err)
		testutil.WantEqual(t, name+", an agent", relayed.Cause, tt.want)
	}
}

func TestUnsetCausesAreNotSent(t *testing.T) {
	got, err := wire.Decode[struct{ Cause map[string]bool }](wire.Encode(wire.Restarted(wire.Unknown)))
	testutil.Require(t, err)
	testutil.WantEqual(t, "the cause", got.Cause, map[string]bool{"AgentRestarted": true})
}
