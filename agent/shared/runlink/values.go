package runlink

import (
	"context"
	"time"

	"serf/agent/internal/link"
	"serf/eventbus"
	"serf/membership/valuetable"
	"serf/swim"
)

// Values is what package values needs of an agent besides its public methods. Its streams are apart
// from those of runs, so that neither can use up the other's.
type Values struct {
	*Streams
	// FormerName is the agent's name in its previous run, if the snapshot shows that it was renamed.
	FormerName string
	// IsClone reports that the snapshot was ignored, because another member has written it.
	IsClone bool
}

// NewValues returns Values that end with ctx.
func NewValues(ctx context.Context, cfg Config) *Values {
	v := &Values{Streams: NewStreams(ctx, cfg)}
	v.query, v.command = valuetable.QueryName, "serf values"
	return v
}

// Record adds e to the agent's events.
func (v *Values) Record(e eventbus.Event) { v.cfg.Publish(e) }

// IsRunning reports whether m acks a ping over a stream.
func (v *Values) IsRunning(ctx context.Context, m *eventbus.Member) bool {
	ping := swim.AppendPing(nil, &swim.Ping{Node: []byte(m.Name)})
	deadline := time.Now().Add(v.cfg.Link.StreamTimeout() / 2)
	r := v.cfg.Link.Dial(ctx, link.Dial{To: m.Addr, Body: ping, WantReply: true, Deadline: deadline})
	_, err := swim.DecodeAck(r.Body)
	return r.Err == nil && err == nil
}

// ValueScripts are the handlers with the filter value:NAME.
type ValueScripts interface {
	// Exist reports whether there is such a handler.
	Exist() bool
	// Apply runs each handler whose value has changed, and does not wait for it. text returns the
	// latest text of a name; it is kept, and must not block.
	Apply(text func(name string) string)
}
