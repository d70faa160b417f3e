//go:build real

package soak

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"syscall"
	"time"

	serfagent "serf/agent"
	"serf/agent/rpc"
)

// churn stops and restarts agents other than the permanent ones, and rotates keys while all are
// running. It completes the last step after ctx has ended, so that a hung step is a failure.
func (c *cluster) churn(ctx context.Context) {
	step := context.WithoutCancel(ctx)
	actions := []struct {
		kind string
		do   func(*agent) error
	}{
		{"restart", func(a *agent) error { return a.stop(syscall.SIGTERM) }},
		{"kill", func(a *agent) error { return a.stop(syscall.SIGKILL) }},
		{"leave", func(a *agent) error { return c.leave(step, a) }},
	}
	for i := 0; sleepContext(ctx, time.Duration(10+rand.IntN(15))*time.Second); i++ {
		if i%4 == 3 {
			c.record("rotation", c.rotate(step))
			continue
		}
		a, action := c.agents[permanentCount+rand.IntN(agentsCount-permanentCount)], actions[rand.IntN(len(actions))]
		c.endRun(a)
		err := action.do(a)
		a.unwatch()
		if err == nil && sleepContext(ctx, time.Duration(rand.IntN(10))*time.Second) {
			if err = a.Start(); err == nil {
				err = c.awaitJoined(step, a)
			}
		}
		c.record(action.kind, err)
	}
}

// leave makes a leave the cluster. Its process then exits.
func (c *cluster) leave(ctx context.Context, a *agent) error {
	if err := a.withClient(ctx, func(client *rpc.Client) error { return client.Leave(ctx) }); err != nil {
		return err
	}
	return a.stop(syscall.Signal(0)) // only waits
}

func (c *cluster) rotate(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stateTimeout)
	defer cancel()
	cmd := c.agents[0].Command(ctx, "keys", "-rotate=-")
	cmd.Stdin = strings.NewReader(newKey() + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// sendEvents sends about two events per second, a burst of 100 every 30 s, and events for the slow
// handler.
func (c *cluster) sendEvents(ctx context.Context) {
	for i := 0; sleepContext(ctx, 500*time.Millisecond); i++ {
		from, burst := c.agents[i%permanentCount], 1
		if i%60 == 59 {
			burst = 100
		}
		err := from.withClient(ctx, func(client *rpc.Client) error {
			for range burst {
				n, at := c.ledger.nextEvent(), time.Now()
				if err := client.UserEvent(ctx, "soak", []byte(strconv.Itoa(n)), false); err != nil {
					return err
				}
				c.ledger.accepted(n, at)
			}
			if i%10 == 0 {
				return client.UserEvent(ctx, "slow", nil, false)
			}
			return nil
		})
		c.record("event or burst", ignoreEnd(ctx, err))
	}
}

// sendQueries sends queries, which at least the permanent agents must acknowledge.
func (c *cluster) sendQueries(ctx context.Context) {
	for i := 0; sleepContext(ctx, 5*time.Second); i++ {
		err := c.agents[i%permanentCount].withClient(ctx, func(client *rpc.Client) error {
			ctx, cancel := context.WithTimeout(ctx, stateTimeout)
			defer cancel()
			q, err := client.Query(ctx, rpc.QueryParams{Name: "soak", Ack: true, Timeout: 3 * time.Second})
			if err != nil {
				return err
			}
			acks := 0
			for {
				r, err := q.Next(ctx)
				if errors.Is(err, io.EOF) {
					break
				}
				if err != nil {
					return err
				}
				if r.Kind == serfagent.ReplyAck {
					acks++
				}
			}
			if acks < permanentCount {
				return fmt.Errorf("%d members acknowledged, want at least %d", acks, permanentCount)
			}
			return nil
		})
		c.record("query", ignoreEnd(ctx, err))
	}
}

// connectClients connects RPC clients. Some disconnect without a request, or with an open stream.
func (c *cluster) connectClients(ctx context.Context) {
	for i := 0; sleepContext(ctx, 200*time.Millisecond); i++ {
		a := c.agents[i%permanentCount]
		if i%4 == 3 {
			nc, err := net.Dial("tcp", a.RPC)
			if err == nil {
				err = nc.Close()
			}
			c.record("client", err)
			continue
		}
		c.record("client", ignoreEnd(ctx, a.withClient(ctx, func(client *rpc.Client) error {
			if i%4 == 2 {
				_, err := client.Stream(ctx, "*") // stays open until the connection is closed
				return err
			}
			_, err := client.Members(ctx)
			return err
		})))
	}
}

// ignoreEnd returns err, or nil if the end of the test could be the cause.
func ignoreEnd(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}
