package experiment

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"serf/sim/experiment/internal/harness"

	"serf/eventbus"
	"serf/membership"
	"serf/sim"
)

// Trial is a random test run. It injects faults into a cluster, ends them, and checks that the
// members agree again. DrawTrial draws all its parameters from one seed.
//
// A trial subjects up to 120 members to random faults, such as crashes, partitions, address
// changes, incorrect clocks and slow links. snapshot_path, retry_join and replay_on_join are chosen
// separately for each host. Members keep sending events and queries and changing their tags, even
// while they are cut off.
//
// At the end of a trial, some faults remain in place, and a host from a second cluster takes over a
// dead host's address. The two clusters must stay separate, and the members must agree within the
// promised times. Only two things may take longer: whether a stopped member has failed or left, and
// the health score, an agent's rating of its ability to probe.
//
// Some trials also write shared values all the time: see trial_values.go. Some choose
// rejoin_after_leave for each host, too, and go on with restarts, prunes and power cuts: see
// trial_turnover.go.
type Trial struct {
	Seed    uint64
	Hosts   int
	Profile string // lan, wan or local
	Network sim.Network
	// Skew is the maximum difference between a host's clock and the correct time.
	Skew time.Duration
	// Encrypted and Shared state whether hosts encrypt their messages, and share their memory.
	Encrypted, Shared bool
	// Startups has the settings of each host.
	Startups []sim.Startup
	// Snapshots and Seeds state whether all hosts write snapshots, and have seeds to rejoin. If you
	// change one of them, it replaces that setting in Startups for every host. They also apply to
	// hosts that Startups lacks. If only some hosts have a setting, its field is false already: set
	// Startups to nil to remove the setting from these hosts.
	Snapshots, Seeds bool
	// Chaos is the period in which Faults occur.
	Chaos  time.Duration
	Faults []sim.Fault
	// Aftermath contains faults that occur in a healthy network after the members have agreed
	// again. The members must then agree once more.
	Aftermath []sim.Fault
	// Direct passes messages between hosts without encoding them. It does not influence the result.
	Direct bool

	drawn     sim.Startup // Snapshots and Seeds, as DrawTrial has set them
	tolerant  bool        // members have a tolerated pause
	turnover  bool        // the trial ends with the steps of trial_turnover.go
	hardships hardships
	checkup   bool                // the trial stands for the checkup with the number Seed
	only      []int               // the argument of Select, if it was called
	trace     func(c *sim.Change) // see sim.World.Trace
	check     sim.Checker         // an additional invariant, for tests
}

// HostsMin and HostsMax are the limits for the number of hosts in a large trial.
const (
	HostsMin      = 10
	HostsMax      = 120
	hostsSmallMin = 3
	hostsSmallMax = 12
)

// seedHosts is the number of hosts whose addresses are the join addresses of the others.
const seedHosts = 3

// packetLimitMin and packetLimitMax are the limits for the maximum packet size, which half of the
// trials have. Members fill packets up to packetLimitMax bytes.
const (
	packetLimitMin = 450
	packetLimitMax = 1400
)

// The faults last from chaosMin to chaosMax. With more than chaosHosts hosts, the maximum is lower,
// because the cost of a simulated second grows with the square of the number of hosts.
const (
	chaosMin   = 30 * time.Second
	chaosMax   = 240 * time.Second
	chaosHosts = 30
)

// chaosLimit returns the maximum duration of the faults for the given number of hosts, for example
// 85 s for 60 hosts and 39 s for 100.
func chaosLimit(hosts int) time.Duration {
	share := math.Pow(chaosHosts/float64(max(hosts, chaosHosts)), 1.5)
	return max(chaosMin, time.Duration(share*chaosMax.Seconds()+0.5)*time.Second)
}

