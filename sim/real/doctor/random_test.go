//go:build real

package doctor

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/agent/doctor"
)

var runs = flag.Int("runs", 8, "number of random combinations of faults")

// effect is a set of true statements about a member, or about the path to it.
type effect uint

const (
	stopped effect = 1 << iota
	frozen
	unplugged
	otherProgram
	otherKey
	blocksUDP
	blocksTCP
	blocksInbound // TCP connections to the host
	rejects       // and does not drop
	limitsLength
	blocksNewUDP // packets to the host that are not replies

	notRunning = stopped | frozen | otherProgram
	filters    = blocksUDP | blocksNewUDP | blocksTCP | blocksInbound
)

// fault is something that goes wrong on a host.
type fault struct {
	name   string
	effect effect
	rules  []string // PEER stands for the address of another host, which limits the effect to it
	inject func(w *world, victim agent)
}

const gossipPorts = "meta l4proto { tcp, udp } th dport 7946"

var faults = []fault{
	{"killed", stopped, nil, func(_ *world, a agent) { a.Kill() }},
	{"frozen", frozen, nil, func(w *world, a agent) { w.must(a.Signal(syscall.SIGSTOP)) }},
	{"unplugged", unplugged, nil, func(_ *world, a agent) { a.Host.SetCarrier(false) }},
	{"web server", otherProgram, nil, func(w *world, a agent) { a.Kill(); w.serveHTTP(a) }},
	{"other key", otherKey, nil, func(w *world, a agent) { w.restart([]agent{a}, w.keyFlag(key2)) }},
	{"stray client", 0, nil, func(w *world, a agent) { w.sendHTTP(w.network.Switch, a.Bind) }},
	{"UDP in", blocksUDP, []string{"in udp dport 7946 drop"}, nil},
	{"UDP out", blocksUDP, []string{"out udp dport 7946 drop"}, nil},
	{"UDP replies only", blocksNewUDP, []string{"in udp dport 7946 ct state new drop"}, nil},
	{"TCP in", blocksInbound, []string{"in tcp dport 7946 drop"}, nil},
	{"TCP", blocksTCP, []string{"in tcp dport 7946 drop", "out tcp dport 7946 drop"}, nil},
	{"TCP reset", blocksInbound | rejects, []string{"in tcp dport 7946 reject with tcp reset"}, nil},
	{"drop all", blocksUDP | blocksInbound, []string{"in " + gossipPorts + " drop"}, nil},
	{"reject all", blocksUDP | blocksInbound | rejects, []string{"in " + gossipPorts + " reject"}, nil},
	{"one way", blocksUDP | blocksTCP, []string{"in ip saddr PEER drop"}, nil},
	{"long packets", limitsLength, []string{"in meta l4proto udp meta length > 1300 drop"}, nil},
}

// injected is a fault on a host.
type injected struct {
	fault
	victim, peer agent // peer is nil if the fault concerns all other hosts
}

// truth is what is wrong in a run.
type truth struct {
	observer agent // runs the doctor
	faults   []injected
	loss     int // percent
}

// of returns the effects on a member itself.
func (t *truth) of(a agent) (e effect) {
	for _, f := range t.faults {
		if f.victim == a {
			e |= f.effect
		}
	}
	return e
}

// path returns the effects on connections from one member to another.
func (t *truth) path(from, to agent) (e effect) {
	for _, f := range t.faults {
		switch {
		case f.victim == to && (f.peer == nil || f.peer == from):
			e |= f.effect
		case f.victim == from && (f.peer == nil || f.peer == to):
			e |= f.effect &^ (blocksInbound | blocksNewUDP | notRunning)
		}
	}
	return e
}

// claims are the statements of findings about a member, and the effects on the path to it of which
// one must be true. The first match counts.
var claims = []struct {
	expr  string
	needs effect
}{
	{"peer: .*its agent is running.*(rejects|refused)", rejects},
	{"peer: .*its agent is running", filters},
	{"peer: .*is refusing connections", stopped | rejects},
	{"peer: .*the agent may be frozen", frozen},
	{"peer: .*a program that does not speak the gossip protocol responds on its port", otherProgram},
	{"peer: .*no contact", unplugged | filters},
	{"peer: .*a firewall rejects", rejects},
	{"peer: .*this host's firewall", blocksUDP},
	{"peer: .*the network cannot find its host", unplugged},
	{"peer: .*as after a shutdown", stopped | otherProgram | otherKey},
	{"peer: .*no answer", unplugged | filters},
	{"udp: .*only UDP replies", blocksNewUDP},
	{"udp: ", blocksUDP | blocksNewUDP},
	{"tcp: .*(rejects|refused)", rejects},
	{"tcp: .*drops", blocksTCP | blocksInbound},
	{"mtu: ", limitsLength},
	{"key: .*another encryption key", otherKey},
}

