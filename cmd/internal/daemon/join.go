package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/membership"
)

// joinAtStart contacts the members of -join. A signal to exit ends the join; wait handles the
// signal. If the join fails because the agent leaves, that is not an error.
func (a *agentProcess) joinAtStart(ctx context.Context) error {
	addrs := a.config.StartJoin
	if len(addrs) == 0 || slices.ContainsFunc(a.pending, isExitSignal) {
		return nil
	}
	a.out.output(fmt.Sprintf("Joining cluster...(replay: %v)", a.config.ReplayOnJoin))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		n   int
		err error
	}
	joined := make(chan result, 1)
	a.wg.Go(func() {
		n, err := a.agent.Join(ctx, addrs, a.config.ReplayOnJoin)
		joined <- result{n, err}
	})
	for {
		select {
		case r := <-joined:
			if r.err != nil {
				if a.isLeaving(r.err) {
					return nil
				}
				return r.err
			}
			a.out.info(fmt.Sprintf("Join completed. Synced with %d initial agents", r.n))
			a.onJoined(r.n, addrs)
			return nil
		case s := <-a.signals:
			if isMetricsSignal(s) {
				a.out.output(fmt.Sprintf("Caught signal: %v", s))
				a.metrics.print(a.command.Stderr)
				continue
			}
			a.pending = append(a.pending, s)
			if isExitSignal(s) {
				return nil
			}
		}
	}
}

// isLeaving reports whether a join failed with err because the agent leaves or stops.
func (a *agentProcess) isLeaving(err error) bool {
	return errors.Is(err, agent.ErrClosed) || errors.Is(err, membership.ErrStopped) ||
		a.agent.View().State != membership.StateAlive
}

// onJoined is called after the first join, which has reached n of addrs. It logs if that was only
// this agent.
func (a *agentProcess) onJoined(n int, addrs []string) {
	if n == 0 || len(a.agent.Members()) > 1 {
		return
	}
	port := a.agent.LocalAddr().Port()
	if addr, other := withoutPort(addrs); addr != "" && port != agent.DefaultPort {
		a.log.Printf(journal.Warn, "agent", "This agent only joined itself: %s without a port means port %d. "+
			"To join another agent there, specify its port, for example %s", addr, port, other)
		return
	}
	a.log.Printf(journal.Info, "agent", "This agent only joined itself; no other members found")
}

// withoutPort returns the first of addrs that has no port, and the same address with the default
// port. An address without a port means the port of the agent that joins.
func withoutPort(addrs []string) (addr, other string) {
	for _, addr := range addrs {
		mayHaveSecret := strings.Contains(addr, "=") // as in the settings for a cloud
		if listPattern().MatchString(addr) || mayHaveSecret {
			continue
		}
		host := addr[strings.LastIndex(addr, "/")+1:] // without the name of the member
		if _, _, err := net.SplitHostPort(host); err != nil {
			return addr, net.JoinHostPort(strings.Trim(host, "[]"), strconv.Itoa(agent.DefaultPort))
		}
	}
	return "", ""
}

// listPattern matches join addresses that stand for several members. They never lead to this agent.
var listPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\w+\+|file:|exec:)`)
})

// retryJoin contacts the members of -retry-join in the background until one responds or the agent
// leaves.
func (a *agentProcess) retryJoin(ctx context.Context) {
	a.exhausted = make(chan error, 1)
	c := a.config // a reload does not affect -retry-join
	if len(c.RetryJoin) == 0 {
		return
	}
	var options []agent.RetryOption
	if c.ReplayOnJoin {
		options = append(options, agent.RetryReplay())
	}
	if c.RetryMaxAttempts > 0 {
		options = append(options, agent.RetryAttempts(1+c.RetryMaxAttempts))
	}
	a.wg.Go(func() {
		n, err := a.agent.JoinRetry(ctx, c.RetryJoin, c.RetryInterval, options...)
		switch {
		case err == nil:
			a.onJoined(n, c.RetryJoin)
		case ctx.Err() != nil || a.isLeaving(err):
			// The attempts were ended on purpose, which is not a failure.
		case c.RetryMaxAttempts > 0:
			a.log.Printf(journal.Err, "agent", "maximum retry join attempts made, exiting")
			a.exhausted <- err
		default: // no address is valid
			a.log.Printf(journal.Err, "agent", "'retry_join' (-retry-join) is ignored: %s",
				strings.ReplaceAll(err.Error(), "\n", "; "))
		}
	})
}

// sleepContext waits for d. It returns false if ctx ended first.
func sleepContext(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
