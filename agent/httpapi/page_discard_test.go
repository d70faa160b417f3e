//go:build real

package httpapi

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	cdpruntime "github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"

	"serf/sim/testutil"
)

// discardsPage is the page chrome://discards, with which Chromium discards tabs as it does when
// memory is short.
type discardsPage struct {
	t   *testing.T
	ctx context.Context
	url string // of the tab that its methods are about
}

// run evaluates an expression, which may await. It has the tab in the variable tab, and the methods
// of the page in tabs.
func (d discardsPage) run(expression string) string {
	d.t.Helper()
	script := fmt.Sprintf(`(async () => {
		const tabs = (await import('chrome://discards/discards.js')).getOrCreateDetailsProvider();
		const tab = (await tabs.getTabDiscardsInfo()).infos.find((info) => info.tabUrl.startsWith(%q));
		return String(%s);
	})()`, d.url, expression)
	text, err := chromedp.Run(d.ctx, chromedp.Evaluate[string](script, func(p *cdpruntime.EvaluateParams) { p.AwaitPromise = new(true) }))
	testutil.Require(d.t, err)
	return text
}

func (d discardsPage) waitFor(expression, want string) {
	d.t.Helper()
	testutil.Eventually(d.t, expression+" is "+want, func() bool { return d.run(expression) == want })
}

// A discarded tab runs no script, and keeps its last title.
func TestDiscardedTabShowsNoCheckMarkAndRecovers(t *testing.T) {
	f := newFake(cluster(5)...)
	url := serve(t, f)
	profile := t.TempDir()
	testutil.WriteFile(t, filepath.Join(profile, "Local State"), `{"internal_only_uis_enabled": true}`)
	d := discardsPage{t, newTab(t, chromedp.UserDataDir(profile)), url}
	testutil.Require(t, chromedp.Do(d.ctx, chromedp.Navigate("chrome://discards")))
	// The test does not attach to this tab yet, because Chromium would then keep it alive.
	_, err := chromedp.Call(d.ctx, target.CreateTarget, target.CreateTargetParams{URL: url + "/#q=role%3Ddb"})
	testutil.Require(t, err)
	d.waitFor("tab?.title", "✓ serf")

	own := chromedp.FromContext(d.ctx).Target.TargetID
	_, err = chromedp.Call(d.ctx, target.ActivateTarget, target.ActivateTargetParams{TargetID: own})
	testutil.Require(t, err)
	d.waitFor("tab.title", "– serf")
	const urgent = 1 // the reason for a discard if memory is short
	d.run(fmt.Sprintf("await tabs.discardById(tab.id, %d)", urgent))
	d.waitFor("tab.discardCount", "1")
	f.set(cluster(10)...)
	testutil.Want(t, "the title of the discarded tab", d.run("tab.title"), "– serf")

	d.run("tabs.loadById(tab.id)")
	d.waitFor("tab.title", "✕ 1 failed · serf")
	targets, err := chromedp.Targets(d.ctx)
	testutil.Require(t, err)
	for _, info := range targets {
		if strings.HasPrefix(info.URL, url) {
			tab, cancel := chromedp.NewContext(d.ctx, chromedp.WithTargetID(info.TargetID))
			defer cancel()
			waitFor(tab, t, "a discard", "document.wasDiscarded")
			waitForHeading(tab, t, "1 of 10 members has failed")
			waitForText(tab, t, "#active-filter", "2 members match “role=db”")
			return
		}
	}
	t.Error("the tab is gone")
}
