package daemon

import (
	"os"
	"runtime"
	"time"
)

// busyShare is the part of one processor above which the agent is not idle. An idle agent uses less
// than a thousandth.
const busyShare = 0.05

// processors lets the Go runtime use a single processor while the agent is idle. It then wakes one
// thread for each packet instead of two, which saves a fifth of the processor time.
//
// A single processor would be enough for gossip, but not for many RPC and HTTP clients with TLS. So
// the agent uses all of them as soon as a reading of the metrics shows load, which takes at most
// ten seconds. The variable GOMAXPROCS of the operator has precedence.
type processors struct {
	readAt  time.Time
	used    time.Duration // processor time of the process at readAt
	limited bool          // to one processor
}

// start treats a new agent as idle, and counts as the first reading. A join consists of many short
// streams, for each of which the runtime would otherwise wake a further thread. Each processor in
// use also takes memory of its own.
func (p *processors) start(now time.Time, used time.Duration) {
	p.readAt, p.used = now, used
	p.setIdle(true)
}

// adjust is called with the processor time that the process has used since its start.
func (p *processors) adjust(now time.Time, used time.Duration) {
	passed, more := now.Sub(p.readAt), used-p.used
	first := p.readAt.IsZero()
	p.readAt, p.used = now, used
	if !first {
		p.setIdle(more.Seconds() < busyShare*passed.Seconds())
	}
}

// setIdle sets the number of processors, unless the system does not report the processor time.
func (p *processors) setIdle(idle bool) {
	if p.used == 0 || os.Getenv("GOMAXPROCS") != "" {
		return
	}
	switch {
	case idle && !p.limited:
		runtime.GOMAXPROCS(1)
	case !idle && p.limited:
		runtime.SetDefaultGOMAXPROCS()
	}
	p.limited = idle
}
