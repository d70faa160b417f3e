package logtext

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

func TestNoticeLines(t *testing.T) {
	addr := netip.MustParseAddrPort("127.0.0.72:7946")
	member := &membership.Member{Name: "n2", Addr: addr}
	info := &swim.Info{Name: "n2", Addr: addr}
	other := &swim.Info{Name: "n2", Addr: netip.MustParseAddrPort("[::ffff:127.0.0.75]:7946")}
	swimNotice := func(e swim.Event) membership.Notice { return membership.Notice{Kind: membership.NoticeSwim, Swim: e} }
	change := func(typ eventbus.EventType, forced bool) membership.Notice {
		return membership.Notice{Kind: membership.NoticeMember, Type: typ, Member: member, Forced: forced}
	}
	tests := []struct {
		notice membership.Notice
		want   string
	}{
		{change(eventbus.MemberJoin, false), "[INFO] serf: EventMemberJoin: n2 127.0.0.72"},
		{change(eventbus.MemberLeave, false), "[INFO] serf: EventMemberLeave: n2 127.0.0.72"},
		{change(eventbus.MemberLeave, true), "[INFO] serf: EventMemberLeave (forced): n2 127.0.0.72"},
		{change(eventbus.MemberFailed, false), "[INFO] serf: EventMemberFailed: n2 127.0.0.72"},
		{change(eventbus.MemberUpdate, false), "[INFO] serf: EventMemberUpdate: n2"},
		{change(eventbus.MemberReap, false), "[INFO] serf: EventMemberReap: n2"},
		{change(eventbus.MemberReap, true), "[INFO] serf: EventMemberReap (forced): n2 127.0.0.72"},
		{membership.Notice{Kind: membership.NoticeReconnect, Member: member}, "[INFO] serf: attempting reconnect to n2 127.0.0.72:7946"},
		{swimNotice(swim.Event{Kind: swim.EventProbeFailed, Info: info}), "[INFO] memberlist: Suspect n2 has failed, no acks received"},
		{swimNotice(swim.Event{Kind: swim.EventProbeLate, Info: info}), "[DEBUG] memberlist: Failed UDP ping: n2 (timeout reached)"},
		{swimNotice(swim.Event{Kind: swim.EventSuspicionExpired, Info: info, Confirmations: 2}),
			"[INFO] memberlist: Marking n2 as failed, suspect timeout reached (2 peer confirmations)"},
		{swimNotice(swim.Event{Kind: swim.EventRefuted, Message: swim.TypeSuspect, FromName: "n3"}),
			"[WARN] memberlist: Refuting a suspect message (from: n3)"},
		{swimNotice(swim.Event{Kind: swim.EventRefuted, Message: swim.TypeDead, FromName: "n3"}),
			"[WARN] memberlist: Refuting a dead message (from: n3)"},
		{swimNotice(swim.Event{Kind: swim.EventRefuted, Message: swim.TypeAlive, FromName: "n3"}),
			"[WARN] memberlist: Refuting an alive message (from: n3)"},
		{swimNotice(swim.Event{Kind: swim.EventUDPFailed, Info: info}),
			"[WARN] memberlist: Was able to connect to n2 over TCP but UDP probes failed, network may be misconfigured"},
		{swimNotice(swim.Event{Kind: swim.EventPushPull, Info: info, From: addr}),
			"[DEBUG] memberlist: Initiating push/pull sync with: n2 127.0.0.72:7946"},
		{swimNotice(swim.Event{Kind: swim.EventPushPull, From: addr}), "[DEBUG] memberlist: Initiating push/pull sync with: 127.0.0.72:7946"},
		{swimNotice(swim.Event{Kind: swim.EventPushPullFailed, Info: info, Err: errors.New("EOF")}),
			"[ERR] memberlist: Push/Pull with n2 127.0.0.72:7946 failed: EOF"},
		{swimNotice(swim.Event{Kind: swim.EventPushPullFailed, From: netip.MustParseAddrPort("[::ffff:10.9.0.13]:7946"), Err: errors.New("EOF")}),
			"[ERR] memberlist: Push/Pull with 10.9.0.13:7946 failed: EOF"},
		{swimNotice(swim.Event{Kind: swim.EventReclaimed, Info: info, Other: other}),
			"[INFO] memberlist: Updating address for left or failed node n2 from 127.0.0.72:7946 to 127.0.0.75:7946"},
		{swimNotice(swim.Event{Kind: swim.EventConflict, Info: info, Other: other}),
			"[WARN] serf: Name conflict for 'n2' both 127.0.0.72:7946 and 127.0.0.75:7946 are claiming"},
		{swimNotice(swim.Event{Kind: swim.EventRejected, Err: errors.New("reason")}), "[WARN] memberlist: rejected message: reason"},
		{membership.Notice{Kind: membership.NoticeDropped, Err: errors.New("reason")}, "[WARN] serf: ignored message: reason"},
		{membership.Notice{Kind: membership.NoticeQueueDepth, Queue: "Event", Depth: 130}, "[WARN] serf: Event queue depth: 130"},
		{membership.Notice{Kind: membership.NoticeKeyRefused, Err: errors.New("Keyring is empty (encryption not enabled)")},
			"[ERR] serf: Keyring is empty (encryption not enabled)"},
		{membership.Notice{Kind: membership.NoticeKeyRefused, Query: "_serf_use-key", Err: errors.New("requested key is not in the keyring")},
			"[ERR] serf: Failed to change primary key: requested key is not in the keyring"},
		{membership.Notice{Kind: membership.NoticeKeyQuery, Query: "_serf_list-keys"}, "[INFO] serf: Received list-keys query"},
		{membership.Notice{Kind: membership.NoticeRejoin, Target: membership.JoinTarget{Name: "n2", Addr: addr}},
			"[INFO] serf: Attempting re-join to previously known node: n2: 127.0.0.72:7946"},
		{membership.Notice{Kind: membership.NoticeRejoin, Target: membership.JoinTarget{Addr: addr}},
			"[INFO] serf: Attempting re-join to seed 127.0.0.72:7946"},
		{membership.Notice{Kind: membership.NoticeReconnect, Member: &membership.Member{Addr: addr}},
			"[DEBUG] serf: attempting reconnect to seed 127.0.0.72:7946"},
		{membership.Notice{Kind: membership.NoticeRejoined, Target: membership.JoinTarget{Addr: addr}},
			"[INFO] serf: Re-joined to previously known node: 127.0.0.72:7946"},
		{membership.Notice{Kind: membership.NoticeJoinedSelf, Target: membership.JoinTarget{Addr: addr}},
			"[INFO] serf: join address 127.0.0.72:7946 is this agent; no other members found"},
		{membership.Notice{Kind: membership.NoticeRejoinFailed, Err: errors.New("reason")},
			"[WARN] serf: Failed to re-join any previously known node: reason"},
		{membership.Notice{Kind: membership.NoticeBadPattern, Query: "[", Err: errors.New("reason")},
			"[WARN] serf: failed to compile filter regex ([): reason"},
		{membership.Notice{Kind: membership.NoticeClock, Err: errors.New("reason")}, "[WARN] serf: reason"},
		{membership.Notice{Kind: membership.NoticeEventsUnsent, Depth: 2, Err: errors.New("reason")}, "[WARN] serf: reason"},
		{membership.Notice{Kind: membership.NoticeVoteResult, Votes: 1, Lost: true},
			"[WARN] serf: minority in name conflict resolution, quiting [0 / 1]"},
		{membership.Notice{Kind: membership.NoticeVoteResult, Votes: 3, Target: membership.JoinTarget{Addr: addr}},
			"[INFO] serf: minority in name conflict resolution [0 / 3], but 127.0.0.72:7946 is not responding; keeping the name"},
		{membership.Notice{Kind: membership.NoticeVoteResult, Votes: 3, Target: membership.JoinTarget{Addr: other.Addr}},
			"[INFO] serf: minority in name conflict resolution [0 / 3], but 127.0.0.75:7946 is not responding; keeping the name"},
		{membership.Notice{Kind: membership.NoticeVoteResult, Votes: 3, VotesFor: 2},
			"[INFO] serf: majority in name conflict resolution [2 / 3]"},
		{membership.Notice{Kind: membership.NoticeVoteResult, Votes: 1},
			"[INFO] serf: no majority in name conflict resolution [0 / 1], keeping the name"},
		{membership.Notice{Kind: membership.NoticeLeaveTimeout, Err: errors.New("reason")},
			"[WARN] serf: timeout waiting for leave broadcast: reason"},
	}
	for _, tt := range tests {
		log := journal.New(journal.Options{})
		Notice(log, Self{Name: "n1"}, tt.notice)
		if got := lastLine(log); got != tt.want {
			t.Errorf("got  %q\nwant %q", got, tt.want)
		}
	}
}

