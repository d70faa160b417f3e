package values_test

import (
	"context"
	"errors"
	"fmt"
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
	"serf/agent/shared/access"
	"serf/agent/shared/file"
	. "serf/agent/shared/values"
	"serf/membership/valuetable"
	"serf/sim/testutil"
)

// host is an agent as "serf agent" runs it, with a handler for the value x.
type host struct {
	*Store
	agent   *agent.Agent
	mu      sync.Mutex
	applied []string
	noUse   bool // it has no handler
}

func (h *host) Exist() bool { return !h.noUse }

func (h *host) Apply(text func(string) string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.applied = slices.Compact(append(h.applied, text("x")))
}

const suffix = ".values"

// Write sets one value.
func (h *host) Write(ctx context.Context, name, text string) (valuetable.Result, error) {
	return h.agent.SetValues(ctx, map[string]string{name: text})
}

func (h *host) history() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.applied)
}

// site is a cluster on virtual time whose hosts have real files.
type site struct {
	*agenttest.World
	t     *testing.T
	dir   string // empty: no snapshots
	noUse bool
	hosts map[int]*host
}

// withSite runs test with n joined hosts.
func withSite(t *testing.T, n int, test func(s *site), changes ...func(*site)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := &site{World: agenttest.Cluster(t, 0), t: t, dir: dir, hosts: map[int]*host{}}
		for _, change := range changes {
			change(s)
		}
		for i := range n {
			s.start(i)
		}
		s.Pass(15 * time.Second)
		test(s)
	})
}

func (s *site) snapshot(i int) string { return filepath.Join(s.dir, fmt.Sprint(i), "snapshot") }

// start starts host i, which joins host 0 in the background.
func (s *site) start(i int, changes ...func(*agent.Config)) *host {
	cfg, h := s.Config(i), &host{noUse: s.noUse}
	cfg.Logger = nil
	if s.dir != "" {
		cfg.SnapshotPath = s.snapshot(i)
		testutil.Require(s.t, os.MkdirAll(filepath.Dir(cfg.SnapshotPath), 0o700))
	}
	if i > 0 {
		cfg.Seeds = []string{s.Addr(0)}
	}
	cfg.OnStart = func(a *agent.Agent) { h.Store, h.agent = access.To(a).Values(), a }
	for _, change := range changes {
		change(&cfg)
	}
	cfg.SharesValues = cfg.OnStart != nil
	a, err := agent.Start(cfg)
	testutil.Require(s.t, err)
	s.t.Cleanup(func() { _ = a.Shutdown() })
	if len(cfg.Seeds) > 0 {
		_, _ = a.Join(s.t.Context(), cfg.Seeds, false) // tests also start hosts that are cut off
	}
	if h.Store != nil {
		h.Run(h)
		s.hosts[i] = h
	}
	return h
}

func (s *site) crash(hosts ...int) {
	for _, i := range hosts {
		_ = s.hosts[i].agent.Shutdown()
		delete(s.hosts, i)
	}
	synctest.Wait()
}

func (s *site) set(i int, text string) valuetable.Result {
	s.t.Helper()
	r, err := s.hosts[i].Write(s.t.Context(), "x", text)
	testutil.Require(s.t, err)
	return r
}

// want checks what each running host reads, and what its handler got last.
func (s *site) want(text string) {
	s.t.Helper()
	for i, h := range s.hosts {
		all, _, err := h.Read(s.t.Context())
		synctest.Wait() // the scripts start in the background
		if history := h.history(); err != nil || all["x"].Value != text || len(history) == 0 || history[len(history)-1] != text {
			s.t.Errorf("host %d reads %q, %v, and has applied %q; want %q", i, all["x"].Value, err, history, text)
		}
	}
}

func (s *site) read(i int) string {
	content, err := os.ReadFile(s.snapshot(i) + suffix)
	testutil.Require(s.t, err)
	return string(content)
}

