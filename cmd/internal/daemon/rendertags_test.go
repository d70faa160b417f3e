package daemon

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"serf/agent"
	"serf/agent/rpc"
	"serf/agent/shared/servicetag"
	"serf/sim/testutil"
)

func TestDoctorChecksTheTagsOfALoadBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := []*agent.Member{
			{Status: agent.StatusAlive, Tags: map[string]string{"down_http": "80", "release_http": "v1", "port_api": "81"}},
			{Status: agent.StatusAlive, Tags: map[string]string{"port_munin": "4949", "release_notes": "none"}},
			{Status: agent.StatusLeft, Tags: map[string]string{"port_old": "82", "release_old": "v1"}},
			{Status: agent.StatusFailed, Tags: map[string]string{"port_dead": "83"}},
		}
		const (
			confirms = `ok: this load balancer can confirm .*\n`
			missing  = `warn: releases of http do not wait for a server to be removed from /etc/web.conf, .* => if [^;]*: serf tags -set lists_http=web.conf; .*\n`
		)
		for _, c := range []struct {
			tags servicetag.Tags
			want string
		}{
			{servicetag.Tags{"lists_http": "web.conf", "lists_none": "", "role": "lb"}, confirms},
			{servicetag.Tags{"lists_http": "web.conf", "lists_notes": "web.conf"}, confirms + confirms},
			{servicetag.Tags{"lists_http": "other.conf"}, `warn: releases of http will fail, .*\(lists_http=other.conf\): serf render is not running for other.conf.*` +
				`=> if the load balancer reads /etc/web.conf instead: serf tags -set lists_http=web.conf; see .*\n`},
			{servicetag.Tags{"lists_http": "web.conf", "lists_api": "web.conf"}, `warn: releases of api will fail, .*does not have a list.*\n` + confirms},
			{servicetag.Tags{"lists_http": "web.conf", "lists_dead": "x"}, `warn: releases of dead will fail, once a server is up, .*\n` + confirms},
			{nil, missing},
			{servicetag.Tags{"lists_http": ""}, missing},
			{servicetag.Tags{"list_http": "web.conf"}, missing},
			{servicetag.Tags{"lists_web": "web.conf"}, `warn: the tag lists_web=web.conf does not protect any release: .* serf tags -delete lists_web; .*\n` + missing},
			{servicetag.Tags{"lists_HTTP": "web.conf"}, `warn: the tag lists_HTTP=web.conf does not protect any release: .*\n` + missing},
			{servicetag.Tags{"lists_http": "web.conf", "lists_old": "x"}, confirms + `warn: the tag lists_old=x does not protect any release: .*\n`},
		} {
			var f renderedFiles
			lists := map[string]rpc.RenderedList{"http": {}, "munin": {}, "notes": {}, "old": {}}
			testutil.Require(t, f.take(t.Context(), asRoot, rpc.RenderReport{File: "/etc/web.conf", Lists: lists, HasLists: true}))
			wantTagChecks(t, &f, c.tags, members, c.want)
		}
	})
}

func TestCommandForAMissingTagNamesItsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := []*agent.Member{{Status: agent.StatusAlive, Tags: map[string]string{"port_http": "80", "release_http": "v1"}}}
		for _, c := range []struct {
			from         rpc.RenderClient
			files        []string // with a list of http
			other, value string
		}{
			{asRoot, []string{"/a/web.conf"}, "/b/web.conf", "=> if .* lists_http=/a/web.conf;"},
			{asRoot, []string{"/a b"}, "/c.conf", "=> if .* 'lists_http=a b';"},
			{asReader, []string{"/a.conf"}, "/c.conf", "would fail now: .*has read-only access.* => first fix .* lists_http=a.conf;"},
		} {
			var f renderedFiles
			for _, file := range c.files {
				testutil.Require(t, f.take(t.Context(), c.from, reportOf(file, "")))
			}
			testutil.Require(t, f.take(t.Context(), asRoot, rpc.RenderReport{File: c.other, HasLists: true}))
			wantTagChecks(t, &f, nil, members, "warn: .*"+c.value+".*\n")
		}
	})
}

