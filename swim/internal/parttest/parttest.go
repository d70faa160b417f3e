// Package parttest connects the lower parts of a node, for the tests of parts. It passes no input
// and fires no timer: a test calls the part itself.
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
}

// Info returns the member with the index i.
func Info(i uint32) *table.Info {
	addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 1)
	return &table.Info{Name: fmt.Sprint("m", i), Addr: addr, Versions: table.Versions{1, 5, 2}}
}

// New returns parts that know the given number of alive members.
func New(members uint32) *Parts {
	p, queue := new(Parts), broadcast.New(broadcast.Config{RetransmitMult: 4})
	e, t, o := &p.Env, &p.Table.Table, &p.Peers
	e.Init(Info(0), time.Time{}, rand.New(rand.NewPCG(1, 2)))
	e.Out.Begin()
	p.Table, p.Health = table.New(table.NewInterner(false), *Info(0)), lifeguard.NewAwareness(8)
	*o = peers.Observations{
		Absence: peers.NewAbsence(t, peers.Limits{Gap: int64(time.Hour)}), Selector: peers.NewSelector(t, e.Rand(), nil, true),
		Contacts: peers.NewContacts(t, time.Second, true), Departed: peers.NewDeparted(t, time.Minute),
	}
	for i := range members - 1 {
		o.NoteChange(p.Table.Put(Info(i+1), table.Alive, 1))
	}
	p.Schedule = schedule.NewTimer(schedule.Config{Interval: int64(time.Minute)}, e, t)
	p.Send.Init(gossip.Config{Interval: int64(time.Second / 5), Budget: 1400, Targets: 3}, e, t, o, queue)
	p.Streams = stream.NewDialer(stream.Config{ExchangesMax: 4, StreamTimeout: time.Second}, e)
	p.Pings.Init(ping.Config{ProbeTimeout: time.Second / 2, IndirectChecks: 3, ServedMax: 1}, e, t, o, &p.Send, &p.Streams, &p.Schedule)
	p.Announcer = local.NewAnnouncer(local.Config{}, e, &p.Table, o, &p.Health, queue, &p.Send)
	p.Judge = judge.New(judge.Config{
		ProbeInterval: time.Second, ProbeTimeout: time.Second / 2, SuspicionMult: 4, SuspicionMaxTimeoutMult: 6,
		MembersMax: 1 << 16, NameBytesMax: 255, VerifyDepartures: true,
	}, e, &p.Table, o, &p.Health, &p.Send, &p.Pings, &p.Announcer, &p.Schedule)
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
