package checker

import (
	"fmt"

	"serf/membership"
)

// bounded checks that no table or queue of a member exceeds its limit.
type bounded struct {
	hosts, inbox int
	// Limits of the members' configuration.
	queue, intents, exchanges, served, broadcasts int
}

func (*bounded) Name() string { return "bounded" }

func newBounded(c membership.Config, limits Limits) *bounded {
	return &bounded{
		hosts: limits.Hosts, inbox: limits.Inbox, queue: c.MaxQueueDepth, intents: c.IntentsMax,
		exchanges: c.Swim.ExchangesMax, served: c.Swim.ServedMax, broadcasts: c.Swim.BroadcastsMax,
	}
}

func (c *bounded) See(s *Sight) error {
	if s.Kind != SawStats {
		return nil
	}
	for _, held := range []struct {
		what    string
		n, most int
	}{
		{"members", s.Stats.Members, c.hosts},
		{"swim members", s.Stats.Swim.Alive + s.Stats.Swim.Suspect + s.Stats.Swim.Dead + s.Stats.Swim.Left, c.hosts},
		{"suspicions", s.Stats.Swim.Suspicions, c.hosts},
		{"lost members", s.Stats.Lost, c.hosts},
		{"intents", s.Stats.Intents, c.intents},
		{"queued intents", s.Stats.IntentQueue, c.queue},
		{"queued events", s.Stats.EventQueue, c.queue},
		{"queued queries", s.Stats.QueryQueue, c.queue},
		// One for each member, and a repeated death for those that have moved.
		{"queued broadcasts", s.Stats.Swim.Queued, min(c.broadcasts, 2*c.hosts)},
		{"open exchanges", s.Stats.Swim.Open, c.exchanges},
		{"proxied pings", s.Stats.Swim.Serving, c.served},
		{"waiting inputs", s.Inbox, c.inbox},
	} {
		if held.n > held.most {
			return fmt.Errorf("n%05d holds %d %s, but the limit is %d", s.Host, held.n, held.what, held.most)
		}
	}
	return nil
}
