package check

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/agent/journal"
	"serf/agent/shared/procgroup"
	"serf/sim/testutil"
)

// fixture is a cluster in which member 1 has the tag port_http=80 and a check for it.
type fixture struct {
	*agenttest.World
	t        *testing.T
	monitor  *Monitor
	tagsFile string

	mu       sync.Mutex
	result   func(ctx context.Context) error
	attempts []netip.AddrPort
	seen     []string // the tags of member 1 that member 0 has seen since the last call of want
}

func pass(context.Context) error { return nil }
func fail(context.Context) error { return errors.New("status 503") }

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func withFixture(t *testing.T, first func(context.Context) error, test func(f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, result: first, tagsFile: filepath.Join(t.TempDir(), "tags.json")}
		f.World = agenttest.Cluster(t, 1, f.configure)
		go f.observe(f.Agents[0])
		f.start()
		test(f)
	})
}

func (f *fixture) configure(i int, cfg *agent.Config) {
	if i != 1 {
		return
	}
	f.monitor = New(journal.New(journal.Options{}))
	f.monitor.attempt = func(_ Check, ctx context.Context, addr netip.AddrPort) Result {
		f.mu.Lock()
		f.attempts = append(f.attempts, addr)
		result := f.result
		f.mu.Unlock()
		err := result(ctx)
		if r, ok := errors.AsType[rejected](err); ok {
			return Result{Redirect: "https://a/up", doubt: resultOf(r.error).Result}
		}
		return resultOf(err)
	}
	f.t.Cleanup(f.monitor.Close)
	f.monitor.Set(mustParse(f.t, "http=tcp"), DefaultInterval)
	cfg.Cluster.Tags, cfg.TagsFile, cfg.TagFilter = map[string]string{"port_http": "80"}, f.tagsFile, f.monitor
}

// start starts member 1, and returns between its first two attempts.
func (f *fixture) start() {
	a := f.Start(1)
	f.monitor.Start(a)
	f.Pass(DefaultInterval / 2)
}

func (f *fixture) observe(a *agent.Agent) {
	last := "none"
	for view, err := a.View(), error(nil); err == nil; view, err = a.Changed(f.t.Context(), view) {
		if len(view.Members) == 2 && text(view.Members[1].Tags) != last {
			last = text(view.Members[1].Tags)
			f.mu.Lock()
			f.seen = append(f.seen, last)
			f.mu.Unlock()
		}
	}
}

func text(tags map[string]string) string {
	return strings.ReplaceAll(strings.Trim(strings.TrimPrefix(fmt.Sprint(tags), "map"), "[]"), ":", "=")
}

// attempt lets the time of one attempt pass for each result.
func (f *fixture) attempt(results ...func(context.Context) error) {
	for _, result := range results {
		f.setResult(result)
		f.Pass(DefaultInterval)
	}
}

func (f *fixture) setResult(result func(context.Context) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.result = result
}

// takeAttempts returns the addresses of the attempts since the last call.
func (f *fixture) takeAttempts() (attempts []netip.AddrPort) {
	f.mu.Lock()
	defer f.mu.Unlock()
	attempts, f.attempts = f.attempts, nil
	return attempts
}

// want checks the state of the check, and the tags that member 0 has seen since the last call.
func (f *fixture) want(status string, seen ...string) {
	f.t.Helper()
	got := fmt.Sprint(f.monitor.Statuses())
	f.mu.Lock()
	defer f.mu.Unlock()
	if got != "["+status+"]" || !slices.Equal(f.seen, seen) {
		f.t.Fatalf("got %s and the tags %q, want [%s] and %q", got, f.seen, status, seen)
	}
	f.seen = nil
}

func (f *fixture) update(set map[string]string, remove ...string) error {
	defer f.Pass(time.Second)
	return f.Agents[1].UpdateTags(f.t.Context(), set, remove)
}

func TestOnlyResultsInARowChangeAService(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		f.want("up", "port_http=80")
		f.attempt(fail, fail, pass, fail, fail)
		f.want("up")
		f.attempt(fail)
		f.want("down: status 503", "down_http=80")
		f.attempt(pass, fail, pass)
		f.want("down: status 503")
		f.attempt(pass)
		f.want("up", "port_http=80")
		if s := f.monitor.Statuses()[0]; s.Reason != "" || time.Since(s.PassedAt) >= DefaultInterval {
			f.t.Errorf("got the reason %q and a pass %v ago", s.Reason, time.Since(s.PassedAt))
		}
		if _, err := os.Stat(f.tagsFile); err == nil {
			f.t.Error("a result has written the tags file")
		}
	})
}

