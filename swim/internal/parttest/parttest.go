// Package parttest connects the lower parts of a node, for the tests of parts. A test calls the
// part itself. Run fires the timers, and lets the other members reply.
package parttest

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"serf/broadcast"
	"serf/swim/internal/effect"
	"serf/swim/internal/env"
	"serf/swim/internal/gossip"
	"serf/swim/internal/judge"
	"serf/swim/internal/lifeguard"
	"serf/swim/internal/local"
	"serf/swim/internal/peers"
	"serf/swim/internal/ping"
	"serf/swim/internal/schedule"
	"serf/swim/internal/stream"
	"serf/swim/internal/table"
)

// Parts are those of the member 0, with the timing of a LAN.
type Parts struct {
	Env       env.Env
	Table     table.Editor
	Peers     peers.Observations
	Health    lifeguard.Awareness
	Schedule  schedule.Timer
	Send      gossip.Sender
	Streams   stream.Dialer
	Pings     ping.Pinger
	Announcer local.Announcer
	Judge     judge.Judge
	Queue     *broadcast.Queue

	// The following fields are for Run.
	Hosts    map[uint32]Host // by member; the others are silent
	Prober   Prober          // may be nil
	Sequence uint32          // of the last ping in a packet
	Verdict  effect.Verdict  // of the last death
	replies  []reply
	log      []line
	counted  env.Counters
}

// Info returns the member with the index i.
func Info(i uint32) *table.Info {
	addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 1)
	return &table.Info{Name: fmt.Sprint("m", i), Addr: addr, Versions: table.Versions{1, 5, 2}}
}

// Config holds the settings of the parts.
type Config struct {
	Absence  peers.Limits
	Schedule schedule.Config
	Gossip   gossip.Config
	Ping     ping.Config
	Local    local.Config
	Judge    judge.Config
}

// New returns parts that know the given number of alive members. changes may alter the settings.
func New(members uint32, changes ...func(*Config)) *Parts {
	c := Config{
		Absence:  peers.Limits{Gap: int64(time.Hour)},
		Schedule: schedule.Config{Interval: int64(time.Minute)},
		Gossip:   gossip.Config{Interval: int64(time.Second / 5), Budget: 1400, Targets: 3},
		Ping:     ping.Config{ProbeTimeout: time.Second / 2, IndirectChecks: 3, ServedMax: 1},
		Judge: judge.Config{
			ProbeInterval: time.Second, ProbeTimeout: time.Second / 2, SuspicionMult: 4, SuspicionMaxTimeoutMult: 6,
			MembersMax: 1 << 16, NameBytesMax: 255, VerifyDepartures: true,
		},
	}
	for _, change := range changes {
		change(&c)
	}
	p := &Parts{Queue: broadcast.New(broadcast.Config{RetransmitMult: 4}), Hosts: make(map[uint32]Host)}
	e, t, o := &p.Env, &p.Table.Table, &p.Peers
	e.Init(Info(0), time.Time{}, rand.New(rand.NewPCG(1, 2)))
	e.Out.Begin()
	p.Table, p.Health = table.New(table.NewInterner(false), *Info(0)), lifeguard.NewAwareness(8)
	*o = peers.Observations{
		Absence: peers.NewAbsence(t, c.Absence), Selector: peers.NewSelector(t, e.Rand(), nil, true),
		Contacts: peers.NewContacts(t, time.Second, true), Departed: peers.NewDeparted(t, time.Minute),
	}
	for i := range members - 1 {
		o.NoteChange(p.Table.Put(Info(i+1), table.Alive, 1))
	}
	p.Schedule = schedule.NewTimer(c.Schedule, e, t)
	p.Send.Init(c.Gossip, e, t, o, p.Queue)
	p.Streams = stream.NewDialer(stream.Config{ExchangesMax: 4, StreamTimeout: time.Second}, e)
	p.Pings.Init(c.Ping, e, t, o, &p.Send, &p.Streams, &p.Schedule)
	p.Announcer = local.NewAnnouncer(c.Local, e, &p.Table, o, &p.Health, p.Queue, &p.Send)
	p.Judge = judge.New(c.Judge, e, &p.Table, o, &p.Health, &p.Send, &p.Pings, &p.Announcer, &p.Schedule)
	return p
}

// Wait advances the time.
func (p *Parts) Wait(d time.Duration) { p.Env.Advance(p.Env.Time(p.Env.Now()).Add(d)) }

// Take removes all effects, and returns those of one kind.
func (p *Parts) Take(kind effect.Kind) (list []effect.Effect) {
	for e := p.Env.Out.Next(); e != nil; e = p.Env.Out.Next() {
		if e.Kind == kind {
			list = append(list, *e)
		}
	}
	return list
}
