package reconnect_test

import (
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/reconnect"
	"serf/membership/snapshot"
	"serf/swim"
)

type scene struct {
	*parttest.Parts
	rc *reconnect.Reconnector
}

func newScene(members int, changes ...func(*env.Settings)) scene {
	p := parttest.New(members, changes...)
	rc := reconnect.New(&p.Settings, &p.Env, &p.Node, &p.Table, &p.Gossip)
	return scene{p, &rc}
}

func targets(first, last int) (list []snapshot.JoinTarget) {
	for i := first; i <= last; i++ {
		list = append(list, parttest.Target(i))
	}
	return list
}

func lost(list ...snapshot.JoinTarget) func(*env.Settings) {
	return func(c *env.Settings) { c.Recovered = &snapshot.Recovered{Failed: list} }
}

func at(host int) []snapshot.JoinTarget { return []snapshot.JoinTarget{{Addr: parttest.Addr(host)}} }

func (s scene) run(d time.Duration) {
	s.Run(d, func() int64 {
		changes, _ := s.Table.TakeChanges()
		for i := range changes {
			s.rc.OnMemberChange(s.Now, &changes[i].Change)
		}
		s.rc.Arm(s.At())
		s.rc.FireRejoin(s.Now)
		s.rc.FireReconnect(s.Now)
		s.rc.FireSeek(s.Now)
		s.rc.Arm(s.At())
		return s.rc.Deadline()
	})
}

func (s scene) otherCluster(name string, host int) {
	s.rc.OnExchange(&swim.Event{FromName: name, From: parttest.Addr(host), Err: swim.ErrOtherCluster})
}
