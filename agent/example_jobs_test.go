package agent_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"sync/atomic"
	"time"

	"serf/agent"
)

// work runs jobs until ctx or the agent ends. It responds to the query "load" with the number of
// running jobs, and to "run" with the result of a job. A result may have up to 64 KiB; if it is
// longer, the scheduler gets an error.
func work(ctx context.Context, a *agent.Agent, queries *agent.Subscription) {
	var running atomic.Int64
	for q := range queries.All(ctx) {
		switch q.Name {
		case "load":
			a.Respond(ctx, q.QueryID(), strconv.AppendInt(nil, running.Load(), 10))
		case "run":
			running.Add(1)
			go func() {
				defer running.Add(-1)
				a.Respond(ctx, q.QueryID(), fmt.Appendf(nil, "done: %s", q.Payload))
			}()
		}
	}
}

var errNoWorker = errors.New("no worker responds")

// run runs a job of up to 1 KiB on a worker. It may take a minute. If the worker fails, the caller
// can run the job again, which must then be safe.
func run(ctx context.Context, a *agent.Agent, worker, job string) (string, error) {
	result, err := a.Query(ctx, agent.QueryParams{
		Name: "run", Payload: []byte(job), Nodes: []string{worker}, Timeout: time.Minute,
		RelayFactor: 3, // so that packet loss does not look like a failure
	})
	if err != nil {
		return "", err
	}
	for reply, err := range result.All(ctx) {
		return string(reply.Payload), err
	}
	return "", fmt.Errorf("%s has failed or is too slow", worker)
}

// findWorker returns the worker with the fewest jobs. It ignores workers that do not respond within
// the timeout. A hung worker delays each call that long, so a second suits most sites.
func findWorker(ctx context.Context, a *agent.Agent, timeout time.Duration) (best string, err error) {
	loads, err := a.Query(ctx, agent.QueryParams{
		Name: "load", Tags: map[string]string{"role": "^worker$"}, Timeout: timeout,
	})
	if err != nil {
		return "", err
	}
	least := 0
	for reply, err := range loads.All(ctx) {
		if err != nil {
			return "", err
		}
		if load, err := strconv.Atoi(string(reply.Payload)); err == nil && (best == "" || load < least) {
			best, least = reply.From, load
		}
	}
	if best == "" {
		return "", errNoWorker
	}
	return best, nil
}

// startMember starts a member on a free port of the loopback interface.
func startMember(name string, tags map[string]string) *agent.Agent {
	cfg := agent.Default(name)
	cfg.Bind = netip.MustParseAddrPort("127.0.0.1:0")
	cfg.Cluster.Tags = tags
	a, err := agent.Start(cfg)
	if err != nil {
		panic(err)
	}
	return a
}

// A job scheduler that finds the least loaded worker with queries.
func Example_jobs() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	scheduler := startMember("scheduler", nil)
	defer scheduler.Shutdown()
	for i := range 3 {
		a := startMember(fmt.Sprint("worker", i), map[string]string{"role": "worker"})
		defer a.Shutdown()
		go work(ctx, a, a.Subscribe(agent.FilterTypes(agent.QueryEvent), 16384, agent.DropNewest))
		if _, err := a.Join(ctx, []string{scheduler.LocalAddr().String()}, false); err != nil {
			panic(err)
		}
	}
	for _, job := range []string{"resize a.png", "resize b.png"} {
		worker, err := findWorker(ctx, scheduler, time.Minute)
		if err != nil {
			panic(err)
		}
		fmt.Println(run(ctx, scheduler, worker, job))
	}
	// Output:
	// done: resize a.png <nil>
	// done: resize b.png <nil>
}
