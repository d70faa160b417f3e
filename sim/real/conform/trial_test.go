//go:build real

package conform

import (
	"bytes"
	"fmt"
	"reflect"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// replyTimeout is the timeout for replies that take milliseconds on an idle machine.
	replyTimeout = 15 * time.Second
	pollInterval = 50 * time.Millisecond
)

// trial is one run of a check. Its methods must be called from the goroutine of the check.
type trial struct {
	name    string
	dir     string // for files of the check
	failure string // expected and actual result; empty if the check has not failed
	undo    []func()
	sources []source
	agents  []*agentProc // those that the check has used

	timeline timeline
	// preparation is the step in progress, if it is not the subject of the check.
	preparation string
	// reliedOn is the rule that the step in progress tests, if that is not the check's statement.
	reliedOn rule
	delays   delayMeter
	// stalled reports that the machine has delayed the agents or the peers by stallMin.
	stalled atomic.Bool
	// isUndecided reports that the check has failed in too many runs with a stall.
	isUndecided bool
	// mayExitInStall reports that a correct agent exits if it misses a timeout: that of its join at
	// the start, or that of the vote on its name.
	mayExitInStall bool
	// isTimed reports that the check is in a step of timed, or has failed there.
	isTimed bool

	// portsOnly restricts the check to the gossip ports of its agents.
	portsOnly bool
	// private gives the check an agent of its own in place of the shared one.
	private bool
}

// source is output that can explain a failure.
type source struct {
	name string
	text func() string
}

func newTrial(name, dir string) *trial {
	return &trial{name: name, dir: dir, timeline: timeline{start: time.Now(), names: map[string]string{}}}
}

// attempt runs the check on a new goroutine, which failf can end.
func (t *trial) attempt(run func(*trial)) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if r := recover(); r != nil {
				t.failure = fmt.Sprintf("the check panicked: %v\n%s", r, debug.Stack())
			}
		}()
		run(t)
	}()
	<-done
}

// finish runs the cleanup functions in reverse order.
func (t *trial) finish() {
	for _, f := range slices.Backward(t.undo) {
		f()
	}
}

func (t *trial) cleanup(f func()) { t.undo = append(t.undo, f) }

// explain adds output that is printed if the check fails.
func (t *trial) explain(name string, text func() string) {
	t.sources = append(t.sources, source{name, text})
}

// evidence returns the timeline, and the last lines of all sources.
func (t *trial) evidence() string {
	const linesMax = 40
	var b strings.Builder
	fmt.Fprintf(&b, "\n-- seconds since the start of the check:\n%s", &t.timeline)
	for _, s := range t.sources {
		lines := strings.Split(strings.TrimRight(s.text(), "\n"), "\n")
		fmt.Fprintf(&b, "\n-- %s:\n%s", s.name, strings.Join(lines[max(0, len(lines)-linesMax):], "\n"))
	}
	return b.String()
}

// deaths describes the agents that have exited although the check did not expect that. An agent
// whose program could not be executed has no process, and has not died.
func (t *trial) deaths() string {
	var b strings.Builder
	for _, a := range t.agents {
		if a.Process != nil && a.exited() && !a.exitExpected {
			fmt.Fprintf(&b, "The agent %s has died: %s. %s\n", a.Node, a.State(), a.lastWords())
		}
	}
	return b.String()
}

// exitDelay is the time between the effects of an exit, such as a closed stream, and its report.
const exitDelay = time.Second

// awaitDeaths waits after a failure, so that deaths includes an agent that is just exiting.
func (t *trial) awaitDeaths() {
	deadline := time.Now().Add(exitDelay)
	for _, a := range t.agents {
		if !a.exited() && !a.exitExpected {
			_, _ = a.Process.Wait(time.Until(deadline)) // fails for an agent that keeps running
		}
	}
}

// abandoned reports whether all agents of the check have died. Agents that may exit on purpose, as
// at the level interface, do not count as dead.
func (t *trial) abandoned() bool {
	return len(t.agents) > 0 && !slices.ContainsFunc(t.agents, func(a *agentProc) bool {
		return !a.exited() || a.exitExpected || (!t.portsOnly && !a.shared)
	})
}

// poll is process.Poll, but ends the check soon after its agents have died. Their last packets may
// still be unread at first. The interval grows tenfold, because many checks wait for long. In a
// preparation, the limit is not the subject of the check, and so delays do not count.
func (t *trial) poll(limit, interval time.Duration, expected string, condition func() bool) bool {
	start, lastAlive := time.Now(), time.Now()
	isOver := func() bool { return time.Since(start) > limit }
	if t.preparation != "" {
		isOver = t.allow(limit)
	}
	for {
		isLast := isOver()
		if condition() {
			return true
		}
		if !t.abandoned() {
			lastAlive = time.Now()
		}
		t.expect(time.Since(lastAlive) < 2*exitDelay, expected, plain("the agent has exited"))
		if isLast {
			return false
		}
		time.Sleep(min(max(interval, time.Since(start)/10), 10*interval))
	}
}

