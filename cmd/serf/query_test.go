package main

import (
	"bytes"
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"serf/agent"
	"serf/agent/rpc"
	"serf/sim/testutil"
)

// someAnswers are two acks and two responses, one of them binary.
var someAnswers = []rpc.Answer{
	{Kind: agent.ReplyAck, From: "n1"}, {Kind: agent.ReplyResponse, From: "n1", Payload: []byte("up\nnow\n\n")},
	{Kind: agent.ReplyAck, From: "n2"}, {Kind: agent.ReplyResponse, From: "n2", Payload: []byte("\xff<")},
}

func TestQueryTextKeepsBytes(t *testing.T) {
	var out bytes.Buffer
	sink := &queryOutput{w: &out, acks: true}
	for _, a := range someAnswers {
		sink.add(a)
	}
	sink.printTotals()
	want := "Ack from 'n1'\nResponse from 'n1': up\nnow\n\nAck from 'n2'\nResponse from 'n2': \xff<\n" +
		"Total Acks: 2\nTotal Responses: 2\n"
	if got := out.String(); got != want {
		t.Errorf("got\n%q\nwant\n%q", got, want)
	}
}

func TestQueryEscapesResponsesOnlyForATerminal(t *testing.T) {
	addr := serveBackend(t, fakeBackend{}, rpc.ServerConfig{})
	const payload = "\x1b[2J\x1b]0;title\a\u009b\xff\rok\r\n\tC:\\é\n\n"
	for terminal, want := range map[bool]string{
		false: payload,
		true:  `\x1b[2J\x1b]0;title\a\u009b\xff\rok` + "\n\tC:\\é\n\n",
	} {
		out, _, _ := runOn(addr, terminal, "query", "-no-ack", "echo", payload)
		testutil.Want(t, "output", out, "Query 'echo' dispatched\nResponse from 'web1': "+want+"Total Responses: 1\n")
	}
}

func TestErrorsAreEscapedOnlyForATerminal(t *testing.T) {
	addr := serveBackend(t, fakeBackend{}, rpc.ServerConfig{})
	for terminal, want := range map[bool]string{false: "(\x1bc\r", true: `(\x1bc\r`} {
		out, _, status := runOn(addr, terminal, "members", "-name=(\x1bc\r")
		if status != exitFailure || !strings.Contains(out, want) {
			t.Errorf("terminal %v: exit status %d, printed %q, want %q", terminal, status, out, want)
		}
	}
}

func TestQueryJSON(t *testing.T) {
	for _, tt := range []struct {
		answers []rpc.Answer
		want    string
	}{
		{nil, "{\n  \"Acks\": null,\n  \"Responses\": {}\n}\n"},
		{someAnswers, "{\n  \"Acks\": [\n    \"n1\",\n    \"n2\"\n  ],\n  \"Responses\": {\n" +
			"    \"n1\": \"up\\nnow\\n\\n\",\n    \"n2\": \"\\ufffd\\u003c\"\n  },\n" +
			"  \"Base64\": {\n    \"n2\": \"/zw=\"\n  }\n}\n"},
	} {
		var out bytes.Buffer
		sink, err := (&program{stdout: &out}).newQueryOutput(withFormat(t, "json"))
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range tt.answers {
			sink.add(a)
		}
		sink.printTotals()
		if err := writeJSON(&out, sink.json); err != nil {
			t.Fatal(err)
		}
		// The table shows the replacement character as an escape.
		if got := strings.ReplaceAll(out.String(), "\ufffd", `\ufffd`); got != tt.want {
			t.Errorf("got\n%s\nwant\n%s", got, tt.want)
		}
	}
}

func TestReachabilityVerdicts(t *testing.T) {
	members := []rpc.Member{{Name: "a", Status: "alive"}, {Name: "b", Status: "alive"}, {Name: "c", Status: "failed"}}
	const tips = "\nTroubleshooting tips:\n* "
	for _, tt := range []struct {
		name string
		acks string
		want string // up to the tips
		tips bool
	}{
		{"all", "b a", "Successfully contacted all live nodes\n", false},
		{"missing", "b", "Received less acks than live nodes! Missing acks from:\n\ta\n" + missingExplanation + "\n", true},
		{"unexpected", "a b c", "Received more acks than live nodes! Acks from non-live nodes:\n\tc\n" + unexpectedExplanation + "\n", true},
		{"other", "a c", "Received less acks than live nodes! Missing acks from:\n\tb\n" + missingExplanation + "\n", true},
		{"twice", "a b a", "Duplicate response from 'a'\n" + duplicateExplanation + "\n", false},
		{"none", "", "Received less acks than live nodes! Missing acks from:\n\ta\n\tb\n" + missingExplanation + "\n", true},
	} {
		test := newReachabilityTest(members)
		var out bytes.Buffer
		test.w = &out
		for from := range strings.FieldsSeq(tt.acks) {
			test.ack(from)
		}
		err := test.verdict()
		var e exit
		if failed := errors.As(err, &e); failed != (tt.name != "all") {
			t.Errorf("%s: ended with %v", tt.name, err)
		}
		if got := out.String(); got != tt.want || strings.HasPrefix(e.text, tips) != tt.tips {
			t.Errorf("%s: got\n%s\nand %q, want\n%s", tt.name, got, e.text, tt.want)
		}
		if got, want := strings.Count(e.text, "\n* "), 5; tt.tips && got != want {
			t.Errorf("%s: %d tips, want %d", tt.name, got, want)
		}
	}
}

