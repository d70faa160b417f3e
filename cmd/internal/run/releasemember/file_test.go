package releasemember

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/agent/journal"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/sim/testutil"
)

func sampleStates() map[string]release.State {
	signed, _ := NewRecord(sshsigtest.NewKey())
	record := signed.ToRecord("alice")
	return map[string]release.State{
		"http": {Record: record, Version: "v1", Installed: record.Stamp},
		"api":  {Version: release.Unfinished, Held: true, KeepsTurn: true},
	}
}

func TestReleaseFileKeepsAllServicesOfItsMember(t *testing.T) {
	path, states, log := filepath.Join(t.TempDir(), "releases.json"), sampleStates(), journal.New(journal.Options{})
	for service, state := range states {
		testutil.WantEqual(t, "the error", openReleaseFile(path, "web1", log).store(service, state), "")
	}
	testutil.WantEqual(t, "the states", openReleaseFile(path, "web1", log).loaded, states)
	testutil.WantEqual(t, "the number of log lines", len(log.Tail()), 0)
	testutil.WantEqual(t, "the number of states of a clone", len(openReleaseFile(path, "web2", log).states), 0)
}

// The file in testdata must open for good, and its signature must stay valid.
func TestReleaseFileOfFormat1Opens(t *testing.T) {
	states := openReleaseFile("testdata/releases-1.json", "web1", nil).loaded
	testutil.WantEqual(t, "api", states["api"], sampleStates()["api"])
	testutil.WantEqual(t, "the version", states["http"].Record.Version, "v1")
	_, again, _ := decodeReleaseFile(encodeReleaseFile("web1", states))
	testutil.WantEqual(t, "LacksHistory, also after a write", again["http"].LacksHistory, true)
	testutil.WantEqual(t, "the stamp", states["http"].Installed, states["http"].Record.Stamp)
}

func TestReleaseFileKeepsLeasesAndHistory(t *testing.T) {
	signed, _ := NewRecord(sshsigtest.NewKey())
	state := release.State{Record: signed.ToRecord("alice"), Leased: true, LeaseDrain: time.Minute, CutOff: 2}
	state.Uncommitted = release.Uncommitted{"v3", "v2"}
	state.Setback = release.Setback{Version: "v3", Millis: state.Record.Stamp.Millis + 1, IsUndone: true}
	state.Earlier[0] = release.Wanted{Version: "v0", Signer: "bob", Millis: state.Record.Stamp.Millis - 1, Released: 7}
	_, states, err := decodeReleaseFile(encodeReleaseFile("web1", map[string]release.State{"http": state}))
	testutil.Require(t, err)
	testutil.WantEqual(t, "the state", states["http"], state)
}

func TestDamagedReleaseFileIsReportedAndIgnored(t *testing.T) {
	good := string(encodeReleaseFile("web1", sampleStates()))
	for content, problem := range map[string]string{
		"":                             "it is damaged",
		good[:len(good)/2]:             "it is damaged",
		"{}":                           "no format number",
		`{"format": 2, "services": 1}`: "it was written by a newer version of serf (format 2)",
		strings.Replace(good, `"v1"`, `"v 1"`, 1):                "invalid version",
		strings.Replace(good, `"digest": "`, `"digest": "00`, 1): "invalid stamp",
		strings.Replace(good, `"http"`, `"db"`, 1):               "the record is for another service",
	} {
		path, log := filepath.Join(t.TempDir(), "releases.json"), journal.New(journal.Options{})
		testutil.WriteFile(t, path, content)
		f := openReleaseFile(path, "web1", log)
		if lines := log.Tail(); len(f.states) > 0 || len(lines) != 1 || !strings.Contains(lines[0].Body(), problem) {
			t.Errorf("%q: got %v and the log %v, want %q", content, f.states, lines, problem)
		}
	}
}

func TestForeignFileIsLeftAloneUntilItIsDeleted(t *testing.T) {
	const content, remedy = `{"password": "secret"}`, "fix the release_file setting, or delete the file"
	path, log := filepath.Join(t.TempDir(), "app.json"), journal.New(journal.Options{})
	early := openReleaseFile(path, "web1", nil)
	testutil.WriteFile(t, path, content)
	f := openReleaseFile(path, "web1", log)
	for what, text := range map[string]string{
		"the log": log.Tail()[0].Body(), "doctor": *f.damage.Load(), "a dry run": fmt.Sprint(f.checkWritable()),
		"a write": f.store("http", release.State{}), "a write by an earlier agent": early.store("http", release.State{}),
	} {
		if !strings.Contains(text, remedy) || !strings.Contains(text, "app.json") {
			t.Errorf("%s has %q, want the file and %q", what, text, remedy)
		}
	}
	got, err := os.ReadFile(path)
	testutil.Require(t, err)
	testutil.WantEqual(t, "the content", string(got), content)
	testutil.Require(t, os.Remove(path))
	testutil.WantEqual(t, "the error without the file", f.store("http", release.State{}), "")
}

func FuzzReleaseFile(f *testing.F) {
	f.Add(encodeReleaseFile("web1", sampleStates()))
	f.Fuzz(func(t *testing.T, b []byte) {
		if node, states, err := decodeReleaseFile(b); err == nil {
			_, again, err := decodeReleaseFile(encodeReleaseFile(node, states))
			testutil.Require(t, err)
			testutil.WantEqual(t, "the states", again, states)
		}
	})
}

func TestStoredLeaseEndsIfTheVersionWasDown(t *testing.T) {
	const file = `{"format": 1, "services": {"a": {"leased": true}, "b": {"leased": true, "was_down": true, "rollback": "v1"}}}`
	_, states, err := decodeReleaseFile([]byte(file))
	testutil.WantEqual(t, "the error", err, nil)
	testutil.WantEqual(t, "the states", states, map[string]release.State{"a": {Leased: true}, "b": {}})
}
