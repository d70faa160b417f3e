package values

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/runlink"
	"serf/eventbus"
	"serf/membership"
	"serf/membership/valuetable"
)

const (
	// exchangeTimeout includes saveTimeout, so that a member with a hung disk still replies.
	exchangeTimeout = 5 * time.Second
	saveTimeout     = 4 * time.Second
	// askedMax is the number of concurrent exchanges, and of the members with values that Refresh asks
	// at most. It asks askedFirst of them first.
	askedMax, askedFirst = 32, 4
	// deliveredMax is the number of members that a write waits for, because a script may next tell
	// them to use the value. It asks more only until two have saved the change.
	deliveredMax = 1000
	// confirmTimeout ends a write before its client gives up.
	confirmTimeout = 30 * time.Second
	// stragglerWait is how long Refresh waits for other replies once it has a current table.
	stragglerWait = 500 * time.Millisecond
	// startWait is how long an agent looks for a current table before it uses that in its file.
	startWait = 10 * time.Second
	// aloneWait is how long an agent without peers waits to be found. It may be the only seed, whose
	// cluster pings it within about a second.
	aloneWait = 3 * time.Second
	// The delay between attempts to find a current table doubles from backoffMin to backoffMax.
	backoffMin, backoffMax = 200 * time.Millisecond, 30 * time.Second
)

// reply returns the reply to a request, or nil if it is rejected. The state machine could reply by
// itself, but cannot wait for the disk.
func (s *Store) reply(ctx context.Context, request runlink.Request) []byte {
	q, err := valuetable.DecodeMessage(request.Body)
	if err != nil {
		s.cfg.Log.PrintfLimited("values request", journal.Warn, component, "Rejecting an invalid request from member %q: %v", request.Origin.Name, err)
		return nil
	}
	var r *valuetable.Message
	if s.cfg.InLoop(func(now time.Time, k *membership.ValueKeeper) { r = k.OnRequest(now, &q) }) != nil || r == nil {
		return nil
	}
	r.IsSaved = (q.Table != nil || q.Changes != nil) && s.disk.await(ctx, min(saveTimeout, s.cfg.Link.HoldMax()))
	return valuetable.Encode(r)
}

var errUnsupported = errors.New("the member does not support values")

// send sends q to a member, and returns the reply.
func (s *Store) send(ctx context.Context, to *membership.Member, q *valuetable.Message) (valuetable.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	b, err := s.cfg.Link.Exchange(ctx, to.Addr, valuetable.Encode(q))
	// A member without values closes the stream, but so does one that crashes or restarts just now.
	if errors.Is(err, io.EOF) && s.cfg.Link.IsRunning(ctx, to) {
		if b, err = s.cfg.Link.Exchange(ctx, to.Addr, valuetable.Encode(q)); errors.Is(err, io.EOF) {
			err = errUnsupported
		}
	}
	if err != nil {
		return valuetable.Message{}, err
	}
	return valuetable.DecodeMessage(b)
}

// exchange leaves both members with the merged table, and returns the last reply. The first request
// has the entries after the stamp, unless that is negative.
func (s *Store) exchange(ctx context.Context, to *membership.Member, after int64) (reply valuetable.Message, err error) {
	q := new(s.Replica().Request(to.Name, after))
	for q != nil && err == nil {
		if reply, err = s.send(ctx, to, q); err != nil {
			break
		}
		err = s.cfg.InLoop(func(now time.Time, k *membership.ValueKeeper) { q = k.OnReply(now, q, &reply) })
	}
	return reply, err
}

// ask calls f concurrently for n members, and for another one after each call that returns true. It
// returns the members that remain.
func ask(ctx context.Context, members []*membership.Member, n int, f func(i int) (more bool)) []*membership.Member {
	var next atomic.Int64
	var wg sync.WaitGroup
	for range min(n, len(members)) {
		wg.Go(func() {
			for ctx.Err() == nil {
				if i := int(next.Add(1)) - 1; i >= len(members) || !f(i) {
					return
				}
			}
		})
	}
	wg.Wait()
	return members[min(int(next.Load()), len(members)):]
}

func isAlive(m *membership.Member) bool { return m.Status == eventbus.StatusAlive }

// others returns the other alive members in random order.
func (s *Store) others() []*membership.Member {
	view, _ := s.cfg.View()
	members := slices.DeleteFunc(slices.Clone(view.Members), func(m *membership.Member) bool { return !isAlive(m) || m.Name == s.cfg.Name })
	rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return members
}

// Refresh compares the table with a few members, and with more unless one has a current table. If
// none has, as when a whole cluster starts, the replies of most of them will do.
func (s *Store) Refresh(ctx context.Context) error {
	round := s.refreshes.join(func() error { return s.refresh(s.ctx) })
	select {
	case <-round.done:
		return round.result
	case <-ctx.Done():
		return ctx.Err()
	}
}

