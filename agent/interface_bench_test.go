package agent

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/sim/testutil/standin"
)

// startAmongStandIns starts a member that has not joined yet. Its short intervals let the calls that
// wait for a broadcast return early.
func startAmongStandIns(b testing.TB, members int) *Agent {
	cfg := Default("local")
	cfg.Transport, cfg.Cluster.Tags = standin.NewTransport(members), standin.Tags()
	cfg.Cluster.Swim.GossipInterval, cfg.Cluster.QueryTimeoutMult = time.Millisecond, 10_000
	cfg.Cluster.LeavePropagateDelay = time.Millisecond
	var err error
	cfg.Keyring, err = NewKeyring(nil, standin.Key)
	testutil.Require(b, err)
	a, err := Start(cfg)
	testutil.Require(b, err)
	return a
}

func joinStandIns(a *Agent) error {
	return errorIn(a.Join(context.Background(), []string{standin.Addr(0).String()}, false))
}

func errorIn[T any](_ T, err error) error { return err }

// measureCalls times each call with a member of its own, so that no call pays for an earlier one.
func measureCalls(b *testing.B, calls []timedCall) {
	for _, c := range calls {
		for _, members := range standin.Sizes {
			standin.Measure(b, c.name, members, func(t *standin.Timer) func() error {
				a := startAmongStandIns(t, members)
				t.Cleanup(func() { _ = a.Shutdown() })
				testutil.Require(t, joinStandIns(a))
				testutil.Want(t, "members", len(a.Members()), members)
				return c.prepare(t, a)
			})
		}
	}
}

type timedCall struct {
	name    string
	prepare func(*standin.Timer, *Agent) func() error
}

// timedRead describes a method without arguments.
func timedRead[T any](name string, method func(*Agent) T) timedCall {
	return timedCall{name, func(_ *standin.Timer, a *Agent) func() error {
		return standin.Reading(func() T { return method(a) })
	}}
}

// timed describes a call that needs no preparation.
func timed(name string, call func(context.Context, *Agent) error) timedCall {
	return timedCall{name, func(t *standin.Timer, a *Agent) func() error {
		ctx := t.Context()
		return func() error { return call(ctx, a) }
	}}
}

// timedGossip describes a call that only queues a message.
func timedGossip(name string, call func(context.Context, *Agent) error) timedCall {
	return timedCall{name, func(t *standin.Timer, a *Agent) func() error {
		return t.Paced(inside{a}.SerfStats, timed(name, call).prepare(t, a))
	}}
}

func BenchmarkInterfaceReads(b *testing.B) {
	measureCalls(b, []timedCall{
		timedRead("Members", (*Agent).Members), timedRead("View", (*Agent).View),
		timedRead("RatedView", (*Agent).RatedView), timedRead("Tags", (*Agent).Tags),
		timedRead("Stats", (*Agent).Stats), timedRead("Name", (*Agent).Name),
		timedRead("LocalAddr", (*Agent).LocalAddr), timedRead("Done", (*Agent).Done),
		timedRead("Err", (*Agent).Err), timedRead("Recovered", (*Agent).Recovered),
		timedRead("Encryption", (*Agent).Encryption), timedRead("Keyring", (*Agent).Keyring),
		timedRead("WrongKey", (*Agent).WrongKey), timedRead("NameConflicts", (*Agent).NameConflicts),
		timedRead("ReachedLimits", (*Agent).ReachedLimits), timedRead("RecentEvents", (*Agent).RecentEvents),
		timedRead("RecentChanges", (*Agent).RecentChanges),
		timedRead("Coordinate", func(a *Agent) Coordinate { c, _ := a.Coordinate("local"); return c }),
		timedRead("LastFailure", func(a *Agent) Failure { f, _ := a.LastFailure(standin.Name(0)); return f }),
		timed("Changed", func(ctx context.Context, a *Agent) error { return errorIn(a.Changed(ctx, &View{})) }),
		timed("Metrics", func(ctx context.Context, a *Agent) error { return errorIn(a.Metrics(ctx)) }),
		timed("CheckHealth", func(ctx context.Context, a *Agent) error { return a.CheckHealth(ctx) }),
		timed("EachErrorCounter", func(_ context.Context, a *Agent) error {
			a.EachErrorCounter(func(string, uint64) {})
			return nil
		}),
		timed("TakeSamples", func(_ context.Context, a *Agent) error {
			a.TakeSamples(func(string, float64, int) {})
			return nil
		}),
		timed("Subscribe", func(_ context.Context, a *Agent) error {
			a.Subscribe(Filter{}, 64, DropOldest).Close()
			return nil
		}),
	})
}

