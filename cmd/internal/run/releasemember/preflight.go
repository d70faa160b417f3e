package releasemember

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
)

// This file tests for "serf release -dry-run" what an install would need on this server.

const (
	// preflightPeersMax limits the servers that one server asks. All servers ask at the same time.
	preflightPeersMax = 8
	// preflightsMax limits the dry runs whose results a server keeps, each for wire.ContactTimeout.
	preflightsMax = 64
)

// preflights has the results of the recent dry runs. A silent server takes longer than a reply may
// be delayed, so the tests run in the background.
type preflights struct {
	mu      sync.Mutex
	results map[wire.Digest]*wire.Preflight
}

// get returns the result for a dry run, and starts test unless it has done so.
func (p *preflights) get(run wire.Digest, test func() *wire.Preflight) *wire.Preflight {
	p.mu.Lock()
	defer p.mu.Unlock()
	pending := &wire.Preflight{IsPending: true}
	if p.results[run] != nil || len(p.results) >= preflightsMax {
		return cmp.Or(p.results[run], pending)
	}
	if p.results == nil {
		p.results = make(map[wire.Digest]*wire.Preflight)
	}
	p.results[run] = pending
	go func() {
		result := test()
		p.mu.Lock()
		defer p.mu.Unlock()
		p.results[run] = result
		time.AfterFunc(wire.ContactTimeout, func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			delete(p.results, run)
		})
	}()
	return pending
}

// preflight returns nothing certain unless the cause would also stop a real release.
func (i *installer) preflight(plan release.Plan, balancers []string) *wire.Preflight {
	p, releases := new(wire.Preflight), i.releases
	balancer := make(chan release.Result, 1)
	go func() { balancer <- i.unreadyBalancer(plan, balancers) }()
	if err := releases.file.checkWritable(); err != nil {
		p.Add(fmt.Sprintf("%s: %v", release.DetailUnwritable, err), true)
		p.ObstacleCause.Unwritable = true
	}
	silent, areAllAsked, peers := i.askPeers()
	if isCertain, err := releases.scripts.CheckRelease(i.service); err != nil {
		p.Add(err.Error(), isCertain)
	}
	if _, record := i.status(0); record != nil {
		// The periodic test may not have noticed yet that a key was removed or added.
		i.reverify(record)
	}
	status, _ := i.status(release.AnyAge)
	if len(silent) > 0 {
		getsNoTurn := status.Health == release.Serving && areAllAsked && peers-len(silent) < plan.MinUp
		p.HasNoTurn = getsNoTurn && p.Obstacle == ""
		p.Add(fmt.Sprintf("it got no reply from %s; servers must be able to reach each other's TCP port to take turns", release.ListNames(silent)), getsNoTurn)
	}
	if status.RecordError != "" {
		p.Add("it would not be able to revert: "+status.RecordError, false)
	}
	if r := <-balancer; r.Outcome != "" && status.Health != release.Down && status.Health != release.Held {
		p.Balancer, p.BalancerCause = r.Detail, r.Cause
		p.Add(r.Detail, false)
	}
	return p
}

// askPeers asks the alive servers whose names follow that of this one. It returns those without a
// reply, whether it has asked all, and how many it has asked.
func (i *installer) askPeers() (silent []string, areAllAsked bool, asked int) {
	view := i.releases.server.agent.View()
	peers := slices.DeleteFunc(otherServers(view, i.service), func(m release.Member) bool { return m.Presence != release.Alive })
	next := max(0, slices.IndexFunc(peers, func(m release.Member) bool { return m.Name > view.Local.Name }))
	sample := slices.Concat(peers[next:], peers[:next])[:min(len(peers), preflightPeersMax)]
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range sample {
		wg.Go(func() {
			answer, _ := i.caller.AskServer(context.Background(), wire.NewQuestion(i.service, release.Question{Server: m.Name}))
			if answer.Refusal.Outcome == release.Unreachable {
				mu.Lock()
				defer mu.Unlock()
				silent = append(silent, m.Name)
			}
		})
	}
	wg.Wait()
	slices.Sort(silent)
	return silent, len(sample) == len(peers), len(sample)
}