func TestDoctorNamesEachFileWithAListOfTheService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := []*agent.Member{{Status: agent.StatusAlive, Tags: map[string]string{"port_http": "80", "release_http": "v1"}}}
		var f renderedFiles
		exited, disconnect := context.WithCancel(t.Context())
		testutil.Require(t, f.take(t.Context(), asRoot, reportOf("/nginx/upstream.conf", "")))
		testutil.Require(t, f.take(t.Context(), asRoot, reportOf("/munin/hosts.conf", "")))
		testutil.Require(t, f.take(exited, asRoot, reportOf("/exited.conf", "")))
		testutil.Require(t, f.take(t.Context(), asReader, reportOf("/a-reader.conf", "")))
		disconnect()
		const one = "warn: .*4 files have such a list, and the tag can name only one"
		wantTagChecks(t, &f, nil, members,
			one+".*has read-only access.* => first fix .*lists_http=a-reader.conf;.*\n"+
				one+".*has exited.* => first fix .*lists_http=exited.conf;.*\n"+
				one+" => if .*lists_http=hosts.conf;.*\n"+
				one+" => if .*lists_http=upstream.conf;.*\n")
		wantTagChecks(t, &f, servicetag.Tags{"lists_http": "hosts.conf"}, members,
			"ok: .*; releases do not wait for the list in /a-reader.conf, /exited.conf, /nginx/upstream.conf => \n")
		wantTagChecks(t, &f, servicetag.Tags{"lists_http": "upstrem.conf"}, members,
			"warn: .* => if [^;]*lists_http=hosts.conf; if [^;]*lists_http=upstream.conf; see .*\n")
		wantTagChecks(t, &f, servicetag.Tags{"lists_http": "exited.conf"}, members, "warn: .*has exited.* => see .*\n")
	})
}

func TestDoctorForecastsNoFailureForServersThatAreDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f renderedFiles
		testutil.Require(t, f.take(t.Context(), asRoot, rpc.RenderReport{
			File: "/etc/web.conf", Problem: "no server", Lists: map[string]rpc.RenderedList{"http": {}}, HasLists: true,
		}))
		const goesAhead = "no server for http is up, so a release does not need confirmation right now; .* => release a version"
		for _, c := range []struct{ server, file, want string }{
			{"down_http=80", "web.conf", goesAhead},
			{"down_http=80 release_http=v1", "web.conf", goesAhead},
			{"down_http=80 drain_http=disk", "web.conf", goesAhead},
			{"port_http=80", "web.conf", "releases of http will fail, because"},
			{"down_http=80", "typo.conf", "releases of http will fail, once a server is up, because"},
			{"down_http=80 release_http=v1", "", ".*does not have the tag lists_http; this load balancer cannot confirm drains yet"},
		} {
			members := []*agent.Member{
				{Status: agent.StatusAlive, Tags: testutil.Tags("down_http=80")},
				{Status: agent.StatusAlive, Tags: testutil.Tags(c.server)},
			}
			wantTagChecks(t, &f, servicetag.Tags{"lists_http": c.file}, members, "warn: "+c.want+".*\n")
		}
	})
}

// wantTagChecks compares the findings, one in each line, with a regular expression.
func wantTagChecks(t *testing.T, f *renderedFiles, tags servicetag.Tags, members []*agent.Member, want string) {
	t.Helper()
	var got strings.Builder
	for _, c := range f.tagChecks(tags, members) {
		fmt.Fprintf(&got, "%s: %s => %s\n", c.Result, c.Text, c.Remedy)
	}
	if !regexp.MustCompile("^" + want + "$").MatchString(got.String()) {
		t.Errorf("with the tags %v, got\n%swant\n%s", tags, &got, want)
	}
}
