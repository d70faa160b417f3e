package run

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"serf/agent/check"
	"serf/agent/internal/runlink"
	"serf/sim/testutil"
)

func TestChecksOfTheMemberMustSuitTheRun(t *testing.T) {
	paused := func() []check.Status { return []check.Status{{Name: "http", Paused: true, Reason: "paused"}} }
	inWorld(t, 1, func(w *world) {
		h := w.hosts[0]
		testutil.Require(t, h.agent.SetTags(w.t.Context(), tagsOf("port_http port_db")))
		h.statuses = passing
		w.session(Command{Name: "deploy", Drain: time.Second}).want(stepPrepare, "unsupported: no checks for -drain")
		h.SetServices(services{})
		w.session(Command{Name: "deploy", Service: "db", Drain: time.Second}).want(stepPrepare, "unsupported: no check of db for -drain")
		h.statuses = paused
		w.session(Command{Name: "deploy", Service: "http", Drain: time.Second}).want(stepPrepare, "unsupported: check http: paused")
		w.session(Command{Name: "deploy", Service: "http"}).want(stepPrepare, "prepared")
	})
}

func TestProblemsOfTheSignersFileAreLogged(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		s := w.session(Command{Name: "deploy"})
		w.allow("bob nonsense", "alice "+w.alice.Line())
		s.want(stepPrepare, "prepared")
		testutil.Require(t, os.Remove(w.signers))
		s.want(stepPrepare, "denied: "+detailNoSigners)
		w.wantLog("allowed:1: invalid key", "Failed to read allowed_signers_file: ")
	})
}

func TestMemberChoosesAmongTheOfferedKeys(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		s := w.session(Command{Name: "deploy"})
		r := s.want(stepPrepare, "prepared", func(q *request) {
			q.Signature, q.Offer, q.Keys = nil, true, []string{"other", w.alice.Fingerprint()}
		})
		testutil.Want(t, "allowed", strings.Join(r.Allowed, " "), w.alice.Fingerprint())
		s.want(stepPrepare, "denied: "+detailKeyNotAllowed, func(q *request) { q.Signature, q.Offer, q.Keys = nil, true, []string{"other"} })
	})
}

func TestStopNeedsASignatureIfTheHandlerDoesNow(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		h, unsigned := w.hosts[0], func(q *request) { q.Signature = nil }
		h.duration = time.Hour
		w.session(Command{Name: "uptime"}).want(stepStart, "running")
		stop := w.session(Command{Name: "uptime", StopScripts: true})
		w.change(func() { h.handlers["uptime"] = runlink.Match{Handlers: 2, Signed: true, Running: 1} })
		stop.want(stepStart, "denied: needs a signature", unsigned)
		w.session(Command{Name: "uptime"}).want(stepPrepare, "no-handler: 2 handlers for query:uptime; serf run needs one")
		w.change(func() { h.handlers["uptime"] = runlink.Match{Running: 1} })
		stop.want(stepStart, "ok: stopped 1 script", unsigned, hold(time.Second))
	})
}

func TestFiltersSelectByAnnouncedTags(t *testing.T) {
	costly := strings.Repeat("(a?){1000}", 3)
	many := make(map[string]string)
	for i := range 20 {
		many[fmt.Sprint(i)] = costly
	}
	for _, tt := range []struct {
		service string
		filters map[string]string
		tags    string
		want    bool
	}{
		{"", map[string]string{"a": "("}, "a=(", false},
		{"", map[string]string{"a": costly}, "", true},
		{"", many, "", false},
		{"", tagsOf("port_http"), "down_http", false},
		{"", tagsOf("port_"), "down_", false},
		{"http", tagsOf("port_http"), "down_http", true},
		{"http", tagsOf("port_http"), "port_http", true},
		{"http", nil, "port_db", false},
	} {
		m, tags := manifest{Tags: withService(tt.filters, tt.service)}, tagsOf(tt.tags)
		if m.selects(tags) != tt.want || !maps.Equal(tags, tagsOf(tt.tags)) {
			t.Errorf("%.80s: the tags are %v afterwards", fmt.Sprintf("%+v", tt), tags)
		}
	}
}
