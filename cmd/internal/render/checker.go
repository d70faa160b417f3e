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
	"serf/cmd/internal/daemon/check/attempt"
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

// isTCP reports whether the check of a service only opens a connection.
func (c checks) isTCP(service string) bool { return c[service] != nil && c[service].IsTCP() }

// target is a server to check.
type target struct {
	service, member string
	addr            netip.AddrPort
	isTimed         bool // see serverlist.Result.Time
	// mayBeDead makes a timed check connect again. On its open connection, a dead host looks busy.
	mayBeDead bool
	// isBlocked makes a timed check use the port for requests, because a firewall drops its own.
	isBlocked bool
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
	took   time.Duration
	result attempt.Result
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
	hasWorked  sync.Map // the services whose page has responded in time on any server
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
	for t := s.target; ctx.Err() == nil; {
		began := time.Now()
		result := c.attempt(ctx, t)
		if result.Kind == attempt.Unreachable && c.mayBeBlocked(t) {
			// Without a time, a peak would look like a hang, and would shrink the list.
			t.isBlocked = true
			continue
		}
		if ctx.Err() == nil {
			send(ctx, c.outcomes, outcome{s, time.Since(began), result})
		}
		sleep(ctx, c.timing.check-time.Since(began))
	}
}

// mayBeBlocked reports whether a silent port makes the check of t use the port for requests.
//
// Only a timed check does so, because the stand-in passes with status 404, which a host of another
// site can send from a failed server's address. A timed check can only keep a listed server, or
// readmit one that was just removed for being slow (mayBeNeededAgain in package serverlist).
//
// If such a host takes over the address of a timed server, it looks like a proxy before a busy
// application. It then stays listed for attempt.BusyMax, or while no other server is up.
func (c *checker) mayBeBlocked(t target) bool {
	if !t.isTimed || t.isBlocked {
		return false
	}
	return c.checks[t.service].HasOwnPort(t.addr)
}

// attempt checks t once. The wait for a slot is not a part of the timeout.
func (c *checker) attempt(ctx context.Context, t target) attempt.Result {
	slots, try := c.slots, c.test
	if t.isTimed {
		slots, try = c.timedSlots, c.measure
	}
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
		return try(ctx, t)
	case <-ctx.Done():
		return attempt.Result{Kind: attempt.Failed, Err: ctx.Err()}
	}
}

// measure makes an attempt that waits as long as a busy server may take.
func (c *checker) measure(ctx context.Context, t target) attempt.Result {
	how := c.checks[t.service]
	// In a peak, the listen queue can be full, and then even the connection is late.
	connectLimit := attempt.BusyMax
	if t.mayBeDead || c.mayBeBlocked(t) {
		connectLimit = c.timing.checkTimeout
	}
	if t.isBlocked {
		return how.StandInAt(ctx, t.addr, connectLimit, attempt.BusyMax)
	}
	return how.AttemptAt(ctx, t.addr, connectLimit, attempt.BusyMax).Strict()
}

// test makes an attempt with the time limit of an agent. Its kind is attempt.Refused or
// attempt.Unreachable only if the port for requests does not accept connections.
func (c *checker) test(ctx context.Context, t target) attempt.Result {
	limit := c.timing.checkTimeout
	r := c.checks[t.service].AttemptAt(ctx, t.addr, limit, limit)
	if r.HasWorked() {
		c.hasWorked.Store(t.service, true)
	}
	result := r.Result
	if _, hasWorked := c.hasWorked.Load(t.service); hasWorked {
		// The page behind a redirect is neither always slow nor wrong for this check.
		result = r.OfPage()
	}
	if result.IsUnreached() && c.accepts(ctx, t, result.Err) {
		result.Kind = attempt.Failed
	}
	return result
}

// accepts reports whether the port for requests accepts connections, after an attempt has failed.
func (c *checker) accepts(ctx context.Context, t target, failure error) bool {
	op, ok := errors.AsType[*net.OpError](failure)
	if !ok {
		return true // it has responded with status 502
	}
	if tried, ok := op.Addr.(*net.TCPAddr); ok && tried.Port == int(t.addr.Port()) {
		return false
	}
	// A URL can name a health port that is closed to other hosts, unlike the port for requests.
	ctx, cancel := context.WithTimeout(ctx, c.timing.checkTimeout/2)
	defer cancel()
	conn, err := c.checks[t.service].Network().Dial(ctx, t.addr)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}