// expectSurvival ends the check if an agent has died unexpectedly. A crash also closes a stream and
// sends no reply, which is all that some checks expect.
func (t *trial) expectSurvival() {
	for _, a := range t.agents {
		if a.exitExpected {
			continue
		}
		if t.portsOnly && !a.acksPing() {
			_, _ = a.Process.Wait(exitDelay) // its ports close just before its exit is known
		}
		t.expect(!a.exited(), "the agent keeps running", plain("it has exited"))
	}
}

// needsInterface ends a check that is restricted to the gossip ports.
func (t *trial) needsInterface(what string) {
	if t.portsOnly {
		t.failf("fault of the check: at its level, it must not use %s", what)
	}
}

// failf ends the check.
func (t *trial) failf(format string, args ...any) {
	t.failure = fmt.Sprintf(format, args...)
	if t.preparation != "" {
		t.failure = "during:   the preparation, in which " + t.preparation + "\n" + t.failure
	}
	t.timeline.end()
	runtime.Goexit()
}

// prepare runs a step that other checks have as their subject. Its failure says that the statement
// of this check was not tested.
func (t *trial) prepare(step string, run func()) {
	outer := t.preparation
	t.preparation = step
	run()
	t.preparation = outer
}

// timed runs a step that a correct agent can fail if it, or a peer, is slow for a moment. After a
// failure in that step, the check is repeated, so a mistake that shows only by chance can pass.
func (t *trial) timed(run func()) {
	outer := t.isTimed
	t.isTimed = true
	run()
	t.isTimed = outer
}

// must ends the check if a preparation has failed.
func (t *trial) must(err error, doing string) {
	if err != nil {
		t.failf("%s: %v", doing, err)
	}
}

// expect ends the check unless holds is true.
func (t *trial) expect(holds bool, expected string, seen any) {
	if !holds {
		t.failf("expected: %s\nseen:     %s", expected, show(seen))
	}
}

// equal ends the check unless got and want are equal.
func (t *trial) equal(what string, got, want any) {
	if !reflect.DeepEqual(got, want) {
		t.failf("expected: %s: %s\nseen:     %s", what, show(want), show(got))
	}
}

// sameFields is like equal, but nil equals empty.
func (t *trial) sameFields(what string, got, want any) {
	t.expect(fmt.Sprintf("%+v", got) == fmt.Sprintf("%+v", want), what+": "+show(want), got)
}

// hasFields ends the check unless a body has the values of want, in any valid encoding.
func (t *trial) hasFields(encoded []byte, want any) {
	got := reflect.New(reflect.TypeOf(want))
	_, err := decode(encoded, got.Interface())
	if err != nil || fmt.Sprintf("%+v", got.Elem()) != fmt.Sprintf("%+v", want) {
		t.failf("expected: %s\nseen:     %s", describeValues(body(want)), describeValues(encoded))
	}
}

func (t *trial) contains(what, text, part string) {
	t.expect(strings.Contains(text, part), fmt.Sprintf("%s contains %q", what, part), text)
}

func (t *trial) containsNot(what, text, part string) {
	t.expect(!strings.Contains(text, part), fmt.Sprintf("%s does not contain %q", what, part), text)
}

// matches ends the check unless the regular expression matches the whole text.
func (t *trial) matches(what, text, expr string) {
	t.expect(regexp.MustCompile(`^(?s:`+expr+`)$`).MatchString(text), fmt.Sprintf("%s matches %s", what, expr), text)
}

// eventually polls f until it returns true. f also returns the observed value for the error
// message.
func (t *trial) eventually(expected string, f func() (seen any, ok bool)) {
	t.eventuallyIn(replyTimeout, expected, f)
}

// eventuallyIn is eventually with another timeout.
func (t *trial) eventuallyIn(limit time.Duration, expected string, f func() (seen any, ok bool)) {
	var seen any
	yes := t.poll(limit, pollInterval, expected, func() (ok bool) {
		seen, ok = f()
		return ok
	})
	if !yes {
		t.failf("expected: %s within %s\nseen:     %s", expected, limit, show(seen))
	}
}

func show(v any) string {
	switch v := v.(type) {
	case nil:
		return "nothing"
	case []byte:
		return describeBytes(v)
	case received:
		return describe(v.kind, v.body)
	case streamRequest:
		return describe(v.kind, v.body)
	case nodeState:
		return describeValues(body(v))
	case state:
		return describe(typePushPull, v.body)
	case string:
		if strings.Contains(v, "\n") {
			return "\n" + string(bytes.TrimRight([]byte(v), "\n"))
		}
		return fmt.Sprintf("%q", v)
	default:
		return fmt.Sprintf("%+v", v)
	}
}

// timeout returns the deadline for a reply.
func timeout() time.Time { return time.Now().Add(replyTimeout) }