// DrawTrial draws a trial from a random seed. If hosts is positive, it sets the number of hosts.
//
// The order and the number of the draws from rng define the trial of each seed. A draw that is
// added, moved or skipped changes all later values, so that a reported seed no longer shows its
// failure. Draw a new parameter from a generator with its own randomStream.
func DrawTrial(seed uint64, hosts int) Trial {
	rng := rand.New(rand.NewPCG(seed, randomStream("trial")))
	t := Trial{Seed: seed, Direct: true}
	// size is drawn even if hosts is set, because a replay sets hosts and must draw the same.
	size := rng.Float64()
	t.Hosts = int(HostsMin + size*size*size*(HostsMax-HostsMin) + 0.5) // most trials have few hosts
	if small := rand.New(rand.NewPCG(seed, randomStream("small"))); small.IntN(2) == 0 {
		t.Hosts = hostsSmallMin + small.IntN(hostsSmallMax-hostsSmallMin+1)
	}
	if hosts > 0 {
		t.Hosts = hosts
	}
	t.Profile = []string{"lan", "lan", "lan", "local", "wan"}[rng.IntN(5)]
	t.Network.LatencyMin = drawTime(rng, 0, 2*time.Millisecond)
	t.Network.LatencyMax = t.Network.LatencyMin + drawTime(rng, 0, 20*time.Millisecond)
	t.Network.Loss = max(0, rng.Float64()*0.4-0.1)
	t.Network.Duplicate = max(0, rng.Float64()*0.2-0.1)
	t.Network.Reorder = max(0, rng.Float64()*0.4-0.2)
	t.Network.ReorderMax = drawTime(rng, time.Millisecond, 300*time.Millisecond)
	t.Encrypted, t.Shared = rng.IntN(2) == 0, rng.IntN(3) == 0
	t.Chaos = min(drawTime(rng, chaosMin, chaosMax), chaosLimit(t.Hosts))
	for range 4 + rng.IntN(6+t.Hosts/4) {
		t.Faults = append(t.Faults, drawFault(rng, t.Hosts, t.Chaos))
	}
	drawBlocks(seed, t.Faults)
	t.Faults = append(t.Faults, drawForced(seed, t.Hosts, t.Faults, t.Chaos)...)
	t.Startups = drawStartups(seed, t.Hosts, t.Hosts < HostsMin && slices.ContainsFunc(t.Faults, needsSeeds))
	t.Snapshots = !slices.ContainsFunc(t.Startups, func(s sim.Startup) bool { return !s.Snapshot })
	t.Seeds = !slices.ContainsFunc(t.Startups, func(s sim.Startup) bool { return !s.RetryJoin })
	t.drawn = sim.Startup{Snapshot: t.Snapshots, RetryJoin: t.Seeds}
	t.Aftermath = drawAftermath(seed, t.Startups)
	t.hardships = drawHardships(seed, t.Hosts, t.Faults)
	t.tolerant = rand.New(rand.NewPCG(seed, randomStream("tolerant"))).IntN(5) == 0
	t.turnover = drawTurnover(seed, t.Hosts)
	if t.turnover {
		drawRejoins(seed, t.Startups)
	}
	t.Skew = max(0, drawTime(rng, -time.Hour, time.Hour)) // zero in half of the trials
	t.Network.LatencyTail = max(0, drawTime(rng, -20*time.Millisecond, 20*time.Millisecond))
	t.Network.Refuse = max(0, rng.Float64()*0.6-0.3)
	if limit := packetLimitMin + rng.IntN(2*(packetLimitMax-packetLimitMin)); limit < packetLimitMax {
		t.Network.PacketBytesMax = limit
	}
	return t
}

// needsSeeds reports whether f can leave two members of a small cluster unable to find each other
// without seeds. This happens if all other members that had both in their tables are down
// permanently, or if an operator removed them. It also happens if two members that had left return
// during a partition and can only join each other: the others do not contact members that left.
func needsSeeds(f sim.Fault) bool {
	return f.Kind == sim.FaultKill || f.Kind == sim.FaultForce || f.Kind == sim.FaultPrune || f.Kind == sim.FaultLeave
}

// startups returns the settings with which each host runs.
func (t *Trial) startups() []sim.Startup {
	list := make([]sim.Startup, max(0, t.Hosts))
	listed := copy(list, t.Startups)
	for i := range list {
		if i >= listed || t.Snapshots != t.drawn.Snapshot {
			list[i].Snapshot = t.Snapshots
		}
		if i >= listed || t.Seeds != t.drawn.RetryJoin {
			list[i].RetryJoin = t.Seeds
		}
	}
	return list
}

func (t *Trial) String() string {
	n, timing := &t.Network, t.Profile
	if t.tolerant {
		timing += " with tolerated_pause"
	}
	extras := t.hardships.String()
	if t.turnover {
		extras += ", turnover"
	}
	return fmt.Sprintf("seed %d: %d hosts, %s, %s, loss %.3f, duplicate %.3f, reorder %.3f by %v, %sstreams refused %.3f, clocks within %v, encrypted %v, shared %v, "+
		"%s%v, %d faults in %v", t.Seed, t.Hosts, timing, latencyText(n), n.Loss, n.Duplicate, n.Reorder, n.ReorderMax, limitText(n), n.Refuse,
		t.Skew, t.Encrypted, t.Shared, startupText(t.startups()), extras, len(t.Faults), t.Chaos)
}

func latencyText(n *sim.Network) string {
	if n.LatencyTail > 0 {
		return fmt.Sprintf("latency %v plus %v on average", n.LatencyMin, n.LatencyTail)
	}
	return fmt.Sprintf("latency %v..%v", n.LatencyMin, n.LatencyMax)
}

