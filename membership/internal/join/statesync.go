package join

import (
	"slices"
	"time"

	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/swim"
)

const (
	// stateSearchDelay is the time between two push/pulls of a search for application state. It
	// grows by the same amount for every stateSearchUnscaled members, so that a search transfers at
	// most about 0.3 MB per second.
	stateSearchDelay    = 250 * time.Millisecond
	stateSearchUnscaled = 256
	// stateSearchMax is the number of members that a search asks at most.
	stateSearchMax = 256
	// stateEmptyMax is the number of empty states after which a search ends: that of the whole
	// cluster is probably empty.
	stateEmptyMax = 3
	// stateSourcesMax is the number of members with application state that are remembered.
	stateSourcesMax = 8
)

// stateSync lets members exchange application state if most members have none. Periodic push/pulls
// are not enough then, because they choose their peers among all members.
//
// If a member has received no state when it has joined, it asks random members until one sends its
// state. Later it contacts the members that have state, unless it has exchanged states in time
// anyway.
//
// One timer serves both purposes. While asked is not nil, at is the next step of the search.
// Otherwise armStateSync has set it to the next contact with a source, or to env.Never. Code that
// sets asked to nil must therefore call armStateSync.
type stateSync struct {
	at         int64           // time of the next additional push/pull
	receivedAt int64           // time of the last state that was not empty
	sources    []string        // members with state; the next to contact is first
	asked      map[string]bool // by the current search; nil without one
	empty      int             // number of empty states that the current search has found
}

// nextDeadline returns when FireStateSync must be called. s is nil without application state.
func (s *stateSync) nextDeadline() int64 {
	if s == nil {
		return env.Never
	}
	return s.at
}

// SearchState starts a search after a successful join, unless the join has brought a state.
//
// If the seed is a plain agent without an application, the new member would otherwise run without
// the shared state until a periodic push/pull happens to meet a member that has it.
func (js *Joiner) SearchState(now time.Time) {
	s, at := js.sync, js.env.At(now)
	if s != nil && s.asked == nil && at >= s.receivedAt+int64(js.cfg.StreamTimeout) {
		s.startSearch(at)
	}
}

func (s *stateSync) startSearch(at int64) {
	s.asked, s.empty = make(map[string]bool), 0
	s.at = min(s.at, at+int64(stateSearchDelay))
}

// searchStateFor is SearchState for a Join. If its targets share no state, not even an empty one,
// it waits for a search of its own: the application may have failed to merge earlier results.
func (js *Joiner) searchStateFor(now time.Time, j *joinCommand) {
	if js.sync == nil || j.metState || j.gotState {
		js.SearchState(now)
		return
	}
	js.sync.startSearch(js.env.At(now))
	j.searchUntil = js.env.At(now) + int64(js.cfg.StreamTimeout)
}

// awaitsSearch reports whether the Join j must wait for the result of a search.
func (js *Joiner) awaitsSearch(now time.Time, j *joinCommand) bool {
	// An application expects to have the shared state when Join returns. The wait is limited,
	// because the cluster may have no state at all.
	wantsState := js.env.At(now) < j.searchUntil && !j.gotState
	return wantsState && (js.sync.asked != nil || js.node.HasOpenPushPulls())
}

// DeliverState passes the application state in the push/pull x to the driver.
func (js *Joiner) DeliverState(now time.Time, x swim.Exchange, state *effect.ApplicationState) {
	for _, j := range js.running {
		state.Joins = append(state.Joins, j.token)
		j.gotState = j.gotState || len(state.State) > 0
	}
	for _, d := range js.dials {
		if d.exchange == x {
			state.Dialer, state.Target = d.join.token, d.join.targets[d.target]
			d.join.metState = true
		}
	}
	js.onStateReceived(now, x, state)
	failedToFetch := state.Error != "" && !x.IsAccepted()
	if len(state.State) > 0 || failedToFetch {
		js.env.Emit(effect.Effect{Kind: effect.KindState, State: state})
	}
}

