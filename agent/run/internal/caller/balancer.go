package caller

import (
	"context"
	"strings"

	"serf/agent/internal/release"
	"serf/agent/run/internal/wire"
)

// causeBytesMax limits the reply of a load balancer, which ends in a result.
const causeBytesMax = 512

// AskBalancer asks a load balancer about the drain of a server. It returns why the load balancer
// does not confirm, or "".
func (c *Caller) AskBalancer(ctx context.Context, name, service string, q wire.DrainQuestion) (cause string) {
	request := wire.NewQuestion(service, release.Question{Server: name})
	request.Drain = &q
	r := c.Call(ctx, request, wire.QuestionTimeout, c.Others)
	silent := func(why string) string {
		return wire.DetailSilentBalancer + " (" + why + "); start it, or prune the member if it is gone for good"
	}
	switch {
	case r.Reply == nil && r.Last.Closed && !r.Last.Gone:
		// HashiCorp Serf closes the stream, and so does an agent that has too many.
		cause = "it closes the connection, as HashiCorp Serf does; replace its agent, or delete its tag"
	case r.Reply == nil && r.Last.Cause.TargetNotKnown:
		cause = silent("member has left or failed")
	case r.Reply == nil:
		cause = silent(r.Last.Error)
	case r.State == wire.Unreachable:
		cause = silent(r.Detail)
	case r.Drain == nil:
		cause = "unexpected reply"
	default:
		cause = r.Drain.Cause
	}
	return strings.ToValidUTF8(cause[:min(len(cause), causeBytesMax)], "")
}