func TestPassedAtIsTheStartOfAnAttempt(t *testing.T) {
	start := make(chan time.Time, 1)
	slow := func(ctx context.Context) error {
		start <- time.Now()
		sleep(ctx, DefaultInterval/4)
		return nil
	}
	withFixture(t, slow, func(f *fixture) {
		if got, want := f.monitor.Statuses()[0].PassedAt, <-start; !got.Equal(want) {
			f.t.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestRestartDoesNotChangeTheTag(t *testing.T) {
	withFixture(t, hang, func(f *fixture) {
		f.Pass(time.Second)
		f.want("down: no result after 2s", "down_http=80")
		f.Crash(1)
		f.monitor.Close()
		f.start()
		f.Pass(time.Second)
		f.want("down: no result after 2s")
	})
}

func TestSlowCheckDelaysTheStartByASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New(nil)
		defer m.Close()
		m.attempt = func(c Check, ctx context.Context, _ netip.AddrPort) Result {
			sleep(ctx, map[string]time.Duration{"fast": time.Millisecond, "slow": time.Minute, "hung": time.Hour}[c.name])
			return resultOf(ctx.Err())
		}
		m.Set(mustParse(t, "fast=tcp", "slow=tcp", "hung=tcp"), 5*time.Minute)
		w := agenttest.Cluster(t, 0, func(_ int, cfg *agent.Config) {
			cfg.Cluster.Tags, cfg.TagFilter = map[string]string{"port_fast": "1", "port_slow": "2", "port_hung": "3"}, m
		})
		start := time.Now()
		a := w.Start(0)
		m.Start(a)
		if got := text(a.View().Local.Tags); time.Since(start) != openWait || got != "down_hung=3 down_slow=2 port_fast=1" {
			t.Errorf("got %s after %v", got, time.Since(start))
		}
		w.Pass(time.Minute)
		if got := text(a.View().Local.Tags); got != "down_hung=3 port_fast=1 port_slow=2" {
			t.Errorf("after the first result: got %s", got)
		}
	})
}

func TestTagsFileKeepsThePort(t *testing.T) {
	withFixture(t, fail, func(f *fixture) {
		testutil.Require(f.t, f.update(map[string]string{"role": "web"}))
		f.want("down: status 503", "down_http=80", "down_http=80 role=web")
		testutil.CheckFile(f.t, f.tagsFile, "{\n  \"port_http\": \"80\",\n  \"role\": \"web\"\n}")
		if got := text(f.Agents[1].Tags()); got != "port_http=80 role=web" {
			f.t.Errorf("Tags returns %s", got)
		}
		f.Crash(1)
		f.monitor.Close()
		testutil.WriteFile(f.t, f.tagsFile, `{"port_http": "80", "down_http": "81"}`)
		f.setResult(pass)
		f.start()
		f.want("up", "port_http=80")
	})
}

func TestDeletedTagPausesTheCheck(t *testing.T) {
	const paused = "paused until the tag port_http is set"
	withFixture(t, pass, func(f *fixture) {
		f.want("up", "port_http=80")
		for _, c := range []struct {
			result       func(context.Context) error
			status, tags string
		}{{fail, "down: status 503", "down_http=81"}, {pass, "up", "port_http=81"}} {
			testutil.Require(f.t, f.update(nil, "port_http"))
			f.takeAttempts()
			f.attempt(c.result, c.result)
			f.want(paused, "")
			if attempts := f.takeAttempts(); len(attempts) > 0 {
				f.t.Fatalf("a paused check has tested %v", attempts)
			}
			testutil.Require(f.t, f.update(map[string]string{"port_http": "81"}))
			f.want(c.status, c.tags)
			if got := f.takeAttempts()[0]; got != netip.AddrPortFrom(f.Agents[1].LocalAddr().Addr(), 81) {
				f.t.Errorf("the check has tested %v", got)
			}
		}
	})
}

func TestRejectedTagsChangeNothing(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		err := f.update(map[string]string{"down_http": "80"})
		if !errors.Is(err, agent.ErrReservedTag) || err.Error() != `the tag down_http is set by the check "http"` {
			f.t.Errorf("got %v", err)
		}
		f.want("up", "port_http=80")
		testutil.Require(f.t, f.update(map[string]string{"a": strings.Repeat("a", 500)}, "port_http"))
		if err := f.update(map[string]string{"port_http": "80"}); !errors.Is(err, agent.ErrTagsTooLong) {
			f.t.Errorf("a tag that does not fit after the first result: got %v", err)
		}
		if s := f.monitor.Statuses()[0]; !s.Paused {
			f.t.Errorf("the check is %v", s)
		}
	})
}

