package values

import (
	"context"
	"errors"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/file"
	"serf/agent/shared/runlink"
	"serf/membership"
	"serf/membership/valuetable"
)

// This file does the I/O of the state machine's rounds and replies, and makes no decision.

var errNoAck = errors.New("the member has not acked a ping")

// driver holds what is in progress. Only Enable and the event loop use it.
type driver struct {
	pending map[valuetable.ID]*pending
	streams map[valuetable.ID]context.CancelFunc
	// saves has the latest version that each write of the file includes. Writes are shared, so a
	// hung disk has at most two.
	saves map[*file.Write]uint64
}

func newDriver() driver {
	return driver{
		pending: make(map[valuetable.ID]*pending),
		streams: make(map[valuetable.ID]context.CancelFunc),
		saves:   make(map[*file.Write]uint64),
	}
}

// pending is an EffectDone or an EffectReply that callers wait for.
type pending struct {
	done   chan struct{}
	effect valuetable.Effect // valid once done is closed
}

// expect must be called in the input that has returned id, because the effect can follow directly.
func (d *driver) expect(id valuetable.ID) *pending {
	if d.pending[id] == nil {
		d.pending[id] = &pending{done: make(chan struct{})}
	}
	return d.pending[id]
}

func (d *driver) closeStream(id valuetable.ID) {
	if cancel, isOpen := d.streams[id]; isOpen {
		cancel()
		delete(d.streams, id)
	}
}

// await returns the effect of p, unless ctx or the agent ends first.
func (s *Store) await(ctx context.Context, p *pending) (valuetable.Effect, error) {
	select {
	case <-p.done:
		return p.effect, nil
	case <-ctx.Done():
		return valuetable.Effect{}, ctx.Err()
	case <-s.ctx.Done():
		return valuetable.Effect{}, membership.ErrStopped
	}
}

// apply handles an effect in the event loop.
func (s *Store) apply(e valuetable.Effect) {
	switch e.Kind {
	case valuetable.EffectRequest, valuetable.EffectPing:
		ctx, cancel := context.WithCancel(s.ctx)
		s.driver.streams[e.ID] = cancel
		go s.runStream(ctx, e)
	case valuetable.EffectCancel:
		s.driver.closeStream(e.ID)
	case valuetable.EffectReply, valuetable.EffectDone:
		p := s.driver.expect(e.ID)
		delete(s.driver.pending, e.ID)
		p.effect = e
		close(p.done)
	}
}

func (s *Store) runStream(ctx context.Context, e valuetable.Effect) {
	reply, err := s.send(ctx, e)
	// If the agent has stopped, nothing waits for the result.
	_ = s.cfg.InLoop(func(now time.Time, k *membership.ValueKeeper) {
		s.driver.closeStream(e.ID)
		k.OnResult(now, e.ID, reply, err)
	})
}

// send sends the request or the ping of e. The reply to a ping is nil.
func (s *Store) send(ctx context.Context, e valuetable.Effect) (*valuetable.Message, error) {
	if e.Kind == valuetable.EffectPing {
		if !s.cfg.Link.IsRunning(ctx, e.To) {
			return nil, errNoAck
		}
		return nil, nil
	}
	body, err := s.cfg.Link.Exchange(ctx, e.To.Addr, valuetable.Encode(e.Message))
	if err != nil {
		return nil, err
	}
	reply, err := valuetable.DecodeMessage(body)
	if err != nil {
		return nil, err
	}
	return &reply, nil
}

// reply returns the state machine's reply to a request, or nil if it is rejected.
func (s *Store) reply(ctx context.Context, request runlink.Request) []byte {
	q, err := valuetable.DecodeMessage(request.Body)
	if err != nil {
		s.cfg.Log.PrintfLimited("values request", journal.Warn, component,
			"Rejecting an invalid request from member %q: %v", request.Origin.Name, err)
		return nil
	}
	var reply *pending
	err = s.cfg.InLoop(func(now time.Time, k *membership.ValueKeeper) {
		if id, ok := k.OnRequest(now, &q); ok {
			reply = s.driver.expect(id)
			s.witness.noteRequest(&q)
		}
	})
	if err != nil || reply == nil {
		return nil
	}
	e, err := s.await(ctx, reply)
	if err != nil {
		return nil
	}
	if q.WantsUses {
		// A change that has arrived during the wait for the disk is unknown to the peer.
		e.Message.Uses = s.ownUses(e.Table)
	}
	return valuetable.Encode(e.Message)
}

// save starts to write the latest table, which has this version, and reports the end to the state
// machine. Only Enable and the event loop call it.
func (s *Store) save(version uint64) {
	w := s.disk.save()
	if w == nil {
		return
	}
	_, isWatched := s.driver.saves[w]
	s.driver.saves[w] = version
	if !isWatched {
		go s.reportSave(w)
	}
}

func (s *Store) reportSave(w *file.Write) {
	select {
	case <-w.Done():
	case <-s.ctx.Done():
		return
	}
	// If the agent has stopped, nothing waits for the result.
	_ = s.cfg.InLoop(func(now time.Time, k *membership.ValueKeeper) {
		k.OnSave(now, s.driver.saves[w], w.Err() == nil)
		delete(s.driver.saves, w)
	})
}

// reportRepair is called when the writer has succeeded after an error. The version of its own retry
// is not known, so the table is saved again. An import that changes nothing needs that result.
func (s *Store) reportRepair() {
	// If the agent has stopped, nothing waits for the result.
	_ = s.cfg.InLoop(func(_ time.Time, k *membership.ValueKeeper) { s.save(k.Replica().Version) })
}
