// Package values writes and spreads the values that all members share. It holds the local replica
// and the exchanges in progress. Package valuetable has the rules for merging.
//
// Start with Keeper.Refresh and Keeper.Write, the two steps of a write, and with Keeper.OnRequest,
// which serves other members. The driver carries their messages, which Keeper.TakeEffects returns.
// It also saves each new table, and reports that to Keeper.OnSave.
//
// Values travel like large events. A member whose table has changed gossips an offer with its sum,
// and a member that differs fetches the difference and offers in turn. The same sum is in digests,
// which repair a lost offer, and in push/pulls, so that a join brings the values. A member without
// values sends no sum.
package values

import (
	"net/netip"
	"slices"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/roster"
	"serf/membership/internal/spread"
	"serf/membership/internal/wire"
	"serf/membership/valuetable"
	"serf/swim"
)

const (
	// fetchesMax is the number of concurrent fetches. Usually there is one, but a peer may hang.
	fetchesMax = 4
	// retriesMax is the number of consecutive useless fetches that may be chance. The delay after
	// further ones doubles, up to delayProbesMax probe intervals: a firewall may block all streams.
	retriesMax     = 3
	delayProbesMax = 32
)

// Detector is the part of swim.Node that fetches need.
type Detector interface {
	Lookup(name string) (swim.MemberState, bool)
	SendUserRequest(now time.Time, to netip.AddrPort, m []byte) (swim.Exchange, error)
}

// Keeper holds the values of one member.
type Keeper struct {
	env      *env.Env
	cfg      *env.Settings
	node     Detector
	table    *roster.Table
	gossip   *spread.Sender
	newQuery func() eventbus.QueryMessage

	isOn bool // see Enable
	// replica is never modified, because callers keep the pointer and compare it. Each change goes
	// through replace, which stores a new copy.
	replica *valuetable.Replica
	// offerAt is when the table is offered, or env.Never if it has been since its last change.
	offerAt int64
	// wanted is the latest offer that differs and whose fetch has not started, or the zero value.
	wanted  wire.JoinIntent
	fetches []fetch // in progress, oldest first
	// useless counts the consecutive fetches that did not end with equal tables. Beyond retriesMax,
	// no fetch starts before retryAt.
	useless int
	retryAt int64
	// failed counts the fetches without a valid reply since the table last seemed current. Beyond
	// retriesMax, Replica.Unfetched is set.
	failed int
	// newest is the highest stamp in any offer, and differedAt the time of the latest offer that
	// was worth a fetch.
	newest     uint64
	differedAt int64

	disk      disk
	exchanges []*exchange // of all rounds in progress
	// isConfirming is true from the start of a confirmation until its EffectDone. nextConfirmation
	// is nil unless a write has arrived during that time.
	isConfirming     bool
	nextConfirmation *round

	lastID  valuetable.ID
	effects []valuetable.Effect // that the driver has not taken yet
}

// fetch is an exchange with one peer.
type fetch struct {
	request *valuetable.Message
	// exchange is 0 while the request waits for Fire. OnExchange cannot send the next request
	// itself: it runs while the outputs of the failure detector are being taken.
	exchange swim.Exchange
	at       int64 // when the fetch began
}

func (f fetch) isUnsent() bool { return f.exchange == 0 }

// New returns a Keeper without values. newQuery returns a query that selects no member.
func New(cfg *env.Settings, e *env.Env, node Detector, table *roster.Table, gossip *spread.Sender,
	newQuery func() eventbus.QueryMessage) Keeper {
	return Keeper{
		cfg: cfg, env: e, node: node, table: table, gossip: gossip, newQuery: newQuery,
		replica: &valuetable.Replica{Keys: valuetable.NewOrigin(cfg.Keys)},
		offerAt: env.Never,
	}
}

