package httpapi

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/eventbus"
	"serf/membership"
)

// readEvents returns a function that returns the next event of a stream, except those of type
// status, with its id.
func readEvents(t *testing.T, url string, headers ...string) func() (id string, event map[string]any) {
	t.Helper()
	lines := bufio.NewScanner(open(t, "GET", url, "", headers...).Body)
	return func() (id string, event map[string]any) {
		for lines.Scan() {
			if text, ok := strings.CutPrefix(lines.Text(), "id: "); ok {
				id = text
			}
			text, ok := strings.CutPrefix(lines.Text(), "data: ")
			if !ok {
				continue
			}
			if err := json.Unmarshal([]byte(text), &event); err != nil {
				t.Fatal(err)
			}
			if event["event"] != "status" {
				return id, event
			}
			id, event = "", nil
		}
		t.Fatalf("the stream has ended: %v", lines.Err())
		return "", nil
	}
}

func TestStreamResumesWhereItWasInterrupted(t *testing.T) {
	f := newFake(web1)
	url := serve(t, f)
	next := readEvents(t, url+"/v1/stream")
	f.events <- eventbus.Event{Type: eventbus.User, Name: "deploy", Payload: []byte("v1")}
	first, event := next()
	if event["name"] != "deploy" || event["payload"] != "v1" {
		t.Fatalf("got %v, want the event deploy", event)
	}
	f.set(web1, web2)
	f.events <- eventbus.Event{Type: eventbus.User, Name: "other"}
	if _, event := next(); event["event"] != "member-failed" {
		t.Errorf("got %v, want member-failed", event)
	}
	last, event := next()
	if event["name"] != "other" {
		t.Errorf("got %v, want the event other", event)
	}
	resumed := readEvents(t, url+"/v1/stream?filter=user:other", "Last-Event-ID: "+first)
	if id, event := resumed(); id != last || event["name"] != "other" {
		t.Errorf("after a resume: got %v with id %s, want other with id %s", event, id, last)
	}
	restarted := readEvents(t, url+"/v1/stream", "Last-Event-ID: ffffffff.3")
	if _, event := restarted(); event["event"] != "reset" || event["reason"] != "restarted" {
		t.Errorf("with an id of another run: got %v, want reset", event)
	}
}

func TestStreamResumesAfterARestartOfTheSameAgent(t *testing.T) {
	for name, tt := range map[string]struct {
		earlier *eventbus.Member
		want    string
	}{"restart": {web1, "replayed"}, "another agent": {web2, "new"}} {
		f := newFake(web1)
		url := serve(t, f)
		live := readEvents(t, url+"/v1/stream")
		f.events <- eventbus.Event{Type: eventbus.User, Name: "replayed"}
		live()
		next := readEvents(t, url+"/v1/stream", "Last-Event-ID: "+newHistory(newFake(tt.earlier), nil).index(20))
		f.events <- eventbus.Event{Type: eventbus.User, Name: "new"}
		_, reset := next()
		if _, event := next(); reset["reason"] != "restarted" || event["name"] != tt.want {
			t.Errorf("%s: got %v and %v, want a reset and the event %s", name, reset, event, tt.want)
		}
	}
}

// missingAgent has user events that it could not fetch.
type missingAgent struct {
	*fakeAgent
	missed atomic.Uint64
}

func (a *missingAgent) Metrics(context.Context) (agent.Metrics, error) {
	stats := new(membership.Stats)
	stats.Events.Missed = a.missed.Load()
	return agent.Metrics{Cluster: stats}, nil
}

func TestEventsThatTheAgentMissesCauseOneReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newBurstRig(t)
		a := &missingAgent{fakeAgent: r.agent}
		r.server.cfg.Agent = a
		resume := r.pausedStream("?filter=user")
		a.missed.Store(3)
		time.Sleep(3 * statusInterval)
		later := r.pausedStream("")
		r.deliver(1, "e", []byte("v1"))
		if events := resume(); len(events) != 2 || events[0].Event != "reset" {
			t.Errorf("got %v, want a reset and the event", events)
		}
		wantEvents(t, later(), 1, []byte("v1"))
		listed, _ := r.list("")
		wantEvents(t, listed, 1, []byte("v1"))
	})
}

