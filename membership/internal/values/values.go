// Package values spreads the values that all members share. It holds the local replica and the
// fetches in progress. Package valuetable has the rules for merging.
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

	isOff   bool
	replica *valuetable.Replica
	wanted  wire.JoinIntent // the latest offer that differs; its Node is empty if there is none
	fetches []fetch
	useless int    // consecutive fetches
	failed  int    // consecutive fetches, without a peer that has the same table
	retryAt int64  // no fetch starts earlier
	newest  uint64 // the highest stamp in an offer
}

// fetch is an exchange with one peer.
type fetch struct {
	request  *valuetable.Message
	exchange swim.Exchange // 0 until the request is sent
	at       int64
}

// New returns a Keeper without values. newQuery returns a query that selects no member.
func New(cfg *env.Settings, e *env.Env, node Detector, table *roster.Table, gossip *spread.Sender, newQuery func() eventbus.QueryMessage) Keeper {
	return Keeper{cfg: cfg, env: e, node: node, table: table, gossip: gossip, newQuery: newQuery, replica: &valuetable.Replica{Keys: valuetable.NewOrigin(cfg.Keys)}}
}

// Disable makes the member ignore offers and requests, like one of HashiCorp Serf.
func (k *Keeper) Disable() { k.isOff = true }

// Replica returns the local replica. It is the same pointer until something changes.
func (k *Keeper) Replica() *valuetable.Replica { return k.replica }

