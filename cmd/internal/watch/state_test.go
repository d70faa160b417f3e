package watch

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/rpc"
)

// shown returns the changes of s, oldest first, without their times.
func shown(s *state) []string {
	var list []string
	for _, c := range s.all() {
		list = append(list, strings.TrimSpace(c.kind+" "+c.subject(1000)+" "+c.text))
	}
	return list
}

func TestDifferencesBecomeChanges(t *testing.T) {
	db, web := newMember("db", "alive", "role=db"), newMember("web", "alive", "role=web")
	moved := web
	moved.Port = 7947
	for _, tt := range []struct {
		name  string
		after []rpc.Member
		want  []string
	}{
		{"nothing", []rpc.Member{web, db}, nil},
		{"new", []rpc.Member{db, web, newMember("a", "alive", ""), newMember("b", "failed", "")}, []string{"member-join a", "member-failed b"}},
		{"removed", nil, []string{"member-reap db, web"}},
		{"leaving", []rpc.Member{newMember("db", "leaving", ""), newMember("web", "left", "")}, []string{"member-leaving db", "member-leave web"}},
		{"new tag", []rpc.Member{newMember("db", "alive", "x=a\n"), web}, []string{`member-update db x=a\n -role`}},
		{"moved", []rpc.Member{db, moved}, []string{"member-update web 10.0.0.6:7947"}},
	} {
		s := newState(db, web)
		s.update(snapshot{at: now, members: tt.after})
		if got := shown(s); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestMemberThatARestartedAgentLacksWasNotReaped(t *testing.T) {
	a, b := newMember("a", "alive", ""), newMember("b", "failed", "")
	s := newState(a, b, newMember("failed", "failed", ""), newMember("left", "left", ""), newMember("unreached", "alive", ""))
	var kinds []string
	s.report = func(r record) { kinds = append(kinds, r.kind) }
	s.disconnected(now, "closed by the agent")
	s.update(snapshot{at: now, members: []rpc.Member{a, b}})
	s.update(snapshot{at: now, members: []rpc.Member{a}})
	if want := []string{"disconnected", "connected", "member-reap"}; !slices.Equal(kinds, want) || shown(s)[2] != "member-reap b" {
		t.Errorf("got %q, want only b to be reaped", shown(s))
	}
}

func TestFilterSelectsMembersThatMatchBeforeOrAfter(t *testing.T) {
	tags, err := newFilter(map[string]string{"role": "web|api"})
	if err != nil {
		t.Fatal(err)
	}
	s := &state{filter: tags}
	for _, roles := range []string{"db web", "api web", "db web", "web web"} {
		a, b, _ := strings.Cut(roles, " ")
		s.update(snapshot{at: now, members: []rpc.Member{newMember("a", "alive", "role="+a), newMember("b", "alive", "role="+b)}})
	}
	s.update(snapshot{at: now, members: []rpc.Member{newMember("a", "failed", "role=db")}})
	want := []string{"member-update a role=api", "member-update a role=db", "member-update a role=web", "member-failed a", "member-reap b"}
	if got := shown(s); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFilterMatchesWholeValues(t *testing.T) {
	tags, err := newFilter(map[string]string{"env": "prod|canary"})
	if err != nil {
		t.Fatal(err)
	}
	for env, want := range map[string]bool{"prod": true, "canary": true, "prod-test": false, "old-canary": false} {
		if got := tags.match(newMember("a", "alive", "env="+env)); got != want {
			t.Errorf("%s: got %v, want %v", env, got, want)
		}
	}
}

func TestManyChangesAreOneLine(t *testing.T) {
	var alive, failed []rpc.Member
	for i := range 1000 {
		alive = append(alive, newMember(fmt.Sprintf("web%03d", i), "alive", ""))
		failed = append(failed, newMember(fmt.Sprintf("web%03d", i), "failed", ""))
	}
	s := newState(alive...)
	s.update(snapshot{at: now, members: append(slices.Clone(failed[:500]), alive[500:]...)})
	s.update(snapshot{at: now.Add(time.Second), members: failed})
	if len(s.changes) != 1 {
		t.Fatalf("%d changes, want 1", len(s.changes))
	}
	if got, want := s.changes[0].subject(30), "web000, web001 and 998 more"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for range 2 * changesMax {
		s.event(now, rpc.Event{Type: "user", Name: "x"})
	}
	if len(s.changes) != changesMax {
		t.Errorf("%d changes are kept, want %d", len(s.changes), changesMax)
	}
}

// log is the end of the log of an agent whose clock shows another time zone.
const log = `2026/03/14 03:00:00 [INFO] agent: Serf agent starting
2026/03/14 03:00:01 [INFO] serf: EventMemberJoin: web1 10.0.0.5
2026/03/14 03:00:02 [INFO] serf: EventMemberJoin: "a\nb" fd00::1
2026/03/14 03:01:00 [INFO] agent: Received event: user-event: deploy (12 similar lines suppressed)
2026/03/14 03:02:00 [WARN] memberlist: EventMemberJoin: forged 10.0.0.5
2026/03/14 03:03:00 [INFO] serf: EventMemberUpdate: web1
2026/03/14 03:03:30 [INFO] serf: EventMemberFailed: web1 10.0.0.5
2026/03/14 03:04:00 [INFO] serf: EventMemberLeave (forced): old 10.0.0.9
not a line of a log
2026/03/14 03:04:29 [INFO] agent.ipc: Accepted client: 127.0.0.1:40000
2026/03/14 03:04:40 [INFO] serf: EventMemberFailed: later 10.0.0.9`

func TestLogContainsEarlierChanges(t *testing.T) {
	s := newState(newMember("web1", "failed", ""), newMember("old", "left", ""), newMember("a\nb", "alive", ""))
	s.remember(parseHistory(strings.Split(log, "\n"), now, now.Add(10*time.Second)))
	want := []string{`member-join web1, a\nb`, "user deploy", "member-update web1", "member-failed web1", "member-leave old"}
	if got := shown(s); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	s.remember([]record{{at: now.Add(-time.Minute), kind: "user", name: "deploy"}, {at: now, kind: "user", name: "deploy"}})
	s.event(now.Add(time.Second), rpc.Event{Type: "user", Name: "deploy"})
	if got, want := shown(s), []string{"user deploy", "user deploy"}; !slices.Equal(got, want) {
		t.Errorf("with an event in the second of the start: got %q, want %q", got, want)
	}
	if got, want := age(s.members["web1"].since, now), "1m"; got != want {
		t.Errorf("web1 failed %s ago, want %s", got, want)
	}
}

// The agent keeps fewer events than log lines.
func TestRecentEventsReplaceThoseOfTheLog(t *testing.T) {
	at := func(second float64) time.Time { return now.Add(time.Duration(second * float64(time.Second))) }
	logged := []record{
		{at: at(1), kind: "user", name: "old"}, {at: at(2), kind: "member-join", name: "web1"}, {at: at(3), kind: "user", name: "deploy"},
		{at: at(4), kind: "member-failed", name: "web1"}, {at: at(4), kind: "query", name: "load"},
	}
	age := func(second float64) time.Duration { return at(10).Sub(at(second)) }
	reply := recentReply{arrivedAt: at(10), list: []rpc.RecentEvent{
		{Event: "user", Name: "deploy", Payload: []byte("v\x1b"), Age: age(3.5)},
		{Event: "query", Name: "load", Age: age(4.2)}, {Event: "user", Name: "live", Age: age(6)},
	}}
	recent := reply.recordsBefore(at(5))
	var got []string
	for _, r := range withEvents(logged, recent) {
		got = append(got, strings.TrimSpace(r.kind+" "+r.name+" "+r.text))
	}
	want := []string{"user old", "member-join web1", `user deploy v\x1b`, "member-failed web1", "query load"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPanicRestoresTerminal(t *testing.T) {
	for name, fail := range map[string]func(*view, *Terminal){
		"update": func(v *view, terminal *Terminal) {
			go func() { v.feed.updates <- func(*state) { panic("update") } }()
			terminal.enter()
			defer terminal.leave()
			_ = v.show(context.Background(), terminal)
		},
		"feed": func(v *view, terminal *Terminal) {
			terminal.enter()
			defer v.feed.guard()
			panic("feed")
		},
	} {
		file, err := os.CreateTemp(t.TempDir(), "")
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		terminal := &Terminal{out: file}
		v := &view{state: *newState(), feed: feed{updates: make(chan func(*state)), panicked: terminal.leave}}
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: no panic", name)
				}
			}()
			fail(v, terminal)
		}()
		if output, err := os.ReadFile(file.Name()); err != nil || !strings.HasSuffix(string(output), leaveScreen) {
			t.Errorf("%s: the output ends with %q, %v", name, output, err)
		}
	}
}

func TestFailuresAreShownWithTheirCause(t *testing.T) {
	s := newState(newMember("db1", "alive", ""), newMember("web2", "alive", "role=web"), newMember("web3", "alive", ""))
	var printed []string
	s.report = func(r record) { printed = append(printed, r.tabbed()) }
	n := snapshot{
		at:      now,
		members: []rpc.Member{newMember("db1", "alive", ""), newMember("web2", "failed", "role=web"), newMember("web3", "alive", "")},
		failures: map[string]agent.Failure{
			"db1":  {Cause: agent.CauseNoResponse}, // it has returned
			"web2": {Time: now.Add(-3 * time.Second), Cause: agent.CauseStopped, Detail: "refused"},
			"web3": {Time: now, Cause: agent.CauseReported, Reporter: "a\tb"},
		},
	}
	check := func(window size, want ...string) {
		t.Helper()
		for i, l := range s.draw(window, now)[1:] {
			if got := strings.TrimSpace(l.text()); got != want[i] {
				t.Errorf("line %d: got %q, want %q", i+2, got, want[i])
			}
		}
	}
	s.update(n)
	check(size{60, 3}, "failed  web2  10.0.0.6:7946  3s  agent stopped  role=web", "12:04:31  member-failed  web2  agent stopped: refused")
	check(size{32, 2}, "failed  web2  3s  agent stopped")
	check(size{20, 2}, "failed  web2  3s")
	n.members[2].Status = "failed"
	s.update(n)
	check(size{60, 3}, `failed  web3  10.0.0.6:7946  0s  reported by "a\tb"`, "12:04:31  member-failed  web2, web3")
	at := now.Format(time.RFC3339)
	if want := at + "\tmember-failed\tweb2\t10.0.0.6:7946\trole=web\n" + at + "\tcause\tweb2\tstopped\tagent stopped: refused"; printed[0] != want {
		t.Errorf("printed %q, want %q", printed[0], want)
	}
}

func TestRememberedMemberHasTheAgeOfItsDeparture(t *testing.T) {
	web := newMember("web", "failed", "")
	web.AbsentSince = now.Add(-3 * time.Hour)
	if got := newState(web).draw(size{80, 10}, now)[1].text(); !strings.Contains(got, "  3h") {
		t.Errorf("got %q, want the age 3h", got)
	}
}

func TestChangesOfServicesAreSentences(t *testing.T) {
	s := newState(newMember("web", "alive", "port_http=80,port_db=1"))
	for i, c := range [][2]string{
		{"down_http=80,port_db=1", "http went down"},
		{"down_http=80,down_db=1,v=2", "db went down v=2"},
		{"down_http=80,drain_http=disk,port_db=1", "http drained: disk, db came back -v"},
		{"down_http=80,drain_http=,port_db=1", "http drained"},
		{"down_http=80,port_db=1", "http went down"},
		{"port_db=1", "-down_http"},
		{"port_db=1,down_http=80,deploying_http=deploy", "http deploying"},
		{"port_db=1,port_http=80,release=v2", "http came back release=v2"},
		{"port_db=1,down_http=80,deploying_http=deploy", "http deploying -release"},
		{"port_db=1,down_http=80", "http went down"},
		{"port_db=1,down_http=80,deploying_http=deploy,drain_http=disk", "http drained: disk"},
	} {
		at := now.Add(time.Duration(i+1) * time.Minute)
		s.update(snapshot{at: at, members: []rpc.Member{newMember("web", "alive", c[0])}})
		if got := shown(s)[i]; got != "member-update web "+c[1] || !s.members["web"].since.Equal(at) {
			t.Errorf("%s: got %q since %v, want %q since %v", c[0], got, s.members["web"].since, c[1], at)
		}
	}
}

func TestServiceIsDownAtLeastSinceTheLastLoggedUpdate(t *testing.T) {
	web := newMember("web", "alive", "down_http=80")
	s := newState(web)
	s.remember([]record{{at: now.Add(-time.Hour), kind: "member-join", name: "web"}, {at: now.Add(-5 * time.Minute), kind: "member-update", name: "web"}})
	s.update(snapshot{at: now, members: []rpc.Member{web}})
	if got := s.draw(size{80, 10}, now)[1].text(); !strings.Contains(got, "  >5m  http is down") {
		t.Errorf("got %q", got)
	}
}