func TestLongestTagsCanGoDown(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		tags := map[string]string{"a": strings.Repeat("a", 512)}
		for f.Agents[1].UpdateTags(f.t.Context(), tags, nil) != nil {
			tags["a"] = tags["a"][1:]
		}
		f.attempt(fail, fail, fail, fail)
		tags["down_http"] = "80"
		if !maps.Equal(f.Agents[0].Members()[1].Tags, tags) {
			f.t.Errorf("got %v", f.Agents[0].Members()[1].Tags)
		}
	})
}

func TestSetKeepsWhatHasNotChanged(t *testing.T) {
	withFixture(t, fail, func(f *fixture) {
		set := func(result func(context.Context) error, interval time.Duration, texts ...string) {
			f.setResult(result)
			f.monitor.Set(mustParse(f.t, texts...), interval)
			f.Pass(time.Second / 2)
		}
		set(pass, time.Hour, "http=tcp")
		f.want("down: status 503", "down_http=80")
		set(pass, time.Hour, "http=/healthz")
		f.want("up", "port_http=80")
		set(fail, time.Hour, "http=/other")
		f.want("down: status 503", "down_http=80")
		set(fail, time.Hour)
		f.want("", "port_http=80")
		set(hang, time.Second, "http=tcp")
		f.want(noResult)
		f.Pass(time.Second)
		f.want("down: no result after 1s", "down_http=80")
	})
}

func TestProgramThatCannotBeKilledRunsOnce(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		f.takeAttempts()
		released := make(chan error)
		f.setResult(func(context.Context) error { return <-released })
		f.Pass(time.Minute)
		f.want("down: processes from an earlier attempt are still running", "port_http=80", "down_http=80")
		if n := len(f.takeAttempts()); n != 1 {
			f.t.Errorf("%d attempts have started", n)
		}
		f.setResult(pass)
		close(released)
		f.attempt(pass, pass)
		f.want("up", "port_http=80")
	})
}

func TestMonitorWithoutChecksHasNoGoroutine(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		runs := func() bool {
			stacks := make([]byte, 1<<20)
			return strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "check.(*Monitor)")
		}
		before := runs()
		f.monitor.Set(nil, DefaultInterval)
		synctest.Wait()
		if !before || runs() {
			f.t.Errorf("goroutines with a check: %v; without: %v", before, runs())
		}
	})
}

func (f *fixture) drain(reason string) (release func()) {
	release, err := f.monitor.drainAll(reason)
	testutil.Require(f.t, err)
	return release
}

func TestDrainLastsUntilAPassAfterItsRelease(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		first, second := f.drain("deploy"), f.drain("backup")
		f.attempt(pass)
		f.want("drained: deploy (up)", "port_http=80", "down_http=80")
		f.attempt(fail, fail, fail)
		f.want("drained: deploy (down: status 503)")
		first()
		first()
		f.attempt(pass, pass)
		f.want("drained: backup (up)")
		f.setResult(fail)
		second()
		f.Pass(DefaultInterval / 2)
		f.want("up")
		f.attempt(pass)
		f.want("up", "port_http=80")
	})
}

func TestRestartEndsADrain(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		f.drain("deploy")
		testutil.Require(f.t, f.update(map[string]string{"role": "web"}))
		testutil.CheckFile(f.t, f.tagsFile, "{\n  \"port_http\": \"80\",\n  \"role\": \"web\"\n}")
		f.Crash(1)
		f.monitor.Close()
		f.start()
		if got := text(f.Agents[0].Members()[1].Tags); got != "port_http=80 role=web" {
			f.t.Errorf("got %s", got)
		}
	})
}

func TestDrainTagLastsUntilItIsDeleted(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		testutil.Require(f.t, f.update(map[string]string{"drain_http": "disk"}))
		f.want("drained: disk (up)", "port_http=80", "down_http=80 drain_http=disk")
		f.drain("deploy")()
		f.attempt(pass, pass)
		f.Crash(1)
		f.monitor.Close()
		f.start()
		f.want("drained: disk (up)")
		testutil.Require(f.t, f.update(map[string]string{"drain_http": ""}))
		f.want("drained: no reason given (up)", "down_http=80 drain_http=")
		testutil.Require(f.t, f.update(nil, "drain_http"))
		f.want("up", "port_http=80")
	})
}

