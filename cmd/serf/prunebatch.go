package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"serf/agent/rpc"
)

// pruneBatchMax is the number of removals that wait for their broadcast together. It is enough to
// fill the packets of gossip, and few enough to be sent within the default broadcast_timeout.
const pruneBatchMax = 32

// pruneStopTimeout is how long the batch in progress may continue after a signal. The manual's cron
// job is stopped 5 s before its next run, and a hung agent must not make the two overlap.
const pruneStopTimeout = 3 * time.Second

// pruneMembers removes members and prints their names to out. Each removal waits until the agent
// has gossiped it, so the command never gets ahead of the cluster.
func (p *program) pruneMembers(c *cli.Context, first *rpc.Client, names []string, out io.Writer) error {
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
	signal.Notify(stopped, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(stopped)
	ctx, cancel := endAfterSignal(c.Context, pruneStopTimeout)
	defer cancel()

	// In the loop, names holds the members that are not yet removed. It begins with those whose
	// removal has failed, and unconfirmed is their number. Each iteration shortens names, halves
	// clients or leads to a return, so the loop ends.
	unconfirmed := 0
	defer func() { p.hintAboutUnconfirmed(names[:unconfirmed]) }()
	for len(names) > 0 {
		if len(stopped) > 0 {
			return failure("Not all members were pruned: stopped with %d to go; run the command again", len(names))
		}
		batch := names[:min(len(names), len(clients))]
		failed, err := pruneBatch(ctx, clients, batch, out)
		names = slices.Concat(failed, names[len(batch):])
		// A smaller batch may not have reached all members that failed earlier.
		unconfirmed = len(failed) + max(unconfirmed-len(batch), 0)
		if err == nil || len(stopped) > 0 {
			// After a signal, the top of the loop reports the stop instead of its errors.
			continue
		}
		if _, isRejection := errors.AsType[*rpc.RemoteError](err); !isRejection || len(batch) == 1 {
			return failure("Error pruning %s: %v", printable(failed[0]), err)
		}
		// With slow gossip or a short broadcast_timeout, only a smaller batch is sent in time.
		clients = clients[:len(batch)/2]
	}
	return nil
}

// endAfterSignal returns a context that ends a delay after SIGINT or SIGTERM.
func endAfterSignal(parent context.Context, delay time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	signalled, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(signalled, func() { time.AfterFunc(delay, cancel) })
	return ctx, func() {
		stop()
		cancel()
	}
}

// hintAboutUnconfirmed names the members that the agent may have removed without telling its peers.
// Another run would not find them, and would succeed.
func (p *program) hintAboutUnconfirmed(names []string) {
	if len(names) > 0 {
		p.hint("run serf force-leave -prune with the names of these members, which other agents may still list: " +
			printable(strings.Join(names, ", ")))
	}
}

// pruneBatch removes members concurrently, each through its own client, and prints their names. It
// returns the members whose removal has failed, and the error of the first.
func pruneBatch(ctx context.Context, clients []*rpc.Client, names []string, out io.Writer) (failed []string, err error) {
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
			fmt.Fprintln(out, printable(name))
		}
	}
	return failed, cmp.Or(errs...)
}