func TestHistoryIsBoundedAndReportsGaps(t *testing.T) {
	h := newHistory(newFake(web1), nil)
	for range historyMax + 10 {
		h.add(record{kind: "user", name: "e", text: make([]byte, 100)})
	}
	if list, _, complete := h.after(10); !complete || len(list) != historyMax {
		t.Errorf("got %d records, complete %v, want %d", len(list), complete, historyMax)
	}
	if _, _, complete := h.after(9); complete {
		t.Error("a record is missing, but the list is reported as complete")
	}
	h.add(record{kind: "user", name: "large", text: make([]byte, historyBytesMax)})
	if len(h.records) != 1 || h.bytes != historyBytesMax {
		t.Errorf("got %d records with %d bytes, want only the last one", len(h.records), h.bytes)
	}
}

func TestWaitingRequestEndsWithAChange(t *testing.T) {
	f := newFake(web1)
	url := serve(t, f)
	response, _ := request(t, "GET", url+"/v1/members?status=failed", "")
	tag := "If-None-Match: " + response.Header.Get("ETag")
	response, _ = request(t, "GET", url+"/v1/members?status=failed&wait=1s", "", tag)
	if got := "If-None-Match: " + response.Header.Get("ETag"); response.StatusCode != 304 || got != tag {
		t.Errorf("without a change: got status %d and %q, want 304 and %q", response.StatusCode, got, tag)
	}
	go f.set(web1, web2)
	response, text := request(t, "GET", url+"/v1/members?status=failed&wait=1m", "", tag)
	if response.StatusCode != 200 || !strings.Contains(text, "web2") {
		t.Errorf("after a change: got status %d and %s, want web2", response.StatusCode, text)
	}
}

func TestStreamContinuesAfterTheList(t *testing.T) {
	f := newFake(web1)
	url := serve(t, f)
	f.set(web1, web2)
	response, text := request(t, "GET", url+"/v1/members", "")
	if !strings.Contains(text, `"since":`) {
		t.Errorf("a change after the start has no time: %s", text)
	}
	next := readEvents(t, url+"/v1/stream?after="+response.Header.Get("Serf-Index"))
	f.events <- eventbus.Event{Type: eventbus.User, Name: "deploy"}
	if _, event := next(); event["name"] != "deploy" {
		t.Errorf("got %v, which the list already contains", event)
	}
}

func TestTimeOfAMemberBelongsToItsStatus(t *testing.T) {
	f := newFake(web1)
	url := serve(t, f)
	f.set(web1, web2)
	if _, text := request(t, "GET", url+"/v1/members/web2", ""); !strings.Contains(text, `"since":`) {
		t.Errorf("a change after the start has no time: %s", text)
	}
}

func TestWeakETagsMatch(t *testing.T) {
	url := serve(t, newFake(web1))
	response, _ := request(t, "GET", url+"/v1/members", "")
	response, _ = request(t, "GET", url+"/v1/members", "", "If-None-Match: W/"+response.Header.Get("ETag"))
	if response.StatusCode != http.StatusNotModified {
		t.Errorf("got status %d, want 304", response.StatusCode)
	}
}

// A client whose filter matches nothing must be able to resume, too.
func TestStreamSendsItsPosition(t *testing.T) {
	f := newFake(web1)
	url := serve(t, f)
	lines := bufio.NewScanner(open(t, "GET", url+"/v1/stream?filter=member-reap", "").Body)
	var head []string
	for len(head) < 4 && lines.Scan() {
		head = append(head, lines.Text())
	}
	id, found := strings.CutPrefix(head[2], "id: ")
	if !found || head[0] != "retry: 3000" || head[1] != "" || head[3] != "" {
		t.Fatalf("got %q, want the time to reconnect and an id", head)
	}
	f.events <- eventbus.Event{Type: eventbus.User, Name: "missed"}
	if _, event := readEvents(t, url+"/v1/stream", "Last-Event-ID: "+id)(); event["name"] != "missed" {
		t.Errorf("after a resume: got %v, want the missed event", event)
	}
}