// takeLog returns the lines of the monitor, and starts a new log.
func takeLog(m *Monitor) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var lines []string
	for _, line := range m.log.Tail() {
		lines = append(lines, fmt.Sprint(map[bool]string{true: "WARN "}[line.Level == journal.Warn], strings.TrimPrefix(line.Body(), "Check 'http' ")))
	}
	m.log = journal.New(journal.Options{})
	return strings.Join(lines, "\n")
}

func TestEachChangeIsLoggedOnce(t *testing.T) {
	const idle = `WARN the tag drain_http does not drain anything, because there is no check "http"; add the check, or delete the tag`
	moved := func(context.Context) error { return redirect("/login") }
	withFixture(t, hang, func(f *fixture) {
		want := func(lines ...string) {
			t.Helper()
			testutil.Require(t, f.Agents[1].RefreshTags(f.t.Context()))
			testutil.Want(t, "log", takeLog(f.monitor), strings.Join(lines, "\n"))
		}
		f.attempt(hang)
		want("WARN is down: no result after 1s", "WARN is down: no result after 2s")
		f.attempt(moved, moved, moved, moved)
		want("WARN passes with a redirect to /login, so it cannot test the service itself; exempt its path from the redirect, or use http=URL if this host serves the target", "is up")
		testutil.Require(t, f.update(map[string]string{"drain_http": "disk"}))
		want("is up; its service is drained (reason: disk)")
		f.attempt(fail, fail, fail, fail)
		want("is down: status 503; its service is drained (reason: disk)")
		testutil.Require(t, f.update(nil, "port_http"))
		want("is paused until the tag port_http is set")
		testutil.Require(t, f.update(map[string]string{"port_http": "x"}, "drain_http"))
		want()
		testutil.Want(t, "tags", text(f.Agents[1].View().Local.Tags), "port_http=x")
		testutil.Require(t, f.update(map[string]string{"port_http": "80"}))
		want("WARN is down: status 503")
		testutil.Require(t, f.update(nil, "port_http"))
		want("is paused until the tag port_http is set")

		f.monitor.Set(nil, DefaultInterval)
		testutil.Require(t, f.update(map[string]string{"port_http": "80", "drain_http": "disk"}))
		want(idle)
	})
}

// bare is a monitor that needs no cluster. Its services a and b have the ports 1 and 2.
type bare struct {
	*Monitor
	t     *testing.T
	began time.Time
	tags  map[string]string

	mu       sync.Mutex
	attempts []string // "NAME[PATH]@TIME"
}

func withBare(t *testing.T, interval time.Duration, result func(context.Context) error, test func(m *bare)) {
	synctest.Test(t, func(t *testing.T) {
		m := &bare{Monitor: New(journal.New(journal.Options{})), t: t, began: time.Now(), tags: map[string]string{"port_a": "1", "port_b": "2"}}
		defer m.Close()
		m.attempt = func(c Check, ctx context.Context, _ netip.AddrPort) Result {
			m.mu.Lock()
			m.attempts = append(m.attempts, fmt.Sprint(c.name, c.path, "@", time.Since(m.began)))
			m.mu.Unlock()
			return resultOf(result(ctx))
		}
		m.Set(mustParse(t, "a=tcp", "b=tcp"), interval)
		test(m)
	})
}

func (m *bare) open() { m.Open(netip.IPv6Loopback(), m.tags) }

// newAgent starts an agent whose filter is m.
func (m *bare) newAgent() *agent.Agent {
	return agenttest.Cluster(m.t, 0, func(_ int, cfg *agent.Config) { cfg.Cluster.Tags, cfg.TagFilter = m.tags, m.Monitor }).Start(0)
}

// during returns the sorted attempts since the last call, after a time.
func (m *bare) during(d time.Duration) string {
	time.Sleep(d)
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	defer func() { m.attempts = nil }()
	return strings.Join(slices.Sorted(slices.Values(m.attempts)), " ")
}

func TestReloadRestartsOnlyWhatHasChanged(t *testing.T) {
	withBare(t, time.Minute, pass, func(m *bare) {
		testutil.Want(t, "before the start", fmt.Sprint(m.Statuses()), "[no result yet no result yet]")
		m.Apply(m.tags)
		testutil.Want(t, "before the start", m.during(time.Second), "")
		m.open()
		testutil.Want(t, "start", m.during(time.Second), "a@1s b@1s")
		m.Set(mustParse(t, "a=tcp", "b=/new"), time.Minute)
		testutil.Want(t, "other path", m.during(time.Second), "b/new@2s")
		m.Set(mustParse(t, "a=tcp"), time.Millisecond)
		testutil.Want(t, "shortest interval", m.during(2*time.Second), "a@3s a@4s a@5s")
		m.Apply(map[string]string{"port_a": "1", "drain_a": "disk"})
		takeLog(m.Monitor)
		m.Set(nil, time.Minute)
		testutil.Want(t, "warning", strings.HasPrefix(takeLog(m.Monitor), "WARN the tag drain_a does not drain anything"), true)
	})
}

