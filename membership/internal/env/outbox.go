package env

import (
	"slices"

	"serf/membership/internal/effect"
	"serf/membership/internal/wire"
	"serf/swim"
)

// outbox is a queue of effects. Its memory is reused once all effects have been taken.
type outbox struct {
	effects []effect.Effect
	head    int             // index of the next effect
	large   bool            // an effect is not a packet, and may refer to much memory
	notices []effect.Notice // effects may still refer to an earlier array
}

// keptEffectsMax is the maximum capacity for effects that a member keeps after a burst.
const keptEffectsMax = 256

// Pool holds the outbox that the members of a simulation take turns in using.
type Pool struct{ outbox *outbox }

// Emit adds an effect.
func (e *Env) Emit(x effect.Effect) {
	o := e.openOutbox()
	o.effects = append(o.effects, x)
	o.large = o.large || x.Kind != effect.KindSwim || x.Wire.Kind != swim.EffectPacket
}

// Reserve makes room for n more effects. A list that grows to thousands leaves several times its
// size as garbage.
func (e *Env) Reserve(n int) {
	o := e.openOutbox()
	o.effects = slices.Grow(o.effects, n)
}

// Notice adds a fact for the log.
func (e *Env) Notice(n effect.Notice) {
	o := e.openOutbox()
	if len(o.notices) == cap(o.notices) {
		o.notices = make([]effect.Notice, 0, min(max(1, 2*cap(o.notices)), keptEffectsMax))
	}
	o.notices = append(o.notices, n)
	e.Emit(effect.Effect{Kind: effect.KindNotice, Notice: &o.notices[len(o.notices)-1]})
}

// Done ends a command.
func (e *Env) Done(d effect.Done) { e.Emit(effect.Effect{Kind: effect.KindDone, Done: &d}) }

// Drop reports that something was ignored or dropped because of err.
func (e *Env) Drop(err error) { e.Notice(effect.Notice{Kind: effect.NoticeDropped, Err: err}) }

// Reject counts and reports why a received message was ignored, unless err is nil.
func (e *Env) Reject(err error) {
	if err == nil {
		return
	}
	if wire.IsMalformed(err) {
		e.Stats.MessageMalformed++
	}
	e.Drop(err)
}

func (e *Env) openOutbox() *outbox {
	if e.outbox == nil {
		if e.pool != nil {
			e.outbox, e.pool.outbox = e.pool.outbox, nil
		}
		if e.outbox == nil {
			e.outbox = new(outbox)
		}
	}
	return e.outbox
}

// Next returns the next effect, or nil if there is none.
func (e *Env) Next() *effect.Effect {
	o := e.outbox
	if o == nil || o.head == len(o.effects) {
		return nil
	}
	o.head++
	return &o.effects[o.head-1]
}

// Release invalidates all effects, once they have been taken, and reuses their memory.
func (e *Env) Release() {
	o := e.outbox
	if o == nil {
		return
	}
	if o.large {
		clear(o.effects)
	}
	o.effects, o.notices, o.head, o.large = o.effects[:0], o.notices[:0], 0, false
	if e.pool != nil {
		e.pool.outbox, e.outbox = o, nil
	} else if cap(o.effects) > keptEffectsMax {
		e.outbox = nil
	}
}
