package config

import (
	"cmp"
	"time"

	"serf/membership"
)

// gossipIntervalMax is the highest gossip_interval.
const gossipIntervalMax = 10 * time.Second

// profileDefaults returns the values of the profile of c, or zero values if it is unknown.
func (c Config) profileDefaults() membership.Config {
	cluster, _ := membership.DefaultConfig(c.Profile)
	return cluster
}

// withProfileTiming returns c with the values of its profile for the timing keys that are not set.
func (c Config) withProfileTiming() Config {
	p := c.profileDefaults().Swim
	c.ProbeInterval = cmp.Or(c.ProbeInterval, p.ProbeInterval)
	c.ProbeTimeout = cmp.Or(c.ProbeTimeout, p.ProbeTimeout)
	c.SuspicionMult = cmp.Or(c.SuspicionMult, p.SuspicionMult)
	c.GossipInterval = cmp.Or(c.GossipInterval, p.GossipInterval)
	c.GossipNodes = cmp.Or(c.GossipNodes, p.GossipNodes)
	c.RetransmitMult = cmp.Or(c.RetransmitMult, p.RetransmitMult)
	c.PushPullInterval = cmp.Or(c.PushPullInterval, p.PushPullInterval)
	return c
}

// applyTiming sets the timing of c in cluster.
func (c Config) applyTiming(cluster *membership.Config) {
	c = c.withProfileTiming()
	s := &cluster.Swim
	if 0 < c.GossipInterval && c.GossipInterval < s.GossipInterval {
		// The default timeout of queries counts gossip intervals, but faster gossip does not make
		// handlers faster, so the timeout stays at least that of the profile.
		timeout := s.GossipInterval * time.Duration(cluster.QueryTimeoutMult)
		cluster.QueryTimeoutMult = int((timeout + c.GossipInterval - 1) / c.GossipInterval)
	}
	s.ProbeInterval, s.ProbeTimeout = c.ProbeInterval, c.ProbeTimeout
	s.SuspicionMult, s.ToleratedPause, s.RestartGrace = c.SuspicionMult, c.ToleratedPause, c.RestartGrace
	s.GossipInterval, s.GossipNodes, s.RetransmitMult = c.GossipInterval, c.GossipNodes, c.RetransmitMult
	s.PushPullInterval = c.PushPullInterval
}

// checkTiming checks the timing keys: each one alone and, if all are in range, together.
func (c Config) checkTiming() (errs problems) {
	errs.checkDuration("tolerated_pause", c.ToleratedPause, 100*time.Millisecond, time.Hour)
	errs.checkDuration("probe_interval", c.ProbeInterval, 50*time.Millisecond, time.Minute)
	errs.checkDuration("probe_timeout", c.ProbeTimeout, 10*time.Millisecond, 30*time.Second)
	errs.checkNumber("suspicion_mult", c.SuspicionMult, 2, 64)
	errs.checkDuration("gossip_interval", c.GossipInterval, 10*time.Millisecond, gossipIntervalMax)
	errs.checkNumber("gossip_nodes", c.GossipNodes, 1, 16)
	errs.checkNumber("retransmit_mult", c.RetransmitMult, 1, 16)
	errs.checkDuration("push_pull_interval", c.PushPullInterval, time.Second, time.Hour)
	if len(errs) > 0 || c.checkProfile() != nil {
		return errs
	}
	c = c.withProfileTiming()
	return append(c.checkIntervals(), c.checkPause()...)
}

// checkDuration adds an error if a key is set and out of range.
func (p *problems) checkDuration(name string, d, least, most time.Duration) {
	if d != 0 && (d < least || d > most) {
		p.fail("invalid %s %s: must be between %s and %s", name, shortDuration(d), shortDuration(least), shortDuration(most))
	}
}

// checkNumber adds an error if a key is set and out of range.
func (p *problems) checkNumber(name string, n, least, most int) {
	if n != 0 && (n < least || n > most) {
		p.fail("invalid %s %d: must be between %d and %d", name, n, least, most)
	}
}

// checkIntervals compares the intervals of probes and gossip with the related timeouts.
func (c Config) checkIntervals() (errs problems) {
	below := func(name string, d time.Duration, limitName string, limit time.Duration) {
		if d >= limit {
			errs.fail("%s %s must be less than %s %s: lower the first or raise the second",
				name, shortDuration(d), limitName, shortDuration(limit))
		}
	}
	below("probe_timeout", c.ProbeTimeout, "probe_interval", c.ProbeInterval)
	// The interval of a profile is valid with any timeout.
	if c.GossipInterval > c.profileDefaults().Swim.GossipInterval {
		below("gossip_interval", c.GossipInterval, "broadcast_timeout", c.BroadcastTimeout)
		below("gossip_interval", c.GossipInterval, "leave_timeout", c.LeaveTimeout)
	}
	return errs
}

// checkPause compares tolerated_pause with the other keys that decide when a member has failed.
func (c Config) checkPause() (errs problems) {
	if c.ToleratedPause == 0 {
		return nil
	}
	pause := shortDuration(c.ToleratedPause)
	if c.ToleratedPause < 2*c.ProbeInterval {
		errs.fail("tolerated_pause %s must be at least twice probe_interval %s: raise the first or lower the second",
			pause, shortDuration(c.ProbeInterval))
	}
	if c.ToleratedPause < c.RestartGrace {
		errs.fail("tolerated_pause %s must be at least restart_grace %s: raise the first or lower the second",
			pause, shortDuration(c.RestartGrace))
	}
	if c.SuspicionMult != c.profileDefaults().Swim.SuspicionMult {
		errs.fail("tolerated_pause %s and suspicion_mult %d both set the suspicion timeout: remove one of them", pause, c.SuspicionMult)
	}
	return errs
}