func (s *site) wantResult(got valuetable.Result, members, saved int, confirmed bool, unreached ...string) {
	s.t.Helper()
	if got.Members != members || got.Saved != saved || got.Confirmed != confirmed || !slices.Equal(got.Unreached, unreached) {
		s.t.Errorf("got %+v, want %d members, %d saved, confirmed %v, unreached %q", got, members, saved, confirmed, unreached)
	}
}

func TestAbsentAndNewHostsGetTheValue(t *testing.T) {
	withSite(t, 4, func(s *site) {
		s.set(0, "old")
		s.crash(3)
		s.wantResult(s.set(1, "just crashed"), 3, 3, true, "n3")
		s.Pass(time.Minute)
		s.wantResult(s.set(1, "on"), 3, 3, true, "n3")
		s.start(3)
		s.start(4)
		s.want("on")
		testutil.WantList(s.t, "runs on the returned host", s.hosts[3].history(), "on")
		testutil.WantList(s.t, "runs on the new host", s.hosts[4].history(), "on")
	})
}

func TestHostThatHasLeftIsNamed(t *testing.T) {
	withSite(t, 3, func(s *site) {
		testutil.Require(s.t, s.hosts[2].agent.Leave(s.t.Context()))
		s.wantResult(s.set(0, "on"), 2, 2, true, "n2")
	})
}

func TestOldDiskDoesNotReviveADeletedValue(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.set(0, "on")
		s.crash(2)
		s.set(0, "")
		s.Pass(time.Minute)
		s.start(2)
		s.Pass(time.Minute)
		s.want("")
		testutil.WantList(s.t, "runs", s.hosts[2].history(), "")
	})
}

func TestHostThatStartedAloneIsNotTakenForCurrent(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.set(0, "on")
		s.crash(2)
		s.set(0, "")
		s.Isolate(2)
		h := s.start(2)
		s.Pass(time.Minute)
		testutil.WantList(s.t, "runs", h.history(), "on")
		testutil.Want(s.t, "claims to be current", h.Replica().IsCurrent, false)
		if _, err := h.Write(s.t.Context(), "x", "y"); err == nil {
			s.t.Error("a host that is cut off has accepted a write")
		}
		s.Isolate()
		s.Pass(time.Minute)
		s.want("")
	})
}

func TestHostWithoutAFileDoesNotGuess(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.set(0, "on")
		s.Isolate(2)
		h := s.start(2)
		if all, _, err := h.Read(s.t.Context()); err == nil || len(h.history()) > 0 {
			s.t.Errorf("got %v, %v and the runs %q; want an error", all, err, h.history())
		}
	})
}

func TestReadAfterAJoinByHandHasTheValue(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.set(0, "on")
		h := s.start(2, func(c *agent.Config) { c.Seeds = nil })
		s.Pass(time.Minute)
		_, err := h.agent.Join(s.t.Context(), []string{s.Addr(0)}, false)
		testutil.Require(s.t, err)
		s.want("on")
	})
}

// The files are copied at the moment of the confirmation, as if the power failed then.
func TestConfirmedWriteSurvivesAPowerCut(t *testing.T) {
	withSite(t, 4, func(s *site) {
		s.set(0, "old")
		s.Isolate(0, 1)
		s.Pass(2 * time.Minute)
		s.wantResult(s.set(3, "new"), 2, 2, true, "n0", "n1")
		saved := s.read(2)
		s.crash(0, 1, 2, 3)
		testutil.WriteFile(s.t, s.snapshot(2)+suffix, saved)
		testutil.Require(s.t, os.Remove(s.snapshot(3)+suffix)) // the writer's disk is lost, too
		s.Isolate()
		for i := range 4 {
			s.start(i)
			s.Pass(20 * time.Second)
		}
		s.Pass(5 * time.Minute)
		s.want("new")
	})
}

