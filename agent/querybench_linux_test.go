package agent

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"

	"serf/sim/testutil"
)

// BenchmarkQueryBurst sends bursts of queries with acks to agents with sockets, which all respond.
// It counts all UDP packets of the network namespace, so run it in an empty one.
func BenchmarkQueryBurst(b *testing.B) {
	const burst = 50
	for _, n := range []int{5, 60} {
		b.Run(fmt.Sprint("agents=", n), func(b *testing.B) {
			sender := startResponders(b, n)
			cpu, packets, lost := processTime(b), sentPackets(b), 0
			for b.Loop() {
				lost += burst*n - countResponses(b, sender, burst)
			}
			reportTime(b, (processTime(b)-cpu)/time.Duration(b.N), "cpu-ms/op")
			b.ReportMetric(float64(sentPackets(b)-packets)/float64(b.N), "packets/op")
			b.ReportMetric(float64(lost)/float64(b.N), "lost/op")
		})
	}
}

// startResponders starts a cluster whose members respond to each query, and returns the first.
func startResponders(b *testing.B, n int) *Agent {
	c := &socketCluster{b: b}
	b.Cleanup(c.stop)
	for range n {
		a := c.start(func(*Config) {})
		testutil.Require(b, c.join(a))
		ctx, queries := b.Context(), a.Subscribe(FilterTypes(QueryEvent), 16384, DropNewest)
		go func() {
			for e, err := queries.Next(ctx); err == nil; e, err = queries.Next(ctx) {
				_ = a.Respond(ctx, e.QueryID(), []byte("ok")) // a failure counts as a lost response
			}
		}()
	}
	time.Sleep(12 * time.Second) // until the initial sync has ended
	return c.agents[0]
}

// countResponses sends a burst of queries, and waits for their timeout.
func countResponses(b *testing.B, sender *Agent, burst int) (responses int) {
	var queries []*Query
	for range burst {
		q, err := sender.Query(b.Context(), QueryParams{Name: "q", Ack: true, Timeout: 2 * time.Second, WaitFull: true})
		testutil.Require(b, err)
		queries = append(queries, q)
	}
	for _, q := range queries {
		for r := range q.All(b.Context()) {
			if r.Kind == ReplyResponse {
				responses++
			}
		}
	}
	return responses
}

func sentPackets(b *testing.B) int {
	text, err := os.ReadFile("/proc/net/snmp")
	testutil.Require(b, err)
	n, err := strconv.Atoi(string(regexp.MustCompile(`Udp: \d+ \d+ \d+ (\d+)`).FindSubmatch(text)[1]))
	testutil.Require(b, err)
	return n
}
