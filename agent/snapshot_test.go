package agent

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/internal/link"
	"serf/eventbus"
	"serf/swim"
)

// withSnapshotIn sets the snapshot of a member to a file in dir.
func withSnapshotIn(dir string) func(*Config) {
	return func(c *Config) { c.SnapshotPath = filepath.Join(dir, c.Cluster.Swim.Name) }
}

func TestRestartedMemberRejoinsFromItsSnapshot(t *testing.T) {
	dir := t.TempDir()
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(3, withSnapshotIn(dir))
		if err := agents[0].UserEvent(t.Context(), "before", nil, false); err != nil {
			t.Fatal(err)
		}
		w.pass(5 * time.Second)
		_ = agents[2].Shutdown()
		w.until("n3 is seen as failed", time.Minute, func() bool { return status(agents[0], "n3") == eventbus.StatusFailed })

		again := w.start(3, withSnapshotIn(dir))
		got := collectEvents(again, eventbus.FilterTypes(eventbus.User), nil)
		w.until("n3 is back", 5*time.Second, func() bool {
			return status(agents[0], "n3") == eventbus.StatusAlive && len(again.Members()) == 3
		})
		w.wantLine(again, "[INFO] serf: Attempting re-join to previously known node: n1: 10.0.0.1:7946")
		w.wantLine(again, "[INFO] serf: Attempting re-join to previously known node: n2: 10.0.0.2:7946")
		if n := countLines(again.log, "[INFO] serf: Re-joined to previously known node: n"); n == 0 {
			t.Errorf("no line about its success in\n%s", strings.Join(lines(again.log), "\n"))
		}
		if err := agents[0].UserEvent(t.Context(), "after", nil, false); err != nil {
			t.Fatal(err)
		}
		w.pass(40 * time.Second)
		events := got.all()
		if len(events) != 1 || events[0].Name != "after" {
			t.Errorf("n3 got %v after its restart, want the new event only", events)
		}
	})
}

func TestRejoinAfterLeaveIsOptional(t *testing.T) {
	for _, rejoin := range []bool{false, true} {
		dir := t.TempDir()
		withWorld(t, func(t *testing.T, w *world) {
			with := func(c *Config) {
				withSnapshotIn(dir)(c)
				c.RejoinAfterLeave = rejoin
			}
			agents := w.cluster(2, with)
			w.pass(5 * time.Second)
			if err := agents[1].Leave(t.Context()); err != nil {
				t.Fatal(err)
			}
			_ = agents[1].Shutdown()
			content, err := os.ReadFile(filepath.Join(dir, "n2"))
			if err != nil || !strings.Contains(string(content), "\nleave\n") {
				t.Errorf("snapshot after the leave: %q, %v", content, err)
			}
			again := w.start(2, with)
			w.pass(10 * time.Second)
			want := 1
			if rejoin {
				want = 2
				w.wantLine(again, "[INFO] serf: Ignoring previous leave in snapshot")
			}
			if got := len(again.Members()); got != want {
				t.Errorf("rejoin %v: %d members after the restart, want %d", rejoin, got, want)
			}
		})
	}
}

func TestSnapshotOfAnotherNameIsNotUsed(t *testing.T) {
	dir := t.TempDir()
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2, withSnapshotIn(dir))
		mustSucceed(t, agents[0].UserEvent(t.Context(), "deploy", nil, false))
		w.pass(5 * time.Second)
		content, err := os.ReadFile(filepath.Join(dir, agents[1].Name()))
		mustSucceed(t, err)
		mustSucceed(t, os.WriteFile(filepath.Join(dir, name(7)), content, 0o600))
		for range 2 { // the second start reads the file of the first
			clone := w.start(7, withSnapshotIn(dir))
			w.pass(time.Minute)
			if v := clone.RatedView(); len(v.Members) != 1 || v.Quality != ViewJoined || len(agents[0].Members()) != 2 {
				t.Errorf("the clone is %v and knows %v", v.Quality, v.Members)
			}
			_ = clone.Shutdown()
		}
		// Files of HashiCorp Serf have no name.
		old := "alive: " + agents[0].Name() + " " + agents[0].LocalAddr().String() + "\n"
		mustSucceed(t, os.WriteFile(filepath.Join(dir, name(8)), []byte(old), 0o600))
		a := w.start(8, withSnapshotIn(dir))
		w.until("the rejoin", time.Minute, func() bool { return len(a.Members()) == 3 })
		_ = a.Shutdown()
		content, _ = os.ReadFile(filepath.Join(dir, name(8)))
		if !strings.Contains(string(content), "\n# node: \"n8\"\n") {
			t.Errorf("the file has not got its name: %s", content)
		}
	})
}

// rebootAs stops a, the first member, and starts an agent called "renamed" with its snapshot. edit
// changes the file in between.
func rebootAs(w *world, a *Agent, path string, edit func(string) string, change ...func(*Config)) *Agent {
	w.t.Helper()
	_ = a.Shutdown()
	content, err := os.ReadFile(path)
	mustSucceed(w.t, err)
	mustSucceed(w.t, os.WriteFile(path, []byte(edit(string(content))), 0o600))
	w.pass(time.Minute)
	return w.start(1, append(change, func(c *Config) { c.Cluster.Swim.Name, c.SnapshotPath = "renamed", path })...)
}

