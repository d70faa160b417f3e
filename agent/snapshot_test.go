package agent

import (
	"errors"
	"os"
	"path/filepath"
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
		// Files of earlier releases and of HashiCorp Serf have no name.
		old := "alive: " + agents[0].Name() + " " + agents[0].LocalAddr().String() + "\n"
		mustSucceed(t, os.WriteFile(filepath.Join(dir, name(8)), []byte(old), 0o600))
		a := w.start(8, withSnapshotIn(dir))
		w.until("the rejoin", time.Minute, func() bool { return len(a.Members()) == 3 })
		_ = a.Shutdown()
		if content, _ = os.ReadFile(filepath.Join(dir, name(8))); !strings.Contains(string(content), "\n# node: \"n8\"\n") {
			t.Errorf("the file has not got its name: %s", content)
		}
	})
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
