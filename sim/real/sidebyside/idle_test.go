//go:build real

package sidebyside

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// measureIdle measures what an agent uses on average while nothing happens.
func (c *cluster) measureIdle() []row {
	cpuTime := func(a *process.Agent) (time.Duration, error) { return a.CPUTime() }
	before := sum(c, cpuTime)
	sent := c.trafficDuring(func() { time.Sleep(c.idle) })
	used := sum(c, cpuTime) - before
	resident := sum(c, func(a *process.Agent) (int, error) { return a.MemoryKiB("VmRSS") })
	// The rest are pages of the program file, which the kernel can drop.
	private := sum(c, func(a *process.Agent) (int, error) { return a.MemoryKiB("RssAnon") })
	n := float64(c.agents)
	perSecond := n * c.idle.Seconds()
	return []row{
		{"idle agent: resident memory, MiB", float64(resident) / 1024 / n},
		{"of this private, MiB", float64(private) / 1024 / n},
		{"CPU time, µs/s", float64(used.Microseconds()) / perSecond},
		{"packets sent, 1/s", float64(sent.packets) / perSecond},
		{"traffic, B/s", float64(sent.bytes) / perSecond},
	}
}

// sum adds a value of all agents.
func sum[T int | time.Duration](c *cluster, value func(*process.Agent) (T, error)) (all T) {
	for _, a := range c.Agents {
		one, err := value(a)
		testutil.Require(c.t, err)
		all += one
	}
	return all
}

// traffic counts what this host has sent, including other programs.
type traffic struct {
	packets int // UDP datagrams
	bytes   int // over the loopback interface, all protocols and headers
}

func (c *cluster) trafficDuring(act func()) traffic {
	before, err := readTraffic()
	testutil.Require(c.t, err)
	act()
	after, err := readTraffic()
	testutil.Require(c.t, err)
	return traffic{after.packets - before.packets, after.bytes - before.bytes}
}

func readTraffic() (t traffic, err error) {
	b, err := os.ReadFile("/proc/net/snmp")
	if err != nil {
		return t, err
	}
	_, udp, _ := strings.Cut(string(b), "\nUdp:") // a line of names, then one of numbers
	names, rest, _ := strings.Cut(udp, "\nUdp:")
	at, values := slices.Index(strings.Fields(names), "OutDatagrams"), strings.Fields(rest)
	if at < 0 || at >= len(values) {
		return t, errors.New("/proc/net/snmp has no field OutDatagrams")
	}
	if t.packets, err = strconv.Atoi(values[at]); err != nil {
		return t, err
	}
	b, err = os.ReadFile("/proc/net/dev")
	if err != nil {
		return t, err
	}
	t.bytes, err = process.ProcField(string(b), "lo:")
	return t, err
}
