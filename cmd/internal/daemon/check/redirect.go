package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"
)

// Frameworks and proxies redirect to HTTPS without running the application, so a broken version
// sends that redirect too. A check with only a path therefore asks again. If that does not reach
// the path, the redirect passes, because a failure would take all servers out together.

// redirectsMax is enough for a change of the host, the scheme and the final slash.
const redirectsMax = 3

// redirect is the result of an attempt that has passed with a redirect to this target.
type redirect string

func (r redirect) Error() string { return "redirect to " + string(r) }

// followed is the result of an attempt that has asked again after a redirect.
type followed struct {
	via    redirect
	result error // nil, a redirect to another page, or a failure
}

func (f followed) Error() string { return fmt.Sprintf("%v after a %v", f.result, f.via) }
func (f followed) Unwrap() error { return f.result }

// follow asks the same port again while redirects change only the scheme, the host name or the
// final slash. It does not request other pages, such as a login, which may have a rate limit. It
// returns followed, or first if the redirects do not lead to the path.
func (c Check) follow(ctx context.Context, hosts []netip.Addr, addr netip.AddrPort, first redirect) error {
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		// At its own deadline, the attempt would fail even if the path has never been fast enough.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*9/10)
		defer cancel()
	}
	next, isSamePage := c.redirectedTo(string(first))
	if !isSamePage {
		return first
	}
	for range redirectsMax {
		if next == c {
			// The server ignores the header. Port 443 is not an alternative, because it may belong
			// to a load balancer, which would let another server respond.
			break
		}
		c = next
		response, err := c.request(ctx, hosts, addr)
		switch {
		case err != nil && ctx.Err() != nil:
			return followed{first, errors.New("no response in time")}
		case err != nil:
			return followed{first, err}
		}
		result := Check{}.judge(response) // c has a host by now, but is still a check of a path
		if !isRedirect(result) {
			return followed{first, result}
		}
		if next, isSamePage = c.redirectedTo(location(response)); !isSamePage {
			return followed{first, result}
		}
	}
	return first
}

// redirectedTo returns the check that requests target, unless that is another page than c's.
func (c Check) redirectedTo(target string) (_ Check, isSamePage bool) {
	path, _, _ := strings.Cut(c.path, "?")
	u, err := url.Parse(target)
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

func isRedirect(result error) bool {
	_, is := errors.AsType[redirect](result)
	return is
}

// resolve turns the result followed into a pass, a redirect or a failure, and returns other results
// as they are.
func (s *service) resolve(result error) error {
	f, isFollowed := errors.AsType[followed](result)
	switch {
	case !isFollowed:
		s.hasWorked = s.hasWorked || result == nil
		return result
	case f.result == nil, isRedirect(f.result):
		s.hasWorked = true
		return f.result
	case s.hasWorked:
		return f
	}
	// A path that has never worked may reject only the check, as with an unknown host name.
	return f.via
}

// noteServerError records a status of 500 or more after a redirect that has passed. Suppose that the
// agent restarts while the application is broken: the path has never worked, but a broken fix must
// still not be committed.
func (s *service) noteServerError(result error) {
	_, isFollowed := errors.AsType[followed](result)
	if status, _ := errors.AsType[badStatus](result); isFollowed && !s.hasWorked && status >= http.StatusInternalServerError {
		s.status.ExitedAt, s.status.Reason = time.Now(), result.Error()
	}
}
