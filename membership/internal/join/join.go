// Package join runs Join commands, and the search for application state that may follow one. It
// holds the commands in progress with their exchanges, and the members known to have such state.
// It knows neither former members nor how a push/pull is merged.
package join

import (
	"net/netip"
	"slices"
	"time"

	"serf/membership/internal/delivery"
	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/membership/internal/roster"
	"serf/membership/snapshot"
	"serf/swim"
)

// Targets that do not respond must not delay those after them. So a Join contacts JoinDialsMax more
// targets concurrently after each joinStep, up to joinStepsMax times as many.
const (
	joinStep     = time.Second
	joinStepsMax = 8
)

// Dialer is the part of swim.Node that starts push/pulls.
type Dialer interface {
	Join(now time.Time, to netip.AddrPort, name string) (swim.Exchange, error)
	PushPull(now time.Time, name string) bool
	PushPullPeriod() time.Duration
	HasOpenPushPulls() bool
	Lookup(name string) (swim.MemberState, bool)
	View() *swim.View
}

// Joiner holds the Join commands in progress.
type Joiner struct {
	env    *env.Env
	node   Dialer
	table  *roster.Table
	events *delivery.Pipeline
	cfg    *env.Settings

	running []*joinCommand
	dials   []joinDial
	dialAt  int64      // when to dial further targets, or env.Never; dialJoins recomputes it
	sync    *stateSync // nil without application state
}

// joinCommand is a Join in progress.
//
// Invariant: pending is the number of its entries in Joiner.dials; the targets before next were
// dialled.
type joinCommand struct {
	token     effect.Token
	targets   []snapshot.JoinTarget
	errs      []error // by target
	start     int64
	next      int
	pending   int
	joined    int
	ignoreOld bool

	contacted   bool  // all targets have responded or failed
	metState    bool  // one of them shares application state
	gotState    bool  // any member has sent its state meanwhile
	searchUntil int64 // end of the wait for the state of other members, or 0
}

// joinDial is one exchange of a Join.
type joinDial struct {
	exchange  swim.Exchange
	join      *joinCommand
	target    int
	ignoreOld bool // not with a member of the own cluster, whose events this one is owed
}

// New returns a Joiner without commands.
func New(cfg *env.Settings, e *env.Env, node Dialer, table *roster.Table, events *delivery.Pipeline) Joiner {
	js := Joiner{cfg: cfg, env: e, node: node, table: table, events: events, dialAt: env.Never}
	if cfg.ApplicationState {
		js.sync = &stateSync{at: env.Never, receivedAt: -env.Never}
	}
	return js
}

// Start starts a command: see Cluster.Join.
func (js *Joiner) Start(now time.Time, token effect.Token, targets []snapshot.JoinTarget, ignoreOld bool) {
	js.running = append(js.running, &joinCommand{
		token:     token,
		targets:   slices.Clone(targets),
		errs:      make([]error, len(targets)),
		start:     js.env.At(now),
		ignoreOld: ignoreOld,
	})
	js.dialJoins(now)
}

// Running returns the number of commands in progress.
func (js *Joiner) Running() int { return len(js.running) }

// IsDialing reports whether a command waits for a target.
func (js *Joiner) IsDialing() bool { return len(js.dials) > 0 }

// Deadline returns when Fire or FireStateSync must be called.
func (js *Joiner) Deadline() int64 { return min(js.dialAt, js.sync.nextDeadline()) }

// Fire dials further targets, if that is due.
func (js *Joiner) Fire(now time.Time) {
	if js.dialAt <= js.env.At(now) {
		js.dialJoins(now)
	}
}

// dialJoins dials the next targets of all Join commands.
//
// In a long list of addresses, the first ones may be dead and take a whole timeout each. The number
// of concurrent dials therefore grows with each joinStep.
func (js *Joiner) dialJoins(now time.Time) {
	js.dialAt = env.Never
	for _, j := range js.running {
		steps := min(1+(js.env.At(now)-j.start)/int64(joinStep), joinStepsMax)
		for j.next < len(j.targets) && j.pending < int(steps)*js.cfg.JoinDialsMax {
			i := j.next
			j.next++
			x, err := js.node.Join(now, j.targets[i].Addr, j.targets[i].Name)
			if err != nil {
				j.errs[i] = err
				continue
			}
			j.pending++
			js.dials = append(js.dials, joinDial{x, j, i, j.ignoreOld && !js.table.HasAddr(j.targets[i].Addr)})
		}
		if j.next < len(j.targets) && steps < joinStepsMax {
			js.dialAt = min(js.dialAt, j.start+steps*int64(joinStep))
		}
	}
}

