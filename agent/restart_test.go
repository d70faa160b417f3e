package agent_test

// These tests take the promises of the package comment through crashes and restarts.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/sim/testutil"
)

// program is the application of one run of a member. Its state is a set of words, to which each
// message adds one.
type program struct {
	events *agent.Subscription
	delay  time.Duration // of OnMessage

	mu    sync.Mutex
	calls []string // payloads, and "missed NAME"
	words map[string]bool
	log   strings.Builder
}

func (p *program) Write(line []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.Write(line)
}

func (p *program) Local(bool) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	return []byte(strings.Join(slices.Sorted(maps.Keys(p.words)), " "))
}

func (p *program) Merge(_ string, state []byte, _ bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for word := range strings.FieldsSeq(string(state)) {
		p.words[word] = true
	}
}

func (p *program) note(call string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls = append(p.calls, call)
}

// got returns the calls, the size of the state, and the log.
func (p *program) got() (calls []string, words int, log string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.calls), len(p.words), p.log.String()
}

// newEvents returns the events that have arrived since the last call.
func (p *program) newEvents() (texts []string) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	for e, err := p.events.Next(ctx); err == nil; e, err = p.events.Next(ctx) {
		for _, m := range e.Members {
			texts = append(texts, fmt.Sprint(e.Type, " ", m.Name))
		}
		if e.Members == nil {
			texts = append(texts, fmt.Sprint(e.Type, " ", e.Name))
		}
	}
	return texts
}

// programs is a cluster whose members have a snapshot and a program, which is new in each run.
type programs struct {
	*agenttest.World
	t  *testing.T
	of map[int]*program
}

func withPrograms(t *testing.T, n int, change func(i int, c *agent.Config), test func(*testing.T, programs)) {
	synctest.Test(t, func(t *testing.T) {
		dir, w := t.TempDir(), programs{t: t, of: make(map[int]*program)}
		w.World = agenttest.Cluster(t, n, func(i int, c *agent.Config) {
			p := &program{words: make(map[string]bool)}
			w.of[i], c.State, c.Logger = p, p, slog.New(slog.NewTextHandler(p, nil))
			c.SnapshotPath = filepath.Join(dir, strconv.Itoa(i))
			c.OnStart = func(a *agent.Agent) { p.events = a.Subscribe(agent.Filter{}, 64, agent.DropOldest) }
			c.OnMissed = func(from string) { p.note("missed " + from) }
			c.OnMessage = func(m agent.Message) {
				time.Sleep(p.delay)
				p.note(string(m.Payload))
				p.Merge(m.From, m.Payload, false)
			}
			if change != nil {
				change(i, c)
			}
		})
		w.Pass(15 * time.Second)
		test(t, w)
	})
}

// restart starts member i again, which finds the others by its snapshot.
func (w programs) restart(i int) *agent.Agent {
	w.Agents[i] = startUnjoined(w.t, w.World, i, func(*agent.Config) {})
	w.Pass(15 * time.Second)
	return w.Agents[i]
}

// publish adds the numbers from from to to, without to, to the state of n0 and publishes them.
func (w programs) publish(from, to int, interval time.Duration) {
	for i := from; i < to; i++ {
		word := []byte(strconv.Itoa(i))
		w.of[0].Merge("", word, false)
		testutil.Require(w.t, w.Agents[0].Publish(w.t.Context(), "", word))
		time.Sleep(interval)
	}
}

func (w programs) wantCalls(i int, want ...string) {
	w.t.Helper()
	if got, _, _ := w.of[i].got(); !slices.Equal(got, want) {
		w.t.Errorf("n%d got %q, want %q", i, got, want)
	}
}

func (w programs) wantEvents(i int, want ...string) {
	w.t.Helper()
	if got := slices.Sorted(slices.Values(w.of[i].newEvents())); !slices.Equal(got, want) {
		w.t.Errorf("n%d got the events %q, want %q", i, got, want)
	}
}

func noRegularExchange(_ int, c *agent.Config) { c.Cluster.Swim.PushPullInterval = 0 }

func TestProgramGetsEveryEventOfItsRun(t *testing.T) {
	withPrograms(t, 2, nil, func(t *testing.T, w programs) {
		send := func(name string) {
			testutil.Require(t, w.Agents[0].UserEvent(t.Context(), name, nil, false))
			w.Pass(20 * time.Second)
		}
		send("before")
		w.wantEvents(1, "member-join n0", "member-join n1", "user before")
		w.Crash(1)
		send("meanwhile")
		w.restart(1)
		send("after")
		w.wantEvents(1, "member-join n0", "member-join n1", "user after", "user meanwhile")
	})
}

