package doctor

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/internal/diag"
	"serf/agent/shared/access"
	"serf/eventbus"
	"serf/sim/testutil"
	"serf/swim"
	"serf/transport/envelope"
)

// withFacts is the access to an agent that knows the given facts.
type withFacts struct {
	diag.Access
	facts diag.Facts
}

func (w withFacts) Facts() diag.Facts { return w.facts }

// checkState requires that the warnings and failures about files and events match want.
func checkState(t *testing.T, a *agent.Agent, access diag.Access, snapshot, want string) {
	t.Helper()
	found := make(chan Check, hostFindingsMax)
	r := &run{Agent: a, access: access, caller: t.Context(), checks: found, started: time.Now()}
	if snapshot != "" {
		r.Files = []File{{snapshotKey, snapshot}}
	}
	r.checkFiles()
	r.checkIncidents()
	close(found)
	var checks []Check
	for c := range found {
		checks = append(checks, c)
	}
	if got := strings.Join(lines(checks, Warn, Fail), "\n"); !regexp.MustCompile("^" + want + "$").MatchString(got) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFactsOfTheAgentBecomeFindings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, dir := start(t, 1, new(atomic.Value))[0], t.TempDir()
		ago := func(d time.Duration) time.Time { return time.Now().Add(-d) }
		for _, c := range []struct {
			facts      diag.Facts
			path, want string
		}{
			{diag.Facts{}, "snapshot", ""},
			{diag.Facts{EventsMissedAt: ago(time.Minute)}, "snapshot", "warn events: 1m0s ago, .* => see the manual.*"},
			{diag.Facts{EventsMissedAt: ago(2 * missedEventsAgeMax)}, "snapshot", ""},
			{diag.Facts{Stalled: 8 * time.Second, StalledAt: ago(time.Second)}, "snapshot", "warn delay: this agent stalled for 8s .*CPU.*"},
			{diag.Facts{Stalled: 8 * time.Second, StalledAt: ago(time.Hour)}, "snapshot", ""},
			{diag.Facts{SnapshotErr: syscall.EROFS}, "snapshot", "fail files: the snapshot cannot be written: read-only file system => .*"},
			{diag.Facts{SnapshotErr: os.ErrNotExist}, "gone/snapshot", "fail files: the snapshot cannot be written: .*"},
			{diag.Facts{SnapshotErr: syscall.EIO, SnapshotReplacedAt: ago(0)}, "snapshot", "fail files: .*"},
			{diag.Facts{SnapshotReplacedAt: ago(time.Second)}, "snapshot", "warn files: another process changed .*"},
			{diag.Facts{SnapshotReplacedAt: ago(2 * recentlyMax)}, "snapshot", ""},
		} {
			checkState(t, a, withFacts{facts: c.facts}, filepath.Join(dir, c.path), c.want)
		}
	})
}

// The limit of a key is for all members together, as in the warning of the log.
func TestWornKeyDependsOnTheNumberOfMembers(t *testing.T) {
	key := []byte(strings.Repeat("a", 16))
	path, sum := filepath.Join(t.TempDir(), "keyring"), sha256.Sum256(append([]byte("serf seal count\x00"), key...))
	testutil.WriteFile(t, path+".sealed", fmt.Sprintf(`{"%x":%d}`, sum[:16], uint64(1<<32/6)))
	synctest.Test(t, func(t *testing.T) {
		ring, err := envelope.NewKeyring(nil, key)
		testutil.Require(t, err)
		agents := start(t, 6, new(atomic.Value), func(c *agent.Config) {
			c.Keyring = ring
			if c.Cluster.Swim.Name == "n1" {
				c.KeyringFile = path
			}
		})
		checkState(t, agents[0], withFacts{}, "", "warn key-worn: this agent has encrypted 7158.*")
		testutil.Require(t, agents[5].Leave(t.Context()))
		<-time.After(10 * time.Second)
		checkState(t, agents[0], withFacts{}, "", "")
	})
}

func TestMissedEventsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agents := start(t, 2, new(atomic.Value))
		a := agents[0]
		inspector := access.To(a).Doctor()
		<-time.After(time.Minute)
		checkState(t, a, inspector, "", "")
		// No member has the events before this one, as after a crash of their sender.
		event := eventbus.AppendUser([]byte{byte(swim.TypeUser)}, &eventbus.UserMessage{LTime: 5, Name: []byte("deploy")})
		if err := access.To(agents[1]).Doctor().Send(here, event); err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Minute)
		checkState(t, a, inspector, "", "warn events: .* ago, this agent found that it had missed user events.*events_missed")
		if got := a.Stats()["trouble"]["events_missed"]; got != "4" {
			t.Errorf("got events_missed %q, want 4", got)
		}
	})
}

