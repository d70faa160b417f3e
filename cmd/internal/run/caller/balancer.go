package caller

import (
	"context"
	"strings"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
)

// detailBytesMax limits the reply of a load balancer, which ends in a result.
const detailBytesMax = 512

// AskBalancer asks a load balancer about the drain of a server. It returns the refusal of the load
// balancer, or the zero value if that confirms.
func (c *Caller) AskBalancer(ctx context.Context, name, service string, q wire.DrainQuestion) release.Result {
	request := wire.NewQuestion(service, release.Question{Server: name})
	request.Drain = &q
	r := c.Call(ctx, request, wire.QuestionTimeout, c.Others)
	var detail string
	var cause wire.FullCause
	silent := func(why string) string {
		cause.SilentBalancer = name
		return wire.DetailSilentBalancer + " (" + why + "); start it, or prune the member if it is gone for good"
	}
	switch {
	case r.Reply == nil && r.Last.Closed && !r.Last.Gone:
		// HashiCorp Serf closes the stream, and so does an agent that has too many.
		detail = "it closed the connection, as HashiCorp Serf does; replace its agent, or delete its tag"
	case r.Reply == nil && r.Last.Cause.TargetNotKnown:
		detail = silent("member has left or failed")
	case r.Reply == nil:
		detail = silent(r.Last.Error)
	case r.State == wire.Unreachable:
		detail = silent(r.Detail)
	case r.Drain == nil:
		detail = "unexpected reply"
	default:
		detail, cause.LastServer, cause.OthersUnreached = r.Drain.Cause, r.Cause.LastServer, r.Cause.OthersUnreached
	}
	detail = strings.ToValidUTF8(detail[:min(len(detail), detailBytesMax)], "")
	if detail == "" {
		return release.Result{}
	}
	return release.Result{Outcome: release.Skipped, Detail: detail, Cause: cause}
}
