//go:build real

package recipes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// browsersPerBalancer is the number of clients, each of which keeps its own connections.
	browsersPerBalancer = 6
	// hangTimeout is longer than all attempts of a load balancer to connect, and shorter than its
	// wait for a response on a connection to a dead host.
	hangTimeout = 40 * time.Second
	// dropEvery is the number of requests from one request for dropPage to the next.
	dropEvery = 100
)

// The pages of testdata/shop.
const (
	homePage  = "/"
	orderPage = "/order"     // takes a POST
	payPage   = "/order/pay" // takes a POST, and 200 ms
	slowPage  = "/slow"      // takes 2 s
	dropPage  = "/drop"      // closes the connection without a response
)

// visit is one request of a browser.
type visit struct {
	page            string
	isDone          bool
	server, version string // empty after an error
	err             error
}

// statusError is a response with another status than 200.
type statusError int

func (e statusError) Error() string { return fmt.Sprintf("status %d", int(e)) }

func (v visit) hasErrorStatus() bool {
	_, ok := errors.AsType[statusError](v.err)
	return ok
}

func (v visit) hasHung() bool {
	e, ok := errors.AsType[*url.Error](v.err)
	return ok && e.Timeout()
}

// wasCutOff reports whether the load balancer has closed the connection instead of responding.
func (v visit) wasCutOff() bool { return v.err != nil && !v.hasErrorStatus() && !v.hasHung() }

// visitors are the browsers that use one load balancer over HTTPS. They keep their connections, and
// send requests at a fixed rate, however long the earlier requests take.
type visitors struct {
	balancer *balancer

	pause sync.Mutex // while it is locked, no request begins

	mu     sync.Mutex
	visits []visit // in the order in which they began
}

// newBrowser returns a client that uses one load balancer, and trusts the given certificate.
func (s *site) newBrowser(lb *balancer, certificate string, triesHTTP2 bool) *http.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(certificate))
	transport := &http.Transport{
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return s.dial(ctx, network, lb.Host.Addr+":443")
		},
		TLSClientConfig:     &tls.Config{RootCAs: roots},
		ForceAttemptHTTP2:   triesHTTP2,
		MaxIdleConnsPerHost: 6,
	}
	s.Cleanup(transport.CloseIdleConnections)
	return &http.Client{
		Transport: transport, Timeout: hangTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// startVisitors sends requests until the test ends. The browsers trust the given certificate.
func (s *site) startVisitors(lb *balancer, certificate string, interval time.Duration) *visitors {
	var browsers []*http.Client
	for i := range browsersPerBalancer {
		browsers = append(browsers, s.newBrowser(lb, certificate, i%2 == 0))
	}
	v := &visitors{balancer: lb}
	var wg sync.WaitGroup
	wg.Go(func() {
		// A fixed order of pages could fall into step with the load balancer's order of servers.
		random := rand.New(rand.NewPCG(1, 1))
		for n, tick := 0, time.Tick(interval); s.Context().Err() == nil; n++ {
			browser, page := browsers[random.IntN(len(browsers))], choosePage(n, random)
			v.begin(page)
			wg.Go(func() {
				body, err := browse(s.Context(), browser, page)
				server, version, _ := strings.Cut(body, " ")
				v.mu.Lock()
				defer v.mu.Unlock()
				v.visits[n] = visit{page, true, server, version, err}
			})
			<-tick
		}
	})
	s.Cleanup(wg.Wait)
	return v
}

func (v *visitors) begin(page string) {
	v.pause.Lock()
	defer v.pause.Unlock()
	v.mu.Lock()
	defer v.mu.Unlock()
	v.visits = append(v.visits, visit{page: page})
}

// choosePage returns the page of request number n.
func choosePage(n int, random *rand.Rand) string {
	switch percent := random.IntN(100); {
	case n%dropEvery == dropEvery-1:
		return dropPage
	case percent < 25:
		return orderPage
	case percent < 27:
		return slowPage
	}
	return homePage
}

// browse requests a page. Like a browser, the client repeats a GET if the load balancer closes a
// connection that was idle. Unlike some browsers, it does not repeat a POST then.
func browse(ctx context.Context, browser *http.Client, page string) (string, error) {
	method, form := http.MethodGet, ""
	token := strings.Repeat("x", 64)
	if page == orderPage || page == payPage {
		method, form = http.MethodPost, "item=tea&csrfmiddlewaretoken="+token
	}
	request, err := http.NewRequestWithContext(ctx, method, "https://"+shopName+page, strings.NewReader(form))
	if err != nil {
		return "", err
	}
	// Django accepts a form only if the referrer has the scheme and the host name of the request.
	request.Header.Set("Referer", "https://"+shopName+homePage)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.AddCookie(&http.Cookie{Name: "csrftoken", Value: token})
	return bodyOf(browser.Do(request))
}

// count returns the number of requests that have begun.
func (v *visitors) count() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.visits)
}

// between returns the requests from number first to before end, except those for dropPage.
func (v *visitors) between(first, end int) []visit {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(v.visits[first:end]), func(v visit) bool { return v.page == dropPage })
}

// bodyOf returns the body of a response that has the status 200.
func bodyOf(response *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", statusError(response.StatusCode)
	}
	return string(body), err
}
