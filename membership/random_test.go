package membership

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"serf/sim/testutil"
)

// Members with snapshots and different timing, under random faults. n0 never restarts, so that the
// history survives.
func TestRandomFaultsKeepTheGuarantees(t *testing.T) {
	testutil.Slow(t)
	for seed := range uint64(25) {
		rng := rand.New(rand.NewPCG(seed, 7))
		n := 3 + rng.IntN(6)
		w := newWorld(t, seed, 0)
		w.refuses = seed%2 == 0
		options, tags, resume := make([]configure, n), make([]map[string]string, n), make([]func(), n)
		for i := range n {
			kind := rng.IntN(8)
			options[i] = func(c *Config) {
				withLANAndSnapshot(c)
				c.Tags = tags[i]
				switch {
				case seed%3 != 0:
					// Two of three seeds keep the same timing for all members.
				case kind == 0:
					c.Swim.ProbeInterval, c.Swim.ProbeTimeout = 300*time.Millisecond, 100*time.Millisecond
				case kind == 1:
					c.Swim.ProbeInterval, c.Swim.ProbeTimeout = 3*time.Second, time.Second
				case kind == 2:
					c.Swim.ToleratedPause = 10 * time.Second
				}
			}
			w.addHost().start(options[i])
		}
		w.joinAll()
		w.run(15 * time.Second)
		all, log := make([][]string, n), []string{}
		side, oneWay := make([]int, n), map[[2]int]bool{}
		w.cut = func(a, b *host) bool { return side[a.i] != side[b.i] || oneWay[[2]int{a.i, b.i}] }
		for step := range 25 {
			h, token := w.hosts[rng.IntN(n)], Token(100+step)
			up, op := h.Cluster != nil && h.env.State() == StateAlive, rng.IntN(13)
			log = append(log, fmt.Sprint(w.now.Sub(start), " ", h.name, " op", op))
			switch {
			case op == 0 && h.i > 0 && up:
				h.crash()
			case op <= 2 && h.i > 0 && resume[h.i] == nil:
				all[h.i] = append(all[h.i], h.delivered...)
				h.restart(true, options[h.i])
			case op == 3:
				side[h.i] = rng.IntN(3)
			case op == 4:
				oneWay[[2]int{h.i, rng.IntN(n)}] = true
			case op == 5:
				clear(side)
				clear(oneWay)
			case op == 6 && up:
				resume[h.i] = h.suspend()
			case op == 7:
				w.loss = []float64{0, 0.1, 0.4}[rng.IntN(3)]
			case op == 8 && up:
				tags[h.i] = map[string]string{"v": fmt.Sprint(step)}
				h.setVersion(token, fmt.Sprint(step))
			case op == 9 && up && h.i > 0:
				h.do(func(c *Cluster, now time.Time) error { return c.Leave(now, token) })
			case op == 10 && up:
				o := w.hosts[rng.IntN(n)]
				if o != h {
					_ = h.ForceLeave(w.now, token, o.name, rng.IntN(2) == 0)
					h.drain()
				}
			case up:
				for k := range 1 + rng.IntN(20) {
					h.event("e", fmt.Sprint(step, "-", k))
				}
			}
			w.run([]time.Duration{20 * time.Millisecond, time.Second, 7 * time.Second, 45 * time.Second}[rng.IntN(4)])
			for i, x := range w.hosts {
				if x.Cluster != nil && x.env.State() == StateLeft {
					x.crash()
				}
				if resume[i] != nil && (rng.IntN(3) == 0 || step == 24) {
					resume[i]()
					resume[i] = nil
				}
			}
		}
		w.cut, w.loss = noCut, 0
		w.run(15 * time.Second)
		for _, h := range w.hosts {
			if h.Cluster == nil || h.env.State() != StateAlive {
				all[h.i] = append(all[h.i], h.delivered...)
				h.restart(true, options[h.i])
			}
		}
		w.run(115 * time.Second)
		var wrong []string
		work := func() (n uint64) {
			for _, h := range w.hosts {
				n += h.Stats().Fetches + h.Stats().Repairs
			}
			return n
		}
		for _, h := range w.hosts {
			for _, o := range w.hosts {
				if s := h.status(o); s != "alive" || !maps.Equal(h.table.Member(o.name).Tags, tags[o.i]) {
					wrong = append(wrong, fmt.Sprintf("%s has %s as %q", h.name, o.name, s))
				}
			}
			got := slices.Sorted(slices.Values(slices.Concat(all[h.i], h.delivered)))
			if len(slices.Compact(slices.Clone(got))) != len(got) {
				wrong = append(wrong, h.name+" has an event twice")
			}
			if i := slices.IndexFunc(w.hosts[0].delivered, func(e string) bool { return !slices.Contains(got, e) }); i >= 0 {
				wrong = append(wrong, fmt.Sprint(h.name, " lacks ", w.hosts[0].delivered[i], h.errorCounters()))
			}
		}
		before := work()
		w.run(2 * time.Minute)
		if work() > before {
			wrong = append(wrong, fmt.Sprint(work()-before, " repairs in a quiet cluster"))
		}
		if len(wrong) > 0 {
			t.Errorf("seed %d: %v\n%s%v", seed, wrong, w.state(), log)
		}
	}
}
