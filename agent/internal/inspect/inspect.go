// Package inspect serves doctors: that of this agent, and those of other members. Its only state is
// the number of callbacks in progress. It reads other parts, and never changes the state machine.
package inspect

import (
	"context"
	"net/netip"
	"sync/atomic"
	"time"

	"serf/agent/internal/diag"
	"serf/agent/internal/health"
	"serf/agent/internal/keystore"
	"serf/agent/internal/link"
	"serf/agent/internal/snapfile"
	"serf/agent/internal/views"
	"serf/membership"
	"serf/swim"
	"serf/transport/envelope"
)

// callbacksMax is the maximum number of concurrent callbacks. One doctor requests up to 8.
const callbacksMax = 32

// keyringsTimeout is how long a doctor waits for responses before it asks for keys again.
const keyringsTimeout = 2 * time.Second

// Sources are the parts that an Inspector reads.
type Sources struct {
	Settings  diag.Settings
	Keys      *keystore.Store
	Views     *views.History
	Failures  *health.Failures
	Incidents *health.Incidents
	Snapshot  *snapfile.File // may be nil
	// AddAddrFacts adds the facts about the advertised address. It may be nil.
	AddAddrFacts func(*diag.Facts)
	// AskForKeys adds the keys of the members that respond to one query.
	AskForKeys func(context.Context, keystore.Rings) error
}

// Inspector implements diag.Access.
type Inspector struct {
	*link.Link
	from      Sources
	callbacks atomic.Int64 // in progress
}

// New returns an Inspector that sends through l.
func New(l *link.Link, from Sources) *Inspector { return &Inspector{Link: l, from: from} }

// Report returns the ack for a ping with a request, which came from the given address.
func (x *Inspector) Report(ctx context.Context, from netip.AddrPort, r diag.Request, ping []byte) []byte {
	m, _ := swim.DecodePing(ping) // the state machine has accepted it
	report := diag.Report{Settings: x.from.Settings, From: from.Addr().Unmap().WithZone("")}
	report.Failures = x.from.Failures.Count(string(m.SourceNode), time.Now())
	if r == diag.WantCallback || r == diag.WantPacket {
		report.Callback = x.callBack(ctx, r, &m)
	}
	report.Time = time.Now()
	return report.Ack(m.Sequence)
}

// callBack contacts the sender of a ping with a stream or a packet. It contacts only addresses of
// members, so that a forged request cannot direct traffic to another host.
func (x *Inspector) callBack(ctx context.Context, r diag.Request, ping *swim.Ping) diag.Outcome {
	defer x.callbacks.Add(-1)
	m := membership.FindMember(x.from.Views.Latest(), string(ping.SourceNode))
	inProgress := x.callbacks.Add(1)
	if inProgress > callbacksMax || m == nil || !swim.SameAddr(m.Addr, ping.Source) {
		return ""
	}
	if r == diag.WantPacket {
		if x.SendFromNewPort(m.Addr, swim.AppendAck(nil, &swim.Ack{Sequence: ping.Sequence})) != nil {
			return diag.Local
		}
		return diag.Sent
	}
	ctx, cancel := context.WithTimeout(ctx, diag.CallbackTimeout)
	defer cancel()
	return x.Exchange(ctx, m.Addr, swim.AppendPing(nil, &swim.Ping{Node: ping.SourceNode}), false).Outcome
}

// Facts implements diag.Access.
func (x *Inspector) Facts() diag.Facts {
	wire := *x.Envelope()
	f := diag.Facts{Settings: x.from.Settings, SendsLabel: wire.SentLabel() != ""}
	wire.Label = wire.SentLabel()
	checksumBytes := envelope.Config{}.Overhead(nil) // Send adds none
	f.OverheadBytes = wire.Overhead(x.from.Keys.Ring()) - checksumBytes
	if x.from.Snapshot != nil {
		f.SnapshotReplacedAt, f.SnapshotErr = x.from.Snapshot.Trouble()
	}
	x.from.Incidents.AddTo(&f)
	if x.from.AddAddrFacts != nil {
		x.from.AddAddrFacts(&f)
	}
	return f
}

// Failures implements diag.Access.
func (x *Inspector) Failures(member string) int { return x.from.Failures.Count(member, time.Now()) }

// HasStopped implements diag.Access.
func (x *Inspector) HasStopped(member string) bool {
	return x.from.Failures.HasStopped(member, time.Now())
}

// TaggedSince implements diag.Access.
func (x *Inspector) TaggedSince(member, tag string) time.Time {
	return x.from.Incidents.TaggedSince(member, tag)
}

// Outages implements diag.Access.
func (x *Inspector) Outages(member string) map[string]int { return x.from.Incidents.Outages(member) }

// Keyrings implements diag.Access.
func (x *Inspector) Keyrings(ctx context.Context) keystore.Rings {
	rings, _ := keystore.Collect(ctx, x.from.Views, func(ctx context.Context, rings keystore.Rings) error {
		ctx, cancel := context.WithTimeout(ctx, keyringsTimeout)
		defer cancel()
		_ = x.from.AskForKeys(ctx, rings) // the doctor reports members without a response
		return nil
	})
	return rings
}
