package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"

	"github.com/urfave/cli/v2"

	"serf/agent/rpc"
)

// pruneBatchMax is the number of removals that wait for their broadcast together. It is enough to
// fill the packets of gossip, and few enough to be sent within the default broadcast_timeout.
const pruneBatchMax = 32

// pruneMembers removes members and prints their names. Each removal waits until the agent has
// gossiped it, so the command never gets ahead of the cluster.
func (p *program) pruneMembers(c *cli.Context, first *rpc.Client, names []string) error {
	// An agent runs the removals of one connection one after another.
	clients := []*rpc.Client{first}
	options, err := p.rpcOptions(c)
	for err == nil && len(clients) < min(len(names), pruneBatchMax) {
		var client *rpc.Client
		if client, err = rpc.Dial(c.Context, options); err == nil { // fewer connections also work
			defer client.Close()
			clients = append(clients, client)
		}
	}
	// When the timeout of a cron job ends, the batch in progress must still be printed.
	stopped := make(chan os.Signal, 1)
	signal.Notify(stopped, syscall.SIGTERM)
	defer signal.Stop(stopped)
	for len(names) > 0 {
		if len(stopped) > 0 {
			return failure("Not all members were pruned: stopped with %d to go; run the command again", len(names))
		}
		batch := names[:min(len(names), len(clients))]
		failed, err := p.pruneBatch(c.Context, clients, batch)
		if err != nil {
			if _, isRejection := errors.AsType[*rpc.RemoteError](err); !isRejection || len(batch) == 1 {
				return failure("Error pruning %s: %v", printable(failed[0]), err)
			}
			// With slow gossip or a short broadcast_timeout, only a smaller batch is sent in time.
			clients = clients[:len(batch)/2]
		}
		names = slices.Concat(failed, names[len(batch):])
	}
	return nil
}

// pruneBatch removes members concurrently, each through its own client, and prints their names. It
// returns the members whose removal has failed, and the error of the first.
func (p *program) pruneBatch(ctx context.Context, clients []*rpc.Client, names []string) (failed []string, err error) {
	errs := make([]error, len(names))
	var removals sync.WaitGroup
	for i, name := range names {
		removals.Go(func() { errs[i] = clients[i].ForceLeave(ctx, name, true) })
	}
	removals.Wait()
	for i, name := range names {
		if errs[i] != nil {
			failed = append(failed, name)
		} else {
			fmt.Fprintln(p.stdout, printable(name))
		}
	}
	return failed, cmp.Or(errs...)
}