// onStateReceived processes the application state in the push/pull x. Unless the state is empty or
// missing, it ends the search.
func (js *Joiner) onStateReceived(now time.Time, x swim.Exchange, state *effect.ApplicationState) {
	s := js.sync
	if s == nil {
		return
	}
	if _, known := js.node.Lookup(state.From); known { // the peer may have sent any text
		s.addSource(state.From)
	}
	// The last case sees only empty states without a sum or an error.
	switch {
	case len(state.State) > 0, state.Sum != 0 && !x.IsAccepted():
		// A reply has only the sum if the local member already has that state.
		s.asked, s.receivedAt = nil, js.env.At(now)
	case state.Sum != 0, state.Error != "": // the peer has a state that must still be requested
		// The planned push/pull is not postponed, so that such messages cannot delay it forever.
		if s.at != env.Never {
			return
		}
	case !x.IsAccepted():
		// Several empty replies show that the cluster has no state yet. An empty request shows
		// nothing, because its sender may be searching, too.
		s.empty++
		if s.empty >= stateEmptyMax {
			s.asked = nil
		}
	}
	if s.asked == nil {
		js.armStateSync(now)
	}
}

func (s *stateSync) addSource(from string) {
	s.sources = slices.DeleteFunc(s.sources, func(name string) bool { return name == from })
	if len(s.sources) == stateSourcesMax {
		s.sources = slices.Delete(s.sources, 0, 1)
	}
	s.sources = append(s.sources, from)
}

// armStateSync sets the time after which a periodic push/pull should have brought a state.
func (js *Joiner) armStateSync(now time.Time) {
	s := js.sync
	s.at = env.Never
	if period := js.node.PushPullPeriod(); period > 0 && len(s.sources) > 0 {
		s.at = js.env.At(now) + int64(period)*5/4
	}
}

// FireStateSync starts a push/pull with a member that has application state or, in a search, may
// have it. It does nothing before that is due.
//
// If three of 500 members run the application, their random push/pulls would hardly ever meet.
func (js *Joiner) FireStateSync(now time.Time) {
	s := js.sync
	if s.nextDeadline() > js.env.At(now) {
		return
	}
	name := s.nextSource(js.isStatePeer)
	if name == "" && s.asked != nil && len(s.asked) < stateSearchMax {
		name = js.randomStatePeer()
	}
	if name == "" {
		s.asked = nil
	}
	if s.asked == nil {
		js.armStateSync(now)
	} else {
		s.asked[name] = true
		s.at = js.env.At(now) + int64(stateSearchDelay)*int64(1+js.table.Len()/stateSearchUnscaled)
	}
	if name != "" {
		js.node.PushPull(now, name)
	}
}

// nextSource returns the first source that is usable and moves it to the end, or returns "".
func (s *stateSync) nextSource(usable func(name string) bool) string {
	i := slices.IndexFunc(s.sources, usable)
	if i < 0 {
		return ""
	}
	name := s.sources[i]
	s.sources = append(slices.Delete(s.sources, i, i+1), name)
	return name
}

// isStatePeer reports whether the member can be asked for its state now.
func (js *Joiner) isStatePeer(name string) bool {
	m, known := js.node.Lookup(name)
	return known && m.Status == swim.Alive && name != js.env.Name() && !js.sync.asked[name]
}

// randomStatePeer returns a random member that can be asked, or "".
func (js *Joiner) randomStatePeer() (chosen string) {
	n := 0
	for _, m := range js.node.View().Members {
		if !js.isStatePeer(m.Info.Name) {
			continue
		}
		n++
		if js.env.Rand().IntN(n) == 0 {
			chosen = m.Info.Name
		}
	}
	return chosen
}

// WithStateRequest adds an empty application state to a push/pull during a search. Members send
// their state only to members that have one.
func (js *Joiner) WithStateRequest(s *swim.State) *swim.State {
	if s == nil || s.Join || js.sync == nil || js.sync.asked == nil {
		return s
	}
	return (&effect.ApplicationState{From: js.env.Name()}).AddTo(s, new([]byte))
}