func TestOnStartCanCallTheMethodsWithoutArguments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		onStart := func(a *agent.Agent) {
			for name, method := range reflect.ValueOf(a).Methods() {
				if method.Type().NumIn() == 0 && name.Name != "Shutdown" {
					method.Call(nil) // the bubble reports a deadlock
				}
			}
			if _, ok := a.Coordinate("n1"); ok || a.Stats()["serf"]["members"] != "1" {
				t.Errorf("got a coordinate: %v, and the stats %v", ok, a.Stats())
			}
		}
		agenttest.Cluster(t, 1, func(_ int, c *agent.Config) { c.OnStart = onStart })
	})
}

func TestDeparturesAndReturnsAreReported(t *testing.T) {
	withPrograms(t, 3, nil, func(t *testing.T, w programs) {
		a := w.Agents[0]
		w.of[0].newEvents()
		departures := a.Subscribe(agent.FilterTypes(agent.MemberFailed), 1, agent.DropOldest)
		before := a.View()
		w.Crash(1)
		_, err := departures.Next(t.Context())
		if f, _ := a.LastFailure("n1"); err != nil || a.Members()[1].Status != agent.StatusFailed || f.Cause != agent.CauseStopped {
			t.Errorf("when the event arrives: %v, %v, %v", err, a.Members()[1].Status, f)
		}
		if v, err := a.Changed(t.Context(), before); err != nil || v.Generation <= before.Generation {
			t.Errorf("Changed: %v, %v", v, err)
		}
		testutil.Require(t, w.Agents[2].Leave(t.Context()))
		w.Crash(2)
		w.restart(1)
		w.wantEvents(0, "member-failed n1", "member-join n1", "member-leave n2")
		if got := w.restart(2).Members(); len(got) != 1 {
			t.Errorf("after a leave, the member has rejoined %v", got)
		}
	})
}

func TestSettingsApplyToRestartedMembers(t *testing.T) {
	dir := t.TempDir()
	var probed sync.Map
	role, label := "web", "shop"
	withPrograms(t, 2, func(i int, c *agent.Config) {
		withKeys(c, 1)
		c.KeyringFile = filepath.Join(dir, strconv.Itoa(i))
		if ring, err := agent.ReadKeyringFile(c.KeyringFile); err == nil {
			c.Keyring = ring
		}
		c.Cluster.Tags, c.Envelope.Label = map[string]string{"role": role}, label
		c.OnProbe = func(member string, _ time.Duration) { probed.Store(member, true) }
		c.Admit = func(m *agent.Member) error {
			return map[string]error{"guest": errors.New("no guests")}[m.Tags["role"]]
		}
	}, func(t *testing.T, w programs) {
		for _, fills := range [][]byte{{1, 2}, {2, 1}, {2}} {
			var c agent.Config
			withKeys(&c, fills...)
			for _, a := range w.Agents {
				testutil.Require(t, a.SetKeyring(t.Context(), c.Keyring))
			}
		}
		for _, c := range []struct {
			role, label string
			admitted    bool
		}{{"db", "shop", true}, {"guest", "shop", false}, {"web", "other", false}, {"web", "shop", true}} {
			w.Crash(1)
			w.Pass(time.Minute)
			probed.Clear()
			role, label = c.role, c.label
			w.restart(1)
			m := w.Agents[0].Members()[1]
			_, isProbed := probed.Load("n1")
			if (m.Status == agent.StatusAlive) != c.admitted || (m.Tags["role"] == role) != c.admitted || isProbed != c.admitted {
				t.Errorf("%+v: the member is %v with the tags %v; probed: %v", c, m.Status, m.Tags, isProbed)
			}
		}
	})
}

func TestMessageForOneMemberReachesNoOther(t *testing.T) {
	withPrograms(t, 2, nil, func(t *testing.T, w programs) {
		a, job := w.Agents[0], []byte("job")
		w.publish(0, 1, time.Second)
		w.Crash(1)
		if err := a.Send(t.Context(), "n1", job); !errors.Is(err, agent.ErrNotDelivered) {
			t.Errorf("to a closed port: got %v", err)
		}
		other := startUnjoined(t, w.World, 1, func(c *agent.Config) { c.Cluster.Swim.Name, c.SnapshotPath = "other", "" })
		if err := a.Send(t.Context(), "n1", job); !errors.Is(err, agent.ErrNotDelivered) || !errors.Is(err, agent.ErrUnknownMember) {
			t.Errorf("to a reused address: got %v", err)
		}
		testutil.Require(t, a.SendDatagram(t.Context(), "n1", job))
		w.Pass(time.Second)
		w.wantCalls(1)
		_ = other.Shutdown()
		w.restart(1)
		testutil.Require(t, errors.Join(a.Send(t.Context(), "n1", job), a.SendDatagram(t.Context(), "n1", job)))
		w.Pass(time.Second)
		w.wantCalls(1, "job", "job")
	})
}

