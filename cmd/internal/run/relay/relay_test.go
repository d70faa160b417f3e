package relay_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/shared/runlink"
	"serf/cmd/internal/run/relay"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestAgentSaysWhyThereIsNoReply(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		want := func(member string, body []byte, want string) {
			t.Helper()
			began := time.Now()
			r, _ := wire.Decode[wire.Relayed](w.Relay(w.T.Context(), member, body))
			testutil.Want(t, member, fmt.Sprintf("%s after %v, gone: %v", r.Error, time.Since(began), r.Gone), want)
		}
		w.Hosts[1].Network.Serve(func(ctx context.Context, _ runlink.Request) []byte { <-ctx.Done(); return nil })
		want("n", nil, "member is not known after 0s, gone: true")
		want("n1", make([]byte, wire.RequestBytesMax+1), "request is too large after 0s, gone: false")
		want("n1", wire.Encode(wire.Request{Step: wire.StepCancel}), "timeout after 200ms, gone: false")
		want("n1", wire.Encode(wire.Request{Step: wire.StepCancel, Hold: time.Second}), "timeout after 1s, gone: false")
	})
}

func TestReasonOfANetworkErrorHasNoAddress(t *testing.T) {
	for cause, want := range map[error]string{
		os.NewSyscallError("connect", errors.New("refused")): "refused", os.ErrDeadlineExceeded: "timeout", errors.New("no route"): "no route",
	} {
		testutil.Want(t, "reason", relay.DescribeError(&net.OpError{Op: "dial", Addr: &net.TCPAddr{Port: 1}, Err: cause}), want)
	}
}

func TestAgentRemembersTheLatestRelayedStarts(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		// isRecorded relays a start that the member denies.
		isRecorded := func(m wire.Manifest) bool {
			time.Sleep(time.Millisecond)
			before := fmt.Sprint(w.Agents[0].RecentEvents())
			w.Send("n0", &wire.Request{Version: wire.Version, Step: wire.StepStart, Member: "n0", Run: m})
			synctest.Wait()
			return fmt.Sprint(w.Agents[0].RecentEvents()) != before
		}
		stop, _, _ := runcmd.NewManifest(&runcmd.Command{Name: "a", StopScripts: true})
		testutil.Want(t, "a stop", isRecorded(stop), false)
		testutil.Want(t, "an invalid run", isRecorded(wire.Manifest{}), false)
		var runs []wire.Manifest
		for i := range relay.RecordedMax + 1 {
			m, _, _ := runcmd.NewManifest(&runcmd.Command{Name: fmt.Sprint(i)})
			runs = append(runs, m)
			testutil.Want(t, "a new run", isRecorded(m), true)
		}
		testutil.Want(t, "a recent run", isRecorded(runs[1]), false)
		testutil.Want(t, "an old run", isRecorded(runs[0]), true)
	})
}

func TestMemberMayBePrunedDuringARequest(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		w.Hosts[1].Network.Serve(func(ctx context.Context, _ runlink.Request) []byte {
			if err := errors.Join(w.Agents[1].Leave(ctx), w.Agents[0].ForceLeave(ctx, "n1", true)); err != nil {
				t.Error(err)
			}
			<-ctx.Done()
			return nil
		})
		r, _ := wire.Decode[wire.Relayed](w.Relay(w.T.Context(), "n1", wire.Encode(wire.Request{Step: wire.StepWait})))
		testutil.Want(t, "members", len(w.Agents[0].Members()), 1)
		testutil.Want(t, "reason", r.Error, "timeout")
	})
}

func TestAgentRecordsEachStartedRunOnce(t *testing.T) {
	runtest.InWorld(t, 3, func(w *runtest.World) {
		dry := w.Command("deploy", "n1")
		dry.DryRun = true
		dry.Want("n1 ready: signed by alice")
		w.Command("missing", "n1").Want("n1 no-handler: no handler for missing")
		c := w.Command("deploy", "n1", "n2")
		c.Want("n1 ok", "n2 ok")
		got := w.Agents[0].RecentEvents()
		if len(got) != 1 || got[0].Type.String() != "run-sent" || got[0].Name != "deploy" || string(got[0].Payload) != c.Results["n1"].Run {
			w.T.Errorf("recorded %+v, want the run %s", got, c.Results["n1"].Run)
		}
		if got := w.Agents[1].RecentEvents(); len(got) > 0 {
			w.T.Errorf("n1 has the events %+v", got)
		}
	})
}
