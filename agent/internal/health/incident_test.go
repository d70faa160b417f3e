package health

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/diag"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/sim/testutil"
	"serf/swim"
	"serf/transport/envelope"
)

func TestLatestConflictOfEachNameIsKept(t *testing.T) {
	var s Incidents
	for i := range 3 * conflictsMax {
		info := &swim.Info{Name: strconv.Itoa(i / 2)}
		s.NoteConflict(&swim.Event{Info: info, Other: info})
		testutil.Want(t, "conflicts", len(s.Conflicts()), min(i/2+1, conflictsMax))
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
		m.Tags = map[string]string{"down_" + strconv.Itoa(i): "80"}
		s.NoteWrongLabel(from)
		s.NoteTags(eventbus.MemberUpdate, m)
		if len(s.wrongLabels) > wrongLabelsMax || s.wrongLabels[from].IsZero() || len(s.Outages("a")) != min(i+1, outagesMax) {
			t.Fatalf("step %d: got %d sources and %d outages", i, len(s.wrongLabels), len(s.Outages("a")))
		}
	}
	s.NoteTags(eventbus.MemberReap, m)
	if len(s.outages) > 0 {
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
	s.NoteTags(eventbus.MemberReap, m)
	if len(s.serviceTags) > 0 {
		t.Errorf("got %v after the member was removed", s.serviceTags)
	}
}

func facts(s *Incidents) (f diag.Facts) {
	s.AddTo(&f)
	return f
}

func TestLatestIncidentOfEachKindIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Incidents
		for port := range uint16(2) {
			time.Sleep(time.Second)
			now, from := time.Now(), netip.AddrPortFrom(netip.IPv6Loopback(), port)
			s.NoteWrongKey(from)
			s.NoteLimits([]string{from.String()}, now)
			s.NoteEventsMissed()
			s.NoteStall(time.Minute, now)
			s.NoteStall(diag.LongStall, now)
			if got, at := s.WrongKey(); got != from || !at.Equal(now) {
				t.Errorf("wrong key from %v at %v", got, at)
			}
			if got, at := s.Limits(); !slices.Equal(got, []string{from.String()}) || !at.Equal(now) {
				t.Errorf("limits %q at %v", got, at)
			}
			if f := facts(&s); !f.EventsMissedAt.Equal(now) || f.Stalled != time.Minute || !f.StalledAt.Equal(now) {
				t.Errorf("events missed at %v; stalled for %v at %v", f.EventsMissedAt, f.Stalled, f.StalledAt)
			}
		}
	})
}

func TestStartKeepsItsOwnWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Incidents
		log := journal.New(journal.Options{})
		log.Printf(journal.Warn, "agent", "of an earlier start")
		time.Sleep(time.Second)
		began := time.Now()
		log.Printf(journal.Info, "agent", "not a warning")
		log.Printf(journal.Warn, "agent", "Check 'http' is down")
		log.Printf(journal.Warn, "agent", "no key")
		s.NoteStart(began, log)
		time.Sleep(time.Minute)
		if f := facts(&s); len(f.StartWarnings) != 1 || f.StartWarnings[0].Body() != "no key" || f.Uptime != time.Minute {
			t.Errorf("got %v after %v", f.StartWarnings, f.Uptime)
		}
	})
}

func TestRejectionIsTheMostTellingFailureOfAJoin(t *testing.T) {
	var s Incidents
	refused, silent := errors.New("refused"), errors.New("silent")
	s.NoteJoin([]error{refused, envelope.ErrNoKey, silent})
	testutil.Want(t, "with a rejection", facts(&s).JoinErr, envelope.ErrNoKey)
	s.NoteJoin([]error{refused, silent})
	testutil.Want(t, "without one", facts(&s).JoinErr, refused)
	s.NoteJoin(nil)
	testutil.Want(t, "after a success", facts(&s).JoinErr, nil)
}

func TestRepeatedWrongLabelKeepsOtherSources(t *testing.T) {
	var s Incidents
	for i := range 2 * wrongLabelsMax {
		s.NoteWrongLabel(netip.MustParseAddrPort(fmt.Sprint("[::ffff:10.0.0.2]:", 7946+i%wrongLabelsMax)))
		testutil.Want(t, "sources", len(facts(&s).WrongLabels), min(i+1, wrongLabelsMax))
	}
	if facts(&s).WrongLabels[peerAddr].IsZero() {
		t.Error("a source is not found by its IPv4 address")
	}
}

func TestOutageIsAServiceThatGoesDownWithoutADrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Incidents
		announce := func(change eventbus.EventType, tags string) {
			m := &eventbus.Member{Name: "a", Tags: make(map[string]string)}
			for tag := range strings.FieldsSeq(tags) {
				m.Tags[tag] = "80"
			}
			s.NoteTags(change, m)
			s.NoteTags(eventbus.MemberJoin, &eventbus.Member{Name: "b", Tags: m.Tags})
		}
		announce(eventbus.MemberJoin, "down_web")
		for _, step := range []struct{ tags, ages, outages string }{
			{"down_web role", "", ""},
			{"port_web", "", ""},
			{"down_web", "down_web:0s", "web:1"},
			{"down_web drain_db", "down_web:1s drain_db:0s", "web:1"},
			{"down_db drain_db", "down_db:0s drain_db:1s", "web:1"},
			{"down_web deploying_web", "deploying_web:0s down_web:0s", "web:1"},
			{"", "", "web:1"},
			{"down_web down_db", "down_db:0s down_web:0s", "db:1 web:2"},
		} {
			time.Sleep(time.Second)
			announce(eventbus.MemberUpdate, step.tags)
			ages := make(map[string]time.Duration)
			for _, tag := range []string{"role", "port_web", "down_web", "down_db", "drain_db", "deploying_web"} {
				if since := s.TaggedSince("a", tag); !since.IsZero() {
					ages[tag] = time.Since(since)
				}
			}
			testutil.Want(t, step.tags+": ages", fmt.Sprint(ages), "map["+step.ages+"]")
			testutil.Want(t, step.tags+": outages", fmt.Sprint(s.Outages("a")), "map["+step.outages+"]")
		}
		time.Sleep(diag.OutagesAge)
		testutil.Want(t, "later", fmt.Sprint(s.Outages("a")), "map[db:1 web:1]")
	})
}
