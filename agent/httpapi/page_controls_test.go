//go:build real

package httpapi

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"serf/agent"
	"serf/agent/auth"
	"serf/sim/testutil"
)

func TestSearchOnAPhoneShowsItsResultOnTheScreen(t *testing.T) {
	f := newFake(cluster(100)...)
	ctx := openPage(t, serve(t, f), 390, 844)
	waitForText(ctx, t, "#members", "host0008")
	for search, want := range map[string]string{"host0042": "1 member ", "failed": "2 members ", "alive": "98 members "} {
		evaluate[any](ctx, t, fmt.Sprintf("location.hash = 'q=%s'", search))
		waitFor(ctx, t, "the result of "+search, fmt.Sprintf(`document.querySelector('#active-filter').textContent.startsWith(%q) &&
			document.querySelector('#members tbody tr').getBoundingClientRect().top < innerHeight / 2`, want))
	}
	shoot(ctx, t, "search")
}

func TestAgesDoNotDependOnTheClockOfTheBrowser(t *testing.T) {
	for _, minutes := range []int{-10, 90} {
		failure := agent.Failure{Member: "host0002", Time: time.Now().Add(-5 * time.Minute), Cause: agent.CauseStopped}
		url, ctx := serve(t, newFake(cluster(3)...), withFailures(failure)), newTab(t)
		script := fmt.Sprintf("{ const now = Date.now; Date.now = () => now() + %d * 60000; }", minutes)
		_, err := chromedp.Call(ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: script})
		testutil.Require(t, err)
		testutil.Require(t, chromedp.Do(ctx, chromedp.Navigate(url)))
		waitFor(ctx, t, "the age of the failure", `/failed [5-8] min ago/.test(document.querySelector('#problems').textContent)`)
	}
}

func TestLinksWorkAfterALoginUntilTheLogout(t *testing.T) {
	ctx := visit(t, serve(t, newFake(cluster(3)...), func(c *Config) { c.Anonymous.Local = auth.None }))
	waitForHeading(ctx, t, "This agent requires a token.")
	evaluate[any](ctx, t, fmt.Sprintf("document.querySelector('#token').value = %q; document.querySelector('#submit').click()", operatorToken))
	for link, want := range map[string]string{"metrics": "serf_members", "openapi.json": "operationId"} {
		waitForHeading(ctx, t, "All 3 members are alive.")
		evaluate[any](ctx, t, fmt.Sprintf("document.querySelector('a[href=%q]').click()", link))
		waitForText(ctx, t, "body", want)
		evaluate[any](ctx, t, "history.back()")
	}
	waitForHeading(ctx, t, "All 3 members are alive.")
	waitFor(ctx, t, "the button", "document.querySelector('#log-out').checkVisibility()")
	evaluate[any](ctx, t, "document.querySelector('#log-out').click()")
	waitForHeading(ctx, t, "This agent requires a token.")
	waitFor(ctx, t, "nothing of the cluster", "!document.body.textContent.includes('host0001') && sessionStorage.length === 0")
}
