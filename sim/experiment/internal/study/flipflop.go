package study

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"serf/sim/experiment/internal/harness"
	"serf/sim/experiment/internal/report"

	"serf/eventbus"
	"serf/membership"
	"serf/sim"
)

var flipflopStudy = Study{
	Name: "flipflop", Synopsis: "one member in a hundred loses 80 % of its packets, or receives nothing for 20 s in every 40 s: which members are reported as failed",
	RunsMax: 10_000, plan: planFlipflop,
}

const (
	flipflopShare = 100 // one in this many members is faulty
	flipflopLoss  = 0.8
	flipflopTurn  = 20 * time.Second  // without, and then with, incoming packets
	flipflopFor   = 200 * time.Second // duration of a run
)

// flipflop is the result of one run with one kind of fault. Victims are healthy members that
// healthy ones marked failed.
type flipflop struct {
	Faulty  int  `json:"ill"`    // times that any member marked a faulty one failed
	Healthy int  `json:"well"`   // times that a healthy member marked a healthy one failed
	Returns int  `json:"back"`   // times that any member saw a faulty one return
	Victims int  `json:"blamed"` // number of different healthy members counted in Healthy
	Done    bool `json:"done"`
}

// flipflopKinds lists the kinds of faults.
var flipflopKinds = []struct {
	name      string // in names of figures and runs, which must not change
	key, text string // of its figures
	begin     func(w *sim.World, hosts []int)
}{
	{"80 % loss both ways", "loss", "80 % loss in both directions", func(w *sim.World, hosts []int) {
		w.AddRule(&sim.Rule{From: hosts, Loss: flipflopLoss})
		w.AddRule(&sim.Rule{To: hosts, Loss: flipflopLoss})
	}},
	{"nothing heard every other 20 s", "deaf", "nothing received for 20 s in every 40 s", alternate},
}

// alternate drops all packets to the hosts for flipflopTurn, delivers them for flipflopTurn, and
// repeats.
func alternate(w *sim.World, hosts []int) {
	deaf := &sim.Rule{To: hosts, Cut: true}
	w.AddRule(deaf)
	w.At(flipflopTurn, func() {
		w.RemoveRule(deaf)
		w.At(flipflopTurn, func() { alternate(w, hosts) })
	})
}

func planFlipflop(s Setup) *work {
	runs, sizes := s.runs(2, 10), s.sizes(1000)
	r := &report.Report{Name: "flipflop", Title: "Members with an unstable network", Setting: fmt.Sprintf("profile lan, one member in %d faulty for %v; runs per fault: %d; seed %d",
		flipflopShare, flipflopFor, runs, s.Seed)}
	var jobs []job
	found := make([][]flipflop, 0, len(sizes)*len(flipflopKinds))
	for _, n := range sizes {
		for kind := range flipflopKinds {
			list := make([]flipflop, runs)
			found = append(found, list)
			for k := range list {
				jobs = append(jobs, job{fmt.Sprintf("%d, %s", n, flipflopKinds[kind].name), float64(n), func(ctx context.Context) error {
					return list[k].run(ctx, sim.Mix(s.Seed, n, kind, k), n, kind)
				}, &list[k]})
			}
		}
	}
	r.Notes = append(r.Notes, "The Rapid paper (ATC'18) shows that memberlist repeatedly removes such members and adds them again. It gives only graphs, so there are no values to "+
		"compare with.",
		"This study drops 80 % of packets in both directions, but the paper does so in only one: outgoing according to its text, or incoming according to the caption "+
			"of Figure 10. The one-way and deaf faults drop packets in one direction"+
			report.CommandPrefix+`serfsim run -nodes 1000 -for 200s -faults "one-way hosts=10 share=80% for=200s" faults`)
	return &work{jobs, func() *report.Report {
		for i, list := range found {
			flipflopFigures(r, list, sizes[i/len(flipflopKinds)], i%len(flipflopKinds))
		}
		return r
	}}
}

func flipflopFigures(r *report.Report, list []flipflop, nodes, kind int) {
	var faulty, returns, healthy, victims report.Sample
	for _, f := range list {
		if f.Done {
			each := float64(nodes) * float64(max(1, nodes/flipflopShare))
			faulty.Add(float64(f.Faulty) / each)
			returns.Add(float64(f.Returns) / each)
			healthy.Add(float64(f.Healthy) / float64(nodes))
			victims.Add(float64(f.Victims))
		}
	}
	if len(faulty.Values) == 0 {
		return
	}
	k := &flipflopKinds[kind]
	of := fmt.Sprintf(" (%d, %s)", nodes, k.name)
	describe := func(f report.Figure, key, text string) report.Figure {
		return f.As(fmt.Sprintf("%s_%s_%d", key, k.key, nodes), fmt.Sprintf("%d members, %s: %s", nodes, k.text, text))
	}
	r.Figures = append(r.Figures,
		describe(faulty.Figure("times that a member calls one in trouble failed"+of, ""), "failures", "times each member reports a faulty member as failed"),
		describe(returns.Figure("times that it sees one come back"+of, ""), "returns", "times each member reports that a faulty member is back"),
		describe(healthy.Figure("times that a healthy member calls a healthy one failed"+of, ""), "false_failures", "times each healthy member reports a healthy member as failed"),
		describe(victims.Figure("healthy members that healthy ones called failed"+of, ""), "failed_healthy_members", "healthy members reported as failed by other healthy members"))
}

func (f *flipflop) run(ctx context.Context, seed uint64, nodes, kind int) error {
	w, err := joinedWorld(ctx, seed, nodes, membership.DefaultLAN())
	if err != nil {
		return err
	}
	if err := harness.Advance(ctx, w, 20*time.Second); err != nil {
		return err
	}
	w.Network.Resend = true // pings over streams are also lost or delayed
	rng := rand.New(rand.NewPCG(seed, 1))
	hosts := rng.Perm(nodes)[:max(1, nodes/flipflopShare)]
	faulty, victims := make(map[int]bool), make(map[int]bool)
	for _, i := range hosts {
		faulty[i] = true
	}
	var now flipflop
	w.Observe = func(by int, e *membership.Effect) {
		what, about := harness.MemberEvent(w, e)
		switch {
		case what == eventbus.MemberJoin && faulty[about]:
			now.Returns++
		case what != eventbus.MemberFailed:
			// The study counts only failures, and the returns of faulty members.
		case faulty[about]:
			now.Faulty++
		case !faulty[by]:
			now.Healthy++
			victims[about] = true
		}
	}
	flipflopKinds[kind].begin(w, hosts)
	if err := harness.Advance(ctx, w, flipflopFor); err != nil {
		return err
	}
	now.Victims, now.Done = len(victims), true
	*f = now
	return nil
}
