package render

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/render/serverlist"
)

// attemptsMax limits the concurrent checks, and so the open files.
const attemptsMax = 256

// checks has the check of each service. It is nil for a service that must not be probed.
type checks map[string]*check.Check

func parseChecks(texts []string) (checks, error) {
	parsed, given := checks{}, map[string]string{}
	for _, text := range texts {
		name, how, _ := strings.Cut(text, "=")
		if other, isGiven := given[name]; isGiven && other != how {
			return nil, fmt.Errorf("invalid check %q: the service %q already has a different check; want one per service", text, name)
		}
		given[name] = how
		isHTTP := strings.HasPrefix(how, "/") || strings.HasPrefix(how, "http://") || strings.HasPrefix(how, "https://")
		switch {
		case how == "none":
			if _, err := check.Parse([]string{name + "=tcp"}); err != nil {
				return nil, fmt.Errorf("invalid check %q: want NAME=none, with the NAME from a port_NAME tag", text)
			}
			parsed[name] = nil
		case how == "tcp" || isHTTP:
			list, err := check.Parse([]string{text})
			if err != nil {
				return nil, err
			}
			parsed[name] = &list[0]
		default:
			return nil, fmt.Errorf("invalid check %q: want NAME=tcp, NAME=/PATH, NAME=http[s]://HOST[:PORT]/PATH or NAME=none", text)
		}
	}
	return parsed, nil
}

// isTCP reports whether the check of a service only opens a connection. Package check does not
// export the kind of a check, so this compares it with one of that kind.
func (c checks) isTCP(service string) bool {
	tcp, err := check.Parse([]string{service + "=tcp"})
	return err == nil && c[service] != nil && c[service].On(nil) == tcp[0]
}

// target is a server to check.
type target struct {
	service, member string
	addr            netip.AddrPort
	isTimed         bool // see serverlist.Result.Time
}

// series is the repeated check of one target.
type series struct {
	target
	stop      context.CancelFunc
	hasResult bool
}

// outcome is the result of one attempt.
type outcome struct {
	*series
	took    time.Duration
	failure error
}

// checker checks a changing set of servers. Its owner passes each value of outcomes to accept.
type checker struct {
	checks   checks
	timing   timing
	outcomes chan outcome
	samples  chan sampleResult
	slots    chan struct{} // holds a value for each attempt in progress
	// timedSlots is slots for timed attempts, which must not delay the removal of a dead host.
	timedSlots chan struct{}
	running    map[target]*series
	group      sync.WaitGroup
}

func newChecker(c checks, t timing) *checker {
	return &checker{
		checks: c, timing: t, outcomes: make(chan outcome), samples: make(chan sampleResult),
		slots: make(chan struct{}, attemptsMax), timedSlots: make(chan struct{}, attemptsMax),
	}
}

// follow starts to check the new targets immediately, and stops the checks of all other servers.
func (c *checker) follow(ctx context.Context, targets []target) {
	next := make(map[target]*series, len(targets))
	for _, t := range targets {
		next[t] = c.running[t]
		if next[t] == nil {
			ctx, stop := context.WithCancel(ctx)
			s := &series{target: t, stop: stop}
			next[t] = s
			c.group.Go(func() { c.repeat(ctx, s) })
		}
	}
	for t, s := range c.running {
		if next[t] == nil {
			s.stop()
		}
	}
	c.running = next
}

// accept notes o, and reports whether its series is still running.
func (c *checker) accept(o outcome) bool {
	o.hasResult = true
	return c.running[o.target] == o.series
}

// isSettled reports whether all servers that depend on their checks have a result.
func (c *checker) isSettled() bool {
	for _, s := range c.running {
		if !s.hasResult && !s.isTimed {
			return false
		}
	}
	return true
}

func (c *checker) repeat(ctx context.Context, s *series) {
	for ctx.Err() == nil {
		began := time.Now()
		failure := c.attempt(ctx, s.target)
		if ctx.Err() == nil {
			send(ctx, c.outcomes, outcome{s, time.Since(began), failure})
		}
		sleep(ctx, c.timing.check-time.Since(began))
	}
}

// attempt checks t once. The wait for a slot is not a part of the timeout.
func (c *checker) attempt(ctx context.Context, t target) error {
	slots, timeout := c.slots, c.timing.checkTimeout
	if t.isTimed {
		slots, timeout = c.timedSlots, serverlist.Patience
	}
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	deadline := time.Now().Add(timeout)
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	failure := c.checks[t.service].AttemptAt(limited, t.addr)
	reason := failure
	if failure != nil && !time.Now().Before(deadline) {
		reason = fmt.Errorf("no result after %v", timeout)
	}
	if c.isUnreached(ctx, t, failure) {
		return serverlist.Unreached{Err: reason}
	}
	return reason
}

// isUnreached reports whether an attempt has failed, and addr does not accept connections.
func (c *checker) isUnreached(ctx context.Context, t target, failure error) bool {
	addr := t.addr
	op, ok := errors.AsType[*net.OpError](failure)
	if !ok || op.Op != "dial" {
		return false
	}
	if tried, ok := op.Addr.(*net.TCPAddr); ok && tried.Port == int(addr.Port()) {
		return true
	}
	// A URL can name a health port that is closed to other hosts, unlike the port for requests.
	ctx, cancel := context.WithTimeout(ctx, c.timing.checkTimeout/2)
	defer cancel()
	conn, err := c.checks[t.service].Network().Dial(ctx, addr)
	if err == nil {
		_ = conn.Close()
	}
	return err != nil
}