// OptionsOf returns how to merge the push/pull s of the exchange x. A Join does not affect other
// exchanges that take place at the same time.
//
// A member that joins a new cluster must not run the old deploys of that cluster, unless the
// operator asks for a replay. But "serf join" with a member of the own cluster, as after a
// partition, must ignore nothing: the events were meant for this member.
func (js *Joiner) OptionsOf(x swim.Exchange, s *swim.State) delivery.MergeOptions {
	o := delivery.MergeOptions{Joining: s.Join && x.IsAccepted()}
	if i := slices.IndexFunc(js.dials, func(d joinDial) bool { return d.exchange == x }); i >= 0 && s.Join {
		d := &js.dials[i]
		foreign := d.ignoreOld && !js.isOwnByAlias(d.join.targets[d.target], s.Members)
		firstWithoutReplay := d.join.ignoreOld && !js.env.Synced()
		o.IgnoreOld = foreign || firstWithoutReplay
		o.Replay = !d.join.ignoreOld
	}
	return o
}

// isOwnByAlias reports whether t, which has sent members, belongs to the own cluster although no
// member advertises its address. That happens behind NAT or a load balancer.
//
// Such a join would otherwise count as one with a new cluster, and events that this member has
// missed would be ignored.
func (js *Joiner) isOwnByAlias(t snapshot.JoinTarget, members []swim.MemberState) (own bool) {
	for _, m := range members {
		if swim.SameAddr(m.Info.Addr, t.Addr) {
			return false
		}
		if !own && m.Status <= swim.Suspect && m.Info.Name != js.env.Name() {
			known, ok := js.node.Lookup(m.Info.Name)
			own = ok && known.Status <= swim.Suspect && swim.SameAddr(known.Info.Addr, m.Info.Addr)
		}
	}
	return own
}

// OnExchange notes the result of a target. It returns false if e belongs to another exchange.
func (js *Joiner) OnExchange(now time.Time, e *swim.Event) bool {
	i := slices.IndexFunc(js.dials, func(d joinDial) bool { return d.exchange == e.Exchange })
	if i < 0 {
		return false
	}
	d := js.dials[i]
	js.dials = slices.Delete(js.dials, i, i+1)
	d.join.pending--
	d.join.errs[d.target] = e.Err
	if e.Err == nil {
		d.join.joined++
	}
	// A dial is free. Fire starts the next one, because a dial is an input of the failure detector,
	// whose packets the driver may not have taken yet.
	if d.join.next < len(d.join.targets) {
		js.dialAt = js.env.At(now)
	}
	return true
}

// OnMerged follows each push/pull, whichever side has started it. The targets that it lists belong
// to the own cluster from now on, even if they have failed. Their transfers may end much later, and
// then contain events that this member is owed.
func (js *Joiner) OnMerged(members []swim.MemberState) {
	for i := range js.dials {
		d := &js.dials[i]
		d.ignoreOld = d.ignoreOld && !slices.ContainsFunc(members, func(m swim.MemberState) bool {
			return swim.SameAddr(m.Info.Addr, d.join.targets[d.target].Addr)
		})
	}
}

// PushPullWithAny starts a push/pull with a random alive member.
func (js *Joiner) PushPullWithAny(now time.Time) {
	members := js.node.View().Members
	first := js.env.Rand().IntN(len(members))
	for i := range members {
		m := &members[(first+i)%len(members)]
		if m.Status == swim.Alive && m.Info.Name != js.env.Name() && js.node.PushPull(now, m.Info.Name) {
			return
		}
	}
}

// Finish ends the commands without remaining targets.
//
// onContacted and finishJoin run while js.running is being compacted, and must not use that list.
func (js *Joiner) Finish(now time.Time) {
	js.running = slices.DeleteFunc(js.running, func(j *joinCommand) bool {
		if !j.contacted && j.pending == 0 && j.next == len(j.targets) {
			js.onContacted(now, j)
		}
		over := j.contacted && !js.awaitsSearch(now, j)
		if over {
			js.finishJoin(j)
		}
		return over
	})
}

// onContacted announces the local member after a successful Join, with a join intent that is later
// than everything it has received.
//
// The peers may still have the leave intent of the previous run, and would list the member as
// leaving.
func (js *Joiner) onContacted(now time.Time, j *joinCommand) {
	j.contacted = true
	if j.joined > 0 && js.env.State() == env.Alive {
		js.events.OnJoined()
		js.table.Announce(js.env.At(now))
		js.searchStateFor(now, j)
	}
}

func (js *Joiner) finishJoin(j *joinCommand) {
	d := effect.Done{Token: j.token, Joined: j.joined}
	for i, err := range j.errs {
		if err != nil {
			d.Failures = append(d.Failures, effect.JoinFailure{Target: j.targets[i], Err: err})
		}
	}
	if j.joined == 0 && len(j.targets) > 0 {
		// One seed is enough to learn the cluster, so seeds that are down do not fail the join.
		d.Err = effect.ErrJoinFailed
	}
	js.env.Done(d)
}

// Stop aborts all commands.
func (js *Joiner) Stop() {
	for _, j := range js.running {
		js.env.Done(effect.Done{Token: j.token, Joined: j.joined, Err: effect.ErrStopped})
	}
	js.running, js.dials = nil, nil
}