func TestSidesOfASplitAgreeAfterwards(t *testing.T) {
	withSite(t, 6, func(s *site) {
		s.Isolate(0, 1, 2)
		s.Pass(3 * time.Minute)
		s.set(0, "left")
		_, err := s.hosts[1].Write(s.t.Context(), "only-left", "kept")
		testutil.Require(s.t, err)
		s.Pass(time.Second)
		s.set(5, "right")
		s.Isolate()
		s.Pass(3 * time.Minute)
		s.want("right")
		all, _, _ := s.hosts[4].Read(s.t.Context())
		testutil.Want(s.t, "the other value", all["only-left"], valuetable.Value{Value: "kept", By: "n1"})
	})
}

func TestMissedWriteIsRepaired(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.writeLocally(0, "missed", time.Now())
		s.Pass(2 * time.Minute)
		s.want("missed")
	})
}

// writeLocally makes a write that reaches no other member.
func (s *site) writeLocally(i int, text string, now time.Time) {
	testutil.Require(s.t, s.hosts[i].WriteLocally(map[string]string{"x": text}, now))
}

func TestWriteOnAStaleMemberBeatsAFastClock(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.writeLocally(0, "from the future", time.Now().AddDate(70, 0, 0))
		testutil.Want(s.t, "replaced", s.set(2, "later").Replaced, false)
		s.want("later")
	})
}

func TestLoserOfConcurrentWritesIsTold(t *testing.T) {
	withSite(t, 3, func(s *site) {
		results := make([]valuetable.Result, 2)
		var wg sync.WaitGroup
		for i := range results {
			wg.Go(func() { results[i], _ = s.hosts[i].Write(s.t.Context(), "x", fmt.Sprint(i)) })
		}
		wg.Wait()
		winner := slices.IndexFunc(results, func(r valuetable.Result) bool { return !r.Replaced })
		s.want(fmt.Sprint(winner))
		testutil.Want(s.t, "the other write is replaced", results[1-winner].Replaced, true)
	})
}

func TestWriteWithSilentPeersChangesNothing(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.set(0, "on")
		s.Isolate(0) // no member has failed yet
		if _, err := s.hosts[0].Write(s.t.Context(), "x", "off"); err == nil {
			s.t.Error("the write was accepted")
		}
		s.Isolate()
		s.Pass(2 * time.Minute)
		s.want("on")
	})
}

func TestWriteBeyondALimitChangesNothing(t *testing.T) {
	withSite(t, 2, func(s *site) {
		longest := strings.Repeat(`"<`, valuetable.TextBytesMax/2)
		texts := map[string]string{}
		for i := 1; i < valuetable.ValuesMax; i++ {
			texts[fmt.Sprintf("%064d", i)] = longest
		}
		_, err := s.hosts[0].agent.SetValues(s.t.Context(), texts)
		testutil.Require(s.t, err)
		s.wantResult(s.set(0, longest), 2, 2, true)
		before := s.read(1)
		for _, c := range []struct{ name, text, want string }{
			{"x", longest + "a", "at most 512 bytes"}, {"y", "1", "at most 256 values"}, {"x", "a\nb", "one line"},
			{"x", "a\u2028b", "one line"}, {"x", "\x1b[2J", "control"}, {"x", "\xff", "UTF-8"}, {"", "1", "invalid name"},
			{"-x", "1", "invalid name"}, {"a/b", "1", "invalid name"}, {strings.Repeat("a", 65), "1", "invalid name"},
		} {
			if _, err := s.hosts[1].Write(s.t.Context(), c.name, c.text); err == nil || !strings.Contains(err.Error(), c.want) {
				s.t.Errorf("%q=%.20q: got %v, want %q", c.name, c.text, err, c.want)
			}
		}
		testutil.Want(s.t, "the file is unchanged", s.read(1) == before, true)
	})
}

func TestWriteWithoutSnapshotsIsNotConfirmed(t *testing.T) {
	withSite(t, 2, func(s *site) { s.wantResult(s.set(0, "on"), 2, 0, false) }, withoutDisks)
}

