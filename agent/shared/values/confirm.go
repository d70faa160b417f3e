package values

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"serf/membership"
	"serf/membership/valuetable"
)

const (
	// deliveredMax is the number of members that a write waits for, because a script may next tell
	// them to use the value. It asks more only until two have saved the change.
	deliveredMax = 1000
	// confirmTimeout ends a write before its client gives up.
	confirmTimeout = 30 * time.Second
)

// awaitConfirmation returns the result of a write, whose entries are later than the stamp after.
func (s *Store) awaitConfirmation(ctx context.Context, after int64) valuetable.Result {
	round := s.confirmations.join(func() valuetable.Result { return s.confirm(after) })
	select {
	case <-round.done:
		return round.result
	case <-ctx.Done():
		// The write has taken effect, so this is not an error.
		own := map[string]valuetable.Receipt{s.cfg.Name: valuetable.Received}
		return valuetable.Tally(own, len(s.others()))
	}
}

// confirm sends the entries after a stamp to the members, and waits until they have saved them.
func (s *Store) confirm(after int64) valuetable.Result {
	ctx, cancel := context.WithTimeout(s.ctx, confirmTimeout)
	defer cancel()
	members := s.others()
	receipts := make([]valuetable.Receipt, len(members))
	var saved atomic.Int64
	unasked := ask(ctx, members, exchangesMax, func(i int) (more bool) {
		receipts[i] = s.deliver(ctx, members[i], after)
		if receipts[i] == valuetable.Saved {
			saved.Add(1)
		}
		return i+exchangesMax < deliveredMax || saved.Load() < 2
	})
	byName := map[string]valuetable.Receipt{s.cfg.Name: valuetable.Received}
	if s.disk.await(s.ctx, saveTimeout) {
		byName[s.cfg.Name] = valuetable.Saved
	}
	for i, m := range members[:len(members)-len(unasked)] {
		byName[m.Name] = receipts[i]
	}
	view, _ := s.cfg.View()
	for _, m := range view.Known() {
		if !isAlive(m) { // this includes a member that has left, as a host does before a reboot
			byName[m.Name] = cmp.Or(byName[m.Name], valuetable.Failed)
		}
	}
	return valuetable.Tally(byName, len(unasked))
}

// deliver sends the entries after a stamp to one member.
func (s *Store) deliver(ctx context.Context, to *membership.Member,
	after int64) valuetable.Receipt {
	reply, err := s.exchange(ctx, to, after)
	switch {
	case errors.Is(err, errUnsupported):
		return valuetable.Unsupported
	case err != nil:
		return valuetable.Silent
	case reply.IsSaved:
		return valuetable.Saved
	}
	return valuetable.Received
}
