//go:build real

package render

import (
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// serveOn starts a web server on the host of an agent.
func serveOn(t *testing.T, a *process.Agent, handler http.HandlerFunc) {
	testutil.Require(t, a.Host.Do(func() error {
		listener, err := net.Listen("tcp", ":8080")
		if err == nil {
			t.Cleanup(func() { listener.Close() })
			go http.Serve(listener, handler)
		}
		return err
	}))
}

// awaitDoctor waits until doctor's report has the text, or lacks it. Doctor must then exit with 0.
func awaitDoctor(t *testing.T, a *process.Agent, text string, isWanted bool) {
	t.Helper()
	process.Await(t, 3*process.Timeout, time.Second, fmt.Sprintf("doctor has %q: %v", text, isWanted), func() error {
		r := a.Run(t, "doctor", "-quick")
		if r.Status != 0 || strings.Contains(strings.Join(strings.Fields(r.Stdout), " "), text) != isWanted {
			return fmt.Errorf("got status %d and\n%s", r.Status, r.Stdout)
		}
		return nil
	})
}

func TestDoctorWarnsOfAFirewallAtTheSecondServer(t *testing.T) {
	t.Parallel()
	c := process.NewNetwork(t).NewCluster()
	lb := c.Start(1, process.Ours, "-node=lb")[0]
	webs := []*process.Agent{c.Add(process.Ours, portTag, "-check=http=/"), c.Add(process.Ours, portTag, "-check=http=/")}
	for _, web := range webs {
		serveOn(t, web, func(http.ResponseWriter, *http.Request) {})
	}
	webs[1].Host.Filter("in ip saddr " + lb.Host.Addr + " tcp dport 8080 drop")
	c.Join(webs...)
	c.AwaitAgreement()
	r := startRenderer(t, lb.RPC, t.TempDir(), "/", func(cmd *exec.Cmd) {
		wrapped := exec.Command("ip", append(lb.Host.Wrapper()[1:], cmd.Args...)...)
		cmd.Path, cmd.Args = wrapped.Path, wrapped.Args
	})
	r.awaitList("n2 n3")
	awaitDoctor(t, lb, `-check fails for the announced server n3 of "http"`, true)
	r.awaitList("n2 n3")
	webs[1].Host.Heal()
	awaitDoctor(t, lb, "-check fails", false)
	r.awaitLog("this earlier problem is resolved: -check fails")
}

func TestDoctorWarnsWhileACheckPassesWithARedirect(t *testing.T) {
	t.Parallel()
	c := process.NewNetwork(t).NewCluster()
	web := c.Add(process.Ours, portTag, "-check=http=/healthz")
	var isExempt atomic.Bool
	serveOn(t, web, func(w http.ResponseWriter, r *http.Request) {
		if !isExempt.Load() {
			http.Redirect(w, r, "https://www.example.com/healthz", http.StatusMovedPermanently)
		}
	})
	c.Join(web)
	awaitDoctor(t, web, "the check for http passes only with a redirect to https://www.example.com/healthz", true)
	isExempt.Store(true)
	awaitDoctor(t, web, "redirect", false)
}