func TestDroppedEventsCauseAReset(t *testing.T) {
	f := newFake(web1)
	next := readEvents(t, serve(t, f)+"/v1/stream")
	f.dropped.Add(1)
	f.events <- eventbus.Event{Type: eventbus.User, Name: "late"}
	if _, event := next(); event["event"] != "reset" || event["reason"] != "behind" {
		t.Errorf("got %v, want reset", event)
	}
}

func TestLatestEventsAreListed(t *testing.T) {
	f := newFake(web1)
	url := serve(t, f)
	for i := range 6 { // when the last one is accepted, all others are in the list
		f.events <- eventbus.Event{Type: eventbus.User, Name: fmt.Sprint(i)}
	}
	const filter = "&filter=user:0,user:1,user:2,user:3,user:4"
	list := func(query string) (index string, names []string) {
		t.Helper()
		var page struct {
			Index  string
			Events []struct{ Name string }
		}
		_, text := request(t, "GET", url+"/v1/events"+query, "")
		if err := json.Unmarshal([]byte(text), &page); err != nil {
			t.Fatal(err)
		}
		for _, e := range page.Events {
			names = append(names, e.Name)
		}
		return page.Index, names
	}
	index, names := list("?limit=2" + filter)
	if fmt.Sprint(names) != "[3 4]" {
		t.Errorf("got %v, want the last two", names)
	}
	if _, names := list("?after=" + index + filter); len(names) > 0 {
		t.Errorf("after the last event: got %v, want none", names)
	}
	instance, _, _ := strings.Cut(index, ".")
	index, names = list("?limit=2&after=" + instance + ".0" + filter)
	if fmt.Sprint(names) != "[0 1]" {
		t.Errorf("from the beginning: got %v, want the first two", names)
	}
	_, names = list("?limit=2&after=" + index + filter)
	if fmt.Sprint(names) != "[2 3]" {
		t.Errorf("the next ones: got %v, want 2 and 3", names)
	}
}

func TestFilterSelectsWhatAnEventHandlerGets(t *testing.T) {
	events := []eventbus.Event{
		{Type: eventbus.User, Name: "purge"}, {Type: eventbus.User, Name: "purge:"},
		{Type: eventbus.Query, Name: "load"}, {Type: eventbus.MemberJoin},
	}
	for _, text := range []string{
		"", "*", "user", "user:", "user:purge", "user:purge:",
		"query:,member-join", "user,*", "*,user",
	} {
		ofHandler, err := eventbus.ParseFilter(text)
		if err != nil {
			t.Fatal(err)
		}
		f, err := parseFilter(text)
		if err != nil {
			t.Errorf("filter %q: %v", text, err)
			continue
		}
		for _, e := range events {
			got, want := f.match(record{kind: e.Type.String(), name: e.Name}), ofHandler.Match(e)
			if got != want {
				t.Errorf("filter %q, %v %q: got %v, want %v", text, e.Type, e.Name, got, want)
			}
		}
	}
}

func TestTimesOfLargeClustersAreCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(web1)
		h := newHistory(f, nil)
		members := make([]*eventbus.Member, 5000)
		for i := range members {
			members[i] = newMember(fmt.Sprintf("%04d", i), eventbus.StatusAlive)
		}
		f.set(members...)
		h.compare()
		time.Sleep(time.Hour)
		members = append([]*eventbus.Member{newMember("0000", eventbus.StatusFailed)}, members[1:]...)
		f.set(members...)
		h.compare()
		for name, want := range map[string]time.Duration{"0000": 0, "4999": time.Hour} {
			if e, err := h.compare().find(name); err != nil || time.Since(e.since) != want {
				t.Errorf("%s: got %+v, %v, want %v ago", name, e, err, want)
			}
		}
	})
}
