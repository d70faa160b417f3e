package experiment

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"serf/sim/experiment/internal/setting"
)

// check returns an error if no cluster can be built from p.
func (p *Params) check() error {
	switch {
	case !slices.Contains(Profiles, p.Profile):
		return fmt.Errorf("unknown profile %q: use %s", p.Profile, strings.Join(Profiles, ", "))
	case p.Nodes < 2 || p.Nodes > NodesMax:
		return fmt.Errorf("cluster size %d is not between 2 and %d", p.Nodes, NodesMax)
	case p.Loss < 0 || p.Loss >= 1:
		return fmt.Errorf("loss %g is not between 0 and 1", p.Loss)
	}
	for i := range p.Faults {
		if err := p.checkZones(&p.Faults[i]); err != nil {
			return err
		}
	}
	if p.Nodes+p.spares() > NodesMax {
		return fmt.Errorf("faults: replace may need more than %d hosts in total; replace fewer hosts, or replace them less often", NodesMax)
	}
	c := p.config()
	if limit := c.UserEventSizeLimit - eventOverhead; p.EventBytes > 0 && p.EventBytes > limit {
		return fmt.Errorf("events of %d bytes are too large: use at most %d, or raise user_event_size_limit with -set", p.EventBytes, max(0, limit))
	}
	return setting.CheckTogether(c)
}

// checkZones returns an error if a fault names a zone that the cluster does not have.
func (p *Params) checkZones(t *FaultSpec) error {
	switch zone := max(t.Zone, t.ToZone); {
	case zone > p.Zones:
		return fmt.Errorf("faults: %v: there is no zone %d; use -zones %[2]d or more", t.Kind, zone)
	case t.Zone > 0 && t.Zone == t.ToZone:
		return fmt.Errorf("faults: %v: zone and to-zone are both %d; use two different zones", t.Kind, zone)
	}
	return nil
}

// Check returns an error if parameters that are valid alone make no sense together.
func (p *Params) Check() error {
	if err := p.check(); err != nil {
		return err
	}
	if p.Zones > p.Nodes {
		return fmt.Errorf("too many zones (%d) for %d members", p.Zones, p.Nodes)
	}
	for i := range p.Faults {
		t := &p.Faults[i]
		if n := p.candidates(t); t.Portion == 0 && !t.noHosts && t.Hosts > n {
			return fmt.Errorf("faults: %v hosts=%d: there are only %d members to choose from", t.Kind, t.Hosts, n)
		}
		if p.For > 0 && t.At >= p.For {
			return fmt.Errorf("faults: %v at=%v: a fault must begin within -for, which is %v; "+
				"use a longer -for", t.Kind, t.At, p.For.Round(time.Millisecond))
		}
	}
	return nil
}
