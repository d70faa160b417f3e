package serverlist

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
	"serf/sim/testutil"
)

var seeds = flag.Uint64("seeds", 200, "number of random sites")

// machine is the truth about a server, and what the load balancer has been shown of it.
type machine struct {
	agent  string // a status, or "pruned"
	drain  string // a key of tagsOf, or ""
	isSick bool
	steady int // rounds since isSick has changed

	gossiped  Member // what the agent of the load balancer knows; no name: nothing
	shown     Member // the last of these that was in a view
	isRetired bool   // a view has shown its departure
	wasAlive  bool   // in a view
}

// site is a load balancer whose agent can be joined, cut off or away.
type site struct {
	machines   []*machine
	link       string
	connection int
}

func (s *site) disturb(r *rand.Rand) {
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	switch m := s.machines[r.IntN(len(s.machines))]; r.IntN(12) {
	case 0:
		m.isSick, m.steady = r.IntN(3) == 0, 0
	case 1:
		m.agent = pick("alive", "alive", "alive", "failed", "failed", "left", "pruned")
	case 2:
		m.drain = pick("", "", "drained", "deploying")
	case 3:
		s.link = pick("joined", "joined", "cut", "away")
	}
}

func (s *site) view() View {
	if s.link == "away" {
		s.connection++
		for _, m := range s.machines {
			m.gossiped = Member{}
		}
		return View{}
	}
	v := View{Trusted: s.link == "joined", Connection: s.connection}
	for i, m := range s.machines {
		m.gossip(string(rune('a'+i)), v.Trusted)
		if m.gossiped.Name != "" {
			v.Members, m.shown = append(v.Members, m.gossiped), m.gossiped
		}
	}
	return v
}

func (m *machine) gossip(name string, isConnected bool) {
	switch {
	case isConnected && m.agent == "alive":
		tags := tagsOf["up"]
		if m.isSick {
			tags = tagsOf["down"]
		}
		if m.drain != "" {
			tags = tagsOf[m.drain]
		}
		m.gossiped = Member{Name: name, Addr: addrOf(name), Status: "alive", Tags: tags}
		m.isRetired, m.wasAlive = false, true
	case m.gossiped.Name == "":
		// The member is not listed, so it cannot leave or fail.
	case isConnected && m.agent == "pruned":
		m.gossiped, m.isRetired = Member{}, true
	case isConnected && m.agent == "left":
		m.gossiped.Status, m.isRetired = "left", true
	case m.gossiped.isAlive():
		m.gossiped.Status = "failed"
	}
}

// brokenPromise returns what is wrong about listing or not listing m, or "".
func (s *site) brokenPromise(m *machine, listed bool) string {
	shows := func(tags string) bool { return maps.Equal(m.shown.Tags, tagsOf[tags]) }
	retired, active := 0, 0
	for _, other := range s.machines {
		if other.isRetired {
			retired++
		}
		if other.gossiped.isAlive() && (!other.isSick || other.drain != "") {
			active++
		}
	}
	isCurrent, isSteady := m.gossiped.isAlive(), m.steady >= attempt.FailuresToDown
	switch {
	case isCurrent && listed != shows("up"):
		return "the list contradicts a trusted view"
	case listed && (shows("drained") || shows("down") || !m.wasAlive):
		return "a server is listed that was not announced"
	case listed && m.isSick && isSteady:
		return "a sick server is listed"
	case listed && m.isRetired && retired <= active:
		return "a retired server is back"
	case !listed && !isCurrent && !m.isRetired && !m.isSick && isSteady && (shows("up") || shows("deploying")):
		return "a fault of an agent has taken out a server that works"
	}
	return ""
}

func TestRandomSitesKeepThePromises(t *testing.T) {
	testutil.Slow(t)
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { tryRandomSite(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func tryRandomSite(t *testing.T, r *rand.Rand) {
	s, l := &site{link: "joined", connection: 1}, &List{Service: "http"}
	for range 1 + r.IntN(7) {
		s.machines = append(s.machines, &machine{agent: "alive"})
	}
	logged := map[string]bool{}
	for now := start; now.Sub(start) < ForgetAfter; now = now.Add(2 * time.Second) {
		if r.IntN(40) == 0 {
			l = restore(t, l)
		} else {
			s.disturb(r)
		}
		v, hadServers := s.view(), len(l.Last) > 0
		first := l.Update(now, v)
		for _, server := range first.Check {
			var failure attempt.Result
			if s.machines[server.Name[0]-'a'].isSick {
				failure = sick
			}
			l.Record(now, server.Name, server.Addr, failure)
		}
		result := l.Update(now, v)
		for _, c := range append(first.Changes, result.Changes...) {
			logged[c.Name] = c.Listed
		}
		if hadServers && len(l.Last) == 0 {
			t.Fatalf("%v: the list has become empty", now.Sub(start))
		}
		for _, m := range s.machines {
			m.steady++
			listed := slices.Contains(namesOf(result.Listed), m.shown.Name)
			if broken := s.brokenPromise(m, listed); broken != "" {
				t.Fatalf("%v, %s: %s: %+v", now.Sub(start), s.link, broken, *m)
			}
			if logged[m.shown.Name] != listed {
				t.Fatalf("%v: a change of %s was not reported", now.Sub(start), m.shown.Name)
			}
		}
	}
}
