package render

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/cmd/internal/render/serverlist"
	"serf/sim/testutil"
)

func TestFileFollowsDrains(t *testing.T) {
	s := newSite(t)
	s.start()
	s.awaitFile("out", "a b c ")
	s.awaitStatus("(http: 3)")
	s.a.isDrained.Store(true)
	s.b.isDrained.Store(true)
	s.awaitFile("out", "c ")
	s.awaitLog("http: a (127.0.0.1:" + s.a.port + ") is not listed: drained")
	s.c.isDrained.Store(true)
	s.awaitStatus("its previous list is kept")
	wantFile(t, s.options.Out, "c ")
	s.a.isDrained.Store(false)
	s.awaitFile("out", "a ")
	s.awaitStatus("(http: 1)")
}

func TestChecksReplaceALostAgent(t *testing.T) {
	for name, tt := range map[string]struct {
		fault  func(*site)
		status string // a regular expression
	}{
		"stopped":  {func(s *site) { s.agent.Close() }, "cannot get the members"},
		"isolated": {func(s *site) { s.state.Store("isolated") }, `doubtful \(isolated\)`},
		// A busy machine can pause the command for half of the short viewAge.
		"hung": {func(s *site) {
			s.hang.Lock()
			s.t.Cleanup(s.hang.Unlock)
		}, "did not respond|was paused or blocked"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.timing.viewAge = 20 * moment
			s.start()
			s.awaitFile("out", "a b c ")
			tt.fault(s)
			status := regexp.MustCompile(tt.status)
			testutil.Eventually(t, "the status matches "+tt.status, func() bool { return status.MatchString(s.status.Load().(string)) })
			s.b.isSick.Store(true)
			s.awaitFile("out", "a c ")
			s.awaitLog("the server's check is failing: status 503")
			s.b.isSick.Store(false)
			s.awaitFile("out", "a b c ")
			s.awaitLog(" (for ")
		})
	}
}

func TestChecksBeginWhenProbesGoUnanswered(t *testing.T) {
	s := newSite(t)
	s.timing.sample = time.Hour // b must not have its turn just before the probes fail
	s.start()
	s.awaitFile("out", "a b c ")
	s.b.isSick.Store(true)
	s.score.Store(1)
	s.awaitFile("out", "a c ")
	s.awaitLog("the agent may be cut off; the server's check is failing")
	s.score.Store(0)
	s.awaitFile("out", "a b c ")
}

func TestOnlyTheServerOfASuspectIsChecked(t *testing.T) {
	s := newSite(t)
	s.timing.sample = time.Hour // only a has its turn
	s.start()
	s.awaitFile("out", "a b c ")
	s.b.isSick.Store(true)
	s.suspect.Store("b")
	testutil.Eventually(t, "b has failed many checks", func() bool { return s.b.requests.Load() > 10 })
	wantFile(t, s.options.Out, "a b c ")
	testutil.Want(t, "checks of c", s.c.requests.Load(), 0)
	s.b.hasFailed.Store(true)
	s.awaitFile("out", "a c ")
	s.awaitLog("the member has failed; the server's check is failing: status 503")
}

func TestServersSurviveARestartWithoutAgent(t *testing.T) {
	s := newSite(t)
	testutil.WriteFile(t, s.options.Template, nodes+`{{range members}}{{.Tag "zone" "-"}}{{end}}`)
	s.c.isDrained.Store(true)
	stop := s.start()
	s.awaitFile("out", "a b ab-")
	stop()
	s.agent.Close()
	s.a.isSick.Store(true)
	testutil.Require(t, os.Remove(s.options.Out))
	s.start()
	s.awaitStatus("cannot get the members")
	s.awaitLog("http: 1)")
	wantFile(t, s.options.Out, "b ab-")
	testutil.Want(t, "writes", strings.Count(s.log.String(), "wrote"), 2)
}

func TestDoubtfulViewWithoutStateWritesNothing(t *testing.T) {
	for _, template := range []string{`{{len (service "http")}}`, `{{len (service "http" "optional")}}`, `{{len members}}`} {
		s := newSite(t)
		s.state.Store("joining")
		testutil.WriteFile(t, s.options.Template, template)
		testutil.WriteFile(t, s.options.Out, "old")
		testutil.WriteFile(t, statePath(s.options.Out), `{"Version":`)
		s.start()
		s.awaitLog("ignoring the stored servers")
		s.awaitStatus(string(errNoView))
		wantFile(t, s.options.Out, "old")
		s.state.Store("joined")
		s.awaitFile("out", "3")
	}
}

func TestWrongCheckIsFoundAtOneServer(t *testing.T) {
	s := newSite(t)
	s.a.isSick.Store(true)
	s.start()
	s.awaitStatus("-check fails for the announced server a")
	wantFile(t, s.options.Out, "a b c ")
	s.a.isSick.Store(false)
	s.awaitStatus("(http: 3)")
}

func TestLostPacketsDoNotStartAWrongCheck(t *testing.T) {
	s := newSite(t)
	s.a.isSick.Store(true)
	s.start()
	s.awaitStatus("-check fails for the announced server a")
	s.score.Store(1)
	s.c.isDrained.Store(true)
	s.awaitLog("is not listed: drained")
	before := s.a.requests.Load()
	testutil.Eventually(t, "more checks", func() bool { return s.a.requests.Load() > before+5 })
	s.wantLog("may be cut off", 0)
	s.awaitFile("out", "a b ")

	// The score is still above 0 when a cut ends.
	s.state.Store("isolated")
	s.awaitFile("out", "b ")
	s.state.Store("joined")
	s.awaitFile("out", "a b ")
}

