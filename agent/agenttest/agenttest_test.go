package agenttest_test

import (
	"errors"
	"fmt"
	"net"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
)

// statuses returns the statuses of all members as one of them sees them.
func statuses(a *agent.Agent) (s string) {
	for _, m := range a.Members() {
		s += m.Status.String() + " "
	}
	return s
}

func TestPartitionCrashAndReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 5)
		want := func(when string, i int, want string) {
			t.Helper()
			if got := statuses(w.Agents[i]); got != want {
				t.Errorf("%s: n%d sees %s, want %s", when, i, got, want)
			}
		}
		want("at the start", 0, "alive alive alive alive alive ")

		w.Isolate(3, 4)
		w.Pass(time.Minute)
		want("during a partition", 0, "alive alive alive failed failed ")
		want("during a partition", 4, "failed failed failed alive alive ")
		w.Isolate()
		w.Pass(2 * time.Minute)
		want("after the partition", 0, "alive alive alive alive alive ")
		want("after the partition", 4, "alive alive alive alive alive ")

		w.Crash(1)
		w.Pass(time.Minute)
		want("after a crash", 0, "alive failed alive alive alive ")
		w.Start(1)
		w.Pass(time.Second)
		want("after a restart", 0, "alive alive alive alive alive ")
	})
}

func TestLostPacketsDoNotReachMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 3)
		received := func() int {
			m, err := w.Agents[1].Metrics(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return int(m.Transport.PacketsIn)
		}
		w.Lose(1)
		w.Pass(time.Second)
		before := received()
		if before == 0 {
			t.Error("no packets arrive before")
		}
		w.Pass(5 * time.Second)
		if got := received() - before; got > 0 {
			t.Errorf("%d packets arrive, want none", got)
		}
		w.Lose(0.1)
		w.Pass(10 * time.Minute)
		if got := statuses(w.Agents[0]); got != "alive alive alive " {
			t.Errorf("with a loss of 10 %%, n0 sees %s, want all alive", got)
		}
	})
}

func TestMembersAreStartedByTheApplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 2, func(i int, c *agent.Config) {
			c.Cluster.Tags = map[string]string{"member": strconv.Itoa(i)}
		})
		a, err := agent.Start(w.Config(2))
		if err != nil {
			t.Fatal(err)
		}
		defer a.Shutdown()
		if _, err := a.JoinRetry(t.Context(), []string{"n1"}, time.Second); err != nil {
			t.Fatal(err)
		}
		w.Start(3)
		w.Pass(time.Second)
		if got := statuses(w.Agents[0]); got != "alive alive alive alive " {
			t.Errorf("with two more members, n0 sees %s", got)
		}
		if got := a.Tags()["member"]; got != "2" {
			t.Errorf("the member has the tag %q, want the configuration of Cluster", got)
		}
		w.Isolate(2)
		w.Pass(time.Minute)
		if got := statuses(w.Agents[0]); got != "alive alive failed alive " {
			t.Errorf("without the member, n0 sees %s", got)
		}
	})
}

func TestFirstMemberJoinsTheOthersAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 3)
		w.Crash(0)
		w.Start(0)
		if got := statuses(w.Agents[0]); got != "alive alive alive " {
			t.Errorf("n0 sees %s", got)
		}
	})
}

func TestHostNamesAreNotLookedUpInTheRealNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := agenttest.Cluster(t, 1).Agents[0]
		for _, name := range []string{"localhost", "n", "n01", "n99999"} {
			_, err := a.Join(t.Context(), []string{name}, false)
			if dns, ok := errors.AsType[*net.DNSError](err); !ok || !dns.IsNotFound {
				t.Errorf("%s: got %v, want an unknown host", name, err)
			}
		}
	})
}

// fatalRecorder keeps the message of Fatalf instead of failing the test.
type fatalRecorder struct {
	testing.TB
	message chan string
}

func (r fatalRecorder) Fatalf(format string, args ...any) {
	r.message <- fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestMemberOfTheApplicationIsCrashedByShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recorder := fatalRecorder{t, make(chan string)}
		w := agenttest.Cluster(recorder, 2)
		a, err := agent.Start(w.Config(2))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := a.Join(t.Context(), []string{w.Addr(0)}, false); err != nil {
			t.Error(err)
		}
		go w.Crash(2)
		if got := <-recorder.message; !strings.Contains(got, "call Shutdown") {
			t.Errorf("got %q, want the advice to call Shutdown", got)
		}
		_ = a.Shutdown()
		w.Pass(time.Minute)
		if got := statuses(w.Agents[0]); got != "alive alive failed " {
			t.Errorf("n0 sees %s", got)
		}
	})
}