// Two peers have the same fault many times within one interval.
func TestLogLimitsAreSeparateForEachPeer(t *testing.T) {
	for kind, notice := range map[string]func(name string, addr netip.AddrPort) membership.Notice{
		"reconnect": func(name string, addr netip.AddrPort) membership.Notice {
			return membership.Notice{Kind: membership.NoticeReconnect, Member: &membership.Member{Name: name, Addr: addr}}
		},
		"rejoin": func(_ string, addr netip.AddrPort) membership.Notice {
			return membership.Notice{Kind: membership.NoticeRejoin, Target: membership.JoinTarget{Addr: addr}}
		},
		"refuted": func(name string, _ netip.AddrPort) membership.Notice {
			return membership.Notice{Kind: membership.NoticeSwim, Swim: swim.Event{Kind: swim.EventRefuted, Message: swim.TypeSuspect, FromName: name}}
		},
		"UDP fails": func(name string, addr netip.AddrPort) membership.Notice {
			return membership.Notice{Kind: membership.NoticeSwim, Swim: swim.Event{Kind: swim.EventUDPFailed, Info: &swim.Info{Name: name, Addr: addr}}}
		},
		"push/pull": func(name string, addr netip.AddrPort) membership.Notice {
			return membership.Notice{Kind: membership.NoticeSwim,
				Swim: swim.Event{Kind: swim.EventPushPullFailed, Info: &swim.Info{Name: name, Addr: addr}, Err: errors.New("EOF")}}
		},
		"conflict": func(name string, addr netip.AddrPort) membership.Notice {
			info := &swim.Info{Name: name, Addr: addr}
			return membership.Notice{Kind: membership.NoticeSwim, Swim: swim.Event{Kind: swim.EventConflict, Info: info, Other: info}}
		},
	} {
		now := time.Unix(0, 0)
		log := journal.New(journal.Options{Now: func() time.Time { return now }})
		for range 50 {
			Notice(log, Self{}, notice("n2", netip.MustParseAddrPort("10.0.0.2:7946")))
			Notice(log, Self{}, notice("n3", netip.MustParseAddrPort("10.0.0.3:7946")))
		}
		got := lines(log)
		if n := len(got); n < 2 || n > 4 || got[0] == got[n-1] { // a conflict has two lines
			t.Errorf("%s: got %q, want the lines about each of two peers once", kind, got)
		}
	}
}