func TestFailingDiskIsReportedAndRetried(t *testing.T) {
	withSite(t, 2, func(s *site) {
		path := s.snapshot(1) + suffix
		testutil.Require(s.t, os.MkdirAll(filepath.Join(path, "in the way"), 0o700))
		s.wantResult(s.set(0, "on"), 2, 1, false)
		s.want("on")
		testutil.Want(s.t, "has an error", s.hosts[1].Status().SaveErr != nil, true)
		testutil.Require(s.t, os.RemoveAll(path))
		s.Pass(2 * time.Second)
		testutil.Require(s.t, s.hosts[1].Status().SaveErr)
		testutil.Want(s.t, "saved", strings.Contains(s.read(1), `"on"`), true)
		s.wantResult(s.importAgain("on"), 2, 2, true)
	})
}

// importAgain imports the text that x already has on host 0.
func (s *site) importAgain(text string) valuetable.Result {
	s.t.Helper()
	r, err := s.hosts[0].Import(s.t.Context(), map[string]string{"x": text}, "")
	testutil.Require(s.t, err)
	return r
}

func TestHungDiskBlocksNeitherReadsNorAStop(t *testing.T) {
	withSite(t, 2, func(s *site) {
		h, hang := s.hosts[1], make(chan struct{})
		defer close(hang)
		content := h.Writer().Content
		h.Writer().Content = func() []byte { defer func() { <-hang }(); return content() }
		s.wantResult(s.set(0, "from a peer"), 2, 1, false)
		s.wantResult(s.set(1, "on"), 2, 1, false)
		began := time.Now()
		s.want("on")
		testutil.Want(s.t, "the time for reads", time.Since(began), 0)
		testutil.Require(s.t, h.agent.CheckHealth(s.t.Context()))
		testutil.Want(s.t, "the error", h.Status().SaveErr, file.ErrHangs)
		began = time.Now()
		s.crash(1)
		if took := time.Since(began); took > file.Patience+time.Second {
			s.t.Errorf("the stop took %v", took)
		}
	})
}

// sample is a file of the first format. It must open forever.
const sample = `{"serf_values":1,"node":"n0","sum":"o67JH2Z5DOKc4BqV","table":` +
	`{"floor":1799100000000,"entries":{"old":{"stamp":1799179000000,"by":"web2"},"x":{"value":"on","stamp":1799179118803,"by":"web1"}}}}` + "\n"

// startWithFile starts host i with the content in its file.
func (s *site) startWithFile(i int, content string) *host {
	testutil.Require(s.t, os.MkdirAll(filepath.Dir(s.snapshot(i)), 0o700))
	testutil.WriteFile(s.t, s.snapshot(i)+suffix, content)
	return s.start(i)
}

func TestStoredSampleOpens(t *testing.T) {
	withSite(t, 0, func(s *site) {
		h := s.startWithFile(0, sample)
		s.want("on")
		_, table, _ := DecodeFile(h.Writer().Content())
		testutil.Want(s.t, "the floor that it would write", table.Floor, 1799100000000)
	})
}

func TestDamagedFileIsKeptAndReplaced(t *testing.T) {
	own := strings.Replace(sample, "n0", "n1", 1)
	sector := strings.Repeat("\x00", 512)
	for _, content := range []string{"", own[:9], own[:80], sector, sector + own[len(own)-9:], "z" + own[1:], strings.Replace(own, `"on"`, `"oo"`, 1)} {
		withSite(t, 1, func(s *site) {
			s.set(0, "of the peer")
			h := s.startWithFile(1, content)
			s.want("of the peer")
			testutil.CheckFile(s.t, h.Status().Damaged, content)
			s.wantResult(s.set(0, "next"), 2, 2, true)
		})
	}
}

func TestForeignFileIsNeverReplaced(t *testing.T) {
	for _, content := range []string{"notes\n", `{"a":1}`, `{"serf_values":2,"node":"n1","table":{}}`} {
		withSite(t, 1, func(s *site) {
			h := s.startWithFile(1, content)
			s.wantResult(s.set(0, "on"), 2, 1, false)
			testutil.Want(s.t, "the file", s.read(1), content)
			testutil.Want(s.t, "has an error", h.Status().SaveErr != nil, true)
		})
	}
}

