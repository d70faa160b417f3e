package watch

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"
	"unicode"

	"pgregory.net/rapid"

	"serf/agent/rpc"
)

// now is the time in the tests.
var now = time.Date(2026, 3, 14, 12, 4, 31, 0, time.Local)

func newMember(name, status, tags string) rpc.Member {
	m := rpc.Member{Name: name, Addr: net.IPv4(10, 0, 0, 6), Port: 7946, Status: status, Tags: map[string]string{}}
	for tag := range strings.SplitSeq(tags, ",") {
		if key, value, ok := strings.Cut(tag, "="); ok {
			m.Tags[key] = value
		}
	}
	return m
}

// newState returns the state of an agent that has known members since the start.
func newState(members ...rpc.Member) *state {
	s := &state{addr: "127.0.0.1:7373", footer: "q quit"}
	s.update(snapshot{at: now, members: members, agent: "web1", health: "0"})
	return s
}

func TestViewShowsTheVerdictOfTheAgent(t *testing.T) {
	const text = "Needs attention: no alive member offers http"
	for v, want := range map[verdict]string{{"warn", text, ""}: text, {"bad", text, ""}: text, {"ok", "All is well.", ""}: "1 alive", {}: "1 alive"} {
		s := newState()
		s.update(snapshot{at: now, members: []rpc.Member{newMember("web1", "alive", "")}, verdict: v})
		if got := s.draw(size{80, 10}, now)[0].text(); !strings.HasPrefix(got, want) {
			t.Errorf("%v: the first line is %q, want %q", v, got, want)
		}
	}
}

func TestViewNamesTheReleaseInProgress(t *testing.T) {
	const text = "Both members are alive, and http v2 is being released: 0 of 1 server has it."
	s := newState()
	for _, tag := range []string{"installing_http=v2", "release_http=v2,uncommitted_http=installed"} {
		web := newMember("web1", "alive", "port_http=80,"+tag)
		s.update(snapshot{at: now, members: []rpc.Member{web}, verdict: verdict{"ok", text, ""}})
		if got := s.draw(size{80, 10}, now)[0].text(); got != text {
			t.Errorf("%s: the first line is %q, want %q", tag, got, text)
		}
	}
}

func TestViewShowsTheNextStepOfAWarning(t *testing.T) {
	for _, m := range []rpc.Member{newMember("web1", "left", ""), newMember("web1", "failed", ""), newMember("web1", "alive", "down_http=80")} {
		s := newState()
		s.update(snapshot{at: now, members: []rpc.Member{m}, verdict: verdict{"warn", "Needs attention", "run serf doctor"}})
		if got, want := s.draw(size{80, 10}, now)[1].text(), "Next: run serf doctor"; got != want {
			t.Errorf("%s: the second line is %q, want %q", condition(m), got, want)
		}
		if got := s.draw(size{80, 3}, now)[2].text(); !strings.Contains(got, "web1") {
			t.Errorf("%s: the last of three lines is %q, want the member", condition(m), got)
		}
	}
}

func TestViewSaysThatAnEarlierCauseIsNotKnown(t *testing.T) {
	s, web := newState(), newMember("web1", "failed", "")
	web.AbsentSince = now.Add(-5 * time.Minute)
	s.update(snapshot{at: now, members: []rpc.Member{web}})
	if got, want := s.draw(size{80, 10}, now)[1].text(), "5m  cause not known here"; !strings.Contains(got, want) {
		t.Errorf("the row is %q, want %q in it", got, want)
	}
}

// incident is a cluster in which two members have failed.
func incident() *state {
	s := newState(newMember("web1", "alive", ""), newMember("web2", "alive", ""), newMember("db1", "alive", "role=db"),
		newMember("web7", "alive", "role=web"), newMember("old", "left", ""))
	s.event(now.Add(-6*time.Minute), rpc.Event{Type: "user", Name: "deploy", Payload: []byte("v1.2.3")})
	for _, change := range []struct {
		name string
		ago  time.Duration
	}{{"db1", 4 * time.Minute}, {"web7", time.Minute}} {
		var members []rpc.Member
		for _, m := range s.members {
			if m.Name == change.name {
				m.Status = "failed"
			}
			members = append(members, m.Member)
		}
		s.update(snapshot{at: now.Add(-change.ago), members: members, agent: "web1", health: "0"})
	}
	s.at = now
	return s
}

