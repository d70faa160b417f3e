//go:build real

package httpapi

import (
	"context"
	"fmt"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"serf/agent"
	"serf/agent/internal/verdict"
	"serf/eventbus"
)

// waitForText waits until the element of a selector contains all texts.
func waitForText(ctx context.Context, t *testing.T, selector string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		waitFor(ctx, t, text+" in "+selector, fmt.Sprintf("document.querySelector(%q).textContent.includes(%q)", selector, text))
	}
}

func evaluate[T any](ctx context.Context, t *testing.T, script string) T {
	t.Helper()
	value, err := chromedp.Run(ctx, chromedp.Evaluate[T](script))
	if err != nil {
		t.Fatalf("%s: %v", script, err)
	}
	return value
}

const handlerHeading = "Needs attention: host0001: the handler for user:deploy has failed"

// withHandlerConcern gives the verdict the concern of an agent whose event handler fails.
func withHandlerConcern(c *Config) {
	concern := verdict.Concern{ID: "handlers", Member: "host0001", Text: "host0001: the handler for user:deploy has failed"}
	c.Verdict = func() verdict.Verdict { return verdict.Of(c.Agent.RatedView()).With([]verdict.Concern{concern}) }
}

func TestPageExplainsAnIncident(t *testing.T) {
	members, now := cluster(5), time.Now()
	f := newFake(members...)
	address := serve(t, f, withHandlerConcern,
		withFailures(agent.Failure{Member: "host0002", Time: now, Cause: agent.CauseStopped, Detail: "its host refused connections"}),
		withHandlers(HandlerStatus{Filters: "user:deploy", Runs: 3, Failed: 2, FailedInRow: 2, LastError: "exit status 1", LastFailure: now},
			HandlerStatus{Filters: "query", RunningSince: now.Add(-time.Hour), Queued: 7}))
	ctx := openPage(t, address, 1440, 900)
	waitForHeading(ctx, t, handlerHeading)
	waitForText(ctx, t, "#problems", "Handler for user:deployexit status 1, 2 of 3 runs failed", "still running, 7 events waiting")
	waitFor(ctx, t, "no second item for a handler", "!document.querySelector('#problems').textContent.includes('the handler for')")

	members[1] = newMember("host0002", eventbus.StatusAlive, "role", "web", "version", "1.4.3", "a", "1", "b", "2", "c", "3")
	f.set(members...)
	waitForText(ctx, t, "#events", "10.0.0.2:7946 → 10.0.0.1:7946", "and 3 more")
	waitForText(ctx, t, "#members tbody", "a=1b=2c=3role=webversion=1.4.3")
	evaluate[any](ctx, t, "document.querySelector('tbody [data-member=host0002]').click()")
	waitForText(ctx, t, "#member[open] #member-history", "version: 1.4.2 → 1.4.3", "+a=1", "−dc=west")

	failed := *members[1]
	failed.Status, members[1] = eventbus.StatusFailed, &failed
	f.set(members...)
	waitForText(ctx, t, "#member-facts", "Cause: agent stopped", "Its host refused connections.", "serf force-leave host0002")
	waitFor(ctx, t, "the failure with seconds",
		`/^\d\d:\d\d:\d\dfailedagent stopped$/.test(document.querySelector('#member-history li').textContent)`)
	shoot(ctx, t, "member")
	checkReadable(ctx, t)
	if err := chromedp.Do(ctx, chromedp.KeyEvent("\x1b")); err != nil {
		t.Fatal(err)
	}
	waitFor(ctx, t, "the end of the dialog", "!document.querySelector('#member').open && location.hash === ''")
	waitForText(ctx, t, "#problems", "host0002agent stopped")
}

func TestPageShowsWhatTheAgentHasSent(t *testing.T) {
	f := newFake(cluster(2)...)
	ctx := openPage(t, serve(t, f), 390, 844)
	f.events <- eventbus.Event{Type: eventbus.QuerySent, Name: "load", Payload: []byte("v1")}
	f.events <- eventbus.Event{Type: eventbus.RunSent, Name: "deploy", Payload: []byte("7f3a")}
	waitForText(ctx, t, "#events", "Sent query load: v1", "Sent run deploy: ID 7f3a")
}

func TestPageKeepsTheSelectionInItsURL(t *testing.T) {
	ctx := openPage(t, serve(t, newFake(cluster(100)...)), 1440, 900)
	waitFor(ctx, t, "the members", "document.querySelectorAll('tbody tr').length === 100")
	evaluate[any](ctx, t, `document.querySelector('#search').focus()`)
	if err := chromedp.Do(ctx, chromedp.KeyEvent("dc=west 005")); err != nil {
		t.Fatal(err)
	}
	evaluate[any](ctx, t, `for (const s of ['[data-status=failed]', '[data-group=db]', 'tbody [data-member]']) document.querySelector(s).click()`)
	const selected = `location.hash === '#q=dc%3Dwest+005&status=failed&by=role&group=db&member=host0058' &&
		document.querySelector('#search').value === 'dc=west 005' && document.querySelectorAll('tbody tr').length === 1 &&
		document.querySelector('#member[open] h2').textContent === 'host0058'`
	waitFor(ctx, t, "the selection", selected)
	evaluate[any](ctx, t, "window.isOld = true; location.reload()")
	waitFor(ctx, t, "the selection after a reload", "!window.isOld && "+selected)
	evaluate[any](ctx, t, "location.hash = 'status=constructor&group=x&member=%E0%A4%A'")
	waitForText(ctx, t, "#member-facts", "This agent does not list this member.")
	waitFor(ctx, t, "all members", "document.querySelectorAll('tbody tr').length === 100")
}