func TestImageCarriesNoValues(t *testing.T) {
	for _, keepsSnapshot := range []bool{true, false} {
		withSite(t, 2, func(s *site) {
			s.set(0, "staging")
			s.crash(0, 1)
			testutil.Require(s.t, os.CopyFS(filepath.Dir(s.snapshot(2)), os.DirFS(filepath.Dir(s.snapshot(1)))))
			if !keepsSnapshot {
				testutil.Require(s.t, os.Remove(s.snapshot(2)))
			}
			for range 2 { // the snapshot is the host's own at the second start
				s.start(2, func(c *agent.Config) { c.Seeds = nil })
				s.Pass(time.Minute)
				s.want("")
				s.crash(2)
			}
		})
	}
}

func TestFileBesideAnotherMembersSnapshotIsIgnored(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.set(0, "staging")
		s.crash(0, 1)
		testutil.Require(s.t, os.Rename(s.snapshot(1), s.snapshot(0)))
		s.start(0)
		s.want("")
	})
}

func TestRenamedHostKeepsItsValues(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.wantResult(s.set(0, "on"), 1, 1, true)
		for range 2 {
			s.crash(0)
			s.start(0, func(c *agent.Config) { c.Cluster.Swim.Name = "renamed" })
			s.Pass(time.Minute)
			s.want("on")
			s.wantResult(s.importAgain("on"), 1, 1, true)
		}
	})
}

func TestOtherClusterAtAReusedAddressGetsNothing(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.crash(2)
		other := s.start(2, func(c *agent.Config) { c.Cluster.Swim.Name, c.Seeds, c.SnapshotPath = "other", nil, "" })
		s.wantResult(s.set(0, "on"), 2, 2, true, "n2")
		testutil.Want(s.t, "values of the other cluster", other.Status().Values, 0)
	})
}

func TestEmbeddedMemberHasTheValues(t *testing.T) {
	withSite(t, 1, func(s *site) {
		var a *agent.Agent
		s.start(1, func(c *agent.Config) {
			c.OnStart, c.OnMessage = func(started *agent.Agent) { a = started }, func(m agent.Message) { s.t.Errorf("the application got %q", m.Payload) }
		})
		_, changed, err := a.Values(s.t.Context())
		testutil.Require(s.t, err)
		s.wantResult(s.set(0, "on"), 2, 2, true)
		<-changed
		all, _, _ := a.Values(s.t.Context())
		testutil.Want(s.t, "the value", all["x"].Value, "on")
	})
}

func TestUnusedValuesCostNothing(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.Pass(5 * time.Minute)
		stacks := make([]byte, 1<<20)
		// Only these goroutines send requests.
		if stacks = stacks[:runtime.Stack(stacks, true)]; strings.Contains(string(stacks), "values.(*Store)") {
			s.t.Errorf("a store has a goroutine:\n%s", stacks)
		}
		if _, err := os.Stat(s.snapshot(0) + suffix); !errors.Is(err, os.ErrNotExist) {
			s.t.Errorf("there is a file: %v", err)
		}
		s.set(0, "on")
		s.want("on")
	}, withoutHandlers)
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(sample))
	f.Add([]byte(`{"to":"bjA=","table":{"floor":3,"entries":{"x":{"value":"on","stamp":2,"by":"a"}}}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _, _ = DecodeFile(b)
		_, _ = DecodeBackup(b)
		_, _ = DecodePatch(b)
		if m, err := valuetable.DecodeMessage(b); err == nil && m.Table != nil {
			if again, err := valuetable.DecodeMessage(valuetable.Encode(m)); err != nil || !again.Table.Equal(*m.Table) {
				t.Errorf("the table changes on its way: %v", err)
			}
		}
	})
}
