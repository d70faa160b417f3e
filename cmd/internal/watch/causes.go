package watch

import (
	"context"
	"slices"

	"serf/agent"
	"serf/agent/rpc"
)

// loadCauses returns the failures by member. It returns none if no member has failed, or the agent
// with these statistics does not record them.
func loadCauses(ctx context.Context, client *rpc.Client, stats map[string]map[string]string, members []rpc.Member) (
	map[string]agent.Failure, error,
) {
	// HashiCorp Serf does not rate its view. It would log an error and close the connection.
	isSupported := stats["view"]["state"] != ""
	hasFailed := func(m rpc.Member) bool { return m.Status == "failed" }
	if !isSupported || !slices.ContainsFunc(members, hasFailed) {
		return nil, nil
	}
	list, err := client.Failures(ctx)
	byMember := make(map[string]agent.Failure, len(list))
	for _, f := range list {
		byMember[f.Member] = f
	}
	return byMember, err
}
