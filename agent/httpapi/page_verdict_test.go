//go:build real

package httpapi

import (
	"net/netip"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"serf/agent"
	"serf/agent/doctor"
	"serf/agent/rpc"
	"serf/sim/testutil"
	"serf/transport/memnet"
)

// site starts real agents on an in-memory network.
type site struct {
	t       *testing.T
	network *memnet.Network
	dir     string
}

// start starts a member with a snapshot, and joins it to the member with the address seed.
func (s site) start(name, addr, seed string) *agent.Agent {
	s.t.Helper()
	endpoint, err := s.network.Listen(netip.MustParseAddrPort(addr))
	testutil.Require(s.t, err)
	cfg := agent.Default(name)
	cfg.Transport, cfg.SnapshotPath = endpoint, filepath.Join(s.dir, name)
	a, err := agent.Start(cfg)
	testutil.Require(s.t, err)
	s.t.Cleanup(func() { _ = a.Shutdown() })
	_, err = a.Join(s.t.Context(), []string{seed}, false)
	testutil.Require(s.t, err)
	return a
}

func TestBrowsersShowNoCheckMarkInABadState(t *testing.T) {
	const lbAddr, webAddr = "10.0.0.1:7946", "10.0.0.2:7946"
	s := site{t, memnet.New(memnet.Config{}), t.TempDir()}
	lb := s.start("lb", lbAddr, lbAddr)
	web1, web2 := s.start("web1", webAddr, lbAddr), s.start("web2", "10.0.0.3:7946", lbAddr)
	tab, browser := newTab(t), startFirefox(t)
	var window firefoxPage
	show := func(a *agent.Agent) {
		url := serve(t, nil, func(c *Config) {
			c.Agent, c.Backend, c.Verdict = a, rpc.ForAgent(a), doctor.New(doctor.Config{Agent: a}).Verdict
		})
		testutil.Require(t, chromedp.Do(tab, chromedp.Navigate(url)))
		window = browser.openWindow(url)
	}
	want := func(heading, title, problem string) {
		t.Helper()
		waitForHeading(tab, t, heading)
		waitForTitle(tab, t, title)
		waitForText(tab, t, "#problems", problem)
		window.waitForHeading(heading)
		window.waitFor(titleAndIcon, title)
		window.waitFor("document.querySelector('#problems').textContent", problem)
	}
	tag := func(a *agent.Agent, tags map[string]string) { testutil.Require(t, a.SetTags(t.Context(), tags)) }
	show(lb)
	want("All 3 members are alive.", "✓ serf ✓", "")

	drained, up := map[string]string{"down_http": "80", "drain_http": "disk"}, map[string]string{"port_http": "80"}
	tag(web1, drained)
	tag(web2, drained)
	want("Needs attention: no alive member offers http", "! serf !", "!web1, web2no alive member offers http")
	shoot(tab, t, "all-drained")

	tag(web1, map[string]string{"port_http": "80", "release_http": "unfinished"})
	tag(web2, up)
	want("Needs attention: web1: the last install of http has not succeeded", "! serf !", "!web1")
	shoot(tab, t, "failed-revert")

	tag(web1, up)
	testutil.Require(t, web2.Shutdown())
	want("1 of 3 members has failed: web2", "✕ 1 failed · serf ✕", "✕web2")
	testutil.Eventually(t, "web1 lists web2 as failed", func() bool { return web1.Members()[2].Status == agent.StatusFailed })
	testutil.Require(t, lb.Shutdown())
	show(s.start("lb", lbAddr, webAddr))
	want("1 of 3 members has failed: web2", "✕ 1 failed · serf ✕", "✕web2")
}
