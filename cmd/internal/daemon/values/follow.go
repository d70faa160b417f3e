package values

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"serf/agent"
	"serf/membership"
)

// This file fetches the table at the start, and repairs it after missed writes.

const (
	// startWait is how long an agent looks for a current table before it uses that in its file.
	startWait = 10 * time.Second
	// aloneWait is how long an agent without a file and without peers waits to be found. It may be
	// the only seed, whose cluster pings it within about a second.
	aloneWait = 3 * time.Second
	// repairInterval is the time between comparisons with a random member.
	repairInterval = 30 * time.Second
	// fanout is the number of members that a catch-up asks first, and the average number of members
	// that contact one that joins or returns.
	fanout = 4
	// repairAttemptsMax limits the members without values that one repair tries.
	repairAttemptsMax = 8
	// stragglerWait is how long a catch-up waits for other replies once it has a current table.
	stragglerWait = 500 * time.Millisecond
	// viewDelay lets a burst of changes in a large cluster share one pass over the members.
	viewDelay = 100 * time.Millisecond
)

// catchUp asks a few members, and then all others, until one has a current table. If none has, as
// when a whole cluster starts, the replies of most members will do.
func (s *Store) catchUp(ctx context.Context) error {
	if err := s.agent.RatedView().Doubt(1); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, 2*exchangeTimeout)
	defer cancel()
	var replies, unsupported atomic.Int64
	var found atomic.Bool
	ask := func(members []*agent.Member) {
		inParallel(len(members), func(i int) bool {
			switch r, err := s.compare(limited, members[i]); {
			case errors.Is(err, errUnsupported):
				unsupported.Add(1)
			case err == nil:
				replies.Add(1)
				if r.IsCurrent && !found.Swap(true) {
					time.AfterFunc(stragglerWait, cancel)
				}
			}
			return !found.Load() && limited.Err() == nil
		})
	}
	members := s.others()
	few := min(fanout, len(members))
	ask(members[:few])
	if !found.Load() {
		ask(members[few:])
	}
	// Members without values do not count: the only other agent that has them may be silent.
	silent := int64(len(members)) - replies.Load() - unsupported.Load()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case !found.Load() && silent > replies.Load():
		return errors.New("other members are not responding; run serf doctor")
	case len(members) > 0:
		s.setCurrent()
	default:
		s.setUsable() // it is alone, and may still join a cluster with other values
	}
	return nil
}

// follow makes the agent fetch the table and keep it current. Further calls have no effect.
func (s *Store) follow() {
	s.following.Do(func() {
		s.readyBy.Store(new(time.Now().Add(startWait + joinedWait)))
		ctx, cancel := context.WithCancel(context.Background())
		go func() {
			<-s.agent.Done()
			cancel()
		}()
		go s.keepCurrent(ctx)
	})
}

func (s *Store) keepCurrent(ctx context.Context) {
	if s.hadFile {
		defer time.AfterFunc(startWait, s.setUsable).Stop()
	}
	view, backoff := s.agent.View(), viewDelay
	if !s.hadFile && len(s.others()) == 0 {
		view, _ = s.awaitArrivals(ctx, view, s.openedAt.Add(aloneWait))
	}
	due := time.Now().Add(rand.N(repairInterval))
	for ctx.Err() == nil {
		if !s.current.isSet() {
			err := s.catchUp(ctx)
			if err == nil && !s.current.isSet() {
				backoff = repairInterval // only another member can change the result
			} else if backoff = min(2*backoff, repairInterval); s.agent.RatedView().Doubt(1) != nil {
				backoff = 2 * viewDelay // a doubt can end without a new view, and nothing was sent
			}
			if !s.current.isSet() {
				view, _ = s.awaitArrivals(ctx, view, time.Now().Add(backoff))
			}
			continue
		}
		var arrived []*agent.Member
		view, arrived = s.awaitArrivals(ctx, view, due)
		if rand.N(len(view.Members)) < fanout*len(arrived) {
			s.repair(ctx, arrived)
		}
		if !time.Now().Before(due) {
			due = time.Now().Add(repairInterval)
			s.repair(ctx, s.others())
		}
	}
}

// awaitArrivals waits until members are alive that are not in view, but not beyond the deadline. It
// returns the latest view with those members in random order.
func (s *Store) awaitArrivals(ctx context.Context, view *agent.View, deadline time.Time) (_ *agent.View, arrived []*agent.Member) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for len(arrived) == 0 && ctx.Err() == nil {
		if _, err := s.agent.Changed(ctx, view); err != nil {
			<-ctx.Done()
			break
		}
		select {
		case <-time.After(viewDelay):
		case <-ctx.Done():
		}
		old := view
		view = s.agent.View()
		arrived = slices.DeleteFunc(s.others(), func(m *agent.Member) bool {
			before := membership.FindMember(old, m.Name)
			return before != nil && before.Status == agent.StatusAlive
		})
	}
	return view, arrived
}

// repair compares the table with that of the first of members that supports values.
func (s *Store) repair(ctx context.Context, members []*agent.Member) {
	for _, m := range members[:min(len(members), repairAttemptsMax)] {
		if _, err := s.compare(ctx, m); !errors.Is(err, errUnsupported) {
			return
		}
	}
}