// limitText describes the maximum packet size. It returns an empty string if there is no limit.
func limitText(n *sim.Network) string {
	if n.PacketBytesMax == 0 {
		return ""
	}
	return fmt.Sprintf("packets up to %d bytes, ", n.PacketBytesMax)
}

// startupText lists the hosts that have each setting.
func startupText(startups []sim.Startup) string {
	with := func(has func(sim.Startup) bool) (hosts []int) {
		for i, s := range startups {
			if has(s) {
				hosts = append(hosts, i)
			}
		}
		return hosts
	}
	return fmt.Sprintf("snapshot %v, retry_join %v, replay %v, rejoin %v",
		with(func(s sim.Startup) bool { return s.Snapshot }),
		with(func(s sim.Startup) bool { return s.RetryJoin }),
		with(func(s sim.Startup) bool { return s.Replay }),
		with(func(s sim.Startup) bool { return s.Rejoin }))
}

// Timeline lists the faults, one per line, with the numbers that Select takes.
func (t *Trial) Timeline() string {
	var b strings.Builder
	line := func(i int, f *sim.Fault) {
		number := i + 1
		if t.only != nil {
			number = t.only[i]
		}
		fmt.Fprintf(&b, "%3d %v\n", number, f)
	}
	for i := range t.Faults {
		line(i, &t.Faults[i])
	}
	if len(t.Aftermath) > 0 {
		fmt.Fprintln(&b, "after all agreed:")
	}
	for i := range t.Aftermath {
		line(len(t.Faults)+i, &t.Aftermath[i])
	}
	return b.String()
}

// Select removes all faults except those with the given numbers. The faults are numbered from 1,
// first Faults and then Aftermath. Numbers that do not exist are ignored.
func (t *Trial) Select(numbers []int) {
	keep := func(list []sim.Fault, first int) (kept []sim.Fault) {
		for i := range list {
			if slices.Contains(numbers, first+i) {
				kept, t.only = append(kept, list[i]), append(t.only, first+i)
			}
		}
		return kept
	}
	t.only = []int{}
	faults := len(t.Faults)
	t.Faults, t.Aftermath = keep(t.Faults, 1), keep(t.Aftermath, 1+faults)
}

// Outcome is the result of a trial.
type Outcome struct {
	Trial     Trial
	Hash      string
	Counts    sim.Counts
	Virtual   time.Duration  // virtual duration of the trial
	Calm      time.Duration  // from the last fault until all members agreed
	Bound     time.Duration  // maximum for Calm
	Violation *sim.Violation // nil if no invariant was broken

	measured map[string]float64 // for comparison with Ranges
}

// trial is a Trial in progress.
type trial struct {
	*Trial
	sim.Operator
	load       trialLoad
	departures *sim.Departures
	reassigned int // the host whose address a second cluster has, or -1
}

// Run runs the trial until its end or until an invariant is broken.
func (t *Trial) Run() (Outcome, error) {
	w, err := sim.NewWorld(t.options())
	if err != nil {
		return Outcome{}, err
	}
	r := &trial{Trial: t, World: w, departures: sim.NewDepartures(w), reassigned: -1}
	// The checkers must be added before form starts the first host.
	w.Check(sim.Invariants(w)...)
	w.Check(r.departures)
	if t.check != nil {
		w.Check(t.check)
	}
	if t.trace != nil {
		w.Trace(t.trace)
	}
	w.Respond = func(int, string) []byte { return []byte("ok") }
	if err := r.form(); err != nil {
		return Outcome{}, err
	}
	// Each phase below starts from the cluster that the one before leaves. After a violation,
	// World.Run does nothing, so the remaining phases need no test for it.
	endHardships := t.hardships.begin(w, t.Seed)
	r.load = trialLoad{world: w, rng: rand.New(rand.NewPCG(t.Seed, randomStream("load")))}
	if t.hardships.large {
		r.load.sizes = rand.New(rand.NewPCG(t.Seed, randomStream("sizes")))
	}
	r.load.step()
	if t.hardships.values {
		startValueLoad(w, t.Seed)
	}
	r.chaos()
	out := Outcome{Trial: *t, Bound: promisedAgreement(t.Profile, t.Hosts)}
	out.Calm = r.calm(out.Bound)
	// Calm enables stricter invariants, so the faults and the hardships must have ended before it.
	endHardships()
	w.Calm()
	begin := w.Now()
	r.aftermath(out.Bound)
	// ranges.txt has the values at this point, before the lasting faults add to the counters.
	out.measured = r.measure(out.Calm, w.Now()-begin)
	r.lasting()
	r.compareDepartures() // ends the load and the lasting faults, which turnOver must not meet
	if t.turnover {
		r.turnOver()
	}
	out.Hash, out.Counts, out.Virtual, out.Violation = w.Hash(), w.Counts(), w.Now(), w.Violation()
	return out, r.Err
}

