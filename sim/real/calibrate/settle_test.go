//go:build real

package calibrate

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

const socketFlag = "-http-addr=unix://"

// metricsFlag returns the flag that an agent needs for these waits. Only the metrics show the
// queue of member updates, and a Unix socket is reachable from any network namespace.
func metricsFlag(t *testing.T) string {
	return socketFlag + filepath.Join(testutil.ShortTempDir(t), "http")
}

var (
	queueLength = regexp.MustCompile(`(?m)^serf_broadcasts_queued\{.*\} (.+)$`)
	ackedProbes = regexp.MustCompile(`(?m)^serf_probes_total\{result="acked"\} (\d+)$`)
)

// awaitIdle waits until a new cluster has only its permanent traffic. The first probe round has
// more than later ones.
func awaitIdle(t *testing.T, c *process.Cluster) {
	t.Helper()
	c.AwaitAgreement()
	last, round := c.Agents[len(c.Agents)-1], len(c.Agents)-1 // it has joined last
	timeout := process.Timeout + time.Duration(round)*time.Second
	process.Await(t, timeout, time.Second/4, "the first probe round has ended", func() error {
		text, err := metrics(last)
		if found := ackedProbes.FindStringSubmatch(text); found != nil {
			if n, _ := strconv.Atoi(found[1]); n > round { // the expression matches only digits
				return nil
			}
		}
		return fmt.Errorf("%s has %q (error: %v)", last.Node, ackedProbes.FindString(text), err)
	})
	awaitEmptyQueues(t, c.Agents)
}

// awaitEmptyQueues waits until no agent has anything left to gossip.
func awaitEmptyQueues(t *testing.T, agents []*process.Agent) {
	t.Helper()
	process.Eventually(t, "gossip has ended", func() error {
		for _, a := range agents {
			text, err := metrics(a)
			queues := queueLength.FindAllStringSubmatch(text, -1)
			if len(queues) == 0 || slices.ContainsFunc(queues, func(q []string) bool { return q[1] != "0" }) {
				return fmt.Errorf("%s has the queues %q (error: %v)", a.Node, queues, err)
			}
		}
		return nil
	})
}

func metrics(a *process.Agent) (string, error) {
	flag := a.Args[slices.IndexFunc(a.Args, func(arg string) bool { return strings.HasPrefix(arg, socketFlag) })]
	dial := func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", strings.TrimPrefix(flag, socketFlag))
	}
	client := http.Client{Timeout: process.Timeout, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	response, err := client.Get("http://localhost/metrics")
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(text), err
}