func TestOutcomeOfSendIsUnknownAfterItHasArrived(t *testing.T) {
	for name, interrupt := range map[string]func(programs, context.CancelFunc){
		"crash of the receiver": func(w programs, _ context.CancelFunc) { w.Crash(1) },
		"crash of the sender":   func(w programs, _ context.CancelFunc) { w.Crash(0) },
		"end of the context":    func(_ programs, cancel context.CancelFunc) { cancel() },
		"timeout":               func(programs, context.CancelFunc) {},
	} {
		withPrograms(t, 2, nil, func(t *testing.T, w programs) {
			w.of[1].delay = 20 * time.Second
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			time.AfterFunc(time.Second, func() { interrupt(w, cancel) })
			err := w.Agents[0].Send(ctx, "n1", []byte("job"))
			if err == nil || errors.Is(err, agent.ErrNotDelivered) || errors.Is(err, agent.ErrNoReceiver) || errors.Is(err, agent.ErrBusy) {
				t.Errorf("%s: got %v", name, err)
			}
			w.Pass(time.Minute)
			w.wantCalls(1, "job")
		})
	}
}

func TestQueryEndsWhenAMemberCrashes(t *testing.T) {
	withPrograms(t, 2, nil, func(t *testing.T, w programs) {
		w.of[1].newEvents()
		start := time.Now()
		q, err := w.Agents[0].Query(t.Context(), agent.QueryParams{Name: "q", Nodes: []string{"n1"}, Timeout: time.Hour})
		testutil.Require(t, err)
		defer q.Close()
		w.Pass(time.Second)
		w.wantEvents(1, "query q")
		w.Crash(1)
		if reply, err := q.Next(t.Context()); err == nil || time.Since(start) > time.Minute {
			t.Errorf("got %v, %v after %v", reply, err, time.Since(start))
		}
		w.restart(1)
		w.wantEvents(1, "member-join n0", "member-join n1")
	})
}

func TestRestartedMembersGetTheStateAndNoOldBroadcast(t *testing.T) {
	withPrograms(t, 3, nil, func(t *testing.T, w programs) {
		testutil.Require(t, w.Agents[0].Broadcast(t.Context(), []byte("old")))
		w.Pass(time.Second)
		for i := range 3 {
			w.Crash(i)
			w.restart(i)
		}
		testutil.Require(t, w.Agents[0].Broadcast(t.Context(), []byte("new")))
		w.Pass(time.Second)
		for i := 1; i < 3; i++ {
			w.wantCalls(i, "new")
			if got := string(w.of[i].Local(false)); got != "new old" {
				t.Errorf("n%d has the state %q", i, got)
			}
		}
	})
}

func TestUpdatesStayInOrderWhenEitherSideRestarts(t *testing.T) {
	withPrograms(t, 2, nil, func(t *testing.T, w programs) {
		w.publish(0, 2, time.Second)
		w.Crash(0)
		w.restart(0)
		w.publish(2, 4, time.Second)
		w.wantCalls(1, "0", "1", "2", "3")
		w.Crash(1)
		w.publish(4, 5, time.Minute)
		w.restart(1)
		w.publish(5, 7, time.Second)
		w.wantCalls(1, "missed n0", "5", "6")
	})
}

func TestReceiverLearnsOfMissedUpdates(t *testing.T) {
	for name, before := range map[string]int{"after earlier updates": 1, "as its first ones": 0} {
		withPrograms(t, 3, noRegularExchange, func(t *testing.T, w programs) {
			w.publish(0, before, time.Second)
			w.Isolate(2)
			w.Pass(30 * time.Second)
			w.publish(before, 5, 10*time.Second)
			w.Isolate()
			w.Pass(time.Minute) // no further update reveals the gap
			w.wantCalls(1, "0", "1", "2", "3", "4")
			w.wantCalls(2, []string{"0", "missed n0"}[1-before:]...)
			if _, words, log := w.of[2].got(); words != 5 || !strings.Contains(log, "missed updates from member n0") {
				t.Errorf("%s: the state has %d words; log: %s", name, words, log)
			}
		})
	}
}

