package experiment

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"time"

	"serf/sim/experiment/internal/harness"

	"serf/eventbus"
	"serf/membership"
	"serf/sim"
)

// A checkup is a fixed sequence of operations and faults in a small cluster. It measures times,
// traffic and all counters of the members, so that Ranges shows what has changed in the protocol.

// checkupKind is the configuration of a checkup. Values are only comparable between equal kinds.
type checkupKind struct {
	Profile string
	Hosts   int
}

func (k checkupKind) String() string { return fmt.Sprintf("%s-%d", k.Profile, k.Hosts) }

var checkupKinds = []checkupKind{{"lan", 5}, {"lan", 11}, {"wan", 7}, {"local", 8}}

// checkupTurns are indexes of checkupKinds in the order in which they take turns. Small clusters
// are cheaper, so they are more frequent.
var checkupTurns = [...]int{0, 1, 0, 2, 0, 1, 0, 3}

// checkupTurn returns the kind of the checkup with this number.
func checkupTurn(number uint64) checkupKind {
	return checkupKinds[checkupTurns[number%uint64(len(checkupTurns))]]
}

// checkup is a checkup in progress.
type checkup struct {
	sim.Operator
	unit     time.Duration // the probe interval
	measured map[string]float64
	phase    checkupPhase
	leaving  int // hosts with special roles
	crashing int
	forced   int
}

// checkupPhase is the state at the start of the present phase.
type checkupPhase struct {
	name   string
	at     time.Duration
	counts sim.Counts
	stats  []membership.Stats // by host; MemberTime is 0 if it was down
}

// runCheckup runs a checkup with this random seed. It returns the measured values by name. The
// violation is nil unless an invariant was broken.
func runCheckup(kind checkupKind, seed uint64) (measured map[string]float64, violation *sim.Violation, err error) {
	c, err := newCheckup(kind, seed)
	if err != nil {
		return nil, nil, err
	}
	// Each phase starts from the cluster that the one before leaves. For example, queries selects
	// the tag that events sets, and removal waits for the member of leave.
	//
	// The names of the phases and of their values are keys in ranges.txt. After changing a name, a
	// phase or the order, run make sim-ranges.
	for _, phase := range []struct {
		name  string
		run   func()
		clean bool // there is no fault
	}{
		{"join", c.join, true}, {"idle", c.idle, true}, {"events", c.events, true}, {"queries", c.queries, true},
		{"loss", c.loss, false}, {"stall", c.stall, false}, {"crash", c.crash, false}, {"leave", c.leave, false},
		{"removal", c.removal, false},
	} {
		c.begin(phase.name)
		phase.run()
		c.end()
		if n := c.measured[phase.name+" Swim.SuspectApplied"] + c.measured[phase.name+" Failures"]; phase.clean && n > 0 {
			c.World.Break("no-false-suspicion", fmt.Errorf("%v suspicions and failures occurred without any fault in phase %s", n, phase.name))
		}
	}
	return c.measured, c.World.Violation(), c.Err
}

func newCheckup(kind checkupKind, seed uint64) (*checkup, error) {
	config, _ := membership.DefaultConfig(kind.Profile)
	unit := config.Swim.ProbeInterval
	config.ReconnectTimeout, config.TombstoneTimeout, config.ReapInterval = 60*unit, 40*unit, 5*unit
	config.Tags = map[string]string{"role": "web"}
	w, err := sim.NewWorld(sim.Options{
		Seed: sim.Mix(seed^0x636865636b, 0), Hosts: kind.Hosts, Cluster: &config, Direct: true, Snapshots: seed%3 == 0,
		Network: sim.Network{LatencyMin: 200 * time.Microsecond, LatencyMax: 800 * time.Microsecond, Resend: true},
	})
	if err != nil {
		return nil, err
	}
	w.Check(sim.Invariants(w)...)
	w.Respond = func(_ int, query string) []byte { return []byte(query) }
	n := kind.Hosts
	c := &checkup{
		World: w, unit: unit, measured: make(map[string]float64),
		leaving: n - 1, crashing: n - 2, forced: n - 3,
	}
	w.Observe = c.observeOrder(n)
	return c, nil
}

// observeOrder returns a function that counts user events that applications receive after later
// ones.
func (c *checkup) observeOrder(hosts int) func(host int, e *membership.Effect) {
	latest := make([]uint64, hosts)
	return func(host int, e *membership.Effect) {
		if harness.UserEvent(e) == "" {
			return
		}
		if e.Event.LTime < latest[host] {
			c.add("events after later ones", 1)
		}
		latest[host] = max(latest[host], e.Event.LTime)
	}
}

