//go:build real

package render

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/sim/real/process"
	"serf/sim/testutil"
	"serf/sim/testutil/standin"
)

// startCrowd starts an agent whose other members are one socket of the test.
func startCrowd(b *testing.B, members int) *process.Agent {
	ip := process.LoopbackSubnet(b) + ".1"
	a, err := process.NewAgent(process.Ours, "real", ip)
	testutil.Require(b, err)
	_, host := standin.Start(b, ip, members-1, func(i int) map[string]string {
		if i == 0 {
			return map[string]string{"down_http": "80", "drain_http": "disk"} // few fleets have all servers up
		}
		return map[string]string{"role": "web", "zone": fmt.Sprint("zone-", i%3), "release": "v1.2.3", "port_http": fmt.Sprint(10000 + i)}
	})
	a.MustStart(b, "-join="+host.Addr.String())
	testutil.Require(b, a.AwaitMembers(b.Context(), members, time.Minute))
	return a
}

// cpuMs returns the processor time of a process. Process.CPUTime counts in steps of 10 ms.
func cpuMs(b *testing.B, pid int) float64 {
	var t unix.Timespec
	testutil.Require(b, unix.ClockGettime(int32(^pid<<3|2), &t)) // as clock_getcpuclockid does
	return float64(t.Nano()) / 1e6
}

// idleCommands start the commands that poll. They return nil for no command.
var idleCommands = map[string]func(*testing.B, *process.Agent) *exec.Cmd{
	"none": func(*testing.B, *process.Agent) *exec.Cmd { return nil },
	"render": func(b *testing.B, a *process.Agent) *exec.Cmd {
		return renderCommand(b, a, `{{range members}}{{.Address}} {{.Node}}{{"\n"}}{{end}}`)
	},
	"render-service": func(b *testing.B, a *process.Agent) *exec.Cmd {
		return renderCommand(b, a, `{{range service "http"}}{{.HostPort}}{{"\n"}}{{end}}`, "-check=http=none")
	},
	"watch-lines": func(b *testing.B, a *process.Agent) *exec.Cmd { return a.Command(b.Context(), "watch") },
	"watch-screen": func(b *testing.B, a *process.Agent) *exec.Cmd {
		cmd, terminal := a.Command(b.Context(), "watch"), openTerminal(b)
		cmd.Stdin, cmd.Stdout, cmd.Env = terminal, terminal, append(cmd.Environ(), "TERM=xterm")
		return cmd
	},
}

func renderCommand(b *testing.B, a *process.Agent, template string, args ...string) *exec.Cmd {
	dir := b.TempDir()
	testutil.WriteFile(b, filepath.Join(dir, "template"), template)
	return a.Command(b.Context(), "render", append(args, "-template="+filepath.Join(dir, "template"), "-out="+filepath.Join(dir, "out"))...)
}

// openTerminal returns a pseudo-terminal that discards its output.
func openTerminal(b *testing.B) *os.File {
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	testutil.Require(b, err)
	b.Cleanup(func() { screen.Close() })
	testutil.Require(b, unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetUint32(int(screen.Fd()), unix.TIOCGPTN)
	testutil.Require(b, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	testutil.Require(b, err)
	b.Cleanup(func() { terminal.Close() })
	go io.Copy(io.Discard, screen)
	return terminal
}

// BenchmarkIdleCommands measures the processor time of the commands that poll, and of their agents,
// while nothing changes. Each has its own agent, and all run concurrently.
func BenchmarkIdleCommands(b *testing.B) {
	const warmUp, period = 20 * time.Second, 40 * time.Second
	pids := map[string]int{} // by the unit of the result
	for _, members := range []int{10, 5000} {
		for name, command := range idleCommands {
			a := startCrowd(b, members)
			pids[fmt.Sprintf("ms/s:%d/%s/agent", members, name)] = a.PID()
			if cmd := command(b, a); cmd != nil {
				p, err := process.Start(cmd)
				testutil.Require(b, err)
				b.Cleanup(p.Kill)
				pids[fmt.Sprintf("ms/s:%d/%s/command", members, name)] = p.PID()
			}
		}
	}
	time.Sleep(warmUp)
	before := map[string]float64{}
	for unit, pid := range pids {
		before[unit] = cpuMs(b, pid)
	}
	time.Sleep(period)
	b.ReportMetric(0, "ns/op")
	for unit, pid := range pids {
		b.ReportMetric((cpuMs(b, pid)-before[unit])/period.Seconds(), unit)
	}
}

// BenchmarkAllRTTs measures the processor time of "serf rtt -all" and its agent.
func BenchmarkAllRTTs(b *testing.B) {
	for _, members := range []int{10, 5000} {
		b.Run(fmt.Sprint(members), func(b *testing.B) {
			a := startCrowd(b, members)
			agentMs, command := cpuMs(b, a.PID()), time.Duration(0)
			for b.Loop() {
				cmd := a.Command(b.Context(), "rtt", "-all")
				out, err := cmd.CombinedOutput()
				if err != nil {
					b.Fatalf("%v: %s", err, out)
				}
				command += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
			}
			b.ReportMetric((cpuMs(b, a.PID())-agentMs)/float64(b.N), "agent-ms/op")
			b.ReportMetric(1000*command.Seconds()/float64(b.N), "command-ms/op")
		})
	}
}
