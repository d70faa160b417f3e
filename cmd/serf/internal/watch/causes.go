package watch

import (
	"context"
	"slices"

	"serf/agent"
	"serf/agent/rpc"
)

// causes asks an agent why members have failed.
type causes struct {
	connect           func(context.Context) (*rpc.Client, error)
	tested, supported bool
}

// load returns the failures by member. It returns none if no member has failed, or the agent does
// not record them.
func (c *causes) load(ctx context.Context, client *rpc.Client, members []rpc.Member) (map[string]agent.Failure, error) {
	hasFailed := func(m rpc.Member) bool { return m.Status == "failed" }
	if !slices.ContainsFunc(members, hasFailed) {
		return nil, nil
	}
	supported := c.isSupported(ctx)
	if !supported {
		return nil, nil
	}
	list, err := client.Failures(ctx)
	byMember := make(map[string]agent.Failure, len(list))
	for _, f := range list {
		byMember[f.Member] = f
	}
	return byMember, err
}

// isSupported tries the command once on a connection of its own, because agents without it, such as
// those of HashiCorp Serf, close the connection.
func (c *causes) isSupported(ctx context.Context) bool {
	if c.tested {
		return c.supported
	}
	client, err := c.connect(ctx)
	if err != nil {
		return false
	}
	defer client.Close()
	_, err = client.Failures(ctx)
	c.tested, c.supported = true, err == nil
	return c.supported
}