// begin starts a phase.
func (c *checkup) begin(name string) {
	w := c.World
	c.phase = checkupPhase{name: name, at: w.Now(), counts: w.Counts(), stats: make([]membership.Stats, w.Hosts())}
	for i := range c.phase.stats {
		c.phase.stats[i], _ = w.Stats(i)
	}
}

// end adds the counters of the phase, for all members that were up from its start to its end.
func (c *checkup) end() {
	w := c.World
	now := w.Counts()
	counters(reflect.ValueOf(c.phase.counts), reflect.ValueOf(now), func(name string, n float64) { c.add("network."+name, n) })
	for i := range c.phase.stats {
		before := &c.phase.stats[i]
		after, up := w.Stats(i)
		wasUp := before.MemberTime > 0
		hasRestarted := after.Swim.PingsAnswered < before.Swim.PingsAnswered // counters restart at 0
		if up && wasUp && !hasRestarted {
			counters(reflect.ValueOf(*before), reflect.ValueOf(after), c.add)
		}
	}
}

// add adds n to a value of this phase.
func (c *checkup) add(name string, n float64) {
	if n != 0 {
		c.measured[c.phase.name+" "+name] += n
	}
}

// counters calls add with the growth of each counter, and with the state at the end for other
// numbers.
func counters(before, after reflect.Value, add func(name string, n float64)) {
	for i := range after.NumField() {
		field := after.Type().Field(i)
		switch a, b := before.Field(i), after.Field(i); b.Kind() {
		case reflect.Uint64:
			add(field.Name, float64(b.Uint())-float64(a.Uint()))
		case reflect.Int:
			add(field.Name, float64(b.Int()))
		case reflect.Struct:
			prefix := field.Name + "."
			if field.Anonymous {
				prefix = ""
			}
			counters(a, b, func(name string, n float64) { add(prefix+name, n) })
		}
	}
}

// took runs the simulation until done, for at most limit, and adds the time that this took.
func (c *checkup) took(name string, limit time.Duration, done func() bool) {
	begin, step := c.World.Now(), c.unit/100
	c.World.RunUntil(limit, step, done)
	c.add(name+" ms", float64((c.World.Now() - begin).Milliseconds()))
}

// wait runs the simulation for n probe intervals.
func (c *checkup) wait(n int) { c.World.Run(time.Duration(n) * c.unit) }

func (c *checkup) join() {
	w := c.World
	for i := range w.Hosts() {
		if c.Err = w.Start(i); c.Err != nil {
			return
		}
		if i > 0 {
			w.At(time.Duration(i)*c.unit/5, func() { _ = w.Join(i, i/2) }) // both hosts are up
		}
	}
	c.took("until all agree", 60*c.unit, func() bool { return w.Converged() == nil })
	c.wait(20)
}

func (c *checkup) idle() { c.wait(20) }

// events sends a single event, a burst of large ones, events that may be coalesced, and new tags.
func (c *checkup) events() {
	w := c.World
	all := func(event string) func() bool {
		return func() bool {
			for i := range w.Hosts() {
				if w.Heard(i, event) == 0 {
					return false
				}
			}
			return true
		}
	}
	_ = w.Event(1, "single", []byte("payload"))
	c.took("until all received an event", 20*c.unit, all("single"))
	const burst = 40
	for i := range burst {
		_ = w.Event(0, fmt.Sprint("burst-", i), make([]byte, 200))
	}
	c.took("until all received a burst", 20*c.unit, all(fmt.Sprint("burst-", burst-1)))
	coalesced := sim.Fault{Kind: sim.FaultCoalesced, Hosts: []int{0, 1}}
	coalesced.Apply(&c.Operator)
	c.wait(5)
	_ = w.SetTags(1, map[string]string{"role": "db"})
	c.took("until all know new tags", 20*c.unit, func() bool { return w.Converged() == nil })
	c.wait(5)
}