// awaitPeers waits while an agent that has just started is alone. Its handlers would otherwise get
// empty or outdated values.
func (s *Store) awaitPeers(ctx context.Context) {
	ctx, cancel := context.WithDeadline(ctx, s.openedAt.Add(aloneWait))
	defer cancel()
	for view, err := s.cfg.View(); err == nil && len(s.others()) == 0; {
		view, err = s.cfg.Changed(ctx, view)
	}
}

func (s *Store) refresh(ctx context.Context) error {
	s.awaitPeers(ctx)
	if _, doubt := s.cfg.View(); doubt != nil {
		return doubt
	}
	limited, cancel := context.WithTimeout(ctx, 2*exchangeTimeout)
	defer cancel()
	var replies, silent atomic.Int64
	var found atomic.Bool
	members := s.others()
	isAlone := len(members) == 0
	for _, n := range []int{askedFirst, askedMax - askedFirst} {
		if found.Load() {
			break
		}
		members = ask(limited, members, n, func(i int) bool {
			r, err := s.exchange(limited, members[i], -1)
			switch {
			case err == nil:
				replies.Add(1)
				if r.IsCurrent && !found.Swap(true) {
					time.AfterFunc(stragglerWait, cancel)
				}
			case !errors.Is(err, errUnsupported): // those do not count: the only other agent with values may be silent
				silent.Add(1)
			}
			return errors.Is(err, errUnsupported)
		})
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case !found.Load() && silent.Load() > replies.Load():
		return errors.New("other members are not responding; run serf doctor")
	}
	return s.use(!isAlone) // a lone agent may still join a cluster with other values
}

// follow makes the agent look for a current table. Further calls have no effect.
func (s *Store) follow() {
	s.following.Do(func() {
		s.readyBy.Store(new(time.Now().Add(startWait + joinedWait)))
		go s.awaitCurrent()
	})
}

func (s *Store) awaitCurrent() {
	if s.hadFile {
		defer time.AfterFunc(startWait, func() { _ = s.use(false) }).Stop()
	}
	for backoff := backoffMin; s.ctx.Err() == nil && !s.current.isSet(); backoff = min(2*backoff, backoffMax) {
		view, doubt := s.cfg.View()
		if doubt != nil {
			backoff = backoffMin // a doubt can end without a new view, and nothing is sent
		}
		for doubt == nil && s.isFetching() { // each member that Refresh asks would send the table, too
			s.current.await(s.ctx, backoffMin)
		}
		wasAlone := len(s.others()) == 0
		if s.Refresh(s.ctx) == nil {
			backoff = backoffMax // unless the table is current now, only another member can change that
		}
		limited, cancel := context.WithTimeout(s.current, backoff)
		stop := context.AfterFunc(s.ctx, cancel)
		if wasAlone {
			_, _ = s.cfg.Changed(limited, view)
		} else {
			<-limited.Done()
		}
		stop()
		cancel()
	}
}

func (s *Store) isFetching() (is bool) {
	return s.cfg.InLoop(func(_ time.Time, k *membership.ValueKeeper) { is = k.IsFetching() }) == nil && is
}

// confirm sends the entries after a stamp to the members, and waits until they have saved them.
func (s *Store) confirm(ctx context.Context, after int64) valuetable.Result {
	limited, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	members := s.others()
	receipts := make([]valuetable.Receipt, len(members))
	var saved atomic.Int64
	ask(limited, members, askedMax, func(i int) bool {
		r, err := s.exchange(limited, members[i], after)
		switch {
		case errors.Is(err, errUnsupported):
			receipts[i] = valuetable.Unsupported
		case err != nil:
			receipts[i] = valuetable.Silent
		case r.IsSaved:
			receipts[i] = valuetable.Saved
			saved.Add(1)
		default:
			receipts[i] = valuetable.Received
		}
		return i+askedMax < deliveredMax || saved.Load() < 2
	})
	byName := map[string]valuetable.Receipt{s.cfg.Name: valuetable.Received}
	if s.disk.await(ctx, saveTimeout) {
		byName[s.cfg.Name] = valuetable.Saved
	}
	unasked := 0
	for i, m := range members {
		if receipts[i] == valuetable.Unasked {
			unasked++
		} else {
			byName[m.Name] = receipts[i]
		}
	}
	view, _ := s.cfg.View()
	for _, m := range view.Members {
		if !isAlive(m) { // a host that reboots leaves first
			byName[m.Name] = cmp.Or(byName[m.Name], valuetable.Failed)
		}
	}
	return valuetable.Tally(byName, unasked)
}
