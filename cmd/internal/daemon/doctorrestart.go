package daemon

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent"
	"serf/agent/doctor"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/daemon/config"
	"serf/cmd/internal/daemon/handler"
	"serf/cmd/internal/run/wire"
)

// This file finds out what a restart would lose or break. Package doctor shows these risks if a
// remedy needs a restart.

// restartsHere marks a step of a remedy that restarts this agent, and riskID a risk of that. They
// equal the constants in agent/doctor/restart.go.
const (
	restartsHere = "\x00"
	riskID       = "restart" + restartsHere
)

func restartRisk(text, remedy string) doctor.Check {
	return doctor.Check{ID: riskID, Result: doctor.Warn, Text: text, Remedy: remedy}
}

// asRisks repeats findings about changes on disk as risks: a restart for any reason applies them.
func asRisks(findings ...doctor.Check) (risks []doctor.Check) {
	for _, c := range findings {
		risks = append(risks, restartRisk(c.Text, fmt.Sprintf("see the %q finding with the same text", c.ID)))
	}
	return risks
}

// restartRisks returns what the agent would lose if it started again with next.
func (a *agentProcess) restartRisks(next config.Config) []doctor.Check {
	return slices.Concat(a.tagRisks(next), a.joinRisks(next), a.addressRisks(next), a.runRisks())
}

// tagRisks returns a risk if a restart would undo what "serf tags" has set or deleted.
func (a *agentProcess) tagRisks(next config.Config) []doctor.Check {
	applied, current := a.applied.Load(), a.agent.Tags()
	stored, _, isKnown := next.ReadStartTags()
	lost := differingTags(current, stored, applied.Protocol)
	if applied.TagsFile == "" && next.TagsFile == "" {
		// The other differences are edits of the configuration, which are meant to take effect.
		unsaved := differingTags(current, applied.Tags, applied.Protocol)
		lost = slices.DeleteFunc(lost, func(key string) bool {
			isKept := applied.SnapshotPath != "" && len(servicetag.Tags{key: ""}.Drains()) > 0
			return !slices.Contains(unsaved, key) || isKept
		})
	}
	if !isKnown || len(lost) == 0 {
		return nil
	}
	text := "a restart would change these tags: " + listTags(lost)
	endsDrain := func(service string) bool {
		key := servicetag.Name(service).DrainKey()
		_, isStored := stored[key]
		return slices.Contains(lost, key) && !isStored
	}
	if slices.ContainsFunc(servicetag.Tags(current).Drains(), endsDrain) {
		text += "; this would end a drain"
	}
	remedy := "to keep them as they are, write the current tags to the configuration"
	if next.TagsFile != "" {
		remedy = "to keep them as they are, write the current tags to the tags file, as a JSON object"
	}
	return []doctor.Check{restartRisk(text, remedy)}
}

// addressRisks returns a risk if the host has lost an address that the agent is bound to, or if the
// advertised network selects no address.
func (a *agentProcess) addressRisks(next config.Config) []doctor.Check {
	for _, w := range networkWarnings(next) {
		text, _, _ := strings.Cut(w, "; ")
		return asRisks(doctor.Check{ID: "config", Text: text})
	}
	if err := next.MissingAddress(); err != nil {
		return []doctor.Check{restartRisk(fmt.Sprintf("with the same settings, the next start may fail: %v", err),
			"see the manual: reference/doctor.md#addresses")}
	}
	return nil
}

// runRisks returns a risk while a script of "serf run" is running, or a run has drained a service.
func (a *agentProcess) runRisks() []doctor.Check {
	inProgress := slices.ContainsFunc(a.handlers.Status(), func(h handler.Status) bool { return h.ForRun && !h.RunningSince.IsZero() })
	for _, service := range servicetag.Tags(a.agent.View().Local.Tags).Services() {
		// After a failed release, the drain outlasts both the command and a restart.
		isHeld := func(s wire.ReleaseStatus) bool { return s.Service == service.Name && s.State == "held" }
		if service.InDeploy && !slices.ContainsFunc(a.releases.Statuses(), isHeld) {
			inProgress = true
		}
	}
	if !inProgress {
		return nil
	}
	return []doctor.Check{restartRisk("a restart would interrupt a run or release on this member, and may end its drain",
		"wait for it to finish")}
}

