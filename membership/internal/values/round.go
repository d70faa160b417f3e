package values

import (
	"errors"
	"io"
	"slices"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/valuetable"
)

// A round exchanges tables with several members. Unlike a fetch, it uses streams of the driver, so
// that a write to 1,000 members cannot use up those of the failure detector.

const (
	// streamTimeout is the time for one request. It exceeds saveTimeout, so that a member with a
	// hung disk still replies.
	streamTimeout = 5 * time.Second
	// exchangesMax is the number of concurrent exchanges of a refresh or a confirmation.
	exchangesMax = 32
)

// round is a refresh, a confirmation or a question. It lasts while it has exchanges.
type round struct {
	id        valuetable.ID
	rule      rule
	after     int64 // see valuetable.Replica.Request
	wantsUses bool
	// deadline ends the exchanges in progress, and no further one starts after it.
	deadline int64
	// members are asked in this order. responses has an element for each one that has been asked,
	// which is valid once its exchange has ended.
	members   []*eventbus.Member
	responses []valuetable.Response
	open      int // exchanges in progress
}

// rule is the part in which the kinds of rounds differ.
type rule interface {
	// onResponse returns how many more members are asked after the exchange with member i.
	onResponse(r *round, i int, at int64) int
	// finish is called when the last exchange has ended.
	finish(k *Keeper, now time.Time, r *round)
}

func (r *round) unasked() int { return len(r.members) - len(r.responses) }

func (r *round) outcome() *valuetable.Outcome {
	return &valuetable.Outcome{Asked: r.members[:len(r.responses)], Responses: r.responses}
}

// exchange leaves the local member and one member of a round with the merged table. It has exactly
// one stream at a time.
type exchange struct {
	round   *round
	index   int // in round.members
	request *valuetable.Message
	stream  valuetable.ID
	step    step
	timeout int64 // for all steps of request together
}

// step is the purpose of a stream. A member without values closes the stream of a request, but so
// does one that crashes or restarts just now. A ping and a second attempt tell them apart.
type step uint8

const (
	firstAttempt step = iota
	ping
	secondAttempt
)

func (x *exchange) deadline() int64 { return min(x.timeout, x.round.deadline) }

// others returns the other alive members in random order.
func (k *Keeper) others() []*eventbus.Member {
	members := k.alivePeers()
	swap := func(i, j int) { members[i], members[j] = members[j], members[i] }
	k.env.Rand().Shuffle(len(members), swap)
	return members
}

func (k *Keeper) alivePeers() []*eventbus.Member {
	return slices.DeleteFunc(slices.Clone(k.table.List()), func(m *eventbus.Member) bool {
		return m.Status != eventbus.StatusAlive || m.Name == k.env.Name()
	})
}

// advance asks up to n more members, and finishes r if it has no exchange then.
func (k *Keeper) advance(now time.Time, r *round, n int) {
	if r.deadline <= k.env.At(now) {
		n = 0
	}
	for range min(n, r.unasked()) {
		x := &exchange{round: r, index: len(r.responses)}
		r.responses = append(r.responses, valuetable.Response{})
		r.open++
		k.exchanges = append(k.exchanges, x)
		k.sendRequest(now, x, new(k.replica.Request(r.members[x.index].Name, r.after)))
	}
	if r.open == 0 {
		r.rule.finish(k, now, r)
	}
}

func (k *Keeper) sendRequest(now time.Time, x *exchange, q *valuetable.Message) {
	q.WantsUses = x.round.wantsUses
	x.request = q
	x.timeout = k.env.At(now) + int64(streamTimeout)
	k.openStream(x, firstAttempt)
}

func (k *Keeper) openStream(x *exchange, s step) {
	x.step = s
	x.stream = k.newID()
	e := valuetable.Effect{Kind: valuetable.EffectPing, ID: x.stream, To: x.round.members[x.index]}
	if s != ping {
		e.Kind, e.Message = valuetable.EffectRequest, x.request
	}
	k.emit(e)
}

