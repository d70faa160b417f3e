//go:build real

package sidebyside

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"serf/agent"
	"serf/agent/rpc"
	"serf/sim/real/process"
)

const (
	// eventInterval is longer than an event is gossiped.
	eventInterval = 1500 * time.Millisecond
	// Agents of HashiCorp Serf wait for the timeout of each query, so that ten take a minute. The
	// result is extrapolated from the queries that start within queriesMax.
	queryCount    = 10
	queriesMax    = 5 * time.Second
	spreadTimeout = 30 * time.Second
)

// measureEvents measures how long user events need to reach all agents, and what they send.
func (c *cluster) measureEvents() []row {
	var half, all []time.Duration
	missed := 0
	sent := c.trafficDuring(func() {
		for i := range c.events {
			delays := c.spreadEvent(c.Agents[i%c.agents], fmt.Sprintf("event-%03d", i))
			half, all = append(half, delays[c.agents/2]), append(all, delays[c.agents-1])
			if first := slices.Index(delays, spreadTimeout); first >= 0 {
				missed += c.agents - first
			}
			time.Sleep(eventInterval)
		}
	})
	deliveries := float64(c.events * c.agents)
	return []row{
		{"event until half of the agents have it, ms", median(half)},
		{"until all have it, ms", median(all)},
		{"until all have 9 of 10 events, ms", percentile(all, 90)},
		{"deliveries missing after 30 s", float64(missed)},
		{"packets of an agent per event", float64(sent.packets) / deliveries},
		{"traffic of an agent per event, B", float64(sent.bytes) / deliveries},
	}
}

// spreadEvent sends a user event and returns the delay of each agent, in ascending order.
func (c *cluster) spreadEvent(from *process.Agent, name string) []time.Duration {
	return c.delays("user-event: "+name, c.agents, spreadTimeout, func() {
		c.call(from, func(client *rpc.Client) error {
			return client.UserEvent(c.t.Context(), name, []byte("payload"), false)
		})
	})
}

// measureQueries measures queries that are each sent after the end of the previous one.
func (c *cluster) measureQueries() []row {
	return []row{
		{"ten queries in a row to one member, ms", milliseconds(c.queriesInARow(1, c.Agents[1].Node))},
		{"ten queries in a row to all, ms", milliseconds(c.queriesInARow(c.agents))},
	}
}

// queriesInARow returns how long the first agent needs for queryCount queries to the given members,
// or to all. members is the number of acks that a complete query has.
func (c *cluster) queriesInARow(members int, nodes ...string) (took time.Duration) {
	most := 0
	c.call(c.Agents[0], func(client *rpc.Client) error {
		start := time.Now()
		for n := 1; n <= queryCount && time.Since(start) < queriesMax; n++ {
			acks, err := ping(c.t.Context(), client, nodes)
			if err != nil {
				return err
			}
			most, took = max(most, acks), time.Since(start)*queryCount/time.Duration(n)
		}
		return nil
	})
	if most == 0 || (c.isOurs() && most < members) {
		c.t.Errorf("no query had more than %d of %d acks", most, members)
	}
	return took
}

// ping sends a query that is acked by each member, and waits until it has ended.
func ping(ctx context.Context, client *rpc.Client, nodes []string) (acks int, err error) {
	q, err := client.Query(ctx, rpc.QueryParams{Name: "_serf_ping", Nodes: nodes, Ack: true})
	if err != nil {
		return 0, err
	}
	defer q.Close()
	for {
		switch reply, err := q.Next(ctx); {
		case errors.Is(err, io.EOF):
			return acks, nil
		case err != nil:
			return acks, err
		case reply.Kind == agent.ReplyAck:
			acks++
		}
	}
}