// Enable makes the member share values, starting with the table in the driver's file. Without it,
// the member ignores offers like one of HashiCorp Serf. If canSave is true, the driver must save
// each later version of the replica, or a successor, and call OnSave.
func (k *Keeper) Enable(now time.Time, file valuetable.Table, canSave bool) {
	k.isOn = true
	k.disk.canSave = canSave
	k.replica = new(k.replica.With(file)) // version 0, which counts as saved
	if k.replica.Sum != 0 {
		k.replace(*k.replica)
		k.offer(now)
	}
}

// MarkUnsaved notes that the driver's file must be replaced although it has the table. The driver
// must save the new version.
func (k *Keeper) MarkUnsaved() {
	r := *k.replica
	r.Version++
	k.replica = &r
}

// OnSave notes that the driver has written a version of the replica to its file, or has failed to.
func (k *Keeper) OnSave(now time.Time, version uint64, isSaved bool) {
	k.disk.noteSave(version, isSaved)
	k.disk.endWaits(now, k.env.At(now))
}

// awaitDisk calls done when the present table is saved, its save has failed, or the timeout has
// passed.
func (k *Keeper) awaitDisk(now time.Time, timeout time.Duration,
	done func(now time.Time, isSaved bool)) {
	k.disk.await(now, diskWait{k.replica.Version, k.env.At(now) + int64(timeout), done})
}

// TakeEffects returns the effects since its last call.
func (k *Keeper) TakeEffects() []valuetable.Effect {
	effects := k.effects
	k.effects = nil
	return effects
}

func (k *Keeper) emit(e valuetable.Effect) { k.effects = append(k.effects, e) }

func (k *Keeper) newID() valuetable.ID {
	k.lastID++
	return k.lastID
}

// Replica returns the local replica. It is the same pointer until something changes.
func (k *Keeper) Replica() *valuetable.Replica { return k.replica }

// Set replaces the replica, and offers a new table to the other members.
func (k *Keeper) Set(now time.Time, r valuetable.Replica) {
	if isNew := k.replace(r); isNew {
		k.offer(now)
	}
}

// setPushed is Set for a table that a writer may be sending to each member. An immediate offer
// would make the members that it has not reached yet fetch the change in addition.
func (k *Keeper) setPushed(now time.Time, r valuetable.Replica) {
	if isNew := k.replace(r); isNew {
		k.offerAt = min(k.offerAt, k.env.At(now)+int64(k.cfg.ProbeInterval))
	}
}

func (k *Keeper) replace(r valuetable.Replica) (isNew bool) {
	r = r.Settled()
	isNew = r.Sum != k.replica.Sum
	r.Version = k.replica.Version
	if isNew {
		r.Version++
	}
	k.replica = &r
	k.env.MarkChanged()
	return isNew
}

func (k *Keeper) offer(now time.Time) {
	k.offerAt = env.Never
	if k.table.Present() > 1 {
		k.gossip.PushOnce(now, spread.Intents, k.AppendOffer(nil))
	}
}

// SetKeys notes the installed keys. A table must have a new key in its file before the old one is
// removed, or it would look moved after a restart.
func (k *Keeper) SetKeys(now time.Time, keys [][]byte) {
	r := *k.replica
	r.Keys = valuetable.NewOrigin(keys)
	k.Set(now, r)
}

// SwitchKeys is SetKeys for a lock-out: see valuetable.Replica.Switched.
func (k *Keeper) SwitchKeys(now time.Time, keys [][]byte) {
	k.Set(now, k.replica.Switched(valuetable.NewOrigin(keys)))
}

// AppendOffer appends the offer of the local table, unless that is empty.
func (k *Keeper) AppendOffer(dst []byte) []byte {
	if k.replica.Sum == 0 {
		return dst
	}
	return wire.AppendValuesOffer(dst, k.env.Name(), k.replica.Sum, k.latest())
}

func (k *Keeper) latest() uint64 { return uint64(k.replica.Table.Latest()) }

