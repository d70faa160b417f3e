package main

import (
	"context"
	"testing"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

// anyTags is an agent with the tag role that accepts every change of tags.
type anyTags struct{ fakeBackend }

func (anyTags) UpdateTags(context.Context, map[string]string, []string) error { return nil }

func TestTagsNoticesCommasOnlyOnATerminal(t *testing.T) {
	addr := "-rpc-addr=" + serveBackend(t, anyTags{}, rpc.ServerConfig{})
	const done = "Successfully updated agent tags\n"
	for flag, hint := range map[string]string{
		"-set=role=web,port_http=80": "hint: to set several tags, repeat -set; the value of role is now \"web,port_http=80\"\n",
		"-set=mount=rw,size=1":       "hint: to set several tags, repeat -set; the value of mount is now \"rw,size=1\"\n",
		"-set=a,b=1":                 "hint: to set several tags, repeat -set; \"a,b\" is now the name of one tag\n",
		"-delete=role,dc":            "hint: to delete several tags, repeat -delete; the agent did not have the tag \"role,dc\"\n",
		"-delete=rol":                "hint: see serf tags -list; the agent did not have the tag \"rol\"\n",
		"-set=zones=a,b":             "",
		"-set=ports=http=80,tls=443": "",
		"-delete=role":               "",
	} {
		for isTerminal, want := range map[bool]string{true: done + hint, false: done} {
			c := start(program{terminal: isTerminal}, "tags", addr, flag)
			status, err := c.exitStatus()
			testutil.Require(t, err)
			testutil.Want(t, "status of "+flag, status, 0)
			testutil.Want(t, "output of "+flag, c.out.String(), want)
		}
	}
}