// OnResult takes the result of an EffectRequest or an EffectPing. err is nil if the peer has acked,
// and wraps io.EOF if it has closed the stream instead. reply is nil unless the ack has a valid
// message.
func (k *Keeper) OnResult(now time.Time, stream valuetable.ID, reply *valuetable.Message,
	err error) {
	i := slices.IndexFunc(k.exchanges, func(x *exchange) bool { return x.stream == stream })
	if i < 0 {
		return // it was cancelled
	}
	x := k.exchanges[i]
	isClosed := errors.Is(err, io.EOF)
	switch {
	case x.step == firstAttempt && isClosed:
		k.openStream(x, ping)
	case x.step == ping && err == nil:
		k.openStream(x, secondAttempt)
	case x.step == secondAttempt && isClosed:
		k.endExchange(now, x, valuetable.Response{Receipt: valuetable.Unsupported})
	case err != nil || reply == nil:
		k.endExchange(now, x, valuetable.Response{Receipt: valuetable.Silent})
	default:
		k.continueExchange(now, x, reply)
	}
}

func (k *Keeper) continueExchange(now time.Time, x *exchange, reply *valuetable.Message) {
	if next := k.onReply(now, x.request, reply); next != nil {
		k.sendRequest(now, x, next)
		return
	}
	response := valuetable.Response{
		Receipt: valuetable.Received, IsCurrent: reply.IsCurrent, Uses: reply.Uses,
	}
	if reply.IsSaved {
		response.Receipt = valuetable.Saved
	}
	if reply.TableSum() == k.replica.Sum {
		response.Shared = k.replica
	}
	k.endExchange(now, x, response)
}

func (k *Keeper) endExchange(now time.Time, x *exchange, response valuetable.Response) {
	k.exchanges = slices.DeleteFunc(k.exchanges, func(other *exchange) bool { return other == x })
	r := x.round
	r.open--
	r.responses[x.index] = response
	k.advance(now, r, r.rule.onResponse(r, x.index, k.env.At(now)))
}

// expireExchanges ends the exchanges whose deadline has passed.
func (k *Keeper) expireExchanges(now time.Time) {
	isLate := func(x *exchange) bool { return x.deadline() <= k.env.At(now) }
	for {
		// The search is repeated, because the end of an exchange can start others.
		i := slices.IndexFunc(k.exchanges, isLate)
		if i < 0 {
			return
		}
		x := k.exchanges[i]
		k.emit(valuetable.Effect{Kind: valuetable.EffectCancel, ID: x.stream})
		k.endExchange(now, x, valuetable.Response{Receipt: valuetable.Silent})
	}
}

func (k *Keeper) exchangesDeadline() int64 {
	deadline := int64(env.Never)
	for _, x := range k.exchanges {
		deadline = min(deadline, x.deadline())
	}
	return deadline
}

// Ask starts a round that asks one member for its uses. It ends with an EffectDone.
func (k *Keeper) Ask(now time.Time, m *eventbus.Member) valuetable.ID {
	r := &round{
		id: k.newID(), rule: question{}, after: valuetable.NoEntries, wantsUses: true,
		deadline: env.Never, members: []*eventbus.Member{m},
	}
	k.advance(now, r, 1)
	return r.id
}

// Abort ends the exchanges of a round as if their members were silent.
func (k *Keeper) Abort(now time.Time, id valuetable.ID) {
	for _, x := range k.exchanges {
		if x.round.id == id {
			x.round.deadline = k.env.At(now)
		}
	}
	k.expireExchanges(now)
}

// question is the rule of Ask.
type question struct{}

func (question) onResponse(*round, int, int64) int { return 0 }

func (question) finish(k *Keeper, _ time.Time, r *round) {
	k.emit(valuetable.Effect{Kind: valuetable.EffectDone, ID: r.id, Outcome: r.outcome()})
}
