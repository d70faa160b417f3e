//go:build real

package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"serf/eventbus"
)

// withTags returns a member for each list of tags, such as "port_http=80 release=v1".
func withTags(tags ...string) []*eventbus.Member {
	members := cluster(len(tags))
	for i, m := range members {
		for tag := range strings.FieldsSeq(tags[i]) {
			key, value, _ := strings.Cut(tag, "=")
			m.Tags[key] = value
		}
	}
	return members
}

func TestPageShowsADeployAndItsReleases(t *testing.T) {
	const v1, v2, deploying = "port_http=80 release=v1", "port_http=80 release=v2", "down_http=80 deploying_http=deploy release=v1"
	f := newFake(withTags(v1, v1, v1)...)
	url := serve(t, f)
	ctx := openPage(t, url, 1440, 900)
	waitForText(ctx, t, "#service-list", "http3 of 3 uprelease: v1 on 3")

	f.set(withTags(deploying, v1, v1)...)
	for range 2 { // from events, and after a reload from the list
		waitForHeading(ctx, t, "All 3 members are alive, and http is deploying on host0001.")
		waitForText(ctx, t, "#service-list", "2 of 3 up, 1 deploying")
		waitFor(ctx, t, "no problem", "document.querySelector('#attention').hidden && document.querySelector('#banner').className === 'ok'")
		if err := chromedp.Do(ctx, chromedp.Navigate(url)); err != nil {
			t.Fatal(err)
		}
	}
	f.set(withTags(v2, deploying, v1)...)
	waitForText(ctx, t, "#service-list", "releases: v1 on 2, v2 on 1")
	waitForText(ctx, t, "#events", "http came backrelease: v1 → v2", "http deploying")
	waitFor(ctx, t, "no outage", "!/went down|is down|deploying_/.test(document.querySelector('#events').textContent)")
	shoot(ctx, t, "deploy")
	checkReadable(ctx, t)

	f.set(withTags(v2, "down_http=80 release=<b>", "port_http=80")...)
	waitForHeading(ctx, t, "All 3 members are alive, but http is down on host0002.")
	waitForText(ctx, t, "#problems", "host0002http went down")
	waitForText(ctx, t, "#service-list", "releases: no tag on 1, <b> on 1, v2 on 1")

	var many []string
	for i := range 5 {
		many = append(many, fmt.Sprintf("port_http=80 release=%d%s", i, strings.Repeat("w", 100)))
	}
	f.set(withTags(many...)...)
	waitForText(ctx, t, "#service-list", "… on 1, and 2 others")
	checkReadable(ctx, t)
}

func TestPagePrefersTheReleaseOfTheService(t *testing.T) {
	const others = "port_api=81 release=v7 "
	const v1, v2 = others + "port_http=80 release_http=v1", others + "port_http=80 release_http=v2"
	f := newFake(withTags(v1, v1, v1)...)
	ctx := openPage(t, serve(t, f), 1440, 900)
	waitForText(ctx, t, "#service-list", "api3 of 3 uprelease: v7 on 3", "http3 of 3 uprelease: v1 on 3")
	f.set(withTags(v2, others+"down_http=80 deploying_http=release release_http=unfinished", v1)...)
	waitForText(ctx, t, "#service-list", "1 deployingreleases: v1 on 1, v2 on 1")
	shoot(ctx, t, "release")
}