// justifies reports whether a finding is true, or lists the true cause among its candidates.
func (t *truth) justifies(c doctor.Check, members []agent) bool {
	line, _, _ := strings.Cut(describe(c), " => ")
	named := func(text string) []agent {
		return slices.DeleteFunc(slices.Clone(members), func(a agent) bool {
			return a == t.observer || !regexp.MustCompile(`\b(`+a.Node+`|`+regexp.QuoteMeta(a.Host.Addr)+`)\b`).MatchString(text)
		})
	}
	subjects := named(line)
	all := func(f func(a agent) bool) bool {
		return len(subjects) > 0 && !slices.ContainsFunc(subjects, func(a agent) bool { return !f(a) })
	}
	switch c.ID {
	case "loss":
		return t.loss > 0 || slices.ContainsFunc(t.faults, func(f injected) bool { return f.effect == blocksNewUDP })
	case "views", "cluster", "failures": // state only what the agents have recorded
		return t.loss > 0 || len(t.faults) > 0
	case "address":
		return t.of(t.observer)&unplugged != 0
	case "inbound":
		needs := blocksInbound | blocksTCP
		if strings.Contains(line, "only UDP replies") {
			needs = blocksNewUDP
		}
		return all(func(a agent) bool { return t.path(a, t.observer)&needs != 0 })
	case "paths":
		pairs := strings.Split(line[strings.LastIndex(line, ": "):], ", ")
		return !slices.ContainsFunc(pairs, func(pair string) bool {
			a, b := named(pair)[0], named(pair)[1]
			return (t.path(a, b)|t.path(b, a))&(blocksUDP|blocksNewUDP) == 0
		})
	}
	if strings.Contains(line, "this agent stalled for") {
		return true // the agent has measured that, and a busy machine can cause it
	}
	if strings.Contains(line, "cannot decrypt") {
		return all(func(a agent) bool { return t.of(a)&otherKey != 0 })
	}
	for _, claim := range claims {
		if regexp.MustCompile(claim.expr).MatchString(line) {
			runs := strings.Contains(line, "its agent is running") || c.ID != "peer"
			return all(func(a agent) bool {
				return t.path(t.observer, a)&claim.needs != 0 && (!runs || t.of(a)&notRunning == 0)
			})
		}
	}
	return false
}

func TestRandomFaultsGetNoFalseCause(t *testing.T) {
	scenarios := make(map[string]func(w *world))
	for seed := range *runs {
		scenarios[fmt.Sprint("seed-", seed)] = func(w *world) { randomRun(w, rand.New(rand.NewPCG(uint64(seed), 0))) }
	}
	play(t, scenarios)
}

func randomRun(w *world, rng *rand.Rand) {
	m := w.start(4, w.keyFlag(key1))
	t := truth{observer: m[0]}
	for _, victim := range rng.Perm(len(m))[:min(rng.IntN(5), 2)] {
		f := injected{fault: faults[rng.IntN(len(faults))], victim: m[victim]}
		for f.victim == t.observer && f.effect&(notRunning|otherKey) != 0 {
			f.fault = faults[rng.IntN(len(faults))]
		}
		if slices.ContainsFunc(f.rules, func(rule string) bool { return strings.Contains(rule, "PEER") }) {
			f.peer = m[(victim+1+rng.IntN(len(m)-1))%len(m)]
			f.rules = []string{strings.Replace(f.rules[0], "PEER", f.peer.Host.Addr, 1)}
		}
		f.victim.Host.Filter(f.rules...)
		if f.inject != nil {
			f.inject(w, f.victim)
		}
		w.Logf("fault on %s: %s %v", f.victim.Node, f.name, f.rules)
		t.faults = append(t.faults, f)
	}
	lossy := [][]agent{nil, m[:1], m[1:2], m, m}[rng.IntN(5)]
	if len(lossy) > 0 {
		t.loss = 1 + rng.IntN(30)
	}
	for _, a := range lossy {
		a.Host.Filter(lose(t.loss))
	}
	// The age of the faults is an input: it decides whether members have failed already.
	age := time.Duration(rng.IntN(15)) * time.Second
	w.Logf("%d %% loss on %d hosts, for %v", t.loss, len(lossy), age)
	<-time.After(age)
	found := withoutRestartRisks(problems(w.examine(t.observer)))
	w.Logf("serf doctor on %s:\n%s", t.observer.Node, describe(found...))
	for _, c := range found {
		if !t.justifies(c, m) {
			w.Errorf("false cause: %s", describe(c))
		}
	}
	isFault := func(f injected) bool { return f.effect != 0 }
	if len(found) == 0 && slices.ContainsFunc(t.faults, isFault) && t.loss == 0 {
		w.Error("no fault was found")
	}
	// Loss can hide a filter, but not that a member is gone.
	for _, a := range m[1:] {
		if t.of(a)&(notRunning|unplugged) != 0 && t.of(t.observer)&unplugged == 0 && !strings.Contains(describe(found...), a.Node) {
			w.awaitFinding(t.observer, a.Node)
		}
	}
}