func TestSnapshotErrorIsReportedUntilCorrected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		dir := filepath.Join(t.TempDir(), "state")
		path := filepath.Join(dir, "snapshot")
		must(os.Mkdir(dir, 0o755))
		a := start(t, 1, new(atomic.Value), func(c *agent.Config) { c.SnapshotPath = path })[0]
		checkState(t, a, access.To(a).Doctor(), path, "")
		must(os.RemoveAll(dir))
		must(a.UserEvent(t.Context(), "deploy", nil, false))
		<-time.After(2 * recentlyMax)
		checkState(t, a, access.To(a).Doctor(), path, "fail files: the snapshot cannot be written: .*"+regexp.QuoteMeta(path)+".*")
		must(os.Mkdir(dir, 0o755))
		<-time.After(2 * recentlyMax)
		checkState(t, a, access.To(a).Doctor(), path, "")
	})
}

// findings runs a doctor for a, and returns its findings with this ID.
func findings(t *testing.T, a *agent.Agent, o Options, id string) string {
	t.Helper()
	checks, err := New(Config{Agent: a, Node: a.Name(), Bind: here, Advertise: here}).Start(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	var found []Check
	for c := range checks {
		if c.ID == id {
			found = append(found, c)
		}
	}
	return strings.Join(lines(found, OK, Warn, Fail), "\n")
}

func wantFindings(t *testing.T, a *agent.Agent, o Options, id, want string) {
	t.Helper()
	if got := findings(t, a, o, id); !regexp.MustCompile("^" + want + "$").MatchString(got) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAgentThatHasNotJoinedFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := start(t, 1, new(atomic.Value), func(c *agent.Config) { c.ExpectPeers = true })[0]
		wantFindings(t, a, Options{Quick: true}, "cluster", "fail cluster: this agent has not joined: [^;]* => .*")
		_, _ = a.Join(t.Context(), []string{there.String()}, false)
		wantFindings(t, a, Options{}, "cluster", "fail cluster: .*; last error: failed to join 10.0.0.2:7946: .*")
	})
}

func TestIsolatedAgentNamesReapedMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cut atomic.Value
		a := start(t, 3, &cut, func(c *agent.Config) { c.Cluster.ReconnectTimeout = 8 * time.Second })[0]
		wantFindings(t, a, Options{}, "cluster", "")
		cut.Store(here)
		<-time.After(5 * time.Minute)
		if n := len(a.Members()); n != 1 {
			t.Fatalf("got %d members, want the others reaped", n)
		}
		wantFindings(t, a, Options{}, "cluster", "fail cluster: this agent is isolated.*; waiting for 2 members: n2, n3 => .*gone for good: serf force-leave -prune NAME")
		wantFindings(t, a, Options{}, "seeds", "")
	})
}

func TestRepeatedFailuresAreReportedForAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cut atomic.Value
		agents := start(t, 4, &cut)
		for range 3 {
			cut.Store(there)
			<-time.After(20 * time.Second)
			cut.Store(netip.AddrPort{})
			<-time.After(2 * time.Minute)
		}
		wantFindings(t, agents[0], Options{}, "failures", "warn failures: n2 .*failed 3 times in the last hour.*")
		wantFindings(t, agents[1], Options{}, "failures", "(?s).*warn failures: this agent has failed 3 times.*")
		<-time.After(time.Hour)
		wantFindings(t, agents[0], Options{}, "failures", "")
	})
}

func TestServicesOfANamedMemberAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agents := start(t, 2, new(atomic.Value), func(c *agent.Config) { c.Cluster.Tags = map[string]string{"down_db": "5432", "port_smtp": "25"} })
		tags := map[string]string{"down_db": "5432", "down_http": "80", "down_smtp": "25", "drain_smtp": "disk", "port_dns": "53", "drain_dns": "idle"}
		for _, role := range []string{"old", "new"} { // other changes keep the times
			tags["role"] = role
			if err := agents[1].SetTags(t.Context(), tags); err != nil {
				t.Fatal(err)
			}
			<-time.After(time.Minute)
		}
		wantFindings(t, agents[0], Options{}, "service", "")
		wantFindings(t, agents[0], Options{Member: "n2"}, "service", "warn service: n2: db went down => serf doctor on n2 .*\n"+
			`warn service: n2: http went down 2m\ds ago => .*`+"\n"+`ok service: n2: smtp is drained \(reason: disk\); the drain began 2m\ds ago => `)
	})
}

// announce sets the tags of agents, given as "KEY=VALUE ...", and waits until the others know them.
func announce(t *testing.T, text string, agents ...*agent.Agent) {
	t.Helper()
	tags := make(map[string]string)
	for tag := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(tag, "=")
		tags[key] = value
	}
	for _, a := range agents {
		if err := a.SetTags(t.Context(), tags); err != nil {
			t.Fatal(err)
		}
	}
	<-time.After(8 * time.Second)
}

const offered, maintained, deploying = "port_http=80", "down_http=80 drain_http=disk", "down_http=80 deploying_http=deploy"

func TestServiceThatGoesDownRepeatedlyIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agents, quick := start(t, 2, new(atomic.Value)), Options{Quick: true}
		for _, tags := range []string{maintained, deploying, maintained, deploying, "down_http=80", "down_http=80"} {
			announce(t, tags, agents[0])
			announce(t, offered, agents[0])
		}
		wantFindings(t, agents[0], quick, "service", "")
		announce(t, "down_http=80", agents[0])
		announce(t, offered, agents[0])
		const want = "warn service: n1: http has gone down 3 times in the last 5m0s => for the reasons, see .* the log on n1"
		wantFindings(t, agents[0], quick, "service", want)
		wantFindings(t, agents[1], Options{Member: "n1"}, "service", want)
		<-time.After(diag.OutagesAge)
		wantFindings(t, agents[0], quick, "service", "")
	})
}

func TestServiceThatNoMemberOffersIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agents, quick := start(t, 3, new(atomic.Value)), Options{Quick: true}
		announce(t, maintained, agents[:2]...)
		announce(t, offered, agents[2])
		wantFindings(t, agents[0], quick, "service", "")
		announce(t, deploying, agents[2])
		wantFindings(t, agents[0], quick, "service",
			"warn service: no alive member offers http: it is being deployed on n3, and drained on n1, n2 => .*")
		announce(t, maintained, agents[2])
		wantFindings(t, agents[0], quick, "service", "warn service: no alive member offers http: it is drained on n1, n2, n3 => .*")
		announce(t, "role=db", agents[:2]...)
		wantFindings(t, agents[0], quick, "service", "warn service: no alive member offers http: it is drained on n3 => .*")
	})
}

func TestDrainOfARunIsReportedOnlyIfItIsLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agents, quick := start(t, 2, new(atomic.Value)), Options{Quick: true}
		announce(t, offered+" deploying_http=mine", agents[0])
		announce(t, deploying, agents[1])
		wantFindings(t, agents[0], Options{Member: "n2"}, "service", "ok service: n2: http is drained by a run of deploy, started .* ago => ")
		<-time.After(runDrainMax)
		for _, a := range agents {
			wantFindings(t, a, quick, "service", "warn service: n2: a run of deploy has kept the services drained for more than 5m0s => .*")
		}
		announce(t, offered, agents[1])
		wantFindings(t, agents[0], quick, "service", "")
	})
}

func TestInstallOfAReleaseIsReportedOnlyIfItIsLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agents, quick := start(t, 2, new(atomic.Value)), Options{Quick: true}
		announce(t, offered, agents[0])
		announce(t, "down_http=80 deploying_http=release release_http=unfinished", agents[1])
		wantFindings(t, agents[0], quick, "service", "")
		wantFindings(t, agents[0], Options{Member: "n2"}, "service", "ok service: n2: http is drained by a release, started .* ago => ")
		<-time.After(runDrainMax)
		wantFindings(t, agents[0], quick, "service", "warn service: n2: a release has kept http drained for more than 5m0s => .*")
	})
}

func TestMissedStepOfALabelIsNamedOnBothSides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agents := start(t, 4, new(atomic.Value))
		step := func(mode envelope.LabelMode, agents ...*agent.Agent) {
			for _, a := range agents {
				if err := a.SetLabel("prod", mode); err != nil {
					t.Fatal(err)
				}
			}
			<-time.After(5 * time.Second)
		}
		step(envelope.LabelAccept, agents[1:]...)
		wantFindings(t, agents[0], Options{}, "label", "")
		step(envelope.LabelSend, agents[1:]...)
		wantFindings(t, agents[0], Options{}, "label", "fail label: 3 members .*because of their cluster label.*")
		for _, id := range []string{"udp", "inbound"} {
			wantFindings(t, agents[0], Options{}, id, "")
		}
		wantFindings(t, agents[1], Options{}, "peer", "(?s).*fail peer: n1 [^=]*label.*")
		step(envelope.LabelAccept, agents[0])
		wantFindings(t, agents[0], Options{}, "label", "")
	})
}

func TestWarningsOfTheStartAreRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "snapshot")
		writeFile(t, path, "clock: 1\nclock: 2")
		a := start(t, 1, new(atomic.Value), func(c *agent.Config) { c.SnapshotPath = path })[0]
		wantFindings(t, a, Options{}, "start", "warn start: at startup, 2s ago, the agent warned: snapshot: skipped incomplete last line.*")
		<-time.After(time.Hour)
		wantFindings(t, a, Options{}, "start", "")
	})
}

func TestUnsentMessagesDoNotBlameASender(t *testing.T) {
	for names, want := range map[string]bool{"answers_unsent": false, "answers_unsent events_unsent": false, "answers_unsent events_refused": true} {
		testutil.Want(t, names, strings.Contains(limitsRemedy(strings.Fields(names)), "find out what is sending"), want)
	}
}

func TestBufferIsOKOnlyIfDropsAreCounted(t *testing.T) {
	defer func(saved bool) { countsDrops = saved }(countsDrops)
	synctest.Test(t, func(t *testing.T) {
		a := start(t, 1, new(atomic.Value), func(*agent.Config) {})[0]
		for counts, want := range map[bool]string{true: "ok buffer: .*", false: ""} {
			countsDrops = counts
			wantFindings(t, a, Options{Quick: true}, "buffer", want)
		}
	})
}
