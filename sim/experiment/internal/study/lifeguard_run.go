package study

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"serf/sim/experiment/internal/harness"

	"serf/eventbus"
	"serf/membership"
	"serf/sim"
)

// lifeguardCell is one point of the Lifeguard experiment. All blocked members lose their network
// for the duration block, get it back for the duration gap, and so on.
type lifeguardCell struct {
	blocked    int // number of blocked members
	repetition int
	block, gap time.Duration
}

func (c *lifeguardCell) String() string {
	return fmt.Sprintf("%d blocked for %v, free for %v", c.blocked, c.block, c.gap)
}

// lifeguardRun is the result of one run of a variant.
type lifeguardRun struct {
	Total   int    `json:"total"`   // times that any member marked a healthy one failed
	Healthy int    `json:"healthy"` // times that a healthy member marked a healthy one failed
	Packets uint64 `json:"packets"`
	Bytes   uint64 `json:"bytes"` // sent in packets and streams
	Done    bool   `json:"done"`
}

const (
	lifeguardQuiet = 15 * time.Second  // time before the first block
	lifeguardFor   = 120 * time.Second // the last block begins before this time
	// lifeguardPace is the time that a blocked member needs for each packet after a block. In a
	// short gap, it can therefore process only a part of the packets that have queued up.
	lifeguardPace = 20 * time.Microsecond
)

func (r *lifeguardRun) run(ctx context.Context, seed uint64, nodes int, c membership.Config, cell lifeguardCell) error {
	w, err := joinedWorld(ctx, seed, nodes, c)
	if err != nil {
		return err
	}
	hosts := rand.New(rand.NewPCG(seed, 1)).Perm(nodes)[:cell.blocked]
	slices.Sort(hosts)
	return r.measure(ctx, w, hosts, lifeguardPace, cell)
}

// measure blocks the hosts as cell describes. After a block, they need pace for each packet.
func (r *lifeguardRun) measure(ctx context.Context, w *sim.World, hosts []int, pace time.Duration, cell lifeguardCell) error {
	if err := harness.Advance(ctx, w, lifeguardQuiet); err != nil {
		return err
	}
	blocked := make([]bool, w.Hosts())
	for _, i := range hosts {
		blocked[i] = true
		w.Pace(i, pace)
	}
	var now lifeguardRun
	w.Observe = func(by int, e *membership.Effect) {
		if what, about := harness.MemberEvent(w, e); what != eventbus.MemberFailed || blocked[about] {
			return
		}
		now.Total++
		if !blocked[by] {
			now.Healthy++
		}
	}
	before := w.Counts()
	for end := w.Now() + lifeguardFor; w.Now() < end; {
		for _, i := range hosts {
			w.Block(i, cell.block)
		}
		if err := harness.Advance(ctx, w, cell.block+cell.gap); err != nil {
			return err
		}
	}
	after := w.Counts()
	now.Packets, now.Bytes = after.Packets-before.Packets, after.Bytes-before.Bytes+after.StreamBytes-before.StreamBytes
	now.Done = true
	*r = now
	return nil
}
