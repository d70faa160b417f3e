package snapshot

import (
	"bytes"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"serf/eventbus"
)

func TestDepartedMembersKeepTheirTags(t *testing.T) {
	s, addr := New(true), netip.MustParseAddrPort("10.0.0.1:7946")
	tags := map[string]string{"role": "a \"b\"\nleave\n", "\xff}": ""}
	var file []byte
	for name, status := range map[string]eventbus.Status{"f": eventbus.StatusFailed, "l\n": eventbus.StatusLeft} {
		file = s.AppendRecord(file, Record{Kind: RecordAlive, Name: name, Addr: addr})
		for _, r := range Departure(&eventbus.Member{Name: name, Addr: addr, Status: status}, About{tags, 77, name == "f"}) {
			file = s.AppendRecord(file, r)
		}
	}
	for _, r := range []Record{
		{Kind: RecordWatch, Hash: 9}, clockRecord(5), {Kind: RecordKnownAt, LTime: 3}, clockRecord(6),
	} {
		file = s.AppendRecord(file, r)
	}
	file = s.AppendRecord(file, Record{Kind: RecordDrains, About: &About{Tags: tags}})
	want := Recovered{
		Failed: []JoinTarget{{"f", addr}}, Gone: []JoinTarget{{"l\n", addr}}, KnownAt: time.UnixMilli(3), WasAlone: true, Drains: tags,
		Clock: 6, KnownClock: 5, Watch: 9,
		About: map[string]About{"f": {tags, 77, true}, "l\n": {tags, 77, false}},
	}
	image := s.Image()
	for form, content := range map[string][]byte{"log": file, "compacted": image.AppendCompacted(nil), "state": image.AppendState(file)} {
		read, report := Replay(bytes.NewReader(content), true)
		if got := read.Recovered(); !reflect.DeepEqual(got, want) || report.Skipped > 0 {
			t.Errorf("%s: got %+v, %+v; want %+v", form, got, report, want)
		}
	}
}

// HashiCorp Serf skips the comments, and appends its own lines after them.
func TestOlderLinesOverrideComments(t *testing.T) {
	const file = "# left: a 10.0.0.1:1\n# about: 77 private \"a\"{\"k\"\"v\"}\n# left: b 10.0.0.2:1\n# about: 77 \"b\"{\"k\"\"v\"}\n" +
		"alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\nnot-alive: b\nalive: b 10.0.0.2:1\n"
	s, _ := Replay(bytes.NewReader([]byte(file)), true)
	r := s.Recovered()
	if want := map[string]About{"a": {Tags: map[string]string{"k": "v"}}}; len(r.Alive) != 2 || r.Gone != nil || !reflect.DeepEqual(r.About, want) {
		t.Errorf("got %+v", r)
	}
}
