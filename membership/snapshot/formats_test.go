package snapshot

import (
	"bytes"
	"net/netip"
	"os"
	"reflect"
	"testing"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
)

// Each file has the lines of one earlier format: a compacted part, a full state and further records.
// TestSnapshotOfFirstReleaseOpens has the first format, and TestSnapshotVectors that of HashiCorp Serf.
func TestEarlierFormatsOpenWhole(t *testing.T) {
	addr := func(i byte) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, i}), 7946)
	}
	for file, added := range map[string]Recovered{
		"with_events.snapshot": {},
		"with_node.snapshot":   {Node: "n0"},
		"with_seeds.snapshot":  {Node: "n0", Seeds: 77},
	} {
		want := Recovered{
			Node: added.Node, Seeds: added.Seeds,
			Alive:  []JoinTarget{{"n0", addr(1)}, {"n1", addr(2)}, {"odd\nname", addr(9)}},
			Failed: []JoinTarget{{"n4", addr(5)}, {"n2", addr(3)}},
			Clock:  40, EventClock: 21, QueryClock: 9, EventsBefore: 17, Left: true,
			Events: []eventbus.EventKey{{LTime: 19, Hash: 0xabcd}, {LTime: 21, Hash: 0x1234}},
		}
		content, err := os.ReadFile("testdata/" + file)
		testutil.Require(t, err)
		s, report := Replay(bytes.NewReader(content), true)
		if got := s.Recovered(); !reflect.DeepEqual(got, want) || report.Skipped+report.Damaged > 0 {
			t.Errorf("%s: got %+v, %+v; want %+v", file, got, report, want)
		}
	}
}

// Both files are those of an agent that has left a cluster with a failed and a left member.
func TestFormatsWithAWatchOpenWhole(t *testing.T) {
	for file, leftAt := range map[string]time.Time{
		"with_watch.snapshot":      {},
		"with_left_watch.snapshot": time.UnixMilli(1800000060000),
	} {
		web := map[string]string{"role": "web"}
		want := Recovered{
			Node: "n0", Watch: 117964800000012345, LeftWatch: true, LeftAt: leftAt, Left: true, Clock: 7,
			Alive:  []JoinTarget{{"n0", snapAddr(1)}, {"n1", snapAddr(2)}},
			Failed: []JoinTarget{{"n4", snapAddr(5)}, {"n2", snapAddr(3)}},
			Gone:   []JoinTarget{{"n3", snapAddr(4)}},
			About: map[string]About{
				"n1": {Tags: web}, "n2": {Tags: web, Since: 1800000010}, "n3": {Tags: web, Since: 1800000020},
				"n4": {Tags: web, Since: 1800000030, IsPrivate: true},
			},
			Drains: map[string]string{"drain_http": "disk"},
		}
		content, err := os.ReadFile("testdata/" + file)
		testutil.Require(t, err)
		s, report := Replay(bytes.NewReader(content), true)
		if got := s.Recovered(); !reflect.DeepEqual(got, want) || report.Skipped+report.Damaged > 0 {
			t.Errorf("%s: got %+v, %+v; want %+v", file, got, report, want)
		}
	}
}