// OnOffer notes the table of a peer. Its stamp is 0 if it is unknown, as for a digest.
func (k *Keeper) OnOffer(now time.Time, m wire.JoinIntent) {
	if m.ValueStamp > k.newest {
		// One peer that blocks streams must not delay the changes of other members.
		k.newest = m.ValueStamp
		k.retryAt = 0
	}
	if m.ValueSum == k.replica.Sum && !k.knowsLaterTable(now) {
		k.noteCurrent(now)
	}
	if !k.isWorthFetching(m) {
		return
	}
	k.differedAt = k.env.At(now)
	if !k.isWorthFetching(k.wanted) || m.ValueStamp >= k.wanted.ValueStamp {
		k.wanted = m
		k.env.MarkChanged()
	}
}

// knowsLaterTable reports whether a later table has been offered, and still seems to exist.
//
// A peer with the same table then proves nothing: two hosts behind a firewall both stay behind. But
// the only member with the later table may have lost it.
func (k *Keeper) knowsLaterTable(now time.Time) bool {
	silence := k.env.At(now) - k.differedAt
	return k.newest > k.latest() && silence < delayProbesMax*int64(k.cfg.ProbeInterval)
}

// isWorthFetching reports whether a fetch from the sender of m could bring something.
//
// A peer that is behind fetches by itself. If it also has a write that is missing here, its merged
// table is offered afterwards.
func (k *Keeper) isWorthFetching(m wire.JoinIntent) bool {
	differs := m.ValueSum != 0 && m.ValueSum != k.replica.Sum
	if !k.isOn || !differs || m.Node == k.env.Name() {
		return false
	}
	return m.ValueStamp == 0 || m.ValueStamp >= k.latest()
}

// Deadline returns when Fire must be called.
func (k *Keeper) Deadline() int64 {
	// The start of a fetch is in the past, so a request that waits is due immediately.
	if i := slices.IndexFunc(k.fetches, fetch.isUnsent); i >= 0 {
		return k.fetches[i].at
	}
	return min(k.nextStart(), k.offerAt, k.exchangesDeadline(), k.disk.deadline())
}

// nextStart returns when the wanted table is fetched. A running fetch usually brings it, too.
func (k *Keeper) nextStart() int64 {
	switch n := len(k.fetches); {
	case k.wanted.ValueSum == 0 || n >= fetchesMax:
		return env.Never
	case n > 0 && k.replica.Sum == 0: // several whole tables would fill a slow link
		return env.Never
	case n > 0:
		// A fetch takes two round trips, but a second longer if its handshake loses a segment.
		return max(k.retryAt, k.fetches[n-1].at+int64(k.cfg.ProbeTimeout)/3)
	}
	return k.retryAt
}

// Fire ends the waits that have timed out, and sends the offer and the requests that are due.
func (k *Keeper) Fire(now time.Time) {
	at := k.env.At(now)
	k.expireExchanges(now)
	k.disk.endWaits(now, at)
	if k.offerAt <= at {
		k.offer(now)
	}
	if k.nextStart() <= at {
		if k.isWorthFetching(k.wanted) { // another fetch may have brought the table meanwhile
			request := k.replica.Request(k.wanted.Node, valuetable.NoEntries)
			k.fetches = append(k.fetches, fetch{request: &request, at: at})
		}
		// The offer is also cleared if it has started no fetch. Otherwise Fire would stay due.
		k.wanted = wire.JoinIntent{}
	}
	for i, f := range k.fetches {
		if f.isUnsent() {
			k.fetches[i].exchange = k.send(now, f.request)
		}
	}
	// A later digest starts another fetch for each request that could not be sent.
	k.fetches = slices.DeleteFunc(k.fetches, fetch.isUnsent)
}

