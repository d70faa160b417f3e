package checker

import (
	"fmt"
	"time"
)

// healthRecovers checks that the health score of each member returns to 0 in a healthy network.
type healthRecovers struct{ calm bool }

func (*healthRecovers) Name() string { return "health-recovers" }

func (c *healthRecovers) See(s *Sight) error {
	c.calm = c.calm || s.Kind == SawCalm
	return nil
}

func (c *healthRecovers) Settled(cluster Cluster, _ time.Duration) error {
	if !c.calm {
		return nil
	}
	for i := range cluster.Hosts() {
		h := cluster.Host(i)
		if !h.stays() {
			continue
		}
		// A lone member has no peers to probe.
		if s := cluster.Stats(i); s.Health > 0 && s.Swim.Alive > 1 {
			return fmt.Errorf("%s has a health score of %d", h.Name, s.Health)
		}
	}
	return nil
}