func BenchmarkInterfaceWrites(b *testing.B) {
	version, seed := 0, []string{standin.Addr(0).String()}
	newTags := func() map[string]string {
		version++
		return map[string]string{"version": fmt.Sprint(version)}
	}
	measureCalls(b, []timedCall{
		timed("SetTags", func(ctx context.Context, a *Agent) error { return a.SetTags(ctx, newTags()) }),
		timed("UpdateTags", func(ctx context.Context, a *Agent) error { return a.UpdateTags(ctx, newTags(), nil) }),
		timed("RefreshTags", func(ctx context.Context, a *Agent) error { return a.RefreshTags(ctx) }),
		timed("ForceLeave", func(ctx context.Context, a *Agent) error { return a.ForceLeave(ctx, "gone", false) }),
		timed("SetLabel", func(_ context.Context, a *Agent) error { return a.SetLabel("east", LabelAccept) }),
		timed("JoinAgain", func(_ context.Context, a *Agent) error { return joinStandIns(a) }),
		timed("JoinEach", func(ctx context.Context, a *Agent) error {
			_, failures, err := a.JoinEach(ctx, seed, false)
			return errors.Join(append(failures, err)...)
		}),
		timed("JoinRetry", func(ctx context.Context, a *Agent) error { return errorIn(a.JoinRetry(ctx, seed, time.Second)) }),
		timed("TestPath", func(ctx context.Context, a *Agent) error {
			return errorIn(a.TestPath(ctx, PathTest{To: standin.Addr(0), Timeout: testutil.HangTimeout}))
		}),
	})
}

// The stand-ins do not support updates, like members of HashiCorp Serf. The times of Broadcast and
// Publish therefore include the agent's questions about that support.
func BenchmarkInterfaceMessages(b *testing.B) {
	payload, peer := make([]byte, 20), standin.Name(0)
	measureCalls(b, []timedCall{
		timedGossip("UserEvent", func(ctx context.Context, a *Agent) error { return a.UserEvent(ctx, "deploy", payload, false) }),
		timedGossip("Broadcast", func(ctx context.Context, a *Agent) error { return a.Broadcast(ctx, payload) }),
		timedGossip("Publish", func(ctx context.Context, a *Agent) error { return a.Publish(ctx, "load", payload) }),
		timedGossip("Query", func(ctx context.Context, a *Agent) error {
			q, err := a.Query(ctx, QueryParams{Name: "load", Payload: payload})
			if err == nil {
				q.Close()
			}
			return err
		}),
		{"Respond", prepareResponses},
		timed("Flush", func(ctx context.Context, a *Agent) error { return a.Flush(ctx) }),
		timed("Send", func(ctx context.Context, a *Agent) error { return a.Send(ctx, peer, payload) }),
		timedGossip("SendDatagram", func(ctx context.Context, a *Agent) error { return a.SendDatagram(ctx, peer, payload) }),
	})
}

func prepareResponses(t *standin.Timer, a *Agent) func() error {
	ctx, queries := t.Context(), a.Subscribe(FilterTypes(QueryEvent), 1, DropOldest)
	return func() error {
		var e Event
		t.Exclude(func() {
			testutil.Require(t, errorIn(a.Query(ctx, QueryParams{Name: "load", Nodes: []string{a.Name()}})))
			var err error
			e, err = queries.Next(ctx)
			testutil.Require(t, err)
		})
		return a.Respond(ctx, e.QueryID(), nil)
	}
}

func BenchmarkInterfaceKeys(b *testing.B) {
	key, spare := base64.StdEncoding.EncodeToString(standin.Key), base64.StdEncoding.EncodeToString(standin.SpareKey)
	measureCalls(b, []timedCall{
		timed("ListKeys", func(ctx context.Context, a *Agent) error { return errorIn(a.ListKeys(ctx)) }),
		timed("InstallKey", func(ctx context.Context, a *Agent) error { return errorIn(a.InstallKey(ctx, spare)) }),
		timed("UseKey", func(ctx context.Context, a *Agent) error { return errorIn(a.UseKey(ctx, key)) }),
		timed("RemoveKey", func(ctx context.Context, a *Agent) error { return errorIn(a.RemoveKey(ctx, spare)) }),
		timed("SetKeyring", func(ctx context.Context, a *Agent) error { return a.SetKeyring(ctx, a.Keyring()) }),
	})
}

func BenchmarkInterfaceLifecycle(b *testing.B) {
	var a *Agent
	standin.MeasureSteps(b, []standin.Step{
		{Call: "Start", Do: func(members int) error { a = startAmongStandIns(b, members); return nil }},
		{Call: "Join", Do: func(int) error { return joinStandIns(a) }},
		{Call: "Leave", Do: func(int) error { return a.Leave(b.Context()) }},
		{Call: "Shutdown", Do: func(int) error { return a.Shutdown() }},
	})
}