// send sends a request. It returns 0 if that is not possible.
func (k *Keeper) send(now time.Time, request *valuetable.Message) swim.Exchange {
	m, isKnown := k.node.Lookup(string(request.To))
	if !isKnown || m.Status == swim.Dead {
		return 0
	}
	q := k.newQuery()
	q.Name = []byte(valuetable.QueryName)
	q.Payload = valuetable.Encode(request)
	exchange, err := k.node.SendUserRequest(now, m.Info.Addr, eventbus.AppendQuery(nil, &q))
	if err != nil {
		return 0
	}
	return exchange
}

// OnExchange merges the reply to a fetch. It returns false if e belongs to another exchange.
func (k *Keeper) OnExchange(now time.Time, e *swim.Event) bool {
	i := slices.IndexFunc(k.fetches, func(f fetch) bool { return f.exchange == e.Exchange })
	if i < 0 {
		return false
	}
	f := &k.fetches[i]
	isUseful := false
	reply, err := valuetable.DecodeMessage(e.Payload)
	hasReply := e.Err == nil && err == nil
	if hasReply {
		if next := k.onReply(now, f.request, &reply); next != nil {
			// The fetch continues, and Fire sends this request.
			f.request = next
			f.exchange = 0
			return true
		}
		isUseful = reply.TableSum() == k.replica.Sum
		k.noteCurrent(now)
	} else {
		k.noteFailure(now, string(f.request.To))
	}
	k.fetches = slices.Delete(k.fetches, i, i+1)
	k.planRetry(now, isUseful)
	k.env.MarkChanged()
	return true
}

// planRetry sets the earliest time of the next fetch, after one has ended.
func (k *Keeper) planRetry(now time.Time, wasUseful bool) {
	k.useless++
	if wasUseful {
		k.useless = 0
	}
	k.retryAt = 0
	if doublings := k.useless - retriesMax - 1; doublings >= 0 {
		probes := min(int64(1)<<min(doublings, 16), delayProbesMax)
		k.retryAt = k.env.At(now) + probes*int64(k.cfg.ProbeInterval)
	}
}

// noteFailure notes that a fetch from peer did not get a valid reply.
func (k *Keeper) noteFailure(now time.Time, peer string) {
	k.failed++
	r := *k.replica
	r.FetchesFailed++
	if k.failed > retriesMax {
		r.Unfetched = peer
	}
	k.Set(now, r)
}

// noteCurrent notes that the table is probably not outdated.
func (k *Keeper) noteCurrent(now time.Time) {
	k.failed = 0
	if r := *k.replica; r.Unfetched != "" {
		r.Unfetched = ""
		k.Set(now, r)
	}
}

// IsFetching reports whether the first table is on its way.
func (k *Keeper) IsFetching() bool {
	return k.replica.Sum == 0 && k.failed == 0 && (len(k.fetches) > 0 || k.wanted.ValueSum != 0)
}

// onReply is valuetable.Replica.OnReply for the local replica.
func (k *Keeper) onReply(now time.Time, q, reply *valuetable.Message) *valuetable.Message {
	r, next := k.replica.OnReply(q, reply)
	k.Set(now, r)
	return next
}

// OnRequest merges the request of a fetch or a round. An EffectReply with the returned ID follows,
// unless the request is for another member. The driver limits the number of concurrent requests.
func (k *Keeper) OnRequest(now time.Time, q *valuetable.Message) (_ valuetable.ID, ok bool) {
	if string(q.To) != k.env.Name() {
		return 0, false
	}
	r, reply := k.replica.OnRequest(q)
	k.setPushed(now, r)
	e := valuetable.Effect{
		Kind: valuetable.EffectReply, ID: k.newID(), Message: &reply, Table: k.replica.Table,
	}
	if hasEntries := q.Table != nil || q.Changes != nil; !hasEntries {
		k.emit(e)
		return e.ID, true
	}
	// The reply must leave before the peer gives up its stream.
	k.awaitDisk(now, min(saveTimeout, k.cfg.StreamTimeout/2), func(_ time.Time, isSaved bool) {
		reply.IsSaved = isSaved
		k.emit(e)
	})
	return e.ID, true
}