func TestBadTemplateLeavesTheOldOneInUse(t *testing.T) {
	s := newSite(t)
	s.start()
	s.awaitFile("out", "a b c ")
	testutil.WriteFile(t, s.options.Template, "{{range")
	s.reread <- syscall.SIGHUP
	s.awaitStatus("the previous template stays in use")
	s.a.isDrained.Store(true)
	s.awaitFile("out", "b c ")
	testutil.WriteFile(t, s.options.Template, "{{len members}}")
	s.reread <- syscall.SIGHUP
	s.awaitFile("out", "3")
	s.awaitStatus("(members: 3)")
}

func TestSecondCommandForAFileIsRejected(t *testing.T) {
	s := newSite(t)
	s.start()
	s.awaitFile("out", "a b c ")
	wantError(t, s.tryStart(), "another serf render is already writing")
}

func TestRejectedTokenEndsTheStart(t *testing.T) {
	for token, want := range map[string]string{"": "Authentication required", "wrong": "Invalid authentication token"} {
		s := newSite(t)
		s.token = token
		wantError(t, s.tryStart(), want)
	}
}

// connectUnless makes the connections of s fail with the error in failure, unless that is nil.
func (s *site) connectUnless(failure *atomic.Pointer[error]) {
	connect := s.options.Connect
	s.options.Connect = func(ctx context.Context) (*rpc.Client, error) {
		if err := failure.Load(); err != nil {
			return nil, *err
		}
		return connect(ctx)
	}
}

func TestAnotherUsersAgentEndsTheCommandIfItIsTheFirst(t *testing.T) {
	var failure atomic.Pointer[error]
	s := newSite(t)
	s.connectUnless(&failure)
	failure.Store(&rpc.ErrOtherUser)
	wantError(t, s.tryStart(), "another user")

	// After a boot, the agent may start later than the command.
	failure.Store(new(errors.New("connection refused")))
	result := make(chan error)
	go func() { result <- run(t.Context(), s.options, s.timing) }()
	s.awaitLog("connection refused")
	failure.Store(&rpc.ErrOtherUser)
	wantError(t, <-result, "another user")
}

func TestImpostorDoesNotEndARunningCommand(t *testing.T) {
	var failure atomic.Pointer[error]
	s := newSite(t)
	s.connectUnless(&failure)
	s.start() // fails the test if the command ends with an error
	s.awaitLog("wrote ")
	failure.Store(&rpc.ErrOtherUser)
	s.agent.Close()
	s.awaitLog("another user")
}

func TestSinglePrintNeedsATrustedView(t *testing.T) {
	s := newSite(t)
	var text strings.Builder
	s.options.Out, s.options.Stdout, s.options.Tags = "", &text, map[string]string{"zone": "(a|c)"}
	s.score.Store(1)
	testutil.Require(t, Run(t.Context(), s.options))
	testutil.Want(t, "checks", s.a.requests.Load()+s.c.requests.Load(), 1)
	s.awaitLog("is not listed: it does not match -tag")
	s.state.Store("isolated")
	wantError(t, Run(t.Context(), s.options), "doubtful")
	testutil.Want(t, "text", text.String(), "a c ")
}

// stepWithoutReadings runs the loop at each interval for an hour, while no poll ends.
func stepWithoutReadings(t *testing.T, interval time.Duration) *site {
	s := newSite(t)
	s.timing.viewAge, s.timing.remind = time.Minute, 2*time.Hour
	r, err := newRenderer(t.Context(), s.options, s.timing, printLines(&s.log))
	testutil.Require(t, err)
	began := time.Now()
	k := newKeeper(s.options, s.timing, r, reading{view: serverlist.View{Connection: 1}, at: began})
	k.statePath = statePath(s.options.Out)
	for passed := time.Duration(0); passed <= time.Hour; passed += interval {
		k.step(t.Context(), began.Add(passed))
	}
	return s
}

func TestPauseIsNotBlamedOnTheAgent(t *testing.T) {
	s := stepWithoutReadings(t, time.Hour)
	s.wantLog("did not respond", 0)
	s.wantLog("this command was paused or blocked for 1h0m0s", 1)
}

func TestHungAgentIsNotTakenForAPause(t *testing.T) {
	s := stepWithoutReadings(t, 20*time.Second)
	s.wantLog("the agent did not respond within 1m0s", 1)
	s.wantLog("was paused or blocked", 0)
}

// The loop has spent an hour on the disk, and the polls have continued meanwhile.
func TestSlowDiskDoesNotOutdateTheView(t *testing.T) {
	s := newSite(t)
	s.timing.viewAge = time.Minute
	r, err := newRenderer(t.Context(), s.options, s.timing, printLines(&s.log))
	testutil.Require(t, err)
	began := time.Now().Add(-time.Hour)
	k := newKeeper(s.options, s.timing, r, reading{view: serverlist.View{Connection: 1}, at: began})
	k.statePath = statePath(s.options.Out)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	k.step(ctx, began)

	agent, err := newSource(s.options)
	testutil.Require(t, err)
	defer agent.close()
	var group sync.WaitGroup
	group.Go(func() { agent.follow(ctx, s.timing, k.readings) })
	testutil.Eventually(t, "the polls continue", func() bool { return s.polls.Load() > 2 })
	s.a.isDrained.Store(true)
	before := s.polls.Load()
	testutil.Eventually(t, "the polls continue", func() bool { return s.polls.Load() > before+1 })
	cancel()
	group.Wait()
	k.step(ctx, time.Now())
	s.wantLog("[ERR]", 0)
	testutil.Want(t, "listed servers", len(k.input["http"].servers), 2)
}
