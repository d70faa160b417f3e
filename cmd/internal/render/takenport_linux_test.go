//go:build real

package render

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// takePort adds a port to the configuration of a running program, and returns the listener that
// has this port.
func (b *balancer) takePort() net.Listener {
	taken, err := net.Listen("tcp", process.LoopbackSubnet(b.t)+".2:0")
	testutil.Require(b.t, err)
	b.t.Cleanup(func() { taken.Close() })
	content, err := os.ReadFile(b.options.Out)
	testutil.Require(b.t, err)
	text := string(content) + "frontend stats\n  bind " + taken.Addr().String() + "\n"
	if b.name() == "nginx" {
		text = strings.Replace(string(content), "server {", "server { listen "+taken.Addr().String()+";", 1)
	}
	testutil.WriteFile(b.t, b.options.Out, text)
	return taken
}

func TestRejectedLoadWaitsForAListOrTheOperator(t *testing.T) {
	for _, name := range []string{"HAProxy as in its unit", "HAProxy without a master"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBalancer(t, programs[name])
			taken := b.takePort()
			b.setReload("printf x >>runs; " + b.reload)
			b.timing.childTimeout = 100 * moment
			b.timing.backoffMin, b.timing.rejectedMax = time.Hour, time.Hour
			r := b.serveReloads()
			for _, runs := range []string{"x", "xx"} {
				r.request()
				wantError(t, (<-r.results).err, "a port is probably in use")
				wantFile(t, b.path("runs"), runs)
			}

			taken.Close()
			b.reloadByHand(r, b.reload)
		})
	}
}

// Each load with the taken port closes the other ports for 2 s.
func TestReloadOfTheGoodTextIsNotTakenForARepair(t *testing.T) {
	t.Parallel()
	b := newBalancer(t, programs["HAProxy without a master"])
	b.timing.backoffMin, b.timing.rejectedMax = time.Hour, time.Hour
	r := b.serveReloads()
	r.file.open(new(state), "")
	good := r.file.read()
	b.takePort()
	testutil.Require(t, r.file.set(r.file.read(), nil, 0o600))
	r.request()
	wantError(t, (<-r.results).err, "a port is probably in use")
	wantError(t, (<-r.results).err, isRestored)
	for range 50 {
		time.Sleep(moment)
		wantFile(t, b.options.Out, string(good.text))
	}
}

// reloadByHand runs the reload command of an operator, and waits until r has noticed that.
func (b *balancer) reloadByHand(r *reloader, command string) {
	operator := exec.Command("sh", "-c", command+" >>log 2>&1")
	operator.Dir = b.path("")
	testutil.Require(b.t, operator.Run())
	testutil.Eventually(b.t, "a reload succeeds", func() bool {
		select {
		case result := <-r.results:
			return result.err == nil
		default:
			return false
		}
	})
}

// If two loads replace the same process, both new processes stay, and only one gets later lists.
func TestNoLoadCompetesWithThatOfTheOperator(t *testing.T) {
	t.Parallel()
	b := newBalancer(t, programs["HAProxy without a master"])
	taken := b.takePort()
	first, err := lookAt(b.options.PIDFile)
	testutil.Require(t, err)
	b.setReload(`echo "replacing $(cat pid)" >>runs; ` + b.reload)
	b.timing.backoffMin = time.Hour
	r := b.serveReloads()
	r.request()
	wantError(t, (<-r.results).err, "a port is probably in use")

	taken.Close()
	testutil.Require(t, os.Remove(b.path("runs")))
	// HAProxy itself leaves the file empty for only a moment.
	b.reloadByHand(r, fmt.Sprintf(": >pid; sleep 0.2; %s -D -sf %d", haproxy, first.pid))
	runs, err := os.ReadFile(b.path("runs"))
	testutil.Require(t, err)
	if regexp.MustCompile(fmt.Sprintf(`(?m)^replacing (%d)?$`, first.pid)).Match(runs) {
		t.Errorf("a load began while the operator replaced the process %d:\n%s", first.pid, runs)
	}
}

func TestTakenPortOfNginxIsAnOrdinaryFailure(t *testing.T) {
	t.Parallel()
	b := newBalancer(t, programs["nginx"])
	b.takePort()
	b.timing.childTimeout = 100 * moment
	err := reloadOnce(t, newReloader(b.options, b.timing))
	wantError(t, err, "did not start a new child")
	_, isRejected := errors.AsType[*rejectedLoad](err)
	testutil.Want(t, "attempts become rarer", isRejected, false)
}

func TestStoppedProgramIsNotBlamedForItsConfiguration(t *testing.T) {
	for _, name := range []string{"HAProxy", "nginx"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBalancer(t, programs[name])
			b.timing.childTimeout = 100 * moment
			b.start()
			b.awaitLastList()
			master, err := lookAt(b.options.PIDFile)
			testutil.Require(t, err)
			testutil.Require(t, syscall.Kill(master.pid, syscall.SIGSTOP))
			b.a.isDrained.Store(true)
			b.awaitStatus("is stopped, for example by SIGSTOP")
			testutil.Require(t, syscall.Kill(master.pid, syscall.SIGCONT))
			b.awaitLastList()
		})
	}
}
