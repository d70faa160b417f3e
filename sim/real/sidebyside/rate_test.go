//go:build real

package sidebyside

import (
	"context"
	"encoding/binary"
	"sync"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

const (
	rateAgentsMax   = 20
	eventsPerSecond = 1000
	payloadBytes    = 100
	// rateTimeout is how long deliveries may take after the last event.
	rateTimeout = 10 * time.Second
)

// measureRate starts a cluster in which one agent sends eventsPerSecond. Each agent has a client
// that receives them.
func measureRate(t *testing.T, p plan, path string) []row {
	p.agents, p.settle = min(p.agents, rateAgentsMax), p.settle/4
	c := startCluster(t, p, path, "-log-level=err")
	defer c.Stop()
	events := int(p.flood.Seconds() * eventsPerSecond)
	ctx, cancel := context.WithTimeout(t.Context(), p.flood+rateTimeout)
	defer cancel()
	delays := make([][]time.Duration, p.agents)
	var wg sync.WaitGroup
	for i, a := range c.Agents {
		stream := c.subscribe(a)
		wg.Go(func() { delays[i] = receiveEvents(ctx, stream, events) })
	}
	c.call(c.Agents[0], func(client *rpc.Client) error { return sendEvents(t.Context(), client, events) })
	wg.Wait()
	var all []time.Duration
	for _, list := range delays {
		all = append(all, list...)
	}
	if len(all) <= events { // the sender delivers each event itself
		t.Errorf("%s: %d deliveries of %d events to %d agents", path, len(all), events, p.agents)
	}
	missing := events*p.agents - len(all)
	for range missing {
		all = append(all, rateTimeout)
	}
	return []row{
		{"1,000 events a second: deliveries missing", float64(missing)},
		{"99 % are delivered within, ms", percentile(all, 99)},
	}
}

func (c *cluster) subscribe(a *process.Agent) *rpc.Stream {
	client, err := rpc.Dial(c.t.Context(), rpc.Options{Addr: a.RPC, Timeout: process.Timeout})
	testutil.Require(c.t, err)
	c.t.Cleanup(func() { _ = client.Close() })
	stream, err := client.Stream(c.t.Context(), "user")
	testutil.Require(c.t, err)
	return stream
}

// sendEvents sends events whose payload begins with the time at which they were due. A sender that
// is too slow thus increases the delays.
func sendEvents(ctx context.Context, client *rpc.Client, events int) error {
	start, payload := time.Now(), make([]byte, payloadBytes)
	for i := range events {
		due := start.Add(time.Duration(i) * time.Second / eventsPerSecond)
		time.Sleep(time.Until(due))
		binary.BigEndian.PutUint64(payload, uint64(due.UnixNano()))
		if err := client.UserEvent(ctx, "rate", payload, false); err != nil {
			return err
		}
	}
	return nil
}

// receiveEvents returns the delays of the events that arrive until ctx ends.
func receiveEvents(ctx context.Context, stream *rpc.Stream, events int) (delays []time.Duration) {
	for len(delays) < events {
		e, err := stream.Next(ctx)
		if err != nil {
			break
		}
		delays = append(delays, time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(e.Payload)))))
	}
	return delays
}