func TestCommandsOfThePageAreSafeToPaste(t *testing.T) {
	quoted := []string{"web-1.example", "a b", "it's", `\';echo x;'`, `a\`, "$(echo x)", "`echo x`", "*", "~", "=ls", "!!", "-prune", "{a,b}", "né"}
	omitted := []string{"a\necho x", "a\x1b[201~b", "a\u202eb", "a\xffb", "-v"}
	members := []*eventbus.Member{newMember("", eventbus.StatusAlive)}
	for _, name := range slices.Sorted(slices.Values(slices.Concat(quoted, omitted))) {
		members = append(members, newMember(name, eventbus.StatusFailed))
	}
	ctx := openPage(t, serve(t, newFake(members...)), 390, 844)
	commandsFor := func(name string) []string {
		evaluate[any](ctx, t, "location.hash = ''")
		waitFor(ctx, t, "no dialog", "!document.querySelector('#member').open")
		evaluate[any](ctx, t, fmt.Sprintf("location.hash = %q", "member="+url.QueryEscape(name)))
		waitForText(ctx, t, "#member[open] #member-facts", "failed")
		return evaluate[[]string](ctx, t, "[...document.querySelectorAll('#member code')].map((e) => e.textContent)")
	}
	for _, name := range omitted {
		if got := commandsFor(name); !slices.Equal(got, []string{"serf doctor"}) {
			t.Errorf("%q: got the commands %q, want only one without the name", name, got)
		}
	}
	for _, name := range quoted {
		script := strings.ReplaceAll(strings.Join(commandsFor(name), "\n"), "serf ", `printf '%s|' `)
		if name[0] == '-' {
			name = "--|" + name
		}
		for _, shell := range []string{"sh", "bash", "zsh", "fish"} {
			out, err := exec.CommandContext(t.Context(), shell, "-c", script).CombinedOutput()
			if want := "doctor|" + name + "|force-leave|" + name + "|"; string(out) != want {
				t.Errorf("%s runs %s: got %q and %v, want %q", shell, script, out, err, want)
			}
		}
	}
}

func TestCrashLoopIsOneWholeItem(t *testing.T) {
	const cause = "failed 3 times in the last hour, most recently 12s ago (agent stopped: its host refused connections, as reported by host0003)"
	concern := verdict.Concern{ID: "failures", Member: "host0002", Text: "host0002 (10.0.0.2:7946): " + cause, Remedy: "read its log"}
	address := serve(t, newFake(cluster(3)...),
		withFailures(agent.Failure{Member: "host0002", Time: time.Now(), Cause: agent.CauseStopped}),
		func(c *Config) {
			c.Verdict = func() verdict.Verdict { return verdict.Of(c.Agent.RatedView()).With([]verdict.Concern{concern}) }
		})
	ctx := openPage(t, address, 390, 844)
	waitFor(ctx, t, "one item", fmt.Sprintf("document.querySelector('#problems').textContent === %q", "!host0002"+cause+"Next: read its log"))
	checkReadable(ctx, t)
}

func TestBannerIsNotGreenWhileTheVerdictLags(t *testing.T) {
	members := cluster(3)
	f := newFake(members...)
	lagging := verdict.Verdict{Result: verdict.OK, Text: "All 3 members are alive."}
	ctx := openPage(t, serve(t, f, func(c *Config) { c.Verdict = func() verdict.Verdict { return lagging } }), 1440, 900)
	waitFor(ctx, t, "a green banner", "document.querySelector('#banner').className === 'ok'")
	f.set(members[0], newMember("host0002", eventbus.StatusFailed), members[2])
	waitForText(ctx, t, "#problems", "host0002")
	if look := evaluate[string](ctx, t, "document.querySelector('#banner').className"); look == "ok" {
		t.Error("a green check mark stands above a failed member")
	}
}

func TestTextIsNotTruncatedInsideAnEmoji(t *testing.T) {
	f := newFake(cluster(2)...)
	ctx := openPage(t, serve(t, f), 390, 844)
	start := strings.Repeat("x", 509)
	f.events <- eventbus.Event{Type: eventbus.User, Name: "note", Payload: []byte(start + "👩‍🔧")}
	waitForText(ctx, t, "#events", start+"…")
}

func TestEachHandlerHasItsOwnNextStep(t *testing.T) {
	now := time.Now()
	concerns := []verdict.Concern{
		{ID: "handlers", Member: "host0001", Text: "host0001: the handler for query may be hung", Remedy: "kill it"},
		{ID: "handlers", Member: "host0001", Text: "host0001: the handler for user:deploy has failed", Remedy: "read the log"},
	}
	address := serve(t, newFake(cluster(3)...),
		withHandlers(
			HandlerStatus{Filters: "user", Runs: 9, Failed: 1, LastError: "exit status 1", LastFailure: now}, // has recovered
			HandlerStatus{Filters: "user:deploy", Runs: 1, Failed: 1, FailedInRow: 1, LastError: "exit status 2", LastFailure: now},
			HandlerStatus{Filters: "query", RunningSince: now.Add(-time.Hour)}),
		func(c *Config) {
			c.Verdict = func() verdict.Verdict { return verdict.Of(c.Agent.RatedView()).With(concerns) }
		})
	ctx := openPage(t, address, 1440, 900)
	waitForText(ctx, t, "#problems", "1 of 9 runs failedfailed", "1 of 1 run failedNext: read the log", "may be hungNext: kill it")
}