// The sender takes the receiver for a new member, or the receiver the sender.
func TestUpdatesBeforeTheFirstContactAreMissed(t *testing.T) {
	restartInPartition := func(w programs) {
		w.Isolate(2)
		w.Pass(time.Minute)
		w.Crash(0)
		w.Agents[0] = startUnjoined(w.t, w.World, 0, func(c *agent.Config) { c.SnapshotPath = "" })
		_, err := w.Agents[0].Join(w.t.Context(), []string{w.Addr(1)}, false)
		testutil.Require(w.t, err)
	}
	for name, apart := range map[string]func(w programs){
		"the sender restarts in a partition": func(w programs) {
			restartInPartition(w)
			w.publish(0, 20, time.Second)
		},
		"both restart, the receiver after the first update": func(w programs) {
			restartInPartition(w)
			w.Crash(2)
			w.publish(0, 10, time.Second)
			w.restart(2)
			w.publish(10, 20, time.Second)
		},
		"the sender has pruned the receiver": func(w programs) {
			w.Isolate(2)
			w.Pass(time.Minute)
			testutil.Require(w.t, w.Agents[0].ForceLeave(w.t.Context(), "n2", true))
			w.publish(0, 20, time.Second)
		},
		"the receiver restarts while packets are lost": func(w programs) {
			w.publish(0, 1, time.Second)
			w.Lose(1) // streams keep the members alive
			w.Crash(2)
			w.restart(2)
			w.publish(1, 20, 0)
			w.Pass(21 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withPrograms(t, 3, noRegularExchange, func(t *testing.T, w programs) {
				apart(w)
				w.Pass(10 * time.Second)
				w.Isolate()
				w.Lose(0)
				w.Pass(2 * time.Minute) // no further update reveals the gap
				w.wantCalls(2, "missed n0")
				w.publish(20, 21, time.Second)
				w.wantCalls(2, "missed n0", "20")
				if _, words, _ := w.of[2].got(); words != 21 {
					t.Errorf("the state has %d words, want 21", words)
				}
			})
		})
	}
}

func TestUpdatesBeforeTheStartAreNotMissed(t *testing.T) {
	withPrograms(t, 2, nil, func(t *testing.T, w programs) {
		testutil.Require(t, w.Agents[1].Leave(t.Context()))
		w.Crash(1)
		w.publish(0, 3, time.Second)
		_, err := w.restart(1).Join(t.Context(), []string{w.Addr(0)}, false)
		testutil.Require(t, err)
		w.Pass(time.Minute)
		w.publish(3, 4, time.Second)
		w.wantCalls(1, "3")
	})
}

func TestLastUpdateIsNotMissedSilently(t *testing.T) {
	for before := range 2 {
		withPrograms(t, 2, noRegularExchange, func(t *testing.T, w programs) {
			w.publish(0, before, time.Second)
			w.Lose(1) // streams keep the members alive
			w.publish(1, 2, 2*time.Minute)
			w.Lose(0)
			w.Pass(20 * time.Second)
			w.wantCalls(1, []string{"0", "missed n0"}[1-before:]...)
			if _, words, _ := w.of[1].got(); words != before+1 {
				t.Errorf("the state has %d words, want %d", words, before+1)
			}
		})
	}
}

func TestStateIsExchangedRightAfterAGap(t *testing.T) {
	withPrograms(t, 2, noRegularExchange, func(t *testing.T, w programs) {
		w.publish(0, 1, time.Second)
		w.Lose(1) // streams keep the members alive
		w.publish(1, 2, 31*time.Second)
		_, before, _ := w.of[1].got()
		w.Lose(0)
		w.publish(2, 3, time.Second)
		w.wantCalls(1, "0", "missed n0", "2")
		if _, after, _ := w.of[1].got(); before != 1 || after != 3 {
			t.Errorf("the state had %d words, and has %d; want 1 and 3", before, after)
		}
	})
}

func TestSlowReceiverDoesNotSetTheRateOfPublish(t *testing.T) {
	testutil.Slow(t)
	for _, c := range []struct{ interval, delay time.Duration }{
		{10 * time.Millisecond, 100 * time.Millisecond}, {time.Millisecond, 20 * time.Millisecond},
	} {
		withPrograms(t, 3, nil, func(t *testing.T, w programs) {
			const total = 20_000
			w.of[2].delay = c.delay
			start := time.Now()
			w.publish(0, total, c.interval)
			if waited := time.Since(start) - total*c.interval; waited > 0 {
				t.Errorf("%+v: Publish has waited for %v", c, waited)
			}
			w.Pass(time.Second)
			if calls, _, _ := w.of[1].got(); len(calls) != total || slices.Contains(calls, "missed n0") {
				t.Errorf("%+v: the healthy member has %d of %d updates", c, len(calls), total)
			}
			w.Pass(70 * time.Second)
			calls, words, _ := w.of[2].got()
			if !slices.Contains(calls, "missed n0") || words != total {
				t.Errorf("%+v: the slow member has %d words after %d calls", c, words, len(calls))
			}
			w.Pass(time.Minute)
			if later, _, _ := w.of[2].got(); len(later) > len(calls) {
				t.Errorf("%+v: the slow member still gets old updates", c)
			}
			if _, _, log := w.of[0].got(); !strings.Contains(log, "do not respond: n2\"") {
				t.Errorf("%+v: the sender does not name the slow member: %s", c, log)
			}
		})
	}
}