func TestKeyOperationsAreAllLogged(t *testing.T) {
	log := journal.New(journal.Options{})
	for range 3 {
		for _, query := range []string{"install-key", "use-key", "remove-key", "list-keys"} {
			Notice(log, Self{}, membership.Notice{Kind: membership.NoticeKeyQuery, Query: "_serf_" + query})
			if got, want := lastLine(log), "[INFO] serf: Received "+query+" query"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		Notice(log, Self{}, membership.Notice{Kind: membership.NoticeKeyRefused, Err: errors.New("refused")})
	}
	if got := len(log.Tail()); got != 15 {
		t.Errorf("%d lines about 15 operations", got)
	}
}

func TestLocalNameConflictIsLogged(t *testing.T) {
	log := journal.New(journal.Options{})
	info := &swim.Info{Name: "n1", Addr: netip.MustParseAddrPort("127.0.0.71:7946")}
	Notice(log, Self{Name: "n1", Resolution: true}, membership.Notice{Kind: membership.NoticeSwim, Swim: swim.Event{Kind: swim.EventConflict, Info: info, Other: info}})
	want := "[ERR] serf: Node name conflicts with another node at 127.0.0.71:7946. Names must be unique! (Resolution enabled: true)"
	if got := lastLine(log); got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestHostileNamesAreQuoted(t *testing.T) {
	for name, want := range map[string]string{
		"node-1.example": "node-1.example",
		"größe":          "größe",
		"a b":            "a b",
		"x\n2026/01/01 00:00:00 [INFO] serf: forged": `"x\n2026/01/01 00:00:00 [INFO] serf: forged"`,
		"\x1b[2J": `"\x1b[2J"`,
		"\xff":    `"\xff"`,
	} {
		if got := journal.QuoteUnprintable(name); got != want {
			t.Errorf("%q: got %s, want %s", name, got, want)
		}
	}
}

// lastLine returns the newest line without its time.
func lastLine(log *journal.Journal) string {
	all := lines(log)
	if len(all) == 0 {
		return ""
	}
	return all[len(all)-1]
}

// lines returns all lines without their times.
func lines(log *journal.Journal) []string {
	var out []string
	for _, l := range log.Tail() {
		out = append(out, strings.TrimPrefix(l.Text, l.Text[:len(time.DateTime)]+" "))
	}
	return out
}
