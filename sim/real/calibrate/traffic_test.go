//go:build real

package calibrate

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"
	"text/tabwriter"
	"time"

	"serf/sim"
	"serf/sim/experiment"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

const (
	// tolerance is the share by which simulated traffic may differ from real traffic.
	tolerance = 0.2
	// trafficAgentsMax keeps the neighbours of all hosts within the default limit of the kernel.
	trafficAgentsMax = 20
	// tcpHeaderBytes is the size of the IP and TCP headers of a segment, with timestamps. The
	// simulator does not count them.
	tcpHeaderBytes = 52
	// actionGap is the time between two actions of a phase.
	actionGap = 200 * time.Millisecond
	// trafficKey is the encryption key of the agents.
	trafficKey = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
)

// workload describes the members and events of both clusters.
var workload = experiment.Params{NameBytes: 19, TagBytes: 100, EventBytes: 100}

// phase is one action, repeated by real agents and by simulated members. k counts the repetitions,
// and i is the member that acts.
type phase struct {
	name      string
	streams   bool // compare the bytes in streams instead of those in packets
	real      func(t *testing.T, agents []*process.Agent, k, i int)
	simulated func(w *sim.World, k, i int) error
}

// Events come last, because they stay in the state that a push/pull sends.
var phases = []phase{
	{name: "idle, packets", real: func(*testing.T, []*process.Agent, int, int) {}, simulated: func(*sim.World, int, int) error { return nil }},
	{
		name: "push/pulls, streams", streams: true,
		real: func(t *testing.T, agents []*process.Agent, _, i int) {
			agents[i].MustRun(t, "join", agents[(i+1)%len(agents)].Bind)
		},
		simulated: func(w *sim.World, _, i int) error { return w.Join(i, (i+1)%w.Hosts()) },
	},
	{
		name: "tag changes, packets",
		real: func(t *testing.T, agents []*process.Agent, k, i int) {
			agents[i].MustRun(t, "tags", fmt.Sprint("-set=change=", k))
		},
		simulated: func(w *sim.World, k, i int) error { return w.SetTags(i, w.WithTag(i, "change", fmt.Sprint(k))) },
	},
	{
		name: "events, packets",
		real: func(t *testing.T, agents []*process.Agent, k, i int) {
			agents[i].MustRun(t, "event", "-coalesce=false", "load", string(workload.Payload(k)))
		},
		simulated: func(w *sim.World, k, i int) error { return w.Event(i, "load", workload.Payload(k)) },
	},
}

// The kernel counts what the agents send. The simulated members then repeat each action at the time
// at which the agents did it, so that a busy host does not distort the comparison.
func TestCompareTrafficWithAgents(t *testing.T) {
	testutil.Measurement(t)
	agents, actions := min(*agentCount, trafficAgentsMax), 100
	if testing.Short() {
		agents, actions = 5, 20
	}
	c, w := startCounted(t, agents), startSimulated(t, agents)
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(table, "B/s sent by each of %d members\tagents\tsimulated\tdifference\t\n", agents)
	for _, p := range phases {
		sent, times := p.runAgents(t, c.Agents, actions)
		simulated, each := p.runSimulated(t, w, times), float64(agents)*times[actions].Seconds()
		off := simulated/sent - 1
		fmt.Fprintf(table, "%s\t%.0f\t%.0f\t%+.0f %%\t\n", p.name, sent/each, simulated/each, 100*off)
		if sent == 0 || simulated == 0 || (!testing.Short() && math.Abs(off) > tolerance) {
			t.Errorf("%s: %.0f bytes simulated, %.0f sent by agents; want at most %.0f %% difference", p.name, simulated, sent, 100*tolerance)
		}
	}
	if err := table.Flush(); err != nil {
		t.Fatal(err)
	}
}

// startCounted starts a cluster of agents on hosts whose firewalls count their gossip traffic.
func startCounted(t *testing.T, agents int) *process.Cluster {
	c := process.NewNetwork(t).NewCluster()
	for i := range agents {
		args := []string{"-node=" + workload.Name(i), "-encrypt=" + trafficKey, metricsFlag(t)}
		for key, value := range workload.Tags(i) {
			args = append(args, "-tag="+key+"="+value)
		}
		a := c.Add(process.Ours, args...)
		a.Host.Filter("out oifname eth0 meta l4proto udp counter", "out oifname eth0 meta l4proto tcp counter")
		c.Join(a)
	}
	awaitIdle(t, c)
	return c
}

func startSimulated(t *testing.T, agents int) *sim.World {
	w, err := sim.NewWorld(sim.Options{
		Seed: 1, Hosts: agents, Direct: true, Shared: true, Metered: true, NameOf: workload.Name, TagsOf: workload.Tags,
		Network: sim.Network{LatencyMin: loopback, LatencyMax: 2 * loopback},
	})
	if err == nil {
		err = w.Populate()
	}
	if err != nil {
		t.Fatal(err)
	}
	w.Run(20 * time.Second) // until the start has no effect on the traffic
	return w
}

// runAgents returns the bytes that the agents send in a phase, and the times of its actions and of
// its end.
func (p *phase) runAgents(t *testing.T, agents []*process.Agent, actions int) (sent float64, times []time.Duration) {
	begin := time.Now()
	before := p.counted(t, agents)
	for k := range actions {
		times = append(times, time.Since(begin))
		p.real(t, agents, k, k%len(agents))
		time.Sleep(actionGap)
	}
	awaitEmptyQueues(t, agents)
	times = append(times, time.Since(begin))
	return p.counted(t, agents) - before, times
}

// runSimulated returns the bytes that simulated members send if they act at the given times.
func (p *phase) runSimulated(t *testing.T, w *sim.World, times []time.Duration) float64 {
	before, begin := w.Counts(), w.Now()
	for k, at := range times {
		w.Run(begin + at - w.Now())
		if k == len(times)-1 {
			break
		}
		if err := p.simulated(w, k, k%w.Hosts()); err != nil {
			t.Fatal(err)
		}
	}
	if p.streams {
		return float64(w.Counts().WireStreamBytes - before.WireStreamBytes)
	}
	return float64(w.Counts().WireBytes - before.WireBytes)
}

var counter = regexp.MustCompile(`counter packets (\d+) bytes (\d+)`)

// counted returns the bytes that the agents have sent so far, in packets or in streams.
func (p *phase) counted(t *testing.T, agents []*process.Agent) (sum float64) {
	for _, a := range agents {
		command := append(a.Host.Wrapper(), "nft", "list", "ruleset")
		out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
		counters := counter.FindAllStringSubmatch(string(out), -1)
		if err != nil || len(counters) != 2 {
			t.Fatalf("%q: %v, want two counters in\n%s", command, err, out)
		}
		found, header := counters[0], 0.0
		if p.streams {
			found, header = counters[1], tcpHeaderBytes
		}
		// The expression matches only digits.
		packets, _ := strconv.ParseFloat(found[1], 64)
		bytes, _ := strconv.ParseFloat(found[2], 64)
		sum += bytes - header*packets
	}
	return sum
}
