//go:build real

package conform

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"serf/sim/real/process"
)

// candidate is what the trial start has found out about the binary. The initial values are those of
// this project's agent, which gets no trial start.
var candidate = struct{ printsBanner, opensRPC bool }{true, true}

const (
	// trialTimeout is the time in which the first agent must open its ports.
	trialTimeout = 10 * time.Second
	// optionalTimeout is the further time for what the binary may lack: RPC and the banner.
	optionalTimeout = time.Second
)

// errTooBusy is the result of a trial start that proves nothing about the binary.
var errTooBusy = errors.New("no verdict: the machine is too busy to start an agent; repeat the run with less load")

// trialStart starts one agent and sets candidate. It returns an error if the binary lacks something
// that all checks need. Each of them would otherwise wait for its own timeout.
func trialStart(needsRPC bool) error {
	t := newTrial("trial start", "")
	t.portsOnly = true
	defer t.finish()
	stopWatching := t.watchStalls()
	t.attempt(func(t *trial) {
		a := t.launch(sharedSetup)
		lacks := a.awaitPorts(trialTimeout, needsRPC)
		// Without -level, checks also run after a failure. Those of the gossip ports must then not
		// wait for an RPC port that the agent lacks.
		candidate.opensRPC = t.pollAllowing(optionalTimeout, pollInterval, func() bool { return accepts(a.RPC) })
		if lacks != "" {
			t.failf("The agent %s.", lacks)
		}
		candidate.printsBanner = t.pollAllowing(optionalTimeout, pollInterval, a.hasPrintedBanner)
	})
	stopWatching()
	// The timeout has allowed for delays, so a single stall explains no failure.
	if t.failure != "" && t.deaths() == "" && t.delays.sum() > 2*trialTimeout {
		return errTooBusy
	}
	if t.failure != "" {
		return fmt.Errorf("the trial start of %s has failed\n%s%s\nSee %s.%s",
			process.Ours, t.deaths(), t.failure, failedStart("").section.link(), t.evidence())
	}
	if needsRPC && !candidate.printsBanner {
		fmt.Printf("The agent does not print the banner of %s. Checks that read its output will fail.\n", inBanner.link())
	}
	return nil
}

// hasPrintedBanner reports whether the agent has printed its whole banner.
func (a *agentProc) hasPrintedBanner() bool {
	ctx, cancel := context.WithTimeout(context.Background(), pollInterval)
	defer cancel()
	return a.AwaitReady(ctx) == nil
}

// awaitPorts waits until the agent accepts streams, acks a ping and, with rpc, accepts RPC
// connections. It returns what the agent lacks after the timeout or its exit, or "".
func (a *agentProc) awaitPorts(limit time.Duration, rpc bool) string {
	streams, packets := false, false
	a.t.pollAllowing(limit, pollInterval/5, func() bool {
		// A ping or a stream could reach an agent that is not complete until it opens its RPC port.
		rpc = rpc && !accepts(a.RPC)
		streams = streams || (!rpc && accepts(a.gossip()))
		packets = packets || (streams && a.acksPing())
		return packets || a.exited()
	})
	if packets {
		return ""
	}
	if a.exited() {
		return "must keep running in the foreground"
	}
	var lacks []string
	if !accepts(a.gossip()) {
		lacks = append(lacks, "accepts no TCP connection at "+a.gossip())
	}
	if !a.acksPing() {
		lacks = append(lacks, fmt.Sprintf("sends no ack for a ping to UDP %s (%s)", a.gossip(), inPings.link()))
	}
	if rpc {
		lacks = append(lacks, "accepts no RPC connection at "+a.RPC+", which the level wire does not need (LEVEL=wire for make, -level=wire for bin/conform)")
	}
	return strings.Join(lacks, ", and ")
}

func accepts(addr string) bool {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// acksPing reports whether a ping from a non-member gets any reply. Checks test what it contains.
func (a *agentProc) acksPing() bool {
	conn, err := net.Dial("udp", a.gossip())
	a.t.must(err, "open a socket")
	defer conn.Close()
	a.t.must(conn.SetDeadline(time.Now().Add(500*time.Millisecond)), "set a deadline")
	if _, err = conn.Write(wrapping{key: a.key}.packet(message(typePing, ping{SeqNo: 1, Node: a.Node}))); err == nil {
		_, err = conn.Read(make([]byte, 65536))
	}
	return err == nil
}
