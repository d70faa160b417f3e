package experiment

import (
	"fmt"
	"math/rand/v2"
	"time"

	"serf/membership/valuetable"
	"serf/sim"
)

const (
	// writeGap is the mean time between two changes of shared values, in probe intervals.
	writeGap = 12
	// valueNames is the number of names that are written one by one. With few names, writes
	// collide.
	valueNames = 4
	// rivalWithin is the maximum time between two changes that are meant to be concurrent.
	rivalWithin = 20 * time.Millisecond
	// One change in gossipedOneIn spreads only by gossip. A trial is too small for members that a
	// writer does not ask, and a host with silent peers makes no other change.
	gossipedOneIn = 3
)

// valueLoad changes shared values on random hosts.
type valueLoad struct {
	world *sim.World
	rng   *rand.Rand
	// raisesFloors allows changes with more deletions than a table lists. They narrow what the
	// checker can demand, so most trials have none.
	raisesFloors bool
	writes       int
}

// startValueLoad changes shared values from now on, as long as any host runs.
func startValueLoad(w *sim.World, seed uint64) {
	l := &valueLoad{world: w, rng: rand.New(rand.NewPCG(seed, randomStream("writes")))}
	l.raisesFloors = l.rng.IntN(3) == 0
	l.step()
}

// step makes a change, which another host may contradict, and schedules the next one.
func (l *valueLoad) step() {
	w := l.world
	kind := l.rng.IntN(8)
	name := fmt.Sprint("name-", l.rng.IntN(valueNames))
	l.write(kind, name)
	if l.rng.IntN(4) == 0 {
		w.At(drawTime(l.rng, 0, rivalWithin), func() { l.write(l.rng.IntN(8), name) })
	}
	w.At(drawTime(l.rng, 0, 2*writeGap*w.Config().Swim.ProbeInterval), l.step)
}

// write makes one of eight kinds of change on a random host.
func (l *valueLoad) write(kind int, name string) {
	host := l.rng.IntN(l.world.Hosts())
	if !l.world.Up(host) {
		return
	}
	l.writes++
	text := fmt.Sprint("text-", l.writes)
	texts := map[string]string{name: text}
	switch {
	case kind < 2:
		texts[name] = ""
	case kind < 4:
		texts = map[string]string{"db.host": text, "db.port": text}
	case kind == 4 && l.raisesFloors:
		texts[name] = ""
		for k := range valuetable.DeletedMax {
			texts[fmt.Sprint("unused-", k)] = ""
		}
	}
	set := l.world.SetValues
	if l.writes%gossipedOneIn == 0 {
		set = l.world.GossipValues
	}
	_ = set(host, texts) // fails if the host is frozen
}
