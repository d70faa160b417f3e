package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	"serf/agent/internal/keyop"
	"serf/eventbus"
	"serf/membership"
)

// forClients is an agent that acts for the clients of a listener. Unlike a program that calls
// [Agent.Join], such a client cannot know whether the agent has joined. For up to 2 s after the
// start, its requests therefore wait for the first attempt to join.
type forClients struct{ Agent *Agent }

// UserEvent is like [Agent.UserEvent], but waits for the first attempt to join. It returns
// [ErrClosed] if the agent stops meanwhile.
func (c forClients) UserEvent(ctx context.Context, name string, payload []byte, coalesce bool) error {
	a := c.Agent
	next, err := a.firstJoin.Wait(ctx)
	defer next()
	if err != nil {
		return err
	}
	return a.UserEvent(ctx, name, payload, coalesce)
}

// Query is like [Agent.Query], but waits like [forClients.UserEvent]. A ping does not wait, and
// also works with a doubtful view, which the listener must report to its client.
func (c forClients) Query(ctx context.Context, p QueryParams) (*Query, error) {
	a := c.Agent
	// "serf reachability" compares the acks with the members that it has read before its ping.
	if p.Name != eventbus.QueryPing {
		next, err := a.firstJoin.Wait(ctx)
		defer next()
		if err != nil {
			return nil, err
		}
	}
	return a.sendQuery(ctx, p)
}

// UpdateTags is like [Agent.UpdateTags], but the snapshot keeps the drains in set.
func (c forClients) UpdateTags(ctx context.Context, set map[string]string, remove []string) error {
	return c.Agent.updateTags(ctx, set, remove, set)
}

// ListKeys is like [Agent.ListKeys], but also works with a doubtful view, which the listener must
// report to its client.
func (c forClients) ListKeys(ctx context.Context) (*KeyResult, error) { return c.Agent.listKeys(ctx) }

// InstallKey is [Agent.InstallKey] with the options of a client's request.
func (c forClients) InstallKey(ctx context.Context, key string, o keyop.Options) (*KeyResult, error) {
	return c.Agent.changeKeys(ctx, "key installation", key, "", (*membership.Cluster).InstallKey, o)
}

// UseKey is [Agent.UseKey] with the options of a client's request.
func (c forClients) UseKey(ctx context.Context, key string, o keyop.Options) (*KeyResult, error) {
	return c.Agent.changeKeys(ctx, "primary key change", key, eventbus.QueryUseKey, (*membership.Cluster).UseKey, o)
}

// RemoveKey is [Agent.RemoveKey] with the options of a client's request.
func (c forClients) RemoveKey(ctx context.Context, key string, o keyop.Options) (*KeyResult, error) {
	return c.Agent.changeKeys(ctx, "key removal", key, eventbus.QueryRemoveKey, (*membership.Cluster).RemoveKey, o)
}

// ForceLeave is like [Agent.ForceLeave]. Instead of waiting for the first attempt to join, it
// returns [ErrDoubtfulView] unless the snapshot names the member.
func (c forClients) ForceLeave(ctx context.Context, node string, prune bool) error {
	a := c.Agent
	isEarly := a.isJoining() && a.firstJoin.Holds()
	if isEarly && !slices.Contains(a.former, node) {
		// The request would succeed without any effect, here or in the cluster.
		return doubtfulViewError(errors.New("it is still joining; try again in a few seconds"))
	}
	err := a.ForceLeave(ctx, node, prune)
	if err == nil && isEarly {
		go a.repeatForceLeave(node, prune)
	}
	return err
}

// KeySwitchedAt returns when the agent has last switched its key, or the zero time.
func (c forClients) KeySwitchedAt() time.Time {
	if at := c.Agent.keySwitchedAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// Removals returns the latest members whose leave no view shows.
func (c forClients) Removals() *membership.Removals { return c.Agent.removals.Load() }

// repeatForceLeave announces a force-leave of a member of the snapshot after the first attempt to
// join. The request cannot fail instead, because the survivor of a cluster of two needs it.
func (a *Agent) repeatForceLeave(node string, prune bool) {
	next, err := a.firstJoin.Wait(a.ctx)
	defer next()
	if err != nil {
		return
	}
	// An error is covered by the warning of ForceLeave.
	_, _ = a.do(a.ctx, command{run: func(l *loop, now time.Time) error {
		if membership.IsPresent(membership.FindMember(l.cluster.View(), node)) {
			return nil // a new host may have taken the name meanwhile
		}
		l.token++ // no command waits for it
		return l.cluster.ForceLeave(now, l.token, node, prune)
	}})
}
