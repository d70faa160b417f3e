package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

func TestAmbiguousWordIsRejectedOnlyOnATerminal(t *testing.T) {
	t.Parallel()
	var first []string
	for _, flags := range []string{"prod -tag=stage=prod", "preprod -tag=stage=preprod", "none"} {
		args := strings.Fields(flags)
		if first != nil {
			args = append(args, "-join="+first[1])
		}
		a := startAgent(program{}, args[0], append(args[1:], "-event-handler=query=echo up")...)
		defer a.stop()
		if m := a.awaitOutput(t, banner); first == nil {
			first = m
		}
	}
	testutil.Eventually(t, "all have joined", func() bool {
		out, _, _ := runOn(first[2], false, "members")
		return strings.Count(out, "alive") == 3
	})
	query := func(terminal bool, filter string) (responded []string, out string, status int) {
		out, _, status = runOn(first[2], terminal, "query", "-timeout="+testTimeout.String(), "-tag", filter, "up")
		for _, m := range regexp.MustCompile(`Response from '(.*)'`).FindAllStringSubmatch(out, -1) {
			responded = append(responded, m[1])
		}
		slices.Sort(responded)
		return responded, out, status
	}

	_, out, status := query(true, "stage=prod")
	testutil.Want(t, "the exit status", status, 1)
	testutil.Want(t, "the output", out, "Nothing was sent: -tag stage=prod also selects preprod, which has stage=preprod.\n"+
		"To match the whole value, write -tag 'stage=^prod$'. To match any part of it, write -tag 'stage=.*prod.*'.\n")
	// These include the remedies for an empty filter.
	for filter, want := range map[string][]string{
		"stage=^prod$": {"prod"}, "stage=.*prod.*": {"preprod", "prod"}, "stage=preprod": {"preprod"},
		"stage=.*": {"none", "preprod", "prod"}, "stage=^$": {"none"},
	} {
		got, _, _ := query(true, filter)
		testutil.WantEqual(t, filter, got, want)
	}
	got, _, _ := query(false, "stage=prod")
	testutil.WantEqual(t, "in a script", got, []string{"preprod", "prod"})
}

func TestOnlyAWholeValueIsAmbiguous(t *testing.T) {
	members := func(values string) (list []rpc.Member) {
		for value := range strings.FieldsSeq(values) {
			list = append(list, rpc.Member{Name: "n", Tags: map[string]string{"a": value}})
		}
		return list
	}
	for _, tt := range []struct {
		word, listed, selected string
		remedy                 string // empty if the filter is accepted
	}{
		{"web", "web webdb", "web", ""},
		{"web", "web,db web,api", "web,db web,api", ""},
		{"web", "web webdb", "webdb", `'a=^web$'`},
		{"1.2", "1.2 1.25", "1.2 1.25", `'a=^1[.]2$'`},
		{"a|b", "a|b a", "a|b a", ""},
	} {
		err := checkWord("a", tt.word, members(tt.listed), members(tt.selected))
		if (err != nil) != (tt.remedy != "") || (err != nil && !strings.Contains(err.Error(), tt.remedy)) {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}
