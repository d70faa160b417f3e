// Package command holds the commands that only wait: until a broadcast has been sent, or until an
// exchange has ended. It ends each with exactly one Done. It does not know what they do.
package command

import (
	"slices"
	"time"

	"serf/broadcast"
	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/swim"
)

// Tracker holds the waiting commands.
type Tracker struct {
	env              *env.Env
	timeout          time.Duration
	waits            []broadcastWait
	sends, pathTests exchanges
}

// broadcastWait is a command that ends when its broadcast has been sent often enough.
type broadcastWait struct {
	token      effect.Token
	id         broadcast.ID // in the intent queue; 0: the metadata in the failure detector
	deadline   int64
	timeoutErr error // Done.Err after the deadline
}

// exchanges are commands that end with their exchange.
type exchanges []exchange

type exchange struct {
	id    swim.Exchange
	token effect.Token
}

// take removes the command of an exchange.
func (l *exchanges) take(id swim.Exchange) (effect.Token, bool) {
	i := slices.IndexFunc(*l, func(x exchange) bool { return x.id == id })
	if i < 0 {
		return 0, false
	}
	token := (*l)[i].token
	*l = slices.Delete(*l, i, i+1)
	return token, true
}

// New returns a Tracker whose commands wait for a broadcast for at most timeout.
func New(e *env.Env, timeout time.Duration) Tracker { return Tracker{env: e, timeout: timeout} }

// Len returns the number of commands of each kind.
func (t *Tracker) Len() (waits, sends, pathTests int) {
	return len(t.waits), len(t.sends), len(t.pathTests)
}

// AddWait makes a command wait for the broadcast with the given ID. All commands wait equally long.
func (t *Tracker) AddWait(now time.Time, token effect.Token, id broadcast.ID, timeoutErr error) {
	t.waits = append(t.waits, broadcastWait{token, id, t.env.At(now) + int64(t.timeout), timeoutErr})
}

// FinishWaits ends the commands that wait for the broadcast with the given ID.
func (t *Tracker) FinishWaits(id broadcast.ID, err error) {
	t.waits = slices.DeleteFunc(t.waits, func(w broadcastWait) bool {
		if w.id == id {
			t.env.Done(effect.Done{Token: w.token, Err: err})
		}
		return w.id == id
	})
}

// Deadline returns when Fire must be called.
func (t *Tracker) Deadline() int64 {
	if len(t.waits) == 0 {
		return env.Never
	}
	return t.waits[0].deadline
}

// Fire ends the commands whose deadline has passed.
func (t *Tracker) Fire(at int64) {
	for len(t.waits) > 0 && t.waits[0].deadline <= at {
		t.env.Done(effect.Done{Token: t.waits[0].token, Err: t.waits[0].timeoutErr})
		t.waits = slices.Delete(t.waits, 0, 1)
	}
}

// AddSend makes a Send wait for its exchange.
func (t *Tracker) AddSend(token effect.Token, x swim.Exchange) {
	t.sends = append(t.sends, exchange{x, token})
}

// FinishSend ends the Send that has started the exchange of e. It returns false if there is none.
func (t *Tracker) FinishSend(e *swim.Event) bool {
	token, ok := t.sends.take(e.Exchange)
	if ok {
		t.env.Done(effect.Done{Token: token, Err: e.Err})
	}
	return ok
}

// AddPathTest is AddSend for a TestPath.
func (t *Tracker) AddPathTest(token effect.Token, x swim.Exchange) {
	t.pathTests = append(t.pathTests, exchange{x, token})
}

// FinishPathTest is FinishSend for a TestPath.
func (t *Tracker) FinishPathTest(e *swim.Event) bool {
	token, ok := t.pathTests.take(e.Exchange)
	if ok {
		t.env.Done(effect.Done{Token: token, Err: e.Err, From: e.From, RTT: e.RTT})
	}
	return ok
}

// Stop aborts all commands.
func (t *Tracker) Stop() {
	for _, w := range t.waits {
		t.env.Done(effect.Done{Token: w.token, Err: effect.ErrStopped})
	}
	for _, x := range slices.Concat(t.sends, t.pathTests) {
		t.env.Done(effect.Done{Token: x.token, Err: effect.ErrStopped})
	}
	t.waits, t.sends, t.pathTests = nil, nil, nil
}
