//go:build real

package recipes

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"serf/sim/real/process"
)

const shopURL = "https://" + shopName

// An application exchanges more with its visitors than small pages. Two versions of the shop serve,
// as in the middle of a release.
func TestStreamsUploadsAndAssetsPassTheLoadBalancers(t *testing.T) {
	awaitTurn(t, t.Name())
	s := &site{T: t, blocks: readPages(t), network: process.NewNetwork(t)}
	w := s.startShop(2)
	w.change(httpsRecipe)
	w.webs[1].sh("cd /srv; cp -a releases/before-serf releases/v2; ln -sfnT releases/v2 current; systemctl restart shop")
	for _, lb := range w.balancers {
		checks := map[string]func(*http.Client) error{"stream": checkStream, "upload": checkUpload, "WebSocket": checkWebSocket}
		// The manual names both of these limits.
		if lb.program == "nginx" {
			checks["assets"] = checkAssets
		}
		if lb.program != "caddy" || !strings.HasPrefix(lb.sh("caddy version"), "2.6.") {
			checks["broken download"] = checkBrokenDownload
		}
		browser := s.newBrowser(lb, w.shopCertificate, false)
		for name, check := range checks {
			t.Run(lb.program+"/"+name, func(t *testing.T) {
				t.Parallel()
				// The load balancer may still be loading its certificate, or a list with web2.
				process.Eventually(t, name, func() error { return check(browser) })
			})
		}
	}
}

func checkStream(browser *http.Client) error {
	const want = 1000
	body, err := bodyOf(browser.Get(shopURL + "/export"))
	if got := strings.Count(body, "row\n"); err == nil && got != want {
		return fmt.Errorf("got %d rows, want %d", got, want)
	}
	return err
}

func checkBrokenDownload(browser *http.Client) error {
	body, err := bodyOf(browser.Get(shopURL + "/broken-export"))
	if body == "" || !errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("got %d bytes and the error %v, want a body that breaks off", len(body), err)
	}
	return nil
}

func checkUpload(browser *http.Client) error {
	file := bytes.Repeat([]byte("photo"), 1<<20) // five times the default limit of nginx
	got, err := bodyOf(browser.Post(shopURL+"/upload", "image/jpeg", bytes.NewReader(file)))
	if want := fmt.Sprintf("%x", sha256.Sum256(file)); err == nil && got != want {
		return fmt.Errorf("got the checksum %q, want %q", got, want)
	}
	return err
}

func checkWebSocket(browser *http.Client) error {
	// These are the examples of RFC 6455: a key, and the message "Hello" with and without a mask.
	const key, sent, want = "dGhlIHNhbXBsZSBub25jZQ==", "\x81\x85\x37\xfa\x21\x3d\x7f\x9f\x4d\x51\x58", "\x81\x05Hello"
	ctx, cancel := context.WithTimeout(context.Background(), hangTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, shopURL+"/echo", nil)
	if err != nil {
		return err
	}
	request.Header = http.Header{
		"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "Sec-Websocket-Key": {key}, "Sec-Websocket-Version": {"13"},
	}
	// A client with a timeout would return a body that cannot be written to.
	response, err := browser.Transport.RoundTrip(request)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { response.Body.Close() })
	socket, isOpen := response.Body.(io.ReadWriter)
	if !isOpen {
		return statusError(response.StatusCode)
	}
	if _, err := io.WriteString(socket, sent); err != nil {
		return err
	}
	got, err := io.ReadAll(io.LimitReader(socket, int64(len(want))))
	if err == nil && string(got) != want {
		return fmt.Errorf("got the frame %q, want %q", got, want)
	}
	return err
}

// checkAssets repeats each request, so that some first reach the server with the other version.
func checkAssets(browser *http.Client) error {
	for _, file := range []string{"/assets/shop-before-serf.css", "/assets/shop-v2.css"} {
		for range sampleResponses {
			if _, err := bodyOf(browser.Get(shopURL + file)); err != nil {
				return fmt.Errorf("%s: %w", file, err)
			}
		}
	}
	return nil
}
