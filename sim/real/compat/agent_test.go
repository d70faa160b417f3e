//go:build real && linux

package compat

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

// situations are those of an agent that a release has once broken. Each returns what a script or an
// operator sees with a program.
var situations = map[string]func(t *testing.T, program string) (entries []string){
	"late lease":               getLateLease,
	"leave after a pause":      leaveAfterPause,
	"stop after a cut":         stopAfterCut,
	"removal of an old key":    removeOneOfManyKeys,
	"reload with a wrong name": reloadWithMistypedName,
}

func TestAgentsKeepWorking(t *testing.T) {
	t.Parallel()
	for name, situation := range situations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			compareRepeatedly(t, func() (old, now result, err error) {
				old.entries, now.entries = situation(t, released), situation(t, process.Ours)
				old.Stdout, now.Stdout = strings.Join(old.entries, "\n"), strings.Join(now.entries, "\n")
				return old, now, differenceOf(old.entries, now.entries).check(t)
			})
		})
	}
}

// getLateLease starts a server that has a load balancer's address on lo, and a static route.
func getLateLease(t *testing.T, program string) []string {
	host := process.NewNetwork(t).NewHost()
	host.IP("-4 addr flush dev eth0", "addr add 10.1.0.1/32 dev lo", "route add 10.3.0.0/16 dev eth0")
	a := host.NewAgent(program, "n1", "-bind=0.0.0.0", "-rpc-addr=127.0.0.1:7373")
	a.RPC = "127.0.0.1:7373"
	a.Launch(t)
	defer a.Kill()
	testutil.Eventually(t, "the agent waits or runs", func() bool {
		return strings.Contains(a.Log(), "Waiting up to") || strings.Contains(a.Log(), "Serf agent running")
	})
	host.IP("addr add " + host.Addr + "/16 dev eth0")
	testutil.Require(t, a.AwaitReady(t.Context()))
	return lines(a.MustRun(t, "members", "-columns=ip"))
}

// outage is a cluster of two, whose first member sends events while it lists the other as failed.
type outage struct {
	*process.Cluster
	sender, peer *process.Agent
	received     atomic.Int64 // by the peer
}

func newOutage(t *testing.T, program string) *outage {
	o := &outage{Cluster: process.NewNetwork(t).NewCluster()}
	o.sender, o.peer = o.Add(program), o.Add(program)
	o.Join(o.Agents...)
	o.AwaitAgreement()
	// Only a probe shows that the peer can fetch events.
	testutil.Eventually(t, "n1 has probed n2", func() bool { return o.sender.Run(t, "rtt", "n2").Status == 0 })
	// The log omits some events of a burst.
	client := dial(t, o.peer)
	t.Cleanup(func() { _ = client.Close() })
	stream, err := client.Stream(t.Context(), "user")
	testutil.Require(t, err)
	go func() {
		for {
			if _, err := stream.Next(t.Context()); err != nil {
				return
			}
			o.received.Add(1)
		}
	}()
	return o
}

// dial connects to an agent from its host.
func dial(t *testing.T, a *process.Agent) (client *rpc.Client) {
	testutil.Require(t, a.Host.Do(func() (err error) {
		client, err = rpc.Dial(t.Context(), rpc.Options{Addr: a.RPC})
		return err
	}))
	return client
}

// sendBurst waits until the peer has failed, and sends the events.
func (o *outage) sendBurst(t *testing.T, events int) {
	testutil.Require(t, o.sender.AwaitMembers(t.Context(), 1, process.Timeout))
	client := dial(t, o.sender)
	defer client.Close()
	for i := range events {
		testutil.Require(t, client.UserEvent(t.Context(), fmt.Sprint("e", i), nil, false))
	}
}

// interrupt stops the sender as its unit does.
func (o *outage) interrupt(t *testing.T) { testutil.Require(t, o.sender.Signal(os.Interrupt)) }

// awaitExit returns the exit status of the sender, and whether all events have arrived.
func (o *outage) awaitExit(t *testing.T, events int64) []string {
	defer o.Stop()
	status, err := o.sender.Wait(process.Timeout)
	testutil.Require(t, err)
	arrived := process.Poll(3*time.Second, 50*time.Millisecond, func() bool { return o.received.Load() >= events })
	t.Logf("%s: status %d, %d of %d events", o.sender.Path, status, o.received.Load(), events)
	return []string{fmt.Sprint("status ", status), fmt.Sprint("all events: ", arrived)}
}

func leaveAfterPause(t *testing.T, program string) []string {
	const events = 2000
	o := newOutage(t, program)
	testutil.Require(t, o.peer.Signal(syscall.SIGSTOP))
	o.sendBurst(t, events)
	time.Sleep(35 * time.Second) // a failed member gets gossip for 30 s
	// In the other order, the result would depend on which process runs first.
	o.interrupt(t)
	testutil.Require(t, o.peer.Signal(syscall.SIGCONT))
	return o.awaitExit(t, events)
}

func stopAfterCut(t *testing.T, program string) []string {
	const events = 200
	o := newOutage(t, program)
	o.sender.Host.Filter("in iifname eth0 ip protocol { tcp, udp } drop", "out oifname eth0 ip protocol { tcp, udp } drop")
	o.sendBurst(t, events)
	// The link stays down. If it returned, the status of a release that waits for a fetch would
	// depend on the time of the next probe.
	o.interrupt(t)
	entries := o.awaitExit(t, events)
	return append(entries, fmt.Sprint("warning: ", strings.Contains(o.sender.Log(), "may be lost")))
}

// removeOneOfManyKeys has so many keys that HashiCorp Serf is not asked for them.
func removeOneOfManyKeys(t *testing.T, program string) []string {
	var keys []string
	for i := range 17 {
		keys = append(keys, base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%32d", i)))
	}
	keyring, err := json.Marshal(keys)
	testutil.Require(t, err)
	c := process.NewCluster(t)
	defer c.Stop()
	for _, path := range []string{program, process.Theirs} {
		file := filepath.Join(t.TempDir(), "keyring")
		testutil.WriteFile(t, file, string(keyring))
		c.Join(c.Add(path, "-keyring-file="+file))
	}
	c.AwaitAgreement()
	testutil.Eventually(t, "n1 has probed n2", func() bool { return c.Agents[0].Run(t, "rtt", "n2").Status == 0 })
	return []string{result{Result: c.Agents[0].Run(t, "keys", "-remove="+keys[1])}.status()}
}

// reloadWithMistypedName runs the check of "systemctl reload serf".
func reloadWithMistypedName(t *testing.T, program string) []string {
	dir := t.TempDir()
	testutil.WriteFile(t, dir+"/nsswitch.conf", "hosts: files\n")
	testutil.WriteFile(t, dir+"/serf.json", "{}")
	a := process.NewNetwork(t).NewHost().NewAgent(program, "n1", "-config-file="+dir+"/serf.json")
	a.MustStart(t)
	defer a.Kill()
	testutil.WriteFile(t, dir+"/serf.json", `{"advertise": "wbe1.invalid"}`)
	a.Wrapper = append(a.Wrapper, "env", fmt.Sprint("MAINPID=", a.PID()), "unshare", "-m", "sh", "-ec",
		`mount --bind "$0" /etc/nsswitch.conf; exec "$@"`, dir+"/nsswitch.conf")
	return []string{result{Result: a.Run(t, "agent", "-validate", "-config-file="+dir+"/serf.json")}.status()}
}
