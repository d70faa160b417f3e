//go:build real

package httpapi

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/websocket"

	programs "serf/sim/real/process"
	"serf/sim/testutil"
)

// firefoxSettings keep Firefox on this host: it does not resolve names, and requests for other
// hosts go to a proxy that rejects them. The proxy's port is the argument.
const firefoxSettings = `
user_pref("network.proxy.type", 1);
user_pref("network.proxy.http", "127.0.0.1");
user_pref("network.proxy.http_port", %[1]d);
user_pref("network.proxy.ssl", "127.0.0.1");
user_pref("network.proxy.ssl_port", %[1]d);
user_pref("network.proxy.allow_bypass", false);
user_pref("network.proxy.failover_direct", false);
user_pref("network.dns.disabled", true);
user_pref("network.dns.native_https_query", false);
user_pref("network.trr.mode", 5);
user_pref("network.captive-portal-service.enabled", false);
user_pref("network.connectivity-service.enabled", false);
// One process for all tabs saves processor time.
user_pref("fission.autostart", false);
user_pref("dom.ipc.processCount", 1);
user_pref("dom.ipc.processCount.webIsolated", 1);
user_pref("dom.ipc.processPrelaunch.enabled", false);
`

// firefox controls a headless Firefox with WebDriver BiDi (https://www.w3.org/TR/webdriver-bidi/).
type firefox struct {
	t    *testing.T
	conn *websocket.Conn
}

// startFirefox starts Debian's Firefox with a new profile. It exits at the end of the test.
func startFirefox(t *testing.T) firefox {
	t.Helper()
	testutil.NeedPrograms(t, "firefox-esr")
	proxy := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(proxy.Close)
	profile := t.TempDir()
	testutil.WriteFile(t, filepath.Join(profile, "user.js"), fmt.Sprintf(firefoxSettings, proxy.Listener.Addr().(*net.TCPAddr).Port))
	const origin = "http://127.0.0.1"
	cmd := exec.Command("firefox-esr", "--headless", "--no-remote", "--profile", profile,
		"--remote-debugging-port=0", "--remote-allow-origins="+origin, "about:blank")
	cmd.Env = append(os.Environ(), "MOZ_CRASHREPORTER_DISABLE=1")
	var log programs.Output
	cmd.Stdout, cmd.Stderr = &log, &log
	p, err := programs.Start(cmd)
	testutil.Require(t, err)
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("Firefox has printed:\n%s", &log)
		}
	})
	var server struct {
		Port int `json:"ws_port"`
	}
	testutil.Eventually(t, "Firefox listens", func() bool {
		text, err := os.ReadFile(filepath.Join(profile, "WebDriverBiDiServer.json"))
		return err == nil && json.Unmarshal(text, &server) == nil
	})
	conn, err := websocket.Dial(fmt.Sprintf("ws://127.0.0.1:%d/session", server.Port), "", origin)
	testutil.Require(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	f := firefox{t, conn}
	f.call("session.new", fields{"capabilities": fields{}}, new(any))
	return f
}

type fields = map[string]any

// call runs a command and decodes its result. The session does not subscribe to events, so the next
// message is the response.
func (f firefox) call(method string, params fields, result any) {
	f.t.Helper()
	testutil.Require(f.t, f.conn.SetDeadline(time.Now().Add(testutil.HangTimeout)))
	testutil.Require(f.t, websocket.JSON.Send(f.conn, fields{"id": 1, "method": method, "params": params}))
	response := struct {
		Type, Message string
		Result        any
	}{Result: result}
	if err := websocket.JSON.Receive(f.conn, &response); err != nil || response.Type != "success" {
		f.t.Fatalf("%s %v: %v %s", method, params, err, response.Message)
	}
}

// firefoxPage is a window or tab.
type firefoxPage struct {
	firefox
	context string
}

// openWindow opens url in a new window. Other windows stay visible.
func (f firefox) openWindow(url string) firefoxPage {
	f.t.Helper()
	return f.open(url, fields{"type": "window"})
}

// openHidden opens url in a new tab in the background.
func (f firefox) openHidden(url string) firefoxPage {
	f.t.Helper()
	p := f.open(url, fields{"type": "tab", "background": true})
	p.waitFor("document.visibilityState", "hidden")
	return p
}

func (f firefox) open(url string, params fields) firefoxPage {
	f.t.Helper()
	var created struct{ Context string }
	f.call("browsingContext.create", params, &created)
	f.call("browsingContext.navigate", fields{"context": created.Context, "url": url, "wait": "complete"}, new(any))
	return firefoxPage{f, created.Context}
}

// evaluate returns the value of a JavaScript expression as text, or the exception that it throws.
func (p firefoxPage) evaluate(expression string) string {
	p.t.Helper()
	var evaluated struct {
		Result           struct{ Value string }
		ExceptionDetails struct{ Text string }
	}
	p.call("script.evaluate", fields{
		"expression": "String(" + expression + ")", "target": fields{"context": p.context}, "awaitPromise": false,
	}, &evaluated)
	return evaluated.Result.Value + evaluated.ExceptionDetails.Text
}

// waitFor waits until the value of a JavaScript expression begins with want.
func (p firefoxPage) waitFor(expression, want string) {
	p.t.Helper()
	programs.Await(p.t, testutil.HangTimeout, 100*time.Millisecond, expression, func() error {
		if got := p.evaluate(expression); !strings.HasPrefix(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// waitForHeading waits until the heading of the page begins with text.
func (p firefoxPage) waitForHeading(text string) {
	p.t.Helper()
	p.waitFor("document.querySelector('h1').textContent", text)
}
