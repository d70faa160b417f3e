//go:build real && linux

package compat

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
	"serf/sim/testutil/standin"
)

// These benchmarks make the same changes with this build and with the last release.

// fillValues sets 250 names to texts of the maximum length, which cannot be compressed much.
func fillValues(b *testing.B, a *process.Agent) {
	for i := range 250 {
		random := make([]byte, 384)
		_, _ = rand.Read(random) // never fails
		a.MustRun(b, "values", "-set", fmt.Sprint("name", i, "=", base64.StdEncoding.EncodeToString(random)))
	}
}

func addWithSnapshots(b *testing.B, c *process.Cluster, program string, n int) {
	for range n {
		c.Add(program, valuesKey, "-snapshot="+b.TempDir()+"/snapshot")
	}
}

// sentBytes returns what the host of an agent has sent, including all headers.
func sentBytes(b *testing.B, a *process.Agent) int {
	devices, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", a.PID()))
	testutil.Require(b, err)
	_, counters, _ := strings.Cut(string(devices), "eth0:")
	n, err := strconv.Atoi(strings.Fields(counters)[8])
	testutil.Require(b, err)
	return n
}

// reportValueCosts reports the medians of what measure returns for this build and the last release.
// It alternates between them, so that other load on the machine affects both.
func reportValueCosts(b *testing.B, unit string, prepare func(program string) (measure func(change string) float64)) {
	measures := []func(string) float64{prepare(process.Ours), prepare(released)}
	results := make([][]float64, len(measures))
	for n := 0; b.Loop(); n++ {
		for i, measure := range measures {
			results[i] = append(results[i], measure(fmt.Sprint("x=", n)))
		}
	}
	for i, name := range []string{unit, unit + "-released"} {
		slices.Sort(results[i])
		b.ReportMetric(results[i][len(results[i])/2], name)
	}
	b.ReportMetric(0, "ns/op")
}

// BenchmarkValueBytes counts what the writer sends for one short change in a full table, among 12
// agents. That includes the following second, with its gossip and probes.
func BenchmarkValueBytes(b *testing.B) {
	reportValueCosts(b, "kB", func(program string) func(string) float64 {
		c := process.NewNetwork(b).NewCluster()
		addWithSnapshots(b, c, program, 12)
		writer := c.Agents[0]
		c.Join(writer)
		fillValues(b, writer)
		c.Join(c.Agents[1:]...)
		c.AwaitAgreement()
		writer.MustRun(b, "values", "-set", "x=first")
		return func(change string) float64 {
			before := sentBytes(b, writer)
			wantReached(b, writer.MustRun(b, "values", "-set", change), 12)
			time.Sleep(time.Second)
			return float64(sentBytes(b, writer)-before) / 1000
		}
	})
}

// BenchmarkValueWriter measures the writer's processor time for one short change in a full table,
// among 5,000 stand-ins.
func BenchmarkValueWriter(b *testing.B) {
	const members, hosts = 5000, 200
	reportValueCosts(b, "cpu-ms", func(program string) func(string) float64 {
		c := process.NewCluster(b)
		key := "-encrypt=" + base64.StdEncoding.EncodeToString(standin.Key)
		writer := c.Start(1, program, key, "-snapshot="+b.TempDir()+"/snapshot")[0]
		fillValues(b, writer)
		subnet := process.LoopbackSubnet(b)
		var sockets []standin.Host
		for i := range hosts {
			host, err := standin.Listen(fmt.Sprint(subnet, ".", i+1))
			testutil.Require(b, err)
			b.Cleanup(host.Close)
			sockets = append(sockets, host)
		}
		standIns := standin.NewWith(standin.Key, members-1, func(i int) (string, netip.AddrPort, map[string]string) {
			return standin.Name(i), sockets[i%hosts].Addr, standin.Tags()
		})
		for _, host := range sockets {
			host.Serve(standIns)
		}
		writer.MustRun(b, "join", sockets[0].Addr.String())
		testutil.Require(b, writer.AwaitMembers(b.Context(), members, process.Timeout))
		cpuTime := func() time.Duration {
			used, err := writer.CPUTime()
			testutil.Require(b, err)
			return used
		}
		writer.MustRun(b, "values", "-set", "x=first") // meanwhile, the work of the join ends
		return func(change string) float64 {
			before := cpuTime()
			output := writer.MustRun(b, "values", "-set", change)
			if strings.Contains(output, "when they return") || strings.Contains(output, "may still use") {
				b.Logf("the machine is too busy, so a write has ended early and has cost less: %.200q", output)
			}
			return float64((cpuTime() - before).Milliseconds())
		}
	})
}

// BenchmarkValueDelay measures the time from the start of the command until 60 agents have a change.
func BenchmarkValueDelay(b *testing.B) {
	const agents = 60
	reportValueCosts(b, "ms", func(program string) func(string) float64 {
		c := process.NewCluster(b)
		addWithSnapshots(b, c, program, agents)
		c.Join(c.Agents...)
		c.AwaitAgreement()
		c.Agents[0].MustRun(b, "values", "-set", "x=first")
		return func(change string) float64 {
			line := fmt.Sprintf("Value x is now %q,", strings.TrimPrefix(change, "x="))
			delays := c.Delays(line, agents, process.Timeout, func() { c.Agents[0].MustRun(b, "values", "-set", change) })
			if len(delays) < agents {
				b.Fatalf("only %d agents have the change", len(delays))
			}
			return float64(delays[agents-1].Milliseconds())
		}
	})
}
