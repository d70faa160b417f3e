//go:build real

package dist

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// forward returns a URL of this machine for a Unix socket on h, as an SSH tunnel would.
func (h *host) forward(socket string) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Require(h.t, err)
	h.t.Cleanup(func() { _ = ln.Close() })
	relay := func(client net.Conn) {
		defer client.Close()
		agent, err := net.Dial("unix", "/proc/"+h.pid+"/root"+socket)
		if err != nil {
			return // the agent is not running
		}
		go func() {
			defer agent.Close()
			_, _ = io.Copy(agent, client)
		}()
		_, _ = io.Copy(client, agent)
	}
	go func() {
		for {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			go relay(client)
		}
	}()
	return "http://" + ln.Addr().String()
}

// awaitPage waits until the title and the text of the page contain all parts.
func awaitPage(tab context.Context, t *testing.T, parts ...string) {
	t.Helper()
	process.Eventually(t, "the page", func() error {
		text, err := chromedp.Run(tab, chromedp.Evaluate[string]("document.title + ' ' + document.body.innerText"))
		text = strings.Join(strings.Fields(text), " ")
		for _, part := range parts {
			if err == nil && !strings.Contains(text, part) {
				return fmt.Errorf("got %q, want %q in it", text, part)
			}
		}
		return err
	})
}

func TestOpenPageFollowsStopAndRestartOfTheUnit(t *testing.T) {
	t.Parallel()
	testutil.NeedPrograms(t, "chromium")
	h := newHost(t)
	h.run("dpkg --purge serf; " + install + `
		systemd-run --quiet --unit=db serf agent -node=db -bind=127.0.0.2 -rpc-addr=127.0.0.2:7373`)
	h.configure(`{"node_name": "lb", "bind": "127.0.0.1", "retry_join": ["127.0.0.2"], "http_addr": "unix:///run/serf/http.sock"}`)
	h.run(`systemd-run --quiet --unit=web serf agent -node=web -bind=127.0.0.3 -rpc-addr=127.0.0.3:7373 -retry-join=127.0.0.1`)

	options := append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]), chromedp.NoSandbox) // the test runs as root
	tab, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	defer cancel()
	tab, cancel = chromedp.NewContext(tab)
	defer cancel()
	h.waitFor("test -S /run/serf/http.sock")
	testutil.Require(t, chromedp.Do(tab, chromedp.Navigate(h.forward("/run/serf/http.sock"))))
	awaitPage(tab, t, "✓ serf", "All 3 members are alive.")

	h.run("systemctl stop serf")
	awaitPage(tab, t, "✕ serf", "No connection to this agent since")
	h.run("systemctl start serf")
	awaitPage(tab, t, "✓ serf", "All 3 members are alive.")

	h.run("systemctl kill --signal=KILL web")
	failed := []string{"✕ 1 failed · serf", "1 of 3 members has failed: web", "2 alive 1 failed", "127.0.0.3"}
	awaitPage(tab, t, failed...)
	h.waitFor("serf members -rpc-addr=127.0.0.2:7373 -status=failed | grep web")
	const watchTitle = `new MutationObserver(() => (window.wasGreen ||= document.title.startsWith('✓')))
		.observe(document.head, { childList: true, subtree: true }); window.wasGreen = false`
	_, err := chromedp.Run(tab, chromedp.Evaluate[bool](watchTitle))
	testutil.Require(t, err)
	// The event shows that the page follows the new agent.
	h.run("systemctl restart serf; serf event restarted")
	awaitPage(tab, t, append(failed, "Event restarted")...)
	wasGreen, err := chromedp.Run(tab, chromedp.Evaluate[bool]("window.wasGreen"))
	testutil.Require(t, err)
	testutil.Want(t, "the page was green during the restart", wasGreen, false)
}