func TestEventText(t *testing.T) {
	for _, tt := range []struct {
		event rpc.Event
		want  string
		table bool
	}{
		{event: rpc.Event{Type: "user", Name: "deploy", Payload: []byte("a\n\xff"), LTime: 5, Coalesce: true},
			want: "Event Info:\n\tEvent: \"user\"\n\tName: \"deploy\"\n\tPayload: []byte{0x61, 0xa, 0xff}\n\tLTime: 5\n\tCoalesce: true"},
		{event: rpc.Event{Type: "query", Name: "up", LTime: 6, ID: 1},
			want: "Event Info:\n\tEvent: \"query\"\n\tName: \"up\"\n\tPayload: <nil>\n\tLTime: 6\n\tID: 1"},
		// Debian's serf has printed the members.
		{event: rpc.Event{Type: "member-join", Members: []rpc.Member{{
			Name: "n2", Addr: []byte{127, 91, 0, 2}, Port: 7946, Tags: map[string]string{"a": "b c", "role": "web"}, Status: "alive",
			ProtocolMin: 1, ProtocolMax: 5, ProtocolCur: 2, DelegateMin: 2, DelegateMax: 5, DelegateCur: 5}}},
			want: "Event Info:\n\tEvent: \"member-join\"\n\tMembers: " +
				`[]interface {}{map[interface {}]interface {}{"Addr":[]uint8{0x7f, 0x5b, 0x0, 0x2}, "DelegateCur":5, ` +
				`"DelegateMax":5, "DelegateMin":2, "Name":"n2", "Port":0x1f0a, "ProtocolCur":2, "ProtocolMax":5, ` +
				`"ProtocolMin":1, "Status":"alive", "Tags":map[interface {}]interface {}{"a":"b c", "role":"web"}}}`},
		{table: true, event: rpc.Event{Type: "member-failed", Members: []rpc.Member{
			{Name: "n1", Addr: []byte{127, 0, 0, 1}, Port: 7946, Status: "failed"},
			{Name: "node2", Addr: []byte{127, 0, 0, 2}, Port: 7946, Status: "failed", Tags: map[string]string{"b": "2", "a": "1"}}}},
			want: "Event Info:\n\tEvent: \"member-failed\"\n\tMembers:\n\t\tn1     127.0.0.1:7946  failed  \n\t\tnode2  127.0.0.2:7946  failed  a=1,b=2"},
	} {
		if got := eventText(tt.event, false, tt.table); got != tt.want {
			t.Errorf("got\n%q\nwant\n%q", got, tt.want)
		}
	}
}

func TestInterruptEndsContext(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	signals := make(chan os.Signal, 1)
	ctx, stop := (&program{signals: signals}).interruptible(context.Background())
	if interrupted(ctx) {
		t.Error("interrupted before the signal")
	}
	signals <- os.Interrupt
	<-ctx.Done()
	if !interrupted(ctx) {
		t.Error("not interrupted by the signal")
	}
	stop()

	ctx, stop = (&program{}).interruptible(context.Background())
	stop()
	<-ctx.Done()
	if interrupted(ctx) {
		t.Error("interrupted by its own end")
	}
}

func TestEventAndQueryMentionADoubtfulView(t *testing.T) {
	t.Parallel()
	for flag, isDoubtful := range map[string]bool{"-retry-join=127.0.0.1:1": true, "-tag=a=b": false} {
		a := startAgent(program{}, "n1", flag)
		defer a.stop()
		addr := a.awaitOutput(t, banner)[2]
		for _, line := range []string{"event deploy", "query -timeout=10ms uptime"} {
			for _, terminal := range []bool{true, false} {
				out, errs, status := runOn(addr, terminal, strings.Fields(line)...)
				if status != 0 || strings.Contains(errs, "this agent is joining") != (isDoubtful && terminal) {
					t.Errorf("%s, %s, terminal %v: exit status %d, printed %q and %q", flag, line, terminal, status, out, errs)
				}
			}
		}
	}
}