func TestViewFitsIntoWindow(t *testing.T) {
	many := make([]rpc.Member, 100)
	for i := range many {
		many[i] = newMember(fmt.Sprintf("web%02d", i), "failed", "")
	}
	lost := incident()
	lost.disconnected(now, "connection refused")
	long := strings.Repeat("long-", 10)
	for _, tt := range []struct {
		name   string
		state  *state
		window size
		want   string
	}{
		{"usual", incident(), size{72, 12}, `
2 alive  2 failed  1 left                     web1 · health 0 · 12:04:31
failed  web7  10.0.0.6:7946  1m  role=web
failed  db1   10.0.0.6:7946  4m  role=db
left    old   10.0.0.6:7946  -
------------------------------------------------------------------------
12:03:31  member-failed  web7
12:00:31  member-failed  db1
11:58:31  user           deploy  v1.2.3



q quit`},
		{"small", incident(), size{40, 8}, `
2 alive  2 failed  1 left       12:04:31
failed  web7  10.0.0.6:7946  1m  role=w…
failed  db1   10.0.0.6:7946  4m  role=db
left    old   10.0.0.6:7946  -
----------------------------------------
12:03:31  member-failed  web7
12:00:31  member-failed  db1
q quit`},
		{"tiny", incident(), size{12, 3}, `
2 alive  2 …
failed  web7
12:03:31  m…`},
		{"service down", newState(newMember("web1", "alive", "down_for=repair"), newMember("web2", "alive", "down_http=80"),
			newMember("web3", "failed", "down_http=80"), newMember("web4", "alive", "down_db=1,drain_db=disk")), size{80, 6}, `
3 alive  1 failed  1 with a service down  1 with a service drained      12:04:31
failed   web3  10.0.0.6:7946  -                    down_http=80
down     web2  10.0.0.6:7946  -  http is down      down_http=80
drained  web4  10.0.0.6:7946  -  db drained: disk  down_db=1,drain_db=disk

q quit · serf doctor on its host shows why a service is down`},
		{"deploy", newState(newMember("web1", "alive", "down_http=80,deploying_http=deploy")), size{88, 6}, `
1 alive  1 with a service deploying                           web1 · health 0 · 12:04:31
deploying  web1  10.0.0.6:7946  -  http deploying  deploying_http=deploy,down_http=80



q quit`},
		{"one line", incident(), size{30, 1}, "\n2 alive  2 failed  1 left"},
		{"one character", incident(), size{1, 1}, "\n…"},
		{"no connection", lost, size{60, 4}, `
Reconnecting to 127.0.0.1:7373: connection refused
2 alive  2 failed  1 left         web1 · health 0 · 12:04:31
failed  web7  10.0.0.6:7946  1m  role=web
12:04:31  disconnected  127.0.0.1:7373  connection refused`},
		{"no connection, one line", lost, size{30, 1}, "\nReconnecting to 127.0.0.1:737…"},
		{"many", newState(many...), size{40, 8}, `
0 alive  100 failed      web1 · 12:04:31
failed  web00  10.0.0.6:7946  -
failed  web01  10.0.0.6:7946  -
failed  web02  10.0.0.6:7946  -
failed  web03  10.0.0.6:7946  -
failed  web04  10.0.0.6:7946  -
… and 95 more
q quit`},
		{"long names", newState(newMember(long+"a", "failed", ""), newMember("b", "failed", "x="+long)), size{60, 4}, `
0 alive  2 failed                 web1 · health 0 · 12:04:31
failed  b                                   10.0.0.6:7946  -
failed  long-long-long-long-long-long-lon…  10.0.0.6:7946  -`},
		{"wide and combining characters", newState(newMember("東京", "failed", ""), newMember("Zu\u0308rich", "failed", "")), size{60, 4}, `
0 alive  2 failed                 web1 · health 0 · 12:04:31
failed  ` + "Zu\u0308rich" + `  10.0.0.6:7946  -
failed  東京    10.0.0.6:7946  -`},
		{"control characters", newState(newMember("a\x1b[2J\nb", "failed", "x=\x07")), size{60, 4}, `
0 alive  1 failed                 web1 · health 0 · 12:04:31
failed  a\x1b[2J\nb  10.0.0.6:7946  -  x=\a`},
	} {
		var got strings.Builder
		lines := tt.state.draw(tt.window, now)
		for _, l := range lines {
			if n := cells(l.text()); n > tt.window.width {
				t.Errorf("%s: a line has %d columns, want at most %d", tt.name, n, tt.window.width)
			}
			got.WriteString("\n" + strings.TrimRight(l.text(), " "))
		}
		if got.String() != tt.want || len(lines) > tt.window.height {
			t.Errorf("%s: got%s\nwant%s", tt.name, got.String(), tt.want)
		}
	}
}

func TestFirstLineSaysWhyTheViewIsInDoubt(t *testing.T) {
	for _, tt := range []struct {
		quality string
		waited  time.Duration
		want    string
	}{
		{"", 0, "0 alive"},
		{"joined", overdueAfter - 1, "0 alive"},
		{"joined", overdueAfter, "No response from 127.0.0.1:7373 for 2s"},
		{"joining", 0, "This agent has not joined"},
		{"rejected", 0, "This agent has not joined"},
		{"isolated", 0, "This agent is isolated"},
		{"isolated", time.Minute, "No response from 127.0.0.1:7373 for 1m"},
	} {
		s := newState()
		s.update(snapshot{at: now, quality: tt.quality})
		s.asked = now
		if got := s.draw(size{80, 24}, now.Add(tt.waited))[0].text(); !strings.HasPrefix(got, tt.want) {
			t.Errorf("%q after %v: got %q, want %q", tt.quality, tt.waited, got, tt.want)
		}
	}
}

func TestAnyViewFitsIntoAnyWindow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		names := rapid.SliceOfNDistinct(rapid.String(), 0, 30, rapid.ID[string]).Draw(t, "names")
		s := newState()
		for step := range 3 {
			var members []rpc.Member
			for _, name := range names {
				status := rapid.SampledFrom([]string{"alive", "leaving", "left", "failed", "none"}).Draw(t, "status")
				members = append(members, newMember("x"+name, status, "tag="+name))
			}
			s.update(snapshot{at: now.Add(time.Duration(step) * time.Minute), members: members, agent: "x", health: "0"})
			s.event(now, rpc.Event{Type: "user", Name: "x", Payload: []byte(rapid.String().Draw(t, "payload"))})
		}
		if rapid.Bool().Draw(t, "lost") {
			s.disconnected(now, "connection refused")
		}
		window := size{rapid.IntRange(1, 120).Draw(t, "width"), rapid.IntRange(1, 40).Draw(t, "height")}
		lines := s.draw(window, now)
		if len(lines) > window.height {
			t.Errorf("%d lines in %+v", len(lines), window)
		}
		for _, l := range lines {
			text := l.text()
			control := strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) })
			if cells(text) > window.width || control {
				t.Errorf("%q does not fit into %+v, or is not printable", text, window)
			}
		}
	})
}
