package run

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/runlink"
	"serf/sim/testutil"
)

func TestAgentSaysWhyThereIsNoReply(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		want := func(member string, body []byte, want string) {
			t.Helper()
			began := time.Now()
			r, _ := decode[relayed](w.relay(w.t.Context(), member, body))
			testutil.Want(t, member, fmt.Sprintf("%s after %v, gone: %v", r.Error, time.Since(began), r.Gone), want)
		}
		w.hosts[1].network.Serve(func(ctx context.Context, _ runlink.Request) []byte { <-ctx.Done(); return nil })
		want("n", nil, "member is not known after 0s, gone: true")
		want("n1", make([]byte, requestBytesMax+1), "request is too large after 0s, gone: false")
		want("n1", encode(request{Step: stepCancel}), "timeout after 200ms, gone: false")
		want("n1", encode(request{Step: stepCancel, Hold: time.Second}), "timeout after 1s, gone: false")
	})
}

func TestReasonOfANetworkErrorHasNoAddress(t *testing.T) {
	for cause, want := range map[error]string{
		os.NewSyscallError("connect", errors.New("refused")): "refused", os.ErrDeadlineExceeded: "timeout", errors.New("no route"): "no route",
	} {
		testutil.Want(t, "reason", describeError(&net.OpError{Op: "dial", Addr: &net.TCPAddr{Port: 1}, Err: cause}), want)
	}
}

func TestAgentRemembersTheLatestRelayedStarts(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		// isRecorded relays a start that the member denies.
		isRecorded := func(m manifest) bool {
			time.Sleep(time.Millisecond)
			before := fmt.Sprint(w.Agents[0].RecentEvents())
			w.send("n0", &request{Version: wireVersion, Step: stepStart, Member: "n0", Run: m})
			synctest.Wait()
			return fmt.Sprint(w.Agents[0].RecentEvents()) != before
		}
		stop, _, _ := newManifest(&Command{Name: "a", StopScripts: true})
		testutil.Want(t, "a stop", isRecorded(stop), false)
		testutil.Want(t, "an invalid run", isRecorded(manifest{}), false)
		var runs []manifest
		for i := range recordedMax + 1 {
			m, _, _ := newManifest(&Command{Name: fmt.Sprint(i)})
			runs = append(runs, m)
			testutil.Want(t, "a new run", isRecorded(m), true)
		}
		testutil.Want(t, "a recent run", isRecorded(runs[1]), false)
		testutil.Want(t, "an old run", isRecorded(runs[0]), true)
	})
}

func TestMemberMayBePrunedDuringARequest(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.hosts[1].network.Serve(func(ctx context.Context, _ runlink.Request) []byte {
			if err := errors.Join(w.Agents[1].Leave(ctx), w.Agents[0].ForceLeave(ctx, "n1", true)); err != nil {
				t.Error(err)
			}
			<-ctx.Done()
			return nil
		})
		r, _ := decode[relayed](w.relay(w.t.Context(), "n1", encode(request{Step: stepWait})))
		testutil.Want(t, "members", len(w.Agents[0].Members()), 1)
		testutil.Want(t, "reason", r.Error, "timeout")
	})
}
