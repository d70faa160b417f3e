package check

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// Frameworks and proxies redirect to HTTPS without running the application, so a broken version
// sends that redirect too. A check with only a path therefore asks again. If that does not reach
// the path, the redirect passes, because a failure would take all servers out together.

// redirectsMax is enough for a change of the host, the scheme and the final slash.
const redirectsMax = 3

// redirect is the response to a check with only a path that redirects to this target.
type redirect string

func (r redirect) Error() string { return "redirect to " + string(r) }

// follow calls ask, and does so again while redirects change only the scheme, the host name or the
// final slash. It does not request other pages, such as a login, which may have a rate limit.
func (c Check) follow(ask func(Check) error) Result {
	first := resultOf(ask(c))
	for r, left := first, redirectsMax; r.Redirect != "" && left > 0; left-- {
		next, isSamePage := c.redirectedTo(r.Redirect)
		if !isSamePage {
			r.leadsOn = left < redirectsMax
			return r
		}
		if next == c {
			// The server ignores the header. Port 443 is not an alternative, because it may belong
			// to a load balancer, which would let another server respond.
			break
		}
		c = next
		r = resultOf(ask(c))
		if r.Kind != Passed {
			r.Err = fmt.Errorf("%w after a %v", r.Err, redirect(first.Redirect))
		}
		status, _ := errors.AsType[badStatus](r.Err)
		if r.Kind == Slow || (r.Kind == Failed && status <= http.StatusInternalServerError) {
			// An unknown host name gives status 500 in some applications. A stopped one gives 502 or 503.
			return Result{Redirect: first.Redirect, doubt: r.Err}
		}
		if r.Redirect == "" {
			return r
		}
	}
	return first
}

// redirectedTo returns the check that requests target, unless that is another page than c's.
func (c Check) redirectedTo(target string) (_ Check, isSamePage bool) {
	path, _, _ := strings.Cut(c.path, "?")
	base, err := url.ParseRequestURI(path)
	if err != nil {
		return c, false
	}
	u, err := base.Parse(target)
	if err != nil || strings.TrimSuffix(u.EscapedPath(), "/") != strings.TrimSuffix(path, "/") {
		return c, false
	}
	query := c.path[len(path):]
	c.path, c.host = cmp.Or(u.EscapedPath(), "/")+query, cmp.Or(u.Host, c.host)
	c.isForwarded = c.isForwarded || u.Scheme == "https"
	return c, true
}

// location returns the target of a redirect without its query, which can have secrets.
func location(response *http.Response) string {
	target, _, _ := strings.Cut(response.Header.Get("Location"), "?")
	return target
}

// resolve lets a rejection, status 500 or a timeout after a redirect fail if the page has worked before. A
// version that lacks the page must not be released.
func (s *service) resolve(r Result) Result {
	if (r.doubt != nil && s.hasWorked) || (r.isLate() && s.hangs) {
		return resultOf(r.doubt)
	}
	s.hasWorked = s.hasWorked || r.HasWorked()
	return r
}