// queries sends queries with acks, responses, relays and filters, and counts the replies.
func (c *checkup) queries() {
	w := c.World
	for _, q := range []struct {
		name string
		p    membership.QueryParams
	}{
		{"all", membership.QueryParams{Ack: true}},
		{"relayed", membership.QueryParams{Ack: true, RelayFactor: 2}},
		{"by name", membership.QueryParams{Nodes: []string{w.Name(1), w.Name(2)}, WaitFull: true}},
		{"by tag", membership.QueryParams{Tags: map[string]string{"role": "^db$"}, Ack: true, Timeout: 2 * c.unit}},
	} {
		count := func(ack bool) (n float64) {
			for by := range w.Hosts() {
				n += float64(w.Answered(0, by, ack))
			}
			return n
		}
		acks, responses := count(true), count(false)
		q.p.Name = strings.ReplaceAll(q.name, " ", "-")
		done, begin := false, w.Now()
		if err := w.QueryThen(0, q.p, func(*membership.Done) { done = true }); err != nil {
			c.Err = err
			return
		}
		c.took("query "+q.name+" until the end", 60*c.unit, func() bool { return done })
		w.Run(begin + 5*c.unit - w.Now())
		c.add("query "+q.name+" acks", count(true)-acks)
		c.add("query "+q.name+" responses", count(false)-responses)
	}
}

// loss has a network that loses a quarter of all packets, and measures how long the health scores
// need to recover.
func (c *checkup) loss() {
	w := c.World
	w.Network.Loss = 0.25
	_ = w.Event(1, "lossy", nil)
	_ = w.Query(0, membership.QueryParams{Name: "lossy", Ack: true})
	health := 0
	for range 40 {
		c.wait(1)
		for i := range w.Hosts() {
			s, _ := w.Stats(i)
			health += s.Health
		}
	}
	c.add("sum of health scores", float64(health))
	w.Network.Loss = 0
	c.took("until all are healthy", 60*c.unit, func() bool {
		for i := range w.Hosts() {
			if s, _ := w.Stats(i); s.Health > 0 || s.Swim.Suspect > 0 {
				return false
			}
		}
		return true
	})
}

// stall freezes a member for a shorter time than a suspicion lasts.
func (c *checkup) stall() {
	w := c.World
	w.Freeze(1, 3*c.unit)
	c.wait(3)
	c.took("until all agree", 60*c.unit, func() bool { return w.Converged() == nil })
	c.wait(15)
}

// shown returns whether any member, or all that are up, show host i in this status.
func (c *checkup) shown(i int, status eventbus.Status, all bool) func() bool {
	w := c.World
	return func() bool {
		for observer := range w.Hosts() {
			if observer == i || !w.Up(observer) || w.Leaving(observer) {
				continue
			}
			is := eventbus.StatusNone
			for _, m := range w.View(observer).Members {
				if m.Name == w.Name(i) {
					is = m.Status
				}
			}
			if all && is != status {
				return false
			}
			if !all && is == status {
				return true
			}
		}
		return all
	}
}

func (c *checkup) crash() {
	w := c.World
	// The host crashes at a random point of a probe interval.
	c.World.Run(time.Duration(rand.New(rand.NewPCG(uint64(w.Now()), 1)).Int64N(int64(c.unit))))
	w.Crash(c.crashing)
	c.took("until the first shows it", 120*c.unit, c.shown(c.crashing, eventbus.StatusFailed, false))
	c.took("until all others show it", 120*c.unit, c.shown(c.crashing, eventbus.StatusFailed, true))
	c.wait(5)
	c.Operator.Start(c.crashing)
	c.took("until all agree after the restart", 120*c.unit, func() bool { return w.Converged() == nil })
	c.wait(15)
}

func (c *checkup) leave() {
	w := c.World
	done := false
	if c.Err = w.LeaveThen(c.leaving, func(*membership.Done) { done = true }); c.Err != nil {
		return
	}
	c.took("until it may stop", 60*c.unit, func() bool { return done })
	w.Crash(c.leaving)
	c.took("until all show it", 60*c.unit, c.shown(c.leaving, eventbus.StatusLeft, true))
	c.wait(10)
}

// removal forces a crashed member to leave, and waits until both departed members are removed.
func (c *checkup) removal() {
	w := c.World
	w.Crash(c.forced)
	c.took("until all show the failure", 120*c.unit, c.shown(c.forced, eventbus.StatusFailed, true))
	_ = w.ForceLeave(0, c.forced, false)
	c.took("until all show the leave", 60*c.unit, c.shown(c.forced, eventbus.StatusLeft, true))
	c.took("until all have removed the first", 120*c.unit, c.shown(c.leaving, eventbus.StatusNone, true))
	c.took("until all have removed the second", 120*c.unit, c.shown(c.forced, eventbus.StatusNone, true))
}