func TestEventsTellHowAReleaseHasEnded(t *testing.T) {
	const up, installing = "port_http=80 release_http=", "down_http=80 deploying_http=release release_http=unfinished"
	f := newFake(withTags(up+"v1", up+"v1", up+"v1")...)
	url := serve(t, f)
	ctx := openPage(t, url, 1440, 900)
	for _, tags := range [][]string{
		{installing, up + "v1", up + "v1"}, {up + "unfinished", up + "v1", up + "v1"}, {up + "v2", up + "v1", up + "v1"},
		{up + "v2", installing, up + "v1"}, {up + "v2", installing + " reverting_http=v3", up + "v1"},
		{up + "v2", up + "unfinished reverting_http=v3", up + "v1"}, {up + "v2", up + "v1", up + "v1"},
		{up + "v2", up + "v1", installing}, {up + "v2", up + "v1", up + "unfinished"},
	} {
		f.set(withTags(tags...)...)
		request(t, "GET", url+"/v1/members", "") // records the change
	}
	for range 2 { // from the stream, and after a reload from the list
		waitForText(ctx, t, "#events", "host0001 installed http v2, replacing v1", "host0002 failed to install http v3",
			"host0002 reverted to http v1", "host0003 has not finished installing http")
		waitFor(ctx, t, "no open install of host0001", "!document.querySelector('#events').textContent.includes('host0001 has not')")
		shoot(ctx, t, "story")
		if err := chromedp.Do(ctx, chromedp.Navigate(url)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestReleaseOfTheInstalledVersionIsNotARevert(t *testing.T) {
	const up = "port_http=80 release_http="
	f := newFake(withTags(up + "v1")...)
	url := serve(t, f)
	ctx := openPage(t, url, 1440, 900)
	for _, tags := range []string{up + "unfinished installing_http=v1", up + "unfinished", up + "v1"} {
		f.set(withTags(tags)...)
		request(t, "GET", url+"/v1/members", "") // records the change
	}
	waitForText(ctx, t, "#events", "host0001 reinstalled http v1")
}

func TestSearchFindsWhatThePageShows(t *testing.T) {
	const long = "payments-gateway-eu1"
	ctx := openPage(t, serve(t, newFake(withTags("role=web port_"+long+"=80", "role=webhook down_http=80", "role=db down_http=80 drain_http=")...)), 1440, 900)
	for search, want := range map[string]string{
		"10.0.0.2:7946": "host0002", "drained": "host0003", "down": "host0002", "role=web": "host0001", "role=we": "host0002,host0001",
	} {
		evaluate[any](ctx, t, fmt.Sprintf("location.hash = new URLSearchParams({q: %q}).toString()", search))
		waitFor(ctx, t, "the result of "+search, fmt.Sprintf(`document.querySelector('#active-filter').textContent.includes('“%s”') &&
			[...document.querySelectorAll('tbody [data-member]')].map((e) => e.dataset.member).join() === %q`, search, want))
	}
	waitFor(ctx, t, "whole names of services", "[...document.querySelectorAll('#service-list li > bdi')].every((e) => e.scrollWidth <= e.clientWidth)")
}

func TestBackClosesTheDialog(t *testing.T) {
	ctx := openPage(t, serve(t, newFake(cluster(3)...)), 390, 844)
	waitForText(ctx, t, "#members tbody", "host0002")
	for _, closing := range []string{"document.querySelector('#close').click()", "history.back()"} {
		evaluate[any](ctx, t, "document.querySelector('tbody [data-member=host0002]').click()")
		waitFor(ctx, t, "the dialog", "document.querySelector('#member').open")
		evaluate[any](ctx, t, closing)
		waitFor(ctx, t, "the page without the dialog", "document.querySelector('#member').open === false && location.hash === ''")
	}
}

func TestPageListsCountersApartFromTheVerdict(t *testing.T) {
	url := serve(t, newFake(cluster(3)...))
	ctx := openPage(t, url, 1440, 900)
	for _, tt := range []struct{ counter, problems string }{
		{"strangers_passed_over", ""},
		{"events_replaced", ""},
		{"streams_bad", "!7streams badgrowing"},
		{"packets_wrong_key", "!7packets from a host with a different encryption keygrowing"},
		{"handler_events_dropped", "!7handler events droppedgrowing"},
		{"packets_dropped", "!7packets dropped because this agent read them too slowlygrowing"},
	} {
		// The agent sends its counters only every 10 s. The click draws the page.
		waitFor(ctx, t, "the effect of "+tt.counter, fmt.Sprintf(`import('./cluster.js').then((m) => { window.state = m.cluster; });
			state.trouble.set(%[1]q, 7);
			state.growing = new Map([[%[1]q, Date.now()]]);
			document.querySelector('#show-members').click();
			document.querySelector('h1').textContent === %[2]q && document.querySelector('#problems').textContent === %[3]q`,
			tt.counter, "All 3 members are alive.", tt.problems))
	}
	waitFor(ctx, t, "the slow agent", `state.growing.clear();
		state.status.health = 3;
		state.slowSince = Date.now() - 10000;
		document.querySelector('#show-members').click();
		document.querySelector('h1').textContent === 'All 3 members are alive.' &&
			document.querySelector('#problems').textContent === '!This agentis slow: health score 3 (0 is healthy)'`)
}