// joinRisks returns the risks that the agent exits or stays alone, because next has no join address
// that works.
func (a *agentProcess) joinRisks(next config.Config) (risks []doctor.Check) {
	others := slices.DeleteFunc(a.agent.Members(), func(m *agent.Member) bool {
		return m.Status != agent.StatusAlive || m.Name == a.agent.Name()
	})
	start, retry := a.testJoins(next, others)
	add := func(risk doctor.Check, mayWork bool) {
		if mayWork {
			risk.Result = doctor.Skip
			risk.Text += "; whether any of them reaches this cluster by another route was not tested"
		}
		risks = append(risks, risk)
	}
	if len(next.StartJoin) > 0 && !start.succeeds() {
		add(restartRisk("the agent may exit after a restart, because no address in start_join belongs to an alive member",
			"move the addresses from start_join (-join) to retry_join"), start.unknown.Load())
	}
	if len(next.RetryJoin) > 0 && next.RetryMaxAttempts > 0 && !retry.succeeds() {
		add(restartRisk("the agent may exit after a restart, because no address in retry_join belongs to an alive member",
			"remove retry_max_attempts (-retry-max)"), retry.unknown.Load())
	}
	applied := a.applied.Load()
	keepsSnapshot := applied.SnapshotPath != "" && applied.SnapshotPath == next.SnapshotPath
	// A service manager makes the agent leave, which otherwise clears the members in the snapshot.
	remembersMembers := keepsSnapshot && applied.RejoinAfterLeave && next.RejoinAfterLeave
	findsMembers := start.other.Load() || retry.other.Load() || next.Discover != ""
	if len(others) > 0 && !remembersMembers && !findsMembers {
		add(restartRisk("the agent might not rejoin after a restart, because no join address points to another live member",
			fmt.Sprintf("add %v to retry_join", others[0].Addr)), start.unknown.Load() || retry.unknown.Load())
	}
	return risks
}

const (
	// joinTestTimeout leaves a quick run of serf doctor enough time for its other checks.
	joinTestTimeout = 500 * time.Millisecond
	// joinTestAddrsMax limits the connections for one join address, which can be a long list.
	joinTestAddrsMax = 8
)

// joinReach records where a list of join addresses leads.
type joinReach struct {
	self, other atomic.Bool // to this agent, and to another alive member
	// unknown is set for a program, and for any other address that accepts a connection. The
	// address of a retired seed may now belong to another cluster.
	unknown atomic.Bool
}

func (r *joinReach) succeeds() bool { return r.self.Load() || r.other.Load() }

// testJoins tests start_join and retry_join of next. others are the other alive members.
func (a *agentProcess) testJoins(next config.Config, others []*agent.Member) (start, retry *joinReach) {
	ctx, cancel := context.WithTimeout(context.Background(), joinTestTimeout)
	defer cancel()
	start, retry = new(joinReach), new(joinReach)
	var wg sync.WaitGroup
	for reach, texts := range map[*joinReach][]string{start: next.StartJoin, retry: next.RetryJoin} {
		for _, text := range texts {
			wg.Go(func() { reach.test(ctx, a.agent, text, others) })
		}
	}
	wg.Wait()
	return start, retry
}

// test records where the join address text leads the agent a.
func (r *joinReach) test(ctx context.Context, a *agent.Agent, text string, others []*agent.Member) {
	if strings.HasPrefix(text, "exec:") { // serf doctor runs no programs, and reports that
		r.unknown.Store(true)
		return
	}
	addrs, _ := agent.ResolveJoinAddr(ctx, text, a.LocalAddr().Port()) // none after an error
	if slices.ContainsFunc(others, func(m *agent.Member) bool { return slices.Contains(addrs, m.Addr) }) {
		r.other.Store(true)
		return
	}
	// The address may be that of a load balancer, or the second one of a member.
	var wg sync.WaitGroup
	for _, addr := range addrs[:min(len(addrs), joinTestAddrsMax)] {
		if addr == a.View().Local.Addr || addr == a.LocalAddr() {
			r.self.Store(true)
			continue
		}
		wg.Go(func() { r.connect(ctx, addr, a.LocalAddr()) })
	}
	wg.Wait()
}

// connect records whether addr accepts a connection. This agent listens on bound.
func (r *joinReach) connect(ctx context.Context, addr, bound netip.AddrPort) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr.String())
	if err != nil {
		return
	}
	defer conn.Close()
	isThisHost := addr.Addr().IsLoopback() || conn.LocalAddr().(*net.TCPAddr).IP.Equal(addr.Addr().AsSlice())
	if isThisHost && bound.Addr().IsUnspecified() && addr.Port() == bound.Port() {
		r.self.Store(true)
	} else {
		r.unknown.Store(true)
	}
}
