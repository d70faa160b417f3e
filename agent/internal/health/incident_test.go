package health

import (
	"net/netip"
	"strconv"
	"testing"

	"serf/eventbus"
	"serf/swim"
)

func TestLatestConflictOfEachNameIsKept(t *testing.T) {
	var s Incidents
	for i := range 3 * conflictsMax {
		info := &swim.Info{Name: strconv.Itoa(i / 2)}
		s.NoteConflict(&swim.Event{Info: info, Other: info})
	}
	got := s.Conflicts()
	if len(got) != conflictsMax || got[0].Name != strconv.Itoa(conflictsMax/2) {
		t.Errorf("got %v, want one for each of the last %d names", got, conflictsMax)
	}
}

func TestWrongLabelsAndOutagesAreLimited(t *testing.T) {
	var s Incidents
	m := &eventbus.Member{Name: "a"}
	for i := range 3 * wrongLabelsMax {
		from := netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i))
		m.Tags = map[string]string{"down_" + strconv.Itoa(i): ""}
		s.NoteWrongLabel(from)
		s.NoteTags(eventbus.MemberUpdate, m)
		if len(s.wrongLabels) > wrongLabelsMax || s.wrongLabels[from].IsZero() || len(s.Outages("a")) != min(i+1, outagesMax) {
			t.Fatalf("step %d: got %d sources and %d outages", i, len(s.wrongLabels), len(s.Outages("a")))
		}
	}
	if s.NoteTags(eventbus.MemberReap, m); len(s.outages) > 0 {
		t.Errorf("got %v after the member was removed", s.outages)
	}
}

func TestAgeOfATagIsKnownOnlyIfItWasSeenToAppear(t *testing.T) {
	var s Incidents
	m := &eventbus.Member{Name: "a", Tags: map[string]string{"down_web": ""}}
	s.NoteTags(eventbus.MemberJoin, m)
	m.Tags["down_db"] = ""
	s.NoteTags(eventbus.MemberUpdate, m)
	if web, db := s.TaggedSince("a", "down_web"), s.TaggedSince("a", "down_db"); !web.IsZero() || db.IsZero() {
		t.Errorf("got %v for the old tag and %v for the new one", web, db)
	}
	if s.NoteTags(eventbus.MemberReap, m); len(s.serviceTags) > 0 {
		t.Errorf("got %v after the member was removed", s.serviceTags)
	}
}
