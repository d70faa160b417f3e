package releasecmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
)

// A wait is reported after longWait, and then every waitInterval.
const longWait, waitInterval = 10 * time.Second, time.Minute

// waitKind is a step in which a release waits for a server. The reason can change within a step.
type waitKind uint8

const (
	waitTurn waitKind = iota
	waitDrain
	waitScript
	waitCheck
	waitLasting // for the check to keep passing
	waitRevert
	waitReply
)

type wait struct {
	kind       waitKind
	text       string
	since, due time.Time
	refusal    release.Result // the last one of waitTurn; may be zero
	wasNoted   bool
}

// waits finds the waits of a release that take long. It is safe for concurrent use.
type waits struct {
	healthyFor time.Duration

	mu sync.Mutex
	// These are by server. One server can be in both, as when its earlier install is in progress.
	starts, questions map[string]*wait
	// installs has the time since which the tags of a server show an install that has begun its
	// script. The install may belong to another command, or be a catch-up.
	installs map[string]time.Time
	stalled  []string // see takeStalled
}

func newWaits(healthyFor time.Duration) *waits {
	return &waits{healthyFor: healthyFor, starts: make(map[string]*wait), questions: make(map[string]*wait)}
}

// set returns the wait for a start, which is new unless it has the given kind. The caller holds mu.
func (w *waits) set(server string, kind waitKind, text string) *wait {
	current := w.starts[server]
	if current == nil || current.kind != kind {
		now := time.Now()
		current = &wait{kind: kind, since: now, due: now.Add(longWait)}
		if kind == waitLasting && w.healthyFor <= longWait {
			// The default of -healthy-for ends a moment after longWait, on every server.
			current.due = current.due.Add(w.healthyFor)
		}
		w.starts[server] = current
	}
	current.text = text
	return current
}

// noteReply follows a start that is in progress.
func (w *waits) noteReply(server string, r *wire.Reply) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch cause := r.Cause; {
	case r.Reverts:
		w.set(server, waitRevert, r.Detail)
	case r.State == wire.StateDraining && cause.Balancer:
		w.set(server, waitDrain, r.Detail)
	case r.State == wire.StateDraining && r.Detail != "":
		w.set(server, waitTurn, release.WaitsForTurn)
	case r.State == wire.StateDraining:
		w.set(server, waitDrain, "its drain")
	case r.State == wire.StateRunning:
		w.set(server, waitScript, "its script")
	case cause.IsLasting:
		w.set(server, waitLasting, r.Detail)
	default:
		w.set(server, waitCheck, "its check to pass: "+r.Detail)
	}
}

// noteBusy keeps the wait for a turn from one start to the next.
func (w *waits) noteBusy(server string, refusal release.Result) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.set(server, waitTurn, release.WaitsForTurn).refusal = refusal
}

// noteRequest notes a request that has no reply yet. why may be empty.
func (w *waits) noteRequest(server, why string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := "its reply"
	if why != "" {
		text += ": " + why
	}
	w.set(server, waitReply, text)
}

// noteStart begins the wait for a start, unless that is a further attempt to get a turn.
func (w *waits) noteStart(server string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.starts[server] == nil {
		w.set(server, waitReply, "its reply")
	}
}

// end ends the wait for a start. It returns why the server has had no turn, or the zero value.
func (w *waits) end(server string) (refusal release.Result) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if current := w.starts[server]; current != nil {
		refusal = current.refusal
	}
	delete(w.starts, server)
	return refusal
}

// endTurns stops reporting the waits for turns, when the release asks for no more of them.
func (w *waits) endTurns() {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.starts, func(_ string, current *wait) bool { return current.kind == waitTurn })
}

// setMembers passes the current member list.
func (w *waits) setMembers(now time.Time, list map[string]wire.Member, service string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	installs := make(map[string]time.Time)
	for name, m := range list {
		s := servicetag.Tags(m.Tags).Service(service)
		if s.InDeploy && s.Version == release.Unfinished && wire.AsServer(m, service).Presence == release.Alive {
			installs[name] = cmp.Or(w.installs[name], now)
		}
	}
	w.installs = installs
}

// suspects returns the servers on which a hung script would explain the wait for server. The
// caller holds mu.
func (w *waits) suspects(now time.Time, server string, kind waitKind) (servers []string) {
	switch kind {
	case waitScript, waitRevert:
		return []string{server}
	case waitTurn:
		for name, since := range w.installs {
			// An install of this command has its own wait, which knows whether a script runs.
			isOwn := w.starts[name] != nil && w.starts[name].kind != waitTurn
			if !isOwn && now.Sub(since) >= waitInterval {
				servers = append(servers, name)
			}
		}
	}
	return servers
}

// takeStalled returns the sorted servers on which a hung script would explain a wait that notes has
// reported since the last call, and not for the first time.
func (w *waits) takeStalled() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	servers := slices.Compact(slices.Sorted(slices.Values(w.stalled)))
	w.stalled = nil
	return servers
}

// notes returns a line for each reason of the waits that are due. awaited is the result of
// release.Command.Awaited.
func (w *waits) notes(now time.Time, awaited map[string]string) (lines []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.questions, func(server string, _ *wait) bool { return awaited[server] == "" })
	for server, text := range awaited {
		w.questions[server] = cmp.Or(w.questions[server], &wait{kind: waitReply, since: now, due: now.Add(longWait)})
		w.questions[server].text = text
	}
	servers := make(map[string][]string) // by the rest of the line
	for _, all := range []map[string]*wait{w.starts, w.questions} {
		for server, current := range all {
			if now.Before(current.due) {
				continue
			}
			if current.wasNoted {
				w.stalled = append(w.stalled, w.suspects(now, server, current.kind)...)
			}
			current.due, current.wasNoted = now.Add(waitInterval), true
			text := fmt.Sprintf("after %d s, still waiting for %s", now.Sub(current.since)/time.Second, current.text)
			if current.refusal.Detail != "" {
				text += ": " + current.refusal.Detail
			}
			servers[text] = append(servers[text], server)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(servers)) {
		names := slices.Sorted(slices.Values(servers[text]))
		if len(names) > 1 {
			text = strings.Replace(text, "waiting for its ", "waiting for their ", 1)
		}
		lines = append(lines, release.ListNames(names)+": "+text)
	}
	return lines
}
