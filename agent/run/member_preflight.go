package run

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"serf/agent/internal/release"
)

// This file tests for "serf release -dry-run" what an install would need on this server.

const (
	// preflightPeersMax limits the servers that one server asks. All servers ask at the same time.
	preflightPeersMax = 8
	// preflightTimeout is how long it waits for them, and for its disk, while the command's stream
	// is open.
	preflightTimeout = 3 * time.Second
)

// preflight is the result of those tests.
type preflight struct {
	Obstacle string // why the install would certainly fail; may be empty
	Warnings []string
}

func (p *preflight) add(text string, isCertain bool) {
	if isCertain && p.Obstacle == "" {
		p.Obstacle = text
		return
	}
	p.Warnings = append(p.Warnings, text)
}

// preflight returns nothing certain unless the cause would also stop a real release.
func (i *installer) preflight(plan release.Plan) *preflight {
	ctx, cancel := context.WithTimeout(context.Background(), preflightTimeout)
	defer cancel()
	p, releases := new(preflight), i.releases
	written := make(chan error, 1)
	go func() { written <- releases.file.checkWritable() }()
	silent, areAllAsked, peers := i.askPeers(ctx)
	select {
	case err := <-written:
		if err != nil {
			p.add(fmt.Sprintf("%s: %v", release.DetailUnwritable, err), true)
		}
	case <-time.After(preflightTimeout / 3):
		p.add("the disk of its release_file is slow or hung", false)
	}
	if isCertain, err := releases.scripts.CheckRelease(i.service); err != nil {
		p.add(err.Error(), isCertain)
	}
	status, record := i.status(release.AnyAge)
	if len(silent) > 0 {
		getsNoTurn := status.Health == release.Serving && areAllAsked && peers-len(silent) < plan.MinUp
		p.add(fmt.Sprintf("it gets no reply from %s; servers must reach each other's TCP port for a turn", release.ListNames(silent)), getsNoTurn)
	}
	problem := status.RecordError
	if record != nil {
		if _, err := releases.verify(record.Signed, i.service); err != nil {
			problem = err.Error() // the periodic test may not have noticed yet
		}
	}
	if problem != "" {
		p.add("it could not revert: "+problem, false)
	}
	return p
}

// askPeers asks the alive servers whose names follow that of this one. It returns those without a
// reply, whether it has asked all, and how many it has asked.
func (i *installer) askPeers(ctx context.Context) (silent []string, areAllAsked bool, asked int) {
	view := i.releases.server.agent.View()
	peers := slices.DeleteFunc(otherServers(view, i.service), func(m release.Member) bool { return m.Presence != release.Alive })
	next := max(0, slices.IndexFunc(peers, func(m release.Member) bool { return m.Name > view.Local.Name }))
	sample := slices.Concat(peers[next:], peers[:next])[:min(len(peers), preflightPeersMax)]
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range sample {
		wg.Go(func() {
			answer, _ := i.caller.askServer(ctx, newQuestion(i.service, release.Question{Server: m.Name}))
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