func TestRenamedHostRejoinsAndCloneDoesNot(t *testing.T) {
	// A stored file may lack the line "# seeds:". The checksums would no longer match.
	newLines := regexp.MustCompile(`(?m)^# (seeds|crc): .*\n`)
	formats := map[bool]func(string) string{
		false: func(s string) string { return s },
		true:  func(s string) string { return newLines.ReplaceAllString(s, "") },
	}
	own, peer, other := addr(1).Addr().String(), addr(2).String(), addr(9).String()
	for _, tt := range []struct {
		name          string
		before, after []string // join addresses
		crash, old    bool
		rejoins       bool
	}{
		{name: "seed", before: []string{own}, after: []string{own}, rejoins: true},
		{name: "seed after a crash", before: []string{own}, after: []string{own}, crash: true, rejoins: true},
		{name: "no join address", rejoins: true},
		{name: "other order", before: []string{own, other}, after: []string{other, own, own}, rejoins: true},
		{name: "clone for another cluster", before: []string{peer}, after: []string{other}},
		{name: "clone as its own seed", before: []string{peer}, after: []string{own}},
		{name: "clone without join address", before: []string{peer}},
		{name: "old file of a seed", before: []string{own}, after: []string{own}, old: true, rejoins: true},
		{name: "old file without join address", old: true, rejoins: true},
		{name: "old file of a clone", before: []string{own}, after: []string{own, other}, old: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			withWorld(t, func(t *testing.T, w *world) {
				seeds := func(list []string) func(*Config) {
					return func(c *Config) { c.Seeds, c.RejoinAfterLeave = list, true }
				}
				agents := w.cluster(3, withSnapshotIn(dir), seeds(tt.before))
				mustSucceed(t, agents[1].UserEvent(t.Context(), "deploy", nil, false))
				w.pass(5 * time.Second)
				if !tt.crash {
					mustSucceed(t, agents[0].Leave(t.Context()))
				}
				path := filepath.Join(dir, name(1))
				a := rebootAs(w, agents[0], path, formats[tt.old], seeds(tt.after))
				events := collectEvents(a, eventbus.FilterTypes(eventbus.User), nil)
				if !tt.rejoins {
					w.pass(2 * time.Minute)
					if len(a.Members()) != 1 || status(agents[1], "renamed") != eventbus.StatusNone {
						t.Errorf("the clone knows %v", a.Members())
					}
					return
				}
				w.wantLine(a, `snapshot: this agent was named "n1" in its previous run`)
				if v := a.RatedView(); v.Quality != ViewJoining || !slices.Equal(v.Missing, []string{"n2", "n3"}) {
					t.Errorf("the view is %v and misses %v, want it to wait for n2 and n3", v.Quality, v.Missing)
				}
				w.until("the rejoin", 5*time.Second, func() bool { return status(agents[2], "renamed") == eventbus.StatusAlive })
				w.pass(time.Minute)
				if got := events.all(); len(got) > 0 {
					t.Errorf("got %v again", got)
				}
				if status(agents[1], "n1") == eventbus.StatusAlive {
					t.Error("the old name is still alive")
				}
				a = rebootAs(w, a, path, formats[false], seeds(tt.after))
				w.until("the next rejoin", 5*time.Second, func() bool { return status(a, "n2") == eventbus.StatusAlive })
				if n := countLines(a.log, "snapshot: this agent was named"); n > 0 {
					t.Error("the snapshot still has the old name")
				}
			})
		})
	}
}

func TestUnusableSnapshotPreventsStart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "none", "snapshot")
	withWorld(t, func(t *testing.T, w *world) {
		cfg := w.config(1)
		cfg.SnapshotPath, cfg.Transport = path, w.endpoint(1)
		_, err := Start(cfg)
		want := "Failed to setup snapshot: failed to open snapshot: open " + path + ": "
		if !errors.Is(err, os.ErrNotExist) || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("Start: %v, want %q", err, want)
		}
	})
}

// After a restart of all members, no nonce is known, so that recorded packets can be decrypted
// again.
func TestReplayedEventsAreDroppedAfterClusterRestart(t *testing.T) {
	dir := t.TempDir()
	withWorld(t, func(t *testing.T, w *world) {
		keyed := func(c *Config) { c.Keyring = testKeyring(t, 'a') }
		agents := w.cluster(3, withSnapshotIn(dir), keyed)
		got := collectEvents(agents[2], eventbus.FilterTypes(eventbus.User), nil)
		user := eventbus.AppendUser([]byte{byte(swim.TypeUser)}, &eventbus.UserMessage{LTime: 7, Name: []byte("recorded")})
		packet, err := link.NewSealer(*agents[0].link.Envelope()).SealPacket(nil, agents[0].Keyring(), user, []uint16{uint16(len(user))}, false)
		if err != nil {
			t.Fatal(err)
		}
		outsider := w.endpoint(9)
		w.packet(outsider, 1, packet)
		w.until("all have received the event", time.Minute, func() bool { return len(got.all()) == 1 })
		w.pass(5 * time.Second)

		var collectors []*collector
		for _, a := range agents {
			_ = a.Shutdown()
		}
		for i := range agents {
			agents[i] = w.start(i+1, withSnapshotIn(dir), keyed)
			collectors = append(collectors, collectEvents(agents[i], eventbus.FilterTypes(eventbus.User), nil))
			w.packet(outsider, i+1, packet)
		}
		w.until("all are back", time.Minute, func() bool { return len(agents[0].Members()) == 3 && len(agents[2].Members()) == 3 })
		w.pass(30 * time.Second)
		if err := agents[0].UserEvent(t.Context(), "new", nil, false); err != nil {
			t.Fatal(err)
		}
		w.pass(5 * time.Second)
		for i, h := range collectors {
			if events := h.all(); len(events) != 1 || events[0].Name != "new" {
				t.Errorf("%s received %v, want the new event only", agents[i].Name(), events)
			}
		}
	})
}
