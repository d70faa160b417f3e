package agent

import (
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"serf/sim/testutil"
)

// This file tests what an agent keeps across a restart. Package membership tests the departed
// members.

// unchangedTags stands for the checks of an agent, without which a drain is an ordinary tag.
type unchangedTags struct{}

func (unchangedTags) Open(netip.Addr, map[string]string)             {}
func (unchangedTags) Validate(map[string]string) error               { return nil }
func (unchangedTags) Apply(tags map[string]string) map[string]string { return maps.Clone(tags) }

// drainHost restarts one agent with the same snapshot.
type drainHost struct {
	*world
	dir   string
	agent *Agent
}

func (h *drainHost) restart(change ...func(*Config)) {
	h.t.Helper()
	if h.agent != nil {
		testutil.Require(h.t, h.agent.Leave(h.t.Context()))
		testutil.Require(h.t, h.agent.Shutdown())
	}
	h.agent = h.start(1, append([]func(*Config){func(c *Config) {
		c.SnapshotPath = filepath.Join(h.dir, "snapshot")
		c.TagFilter = unchangedTags{}
	}}, change...)...)
}

func (h *drainHost) drain() {
	h.t.Helper()
	set := map[string]string{"drain_http": "disk", "note": "x"}
	testutil.Require(h.t, forClients{Agent: h.agent}.UpdateTags(h.t.Context(), set, nil))
}

func (h *drainHost) undrain() {
	h.t.Helper()
	testutil.Require(h.t, forClients{Agent: h.agent}.UpdateTags(h.t.Context(), nil, []string{"drain_http"}))
}

func (h *drainHost) wantTags(when string, want map[string]string) {
	h.t.Helper()
	if got := h.agent.View().Local.Tags; !maps.Equal(got, want) {
		h.t.Errorf("%s: got the tags %v, want %v", when, got, want)
	}
}

func withDrainHost(t *testing.T, test func(h *drainHost)) {
	dir := t.TempDir()
	withWorld(t, func(_ *testing.T, w *world) { test(&drainHost{world: w, dir: dir}) })
}

func TestDrainOutlastsARestartWithoutATagsFile(t *testing.T) {
	withDrainHost(t, func(h *drainHost) {
		h.restart()
		h.drain()
		for range 2 {
			h.restart()
			h.wantTags("after a restart", map[string]string{"drain_http": "disk"})
		}
		h.restart(func(c *Config) { c.TagFilter = nil })
		h.undrain()
		h.restart()
		h.wantTags("after its end", nil)
	})
}

func TestDrainOfTheConfigurationEndsWithIt(t *testing.T) {
	withDrainHost(t, func(h *drainHost) {
		h.restart(func(c *Config) { c.Cluster.Tags = map[string]string{"drain_http": "move"} })
		testutil.Require(t, forClients{Agent: h.agent}.UpdateTags(h.t.Context(), map[string]string{"a": "b"}, nil))
		h.restart()
		h.wantTags("without the setting", nil)
	})
}

func TestDrainStaysEndedWhenATagsFileIsGivenUp(t *testing.T) {
	withDrainHost(t, func(h *drainHost) {
		h.restart()
		h.drain()
		h.restart(func(c *Config) { c.TagsFile = filepath.Join(h.dir, "tags.json") })
		h.drain()
		h.undrain()
		h.restart()
		h.wantTags("without the file", nil)
	})
}

func TestRestartedSurvivorCanChangeAValue(t *testing.T) {
	dir := t.TempDir()
	withWorld(t, func(t *testing.T, w *world) {
		asInstalled := func(c *Config) {
			c.SnapshotPath = filepath.Join(dir, c.Cluster.Swim.Name)
			c.Seeds = []string{addr(1).String(), addr(2).String()}
			c.SharesValues = true
		}
		for _, a := range w.cluster(2, asInstalled) {
			testutil.Require(t, a.Shutdown())
		}
		survivor := w.start(2, asInstalled)
		w.pass(time.Minute)
		texts := map[string]string{"maintenance": "off"}
		if _, err := survivor.SetValues(t.Context(), texts); err == nil {
			t.Error("the value was changed although the other member may be running")
		}
		testutil.Require(t, survivor.ForceLeave(t.Context(), name(1), false))
		_, err := survivor.SetValues(t.Context(), texts)
		testutil.Require(t, err)
	})
}

// The peer dials first, so its list of departed members needs a second push/pull.
func TestViewIsNotTrustedBeforeItHasTheDepartedMembers(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(3)
		testutil.Require(t, agents[2].Shutdown())
		w.until("the failure", time.Minute, func() bool { return status(agents[0], name(3)) == StatusFailed })
		added := w.start(4, func(c *Config) { c.ExpectPeers = true })
		go func() { _, _ = agents[0].Join(t.Context(), []string{addr(4).String()}, false) }()
		for added.RatedView().Quality != ViewJoined {
			time.Sleep(100 * time.Microsecond)
		}
		testutil.Want(t, "remembered members", len(added.RatedView().Remembered), 1)
		w.pass(time.Second)
	})
}

func TestSnapshotIsHiddenFromOtherUsers(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("files have no modes")
	}
	withDrainHost(t, func(h *drainHost) {
		path := filepath.Join(h.dir, "snapshot")
		testutil.WriteFile(t, path, "clock: 1\n")
		testutil.Require(t, os.Chmod(path, 0o644))
		h.restart()
		info, err := os.Stat(path)
		testutil.Require(t, err)
		testutil.Want(t, "mode", info.Mode().Perm(), 0o640)
	})
}
