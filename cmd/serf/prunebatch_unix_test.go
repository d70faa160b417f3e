//go:build unix

package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"serf/agent"
	"serf/agent/rpc"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// removingBackend calls remove for each removal.
type removingBackend struct {
	fakeBackend
	remove func(ctx context.Context, name string) error
}

func (b removingBackend) ForceLeave(ctx context.Context, name string, _ bool) error {
	return b.remove(ctx, name)
}

// pruneFailed runs serf prune on an agent that lists n failed members, and returns their names.
func pruneFailed(t *testing.T, n int, cfg rpc.ServerConfig, remove func(context.Context, string) error) (
	names []string, out string, status int,
) {
	members := []*eventbus.Member{{Name: "n1", Status: eventbus.StatusAlive}}
	for i := range n {
		names = append(names, fmt.Sprintf("web%04d", i))
		members = append(members, &eventbus.Member{Name: names[i], Status: eventbus.StatusFailed})
	}
	view := agent.RatedView{View: &membership.View{Local: members[0], Members: members}, Quality: agent.ViewJoined}
	addr := serveBackend(t, ratedBackend{removingBackend{remove: remove}, view}, cfg)
	out, hints, status := runOn(addr, false, "prune", writeLister(t, "echo n1"))
	return names, out + hints, status
}

func TestPruneSharesRoundsOfGossip(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var removed []string
	round, hung := make(chan struct{}), testutil.HangContext(t)
	// A round ends only when a whole batch waits for it.
	names, out, status := pruneFailed(t, 3*pruneBatchMax, rpc.ServerConfig{}, func(_ context.Context, name string) error {
		mu.Lock()
		sent := round
		removed = append(removed, name)
		if len(removed)%pruneBatchMax == 0 {
			close(round)
			round = make(chan struct{})
		}
		mu.Unlock()
		select {
		case <-sent:
			return nil
		case <-hung.Done():
			return hung.Err()
		}
	})
	testutil.Want(t, "exit status", status, 0)
	testutil.WantList(t, "printed", strings.Fields(out), names...)
	testutil.WantList(t, "removed", slices.Sorted(slices.Values(removed)), names...)
}

func TestPruneWorksAtTheConnectionLimit(t *testing.T) {
	t.Parallel()
	names, out, status := pruneFailed(t, 50, rpc.ServerConfig{ConnsMax: 3}, func(context.Context, string) error { return nil })
	testutil.Want(t, "exit status", status, 0)
	testutil.WantList(t, "printed", strings.Fields(out), names...)
}

func TestPruneRetriesRemovalsThatTimeOut(t *testing.T) {
	t.Parallel()
	var tried sync.Map
	names, out, status := pruneFailed(t, 100, rpc.ServerConfig{}, func(_ context.Context, name string) error {
		if _, isRetry := tried.LoadOrStore(name, true); !isRetry && name > "web0010" && name < "web0030" {
			return membership.ErrForceLeaveTimeout
		}
		return nil
	})
	testutil.Want(t, "exit status", status, 0)
	testutil.WantList(t, "printed", slices.Sorted(slices.Values(strings.Fields(out))), names...)
}

// The test is not parallel, because it sends a signal to its process.
func TestStoppedPrunePrintsAllThatItHasRemoved(t *testing.T) {
	received := make(chan os.Signal, 1)
	signal.Notify(received, syscall.SIGTERM)
	defer signal.Stop(received)
	var removed sync.Map
	names, out, status := pruneFailed(t, 2*pruneBatchMax, rpc.ServerConfig{}, func(_ context.Context, name string) error {
		removed.Store(name, true)
		if name != "web0000" {
			return nil
		}
		if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
			return err
		}
		<-received
		signal.Stop(received) // it returns when all channels have the signal
		return nil
	})
	printed, message, _ := strings.Cut(out, "Not all members were pruned: ")
	kept := len(names) - len(strings.Fields(printed))
	testutil.Want(t, "exit status", status, exitFailure)
	testutil.Want(t, "message", message, fmt.Sprintf("stopped with %d to go; run the command again\n", kept))
	wasKept := func(name string) bool { _, ok := removed.Load(name); return !ok }
	testutil.WantList(t, "printed", strings.Fields(printed), slices.DeleteFunc(names, wasKept)...)
}

func TestFailedPruneNamesEachUnconfirmedMember(t *testing.T) {
	t.Parallel()
	names, out, status := pruneFailed(t, pruneBatchMax+5, rpc.ServerConfig{}, func(_ context.Context, name string) error {
		if name < "web0003" {
			return nil
		}
		return membership.ErrForceLeaveTimeout
	})
	testutil.Want(t, "exit status", status, exitFailure)
	_, listed, _ := strings.Cut(out, "may still list: ")
	testutil.Want(t, "unconfirmed members", listed, strings.Join(names[3:pruneBatchMax], ", ")+"\n")
}

// The test is not parallel, because it sends a signal to its process.
func TestStoppedPruneDoesNotWaitForAHungAgent(t *testing.T) {
	resume := make(chan struct{})
	defer close(resume)
	_, out, status := pruneFailed(t, 1, rpc.ServerConfig{}, func(context.Context, string) error {
		err := syscall.Kill(os.Getpid(), syscall.SIGTERM)
		<-resume
		return err
	})
	testutil.Want(t, "exit status", status, exitFailure)
	if !strings.Contains(out, "stopped with 1 to go") || !strings.HasSuffix(out, "may still list: web0000\n") {
		t.Errorf("got %q, want the stop and the unconfirmed member", out)
	}
}