// Set replaces the replica, and offers a new table to the other members.
func (k *Keeper) Set(now time.Time, r valuetable.Replica) {
	r = r.Settled()
	isNew := r.Sum != k.replica.Sum
	k.replica = &r
	if isNew && k.table.Present() > 1 {
		k.gossip.PushOnce(now, spread.Intents, k.AppendOffer(nil))
	}
	k.env.MarkChanged()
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

// Write is valuetable.Replica.Write for the local replica.
func (k *Keeper) Write(now time.Time, texts map[string]string, user string) error {
	r, err := k.replica.Write(texts, k.env.Name(), user, now)
	k.Set(now, r)
	return err
}

// AppendOffer appends the offer of the local table, unless that is empty.
func (k *Keeper) AppendOffer(dst []byte) []byte {
	if k.replica.Sum == 0 {
		return dst
	}
	return wire.AppendValuesOffer(dst, k.env.Name(), k.replica.Sum, uint64(k.replica.Table.Latest()))
}

// OnOffer notes the table of a peer. Its stamp is 0 if it is unknown, as for a digest.
func (k *Keeper) OnOffer(now time.Time, m wire.JoinIntent) {
	if m.ValueSum == k.replica.Sum {
		k.noteFetch(now, m.Node, nil)
	}
	if m.ValueStamp > k.newest { // one peer that blocks streams must not delay the changes of others
		k.newest, k.retryAt = m.ValueStamp, 0
	}
	if k.isNews(m) && (!k.isNews(k.wanted) || m.ValueStamp >= k.wanted.ValueStamp) {
		k.wanted = m
		k.env.MarkChanged()
	}
}

// isNews reports whether a fetch from the sender of m could bring something.
//
// A peer that is behind fetches by itself. If it also has a write that is missing here, its merged
// table is offered afterwards.
func (k *Keeper) isNews(m wire.JoinIntent) bool {
	r := k.replica
	if k.isOff || m.ValueSum == 0 || m.ValueSum == r.Sum || m.Node == k.env.Name() {
		return false
	}
	return m.ValueStamp == 0 || m.ValueStamp >= uint64(r.Table.Latest())
}

// Deadline returns when Fire must be called.
func (k *Keeper) Deadline() int64 {
	if i := slices.IndexFunc(k.fetches, func(f fetch) bool { return f.exchange == 0 }); i >= 0 {
		return k.fetches[i].at
	}
	return k.nextStart()
}

// nextStart returns when the wanted table is fetched. A running fetch usually brings it, too.
func (k *Keeper) nextStart() int64 {
	switch n := len(k.fetches); {
	case k.wanted.ValueSum == 0 || n >= fetchesMax:
		return env.Never
	case n > 0 && k.replica.Sum == 0: // several whole tables would fill a slow link
		return env.Never
	case n > 0:
		return max(k.retryAt, k.fetches[n-1].at+int64(k.cfg.ProbeTimeout))
	}
	return k.retryAt
}

// Fire sends the requests that are due.
func (k *Keeper) Fire(now time.Time) {
	if at := k.env.At(now); k.nextStart() <= at {
		if k.isNews(k.wanted) {
			k.fetches = append(k.fetches, fetch{request: new(k.replica.Request(k.wanted.Node, -1)), at: at})
		}
		k.wanted = wire.JoinIntent{}
	}
	for i := range k.fetches {
		f := &k.fetches[i]
		if m, known := k.node.Lookup(string(f.request.To)); f.exchange == 0 && known && m.Status != swim.Dead {
			q := k.newQuery()
			q.Name, q.Payload = []byte(valuetable.QueryName), valuetable.Encode(f.request)
			f.exchange, _ = k.node.SendUserRequest(now, m.Info.Addr, eventbus.AppendQuery(nil, &q)) // a digest repeats it
		}
	}
	k.fetches = slices.DeleteFunc(k.fetches, func(f fetch) bool { return f.exchange == 0 })
}

// OnExchange merges the reply to a fetch. It returns false if e belongs to another exchange.
func (k *Keeper) OnExchange(now time.Time, e *swim.Event) bool {
	i := slices.IndexFunc(k.fetches, func(f fetch) bool { return f.exchange == e.Exchange })
	if i < 0 {
		return false
	}
	var next *valuetable.Message
	reply, err := valuetable.DecodeMessage(e.Payload)
	if e.Err == nil && err == nil {
		next = k.OnReply(now, k.fetches[i].request, &reply)
	}
	if next != nil {
		k.fetches[i].request, k.fetches[i].exchange = next, 0
		return true
	}
	k.noteFetch(now, string(k.fetches[i].request.To), e.Err)
	k.fetches = slices.Delete(k.fetches, i, i+1)
	k.env.MarkChanged()
	if k.useless++; e.Err == nil && err == nil && reply.TableSum() == k.replica.Sum {
		k.useless = 0
	}
	if k.retryAt = 0; k.useless > retriesMax {
		k.retryAt = k.env.At(now) + int64(k.cfg.ProbeInterval)*min(int64(1)<<min(k.useless-retriesMax-1, 16), delayProbesMax)
	}
	return true
}

// noteFetch keeps Replica.Unfetched current.
func (k *Keeper) noteFetch(now time.Time, peer string, err error) {
	if k.failed++; err == nil {
		k.failed = 0
	}
	if k.failed <= retriesMax {
		peer = ""
	}
	if r := *k.replica; r.Unfetched != peer {
		r.Unfetched = peer
		k.Set(now, r)
	}
}

// IsFetching reports whether the first table is on its way.
func (k *Keeper) IsFetching() bool {
	return k.replica.Sum == 0 && k.failed == 0 && (len(k.fetches) > 0 || k.wanted.ValueSum != 0)
}

// OnReply is valuetable.Replica.OnReply for the local replica.
func (k *Keeper) OnReply(now time.Time, q, reply *valuetable.Message) *valuetable.Message {
	r, next := k.replica.OnReply(q, reply)
	k.Set(now, r)
	return next
}

// OnRequest is valuetable.Replica.OnRequest for the local replica. It returns nil for a request to
// another member.
func (k *Keeper) OnRequest(now time.Time, q *valuetable.Message) *valuetable.Message {
	if string(q.To) != k.env.Name() {
		return nil
	}
	r, reply := k.replica.OnRequest(q)
	k.Set(now, r)
	return &reply
}

// OnStream returns the reply to the message of a stream, or nil if it is no request for values.
func (k *Keeper) OnStream(now time.Time, b []byte) []byte {
	m, err := eventbus.DecodeQuery(b)
	if k.isOff || err != nil || string(m.Name) != valuetable.QueryName {
		return nil
	}
	q, err := valuetable.DecodeMessage(m.Payload)
	if k.env.Reject(err); err != nil {
		return nil
	}
	if reply := k.OnRequest(now, &q); reply != nil {
		return valuetable.Encode(reply)
	}
	return nil
}
