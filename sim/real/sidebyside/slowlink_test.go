//go:build real

package sidebyside

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

const (
	slowRate = "256kbit"
	// slowEventBytes is the size of each payload. It is random, so that it compresses little.
	slowEventBytes = 240
	// rejoinTimeout is the time after which an agent counts as having stayed alone.
	rejoinTimeout = time.Minute
)

// measureSlowLink restarts an agent whose link is slow, in a cluster of two with many events. It
// needs root.
func measureSlowLink(t *testing.T, p plan, path string) []row {
	c := &cluster{process.NewNetwork(t).NewCluster(), p, t}
	defer c.Stop()
	seed, slow := c.Add(path), c.Add(path, "-snapshot="+filepath.Join(t.TempDir(), "snapshot"))
	c.Join(seed)
	c.sendHistory(seed)
	time.Sleep(p.settle) // until the events are no longer gossiped
	for _, a := range c.Agents {
		tc := slices.Concat(a.Wrapper, strings.Fields("tc qdisc add dev eth0 root tbf burst 4kb latency 400ms rate "+slowRate))
		if out, err := exec.Command(tc[0], tc[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", tc, err, out)
		}
	}
	var times []time.Duration
	for range 1 + p.restarts {
		slow.Kill()
		start := time.Now()
		c.Join(slow)
		joined := process.Poll(rejoinTimeout, 50*time.Millisecond, func() bool {
			return strings.Contains(slow.Log(), "EventMemberJoin: "+seed.Node)
		})
		if !joined {
			if c.isOurs() {
				t.Fatalf("%s has not joined within %v", slow.Node, rejoinTimeout)
			}
			t.Logf("%s has not joined within %v, which counts as its time", path, rejoinTimeout)
		}
		times = append(times, time.Since(start))
		time.Sleep(p.settle / 4)
	}
	times = times[1:] // the first start has no snapshot
	return []row{
		{fmt.Sprintf("restart behind %s/s, %d events: median, ms", slowRate, p.history), median(times)},
		{"slowest, ms", milliseconds(slices.Max(times))},
	}
}

func (c *cluster) sendHistory(a *process.Agent) {
	var client *rpc.Client
	testutil.Require(c.t, a.Host.Do(func() (err error) {
		client, err = rpc.Dial(c.t.Context(), rpc.Options{Addr: a.RPC, Timeout: process.Timeout})
		return err
	}))
	defer client.Close()
	random := make([]byte, base64.StdEncoding.DecodedLen(slowEventBytes))
	for range c.history {
		_, _ = rand.Read(random) // never fails
		testutil.Require(c.t, client.UserEvent(c.t.Context(), "history", base64.StdEncoding.AppendEncode(nil, random), false))
	}
}