func (t *Trial) options() sim.Options {
	c, _ := membership.DefaultConfig(t.Profile)
	if t.tolerant {
		c.Swim.ToleratedPause = time.Duration(c.Swim.SuspicionMult) * c.Swim.ProbeInterval
	}
	if t.hardships.large {
		c.UserEventSizeLimit = eventbus.UserBytesMax
	}
	o := sim.Options{Seed: t.Seed, Hosts: t.Hosts, Network: t.Network, Cluster: &c, Direct: t.Direct, Shared: t.Shared, Skew: t.Skew}
	if t.turnover {
		o.Epoch = turnoverEpoch
		c.ReconnectTimeout = turnoverFailedFor
		c.TombstoneTimeout = turnoverLeftFor
	}
	startups := t.startups()
	o.StartupOf = func(host int) sim.Startup { return startups[host] }
	if t.Encrypted {
		o.Key = harness.Key
	}
	if slices.ContainsFunc(startups, func(s sim.Startup) bool { return s.RetryJoin }) {
		for i := range min(seedHosts, t.Hosts) {
			o.Seeds = append(o.Seeds, i)
		}
	}
	return o
}

// form starts all hosts and joins them to each other, without faults.
func (t *trial) form() error {
	w := t.World
	n := &w.Network
	// The end of this function restores the same three fields.
	n.Loss, n.PacketBytesMax, n.Refuse = 0, 0, 0
	for i := range t.Hosts {
		if err := w.Start(i); err != nil {
			return err
		}
		if i > 0 {
			// Join cannot fail, because both hosts are up.
			w.At(time.Duration(i)*10*time.Millisecond, func() { _ = w.Join(i, i/2) })
		}
	}
	if !w.RunUntil(promisedAgreement(t.Profile, t.Hosts), 250*time.Millisecond, func() bool { return w.Converged() == nil }) {
		w.Break("converged", fmt.Errorf("the cluster did not form: %w", w.Converged()))
	}
	n.Loss, n.PacketBytesMax, n.Refuse = t.Network.Loss, t.Network.PacketBytesMax, t.Network.Refuse
	return nil
}

// chaos injects the faults.
func (t *trial) chaos() {
	for i := range t.Faults {
		f := &t.Faults[i]
		t.World.At(f.At, func() { t.apply(*f) })
	}
	t.World.Run(t.Chaos + 6*time.Second) // time for a graceful leave to complete
}

// calm ends all faults and returns the time until all members agreed.
func (t *trial) calm(bound time.Duration) time.Duration {
	w := t.World
	w.Network.Loss, w.Network.Duplicate, w.Network.Reorder = 0, 0, 0
	w.RemoveRules()
	w.Network.PacketBytesMax, w.Network.Refuse = 0, 0
	w.Heal()
	for i := range w.Hosts() {
		w.Slow(i, 0)
	}
	return t.settle(bound, "after the faults ended")
}

// settle returns the time until the cluster met all conditions of a healthy cluster. If that takes
// longer than bound, it reports a violation.
func (t *trial) settle(bound time.Duration, since string) time.Duration {
	w := t.World
	begin := w.Now()
	w.Checkpoint()
	// Each call of settled replaces invariant and err, so they describe the end of the latest wait.
	var invariant string
	var err error
	// departureUntil is shortly after the members last differed about whether a host has left or
	// failed. A change of the load can hide that difference for a moment.
	var departureUntil time.Duration
	settled := func() bool {
		invariant, err = w.Settled()
		if errors.Is(err, sim.ErrDepartureDiffers) {
			departureUntil = w.Now() + 5*time.Second
		}
		return err == nil
	}
	// Only two conditions may take longer than bound. The wait for departures comes first, because
	// Settled reports the health score only once the members agree.
	if !w.RunUntil(bound, time.Second, settled) && w.Now() < departureUntil {
		// Only periodic push/pulls repair this.
		more := departureRounds * w.Config().Swim.PushPullInterval * time.Duration(pushPullFactor(float64(t.Hosts)))
		w.RunUntil(more, time.Second, func() bool { return settled() || w.Now() >= departureUntil })
	}
	if c := w.Config().Swim; invariant == "health-recovers" {
		// The members agree. Each successful probe since then lowers the score by only one.
		w.RunUntil(time.Duration(c.AwarenessMaxMultiplier)*c.ProbeInterval, time.Second, settled)
	}
	if err != nil {
		w.Break(invariant, fmt.Errorf("did not settle within %v %s: %w", w.Now()-begin, since, err))
	}
	return w.Now() - begin
}
