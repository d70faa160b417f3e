package daemon

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"serf/cmd/internal/applied"
	"serf/membership/valuetable"
	"serf/sim/testutil"
)

var (
	appliedSeed  = flag.Uint64("applied.seed", 1, "first seed of TestAppliedByIsNeverFalse")
	appliedSeeds = flag.Uint64("applied.seeds", 10, "number of seeds of TestAppliedByIsNeverFalse")
)

// rejoinTime is how long after its start an agent may still count as failed.
const rejoinTime = 5 * time.Second

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// valueClaims counts what the commands have claimed, so that a test without claims fails.
type valueClaims struct{ hosts, successes, failures atomic.Int64 }

// A seed determines the faults and the commands. The order of goroutines can still differ.
func TestAppliedByIsNeverFalse(t *testing.T) {
	testutil.Slow(t)
	var claims valueClaims
	for seed := *appliedSeed; seed < *appliedSeed+*appliedSeeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			withValueSite(t, func(s *valueSite) { s.playAtRandom(rand.New(rand.NewPCG(seed, 0)), &claims) })
		})
	}
	hosts, successes, failures := claims.hosts.Load(), claims.successes.Load(), claims.failures.Load()
	t.Logf("%d hosts were named as having applied a change; -applied succeeded %d times, and failed %d times",
		hosts, successes, failures)
	if *appliedSeeds > 1 && min(hosts, successes, failures) < int64(*appliedSeeds) {
		t.Error("too few commands have been judged")
	}
}

func (s *valueSite) playAtRandom(r *rand.Rand, claims *valueClaims) {
	var commands sync.WaitGroup
	var history []string
	for range 60 {
		h := pick(r, s.hosts...)
		what := ""
		if r.IntN(2) == 0 {
			q := pick(r, withFlag, withFlag, onTerminal, inScript)
			// Few texts make a change return to one that a program has, or is still loading.
			host := "host=" + pick(r, "db1", "db1", "db2", "db2", "db3", rejectedHost, "db 4", "")
			port := "port=" + pick(r, "5432", "6432")
			pairs := pick(r, host, host, host+","+port, port, "maintenance="+pick(r, "on", "", ""))
			what = "sets " + pairs
			commands.Go(func() { s.judgeChange(h, q, pairs, claims) })
		} else {
			what = h.drawFault(r)
		}
		history = append(history, fmt.Sprintf("%s %s %s", time.Now().Format("15:04:05.000"), h.name, what))
		s.Pass(time.Duration(r.Int64N(int64(pick(r, 50*time.Millisecond, 2*time.Second, 10*time.Second, 30*time.Second)))))
	}
	commands.Wait()

	// When the faults have ended, no false alarm may remain.
	for _, h := range s.hosts {
		h.repair()
	}
	s.Pass(3 * time.Minute)
	s.wantOutcome(s.set("maintenance=,host=db5,port=5432"), true, allApplied)
	if s.t.Failed() {
		s.t.Log("\n", strings.Join(history, "\n"))
	}
}

func (h *valueHost) repair() {
	for _, p := range []*valueProgram{h.balancer, h.hook} {
		if p != nil {
			p.setMode(loadMode{})
		}
	}
	h.startAgent()
	h.startRender()
}

// drawFault breaks or repairs a part of the host, and returns what it has done.
func (h *valueHost) drawFault(r *rand.Rand) string {
	switch r.IntN(13) {
	case 0:
		h.stopAgent()
		return "stops its agent"
	case 1:
		h.stopAgent()
		h.startAgent()
		return "restarts its agent"
	case 2:
		h.endRender()
		return "stops render"
	case 3:
		h.endRender()
		h.startRender()
		return "restarts render"
	case 4:
		h.endRender()
		h.stopAgent()
		h.startAgent()
		return "boots without render"
	case 5, 6, 7:
		mode := loadMode{
			takes:     pick(r, 0, 300*time.Millisecond, 3*time.Second, 14*time.Second, hungLoad.takes),
			readsLate: r.IntN(2) == 0, fails: r.IntN(4) == 0, failsAfter: r.IntN(4) == 0,
		}
		if p := pick(r, h.balancer, h.hook); p != nil {
			p.setMode(mode)
			return fmt.Sprintf("loads %v with %+v", p.names, mode)
		}
	}
	h.repair()
	return "is repaired"
}

// judgeChange runs a command on a host, and compares its output with what the programs have loaded.
func (s *valueSite) judgeChange(from *valueHost, q applied.Question, pairs string, claims *valueClaims) {
	began, texts := time.Now(), parseTexts(pairs)
	o, err := from.change(q, pairs)
	if err != nil {
		return // the agent is stopped or cut off, and the command has claimed nothing
	}
	var named []string
	for _, line := range o.Lines() {
		if list, isClaim := strings.CutPrefix(line, "Applied by: "); isClaim {
			named = strings.Split(list, ", ")
		}
	}
	claims.hosts.Add(int64(len(named)))
	hasSucceeded := q.IsStrict && o.IsApplied()
	if hasSucceeded {
		claims.successes.Add(1)
	} else if q.IsStrict {
		claims.failures.Add(1)
	}
	for _, h := range s.hosts {
		// The only limit that this site can reach: a host without its agent looks like a dead one.
		looksDead := o.Uses[h.name].State == valuetable.UseAbsent && !h.hasRunSince(began.Add(-rejoinTime))
		isClaimed := slices.Contains(named, h.name) || (hasSucceeded && !looksDead)
		if isClaimed && !h.hadLoaded(texts, began) {
			s.t.Errorf("%s has not loaded %s, which %s set at %s; success: %v, output: %q",
				h.name, pairs, from.name, began.Format("15:04:05.000"), hasSucceeded, o.Lines())
		}
	}
}
