package serverlist

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
	"serf/sim/testutil"
)

// rule is a List or Hosts.
type rule interface {
	Update(time.Time, View) Result
	Extend(time.Time)
}

var rules = map[string]func() rule{
	"checked":   func() rule { return &List{Service: "http"} },
	"timed":     func() rule { return &List{Service: "http", IsTimed: true} },
	"unchecked": func() rule { return &List{Service: "http", Unchecked: true} },
	"hosts":     func() rule { return new(Hosts) },
}

// lazyRule omits the updates that Result.SteadyFor allows it to omit.
type lazyRule struct {
	rule
	view                   View
	result                 Result
	steadyUntil, skippedAt time.Time
	updates                int
}

func (l *lazyRule) update(now time.Time, v View) Result {
	if now.Before(l.steadyUntil) && reflect.DeepEqual(v, l.view) {
		l.skippedAt = now
		return l.result
	}
	if !l.skippedAt.IsZero() {
		l.Extend(l.skippedAt)
	}
	l.result = l.Update(now, v)
	l.view, l.steadyUntil, l.skippedAt = v, now.Add(l.result.SteadyFor), time.Time{}
	l.updates++
	return l.result
}

func TestOmittedUpdatesChangeNothing(t *testing.T) {
	for name, newRule := range rules {
		for seed := range *seeds / 2 {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				compareWithLazy(t, rand.New(rand.NewPCG(seed, 1)), newRule(), &lazyRule{rule: newRule()})
			})
		}
	}
}

// Random sites rarely stay in these states until the time limit of their rule.
func TestOmittedUpdatesEndWhenARuleIsDue(t *testing.T) {
	for story, views := range map[string][]string{
		"not rejoined":         {"a b c", "away", "restarted"},
		"failed and forgotten": {"a b c", "a,failed b c", "restarted b c"},
		"outage ends":          {"a b c", "a,down b,down c,down", "a b,down c,down"},
	} {
		for name, newRule := range rules {
			t.Run(story+"/"+name, func(t *testing.T) {
				now, eager, lazy := start, newRule(), &lazyRule{rule: newRule()}
				for _, view := range views {
					for range 4 {
						now = now.Add(time.Second)
						updateBoth(t, now, parseView(view), eager, lazy)
					}
				}
				last := parseView(views[len(views)-1])
				for now.Sub(start) < ReserveAfter+time.Minute {
					interval := time.Second
					if elapsed := now.Sub(start); elapsed > 2*ForgetAfter && elapsed < ReserveAfter-ForgetAfter {
						interval = 7 * time.Minute
					}
					now = now.Add(interval)
					updateBoth(t, now, last, eager, lazy)
				}
			})
		}
	}
}

// updateBoth requires the same result from both rules, and the same state unless lazy has omitted
// the update.
func updateBoth(t *testing.T, now time.Time, v View, eager rule, lazy *lazyRule) Result {
	t.Helper()
	want, got := eager.Update(now, v), lazy.update(now, v)
	want.SteadyFor, got.SteadyFor = 0, 0
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%v: got %+v, want %+v", now.Sub(start), got, want)
	}
	if lazy.skippedAt.IsZero() && !reflect.DeepEqual(lazy.rule, eager) {
		t.Fatalf("%v: got the state %+v, want %+v", now.Sub(start), lazy.rule, eager)
	}
	return want
}

func compareWithLazy(t *testing.T, r *rand.Rand, eager rule, lazy *lazyRule) {
	s := &site{link: "joined", connection: 1}
	for range 1 + r.IntN(4) {
		s.machines = append(s.machines, &machine{agent: "alive"})
	}
	now := start
	for range 20 {
		// The intervals pass the limits of the rules in several steps.
		interval := []time.Duration{0, time.Second, 3 * time.Second, 25 * time.Second, 2 * time.Minute, 4 * time.Hour}[r.IntN(6)]
		if r.IntN(4) == 0 {
			now = now.Add(ReserveAfter - 3*interval)
		}
		v := s.view()
		for range 1 + r.IntN(10) {
			now = now.Add(interval)
			for _, server := range updateBoth(t, now, v, eager, lazy).Check {
				var failure attempt.Result
				if s.machines[server.Name[0]-'a'].isSick {
					failure = sick
				}
				eager.(*List).Record(now, server.Name, server.Addr, failure)
				if lazy.rule.(*List).Record(now, server.Name, server.Addr, failure) {
					lazy.steadyUntil = time.Time{}
				}
			}
		}
		for range r.IntN(8) {
			s.disturb(r)
		}
	}
}

func TestUnchangedViewNeedsFewUpdates(t *testing.T) {
	for name, newRule := range rules {
		for _, view := range []string{"a b c", "a,failed b,left c,drained", "doubtful a b,failed", "restarted", "away"} {
			lazy := &lazyRule{rule: newRule()}
			lazy.update(start, parseView("a b c"))
			for elapsed := time.Second; elapsed < time.Hour; elapsed += time.Second {
				lazy.update(start.Add(elapsed), parseView(view))
			}
			if lazy.updates > 20 {
				t.Errorf("%s, %q: got %d updates in an hour, want at most 20", name, view, lazy.updates)
			}
		}
	}
}

func TestSamplerIsSteadyOnceAFailureCounts(t *testing.T) {
	l, s := &List{Service: "http"}, &Sampler{Interval: 10 * time.Second}
	servers := l.Update(start, parseView("a b")).Samples
	s.Update(start, l, servers, "")
	now := start
	for _, failure := range []attempt.Result{passed, sick} {
		testutil.Want(t, "steady without a failure", s.IsSteady(), true)
		now = now.Add(s.Interval)
		server, _ := s.Next(now)
		s.Record(server, failure)
	}
	s.Update(now, l, servers, "")
	testutil.Want(t, "steady after a failure", s.IsSteady(), false)
	s.Update(now.Add(s.Interval/2), l, servers, "")
	testutil.Want(t, "steady and wrong later", s.IsSteady() && s.IsCheckWrong(), true)
}

func TestEqualComparesEachFieldOfAMember(t *testing.T) {
	full := Member{"a", addrOf("a"), "alive", true, true, tagsOf["up"], true}
	testutil.Want(t, "equal to itself", full.Equal(full), true)
	for field := range reflect.TypeFor[Member]().Fields() {
		other := full
		reflect.ValueOf(&other).Elem().FieldByIndex(field.Index).SetZero()
		testutil.Want(t, "equal without "+field.Name, full.Equal(other), false)
	}
}