func TestPausedCheckDoesNotDelayTheStart(t *testing.T) {
	withBare(t, time.Minute, pass, func(m *bare) {
		delete(m.tags, "port_b")
		m.open()
		testutil.Want(t, "delay", time.Since(m.began), 0)
		testutil.Want(t, "down", m.Statuses()[0].IsDown() || m.Statuses()[1].IsDown(), false)
		m.tags["port_b"] = "2"
		testutil.Want(t, "before the first result", text(m.Apply(m.tags)), "port_a=1")
	})
}

func TestStatusHasTheTimesOfFailures(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		for _, step := range []struct {
			result       func(context.Context) error
			failed, down bool
		}{{pass, false, false}, {fail, true, false}, {fail, true, false}, {fail, true, true}, {pass, false, true}, {pass, false, false}} {
			before := time.Now()
			f.attempt(step.result)
			if s := f.monitor.Statuses()[0]; s.FailedAt.After(before) != step.failed || s.DownAt.After(before) != step.down {
				t.Errorf("got %#v, want failed %v and down %v", s, step.failed, step.down)
			}
		}
	})
}

func TestAttemptOfAReplacedCheckDoesNotCount(t *testing.T) {
	withBare(t, time.Minute, hang, func(m *bare) {
		m.open()
		m.Set(mustParse(t, "a=/new"), time.Minute)
		m.during(time.Second)
		testutil.Want(t, "status", fmt.Sprint(m.Statuses()), "[no result yet]")
	})
}

func TestCloseWaitsForProgramsToExit(t *testing.T) {
	slowExit := func(ctx context.Context) error {
		<-ctx.Done()
		time.Sleep(procgroup.KillDelay)
		return nil
	}
	withBare(t, time.Minute, slowExit, func(m *bare) {
		m.open()
		start := time.Now()
		m.Close()
		testutil.Want(t, "delay", time.Since(start), procgroup.KillDelay)
	})
}

func TestEarlierProgramMayExitWithinTheInterval(t *testing.T) {
	slowExit := func(ctx context.Context) error {
		time.Sleep(90 * time.Second)
		return nil
	}
	withBare(t, time.Minute, slowExit, func(m *bare) {
		m.open()
		m.during(88 * time.Second)
		testutil.Want(t, "status", m.Statuses()[0].Reason, "no result after 1m0s")
		m.Close()
		time.Sleep(time.Hour)
	})
}

func TestResultBeforeStartIsAnnounced(t *testing.T) {
	withBare(t, time.Hour, func(context.Context) error { time.Sleep(2 * openWait); return nil }, func(m *bare) {
		a := m.newAgent()
		m.during(time.Minute)
		m.Start(a)
		m.during(time.Second)
		testutil.Want(t, "tags", text(a.View().Local.Tags), "port_a=1 port_b=2")
	})
}

func TestOneRefusalShowsAnExitButChangesNoTag(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Require(t, err)
	listener.Close()
	refusal := Check{}.reason(t.Context(), netip.MustParseAddrPort(listener.Addr().String()))
	for failure, isExit := range map[error]bool{
		refusal: true, badStatus(502): true, fmt.Errorf("%w after a redirect", badStatus(502)): true,
		badStatus(503): false, errors.New("no result after 2s"): false,
	} {
		withFixture(t, pass, func(f *fixture) {
			f.attempt(func(context.Context) error { return failure }, pass)
			f.want("up", "port_http=80")
			status := f.monitor.Statuses()[0]
			testutil.Want(t, fmt.Sprint("an exit after ", failure), !status.ExitedAt.IsZero(), isExit)
			testutil.Want(t, "it was never down", status.DownAt.IsZero(), true)
		})
	}
}

func TestRedirectIsKnownWhileItKeepsTheServiceUp(t *testing.T) {
	moved := func(context.Context) error { return redirect("/login") }
	withFixture(t, moved, func(f *fixture) {
		want := func(what, target string) {
			t.Helper()
			testutil.Want(t, what, f.monitor.Redirects()["http"], target)
		}
		want("at the start", "/login")
		f.attempt(fail)
		want("after one failure", "/login")
		f.attempt(fail, fail)
		want("while down", "")
		f.attempt(moved, moved)
		want("when up again", "/login")
		f.attempt(pass)
		want("after the exemption", "")
	})
}
