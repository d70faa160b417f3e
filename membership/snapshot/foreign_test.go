package snapshot

import (
	"os"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestOnlyOtherKindsOfFilesAreForeign(t *testing.T) {
	longHeader := strings.Repeat("# comment\n", bufferBytes/8)
	for content, want := range map[string]bool{
		"":                              false,
		"\n# managed by Ansible\n":      false,
		"\x00\x00\x00":                  false,
		"ali\x00\x00":                   false,
		"leave\n":                       false,
		"\xff?\nalive: a 10.0.0.1:7946": false,
		"\x00\x00clock: 3\n":            false,
		zeroed + "0.2:7946\n":           false,
		erased:                          false,
		"clock: 1x\n":                   false,
		"alive: true\nport: 80\n":       true,
		"clock: utc\nport: 80\n":        true,
		"clock: 5\nport: 80\n":          true,
		longHeader + "port=80\n":        true,
		"join\nleave\nrest\n":           true,
		zeroed + "\x53\xef\x00\x00\x01": true,
		`{"port": 80}`:                  true,
		"# settings\nport=80\n":         true,
		"SQLite format 3\x00\x10\x00":   true,
	} {
		if got := IsForeign(strings.NewReader(content)); got != want {
			t.Errorf("%.80q: got %v, want %v", content, got, want)
		}
	}
}

func TestStoredSnapshotsAreNotForeignWhereverTheyEnd(t *testing.T) {
	var vectors []struct {
		Name, Text string
		Decoded    struct{ Alive map[string]string }
	}
	testutil.ReadVectors(t, "snapshot.json", &vectors)
	for _, v := range vectors {
		if len(v.Decoded.Alive) > 0 && IsForeign(strings.NewReader(v.Text)) {
			t.Errorf("the snapshot %q of HashiCorp Serf is foreign", v.Name)
		}
	}
	first, err := os.ReadFile("testdata/first_release.snapshot")
	testutil.Require(t, err)
	state, _ := Replay(strings.NewReader(string(first)), true)
	state.AppendRecord(nil, Record{Kind: RecordNode, Name: "web1"})
	image := state.Image()
	for _, file := range [][]byte{first, image.AppendCompacted(nil), image.AppendState(nil)} {
		for size := range len(file) + 1 {
			if IsForeign(strings.NewReader(string(file[:size]))) {
				t.Fatalf("%q is foreign", file[:size])
			}
		}
	}
}
