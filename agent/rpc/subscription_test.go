package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/eventbus"
)

func userEvent(i int) eventbus.Event {
	return eventbus.Event{Type: eventbus.User, Name: "e", LTime: uint64(i), Payload: make([]byte, 100)}
}

func streamOf(seq uint64, filter string) []byte {
	return requestOf("stream", seq, encode(streamRequest{filter}))
}

func monitorOf(seq uint64, level string) []byte {
	return requestOf("monitor", seq, encode(monitorRequest{level}))
}

func stopOf(seq, stop uint64) []byte {
	return requestOf("stop", seq, encode(stopRequest{stop}))
}

// bubbleClient connects over ln and completes the handshake.
func bubbleClient(t *testing.T, ln *pipeListener, from string) (net.Conn, *replyReader) {
	nc := ln.Dial(from)
	r := newReplyReader(nc)
	send(t, nc, handshake(1))
	r.header(t)
	return nc, r
}

func TestStalledClientsAreClosedWithoutDelayingOthers(t *testing.T) {
	const clients, flood = 50, 20000
	log := journal.New(journal.Options{})
	backend := &fakeBackend{stats: map[string]map[string]string{"agent": {"name": "a"}}}
	bubble(t, ServerConfig{Log: log}, backend, func(t *testing.T, ln *pipeListener) {
		var stalled []net.Conn
		for i := range clients {
			nc, r := bubbleClient(t, ln, fmt.Sprintf("10.0.0.1:%d", i+1))
			send(t, nc, streamOf(2, "*"))
			r.header(t)
			send(t, nc, monitorOf(3, "err"))
			r.header(t)
			stalled = append(stalled, nc)
		}
		other, r := bubbleClient(t, ln, "10.0.0.2:1")
		start := time.Now()
		for i := range flood {
			if n := backend.publish(userEvent(i)); n != clients {
				t.Fatalf("%d subscriptions, want %d", n, clients)
			}
			log.Printf(journal.Err, "x", "line")
		}
		send(t, other, requestOf("stats", 2, nil))
		r.header(t)
		r.body(t)
		if got := time.Since(start); got != 0 {
			t.Errorf("flood and another client took %v, want no time", got)
		}
		<-time.After(firstRecordDelay + 5*time.Second + 1)
		synctest.Wait()
		if n := backend.publish(userEvent(0)); n != 0 {
			t.Errorf("%d subscriptions after 5 s, want none", n)
		}
		for _, nc := range stalled {
			_, _ = io.Copy(io.Discard, nc) // ends
		}
		send(t, other, requestOf("stats", 3, nil))
		r.header(t)
		stats, err := decode[map[string]map[string]string](r.body(t))
		if got := stats["rpc"]; err != nil || got["stalled_clients"] != "50" || got["dropped_events"] == "0" || got["dropped_lines"] == "0" {
			t.Errorf("stats: got %v, %v, want 50 stalled clients, lost events and lines", got, err)
		}
	})
	wantLog(t, log, "[WARN] agent.ipc: Closing client 10.0.0.1:")
	wantLog(t, log, "it did not read records for 5s")
	if got := strings.Count(texts(log), "agent.ipc: Closing"); got != clients {
		t.Errorf("%d lines about stalled clients, want one for each of %d", got, clients)
	}
}

// The stream of a client must not show its own event before the reply to the request that sent it.
func TestStreamShowsOwnEventAfterReply(t *testing.T) {
	backend := &fakeBackend{}
	backend.event = func(string, []byte, bool) error {
		backend.publish(userEvent(1))
		synctest.Wait()
		return nil
	}
	bubble(t, ServerConfig{}, backend, func(t *testing.T, ln *pipeListener) {
		nc, r := bubbleClient(t, ln, "10.0.0.1:1")
		send(t, nc, streamOf(2, "user"))
		r.header(t)
		send(t, nc, requestOf("event", 3, encode(eventRequest{Name: "deploy"})))
		if h := r.header(t); h != (replyHeader{Seq: 3}) {
			t.Errorf("got %+v, want the reply to 3 first", h)
		}
		r.answers(t, 2)
	})
}

// The client has stalled, so that each further write to it fails immediately.
func TestQueryOfBrokenConnectionIsNotSent(t *testing.T) {
	queries := 0
	backend := &fakeBackend{query: func(eventbus.QueryParams) (Answers, error) {
		queries++
		return answered(), nil
	}}
	bubble(t, ServerConfig{}, backend, func(t *testing.T, ln *pipeListener) {
		nc, r := bubbleClient(t, ln, "10.0.0.1:1")
		send(t, nc, streamOf(2, "*"))
		r.header(t)
		backend.publish(userEvent(1)) // the client does not read it
		<-time.After(firstRecordDelay)
		synctest.Wait()
		send(t, nc, requestOf("query", 3, encode(queryRequest{})))
		<-time.After(time.Minute) // virtual time
		if queries > 0 {
			t.Error("the query was sent")
		}
	})
}

func TestDroppedEventsAreReported(t *testing.T) {
	const all, waiting = 2000, 512
	log := journal.New(journal.Options{})
	backend := &fakeBackend{}
	bubble(t, ServerConfig{Log: log, EventsMax: waiting}, backend, func(t *testing.T, ln *pipeListener) {
		nc, r := bubbleClient(t, ln, "10.0.0.1:1")
		send(t, nc, streamOf(2, "user"))
		r.header(t)
		<-time.After(firstRecordDelay)
		for i := range all {
			backend.publish(userEvent(i))
			synctest.Wait()
		}
		var next uint64
		for next < all {
			if h := r.header(t); h != (replyHeader{Seq: 2}) {
				t.Fatalf("got %+v, want a record", h)
			}
			e, err := decode[Event](r.body(t))
			if err != nil || e.LTime != next+e.Dropped {
				t.Fatalf("event %d with %d dropped, %v, after event %d", e.LTime, e.Dropped, err, next-1)
			}
			if e.Dropped > 0 && e.Dropped != all-1-waiting {
				t.Errorf("%d dropped, want %d", e.Dropped, all-1-waiting)
			}
			next = e.LTime + 1
		}
	})
	wantLog(t, log, "[WARN] agent.ipc: Dropping event to ipc.client: 10.0.0.1:1 (1487 lost)")
}

// The agent can deliver this many events in one iteration of its event loop, before any is sent.
func TestBurstOfEventsIsBuffered(t *testing.T) {
	const all = 4096
	backend := &fakeBackend{}
	bubble(t, ServerConfig{}, backend, func(t *testing.T, ln *pipeListener) {
		nc, r := bubbleClient(t, ln, "10.0.0.1:1")
		send(t, nc, streamOf(2, "user"))
		r.header(t)
		for i := range all {
			backend.publish(userEvent(i))
		}
		for i := range uint64(all) {
			r.header(t)
			if e, err := decode[Event](r.body(t)); err != nil || e.LTime != i {
				t.Fatalf("event %d with %d dropped, %v, want event %d", e.LTime, e.Dropped, err, i)
			}
		}
	})
}

func TestDroppedLogLinesAreMarked(t *testing.T) {
	log := journal.New(journal.Options{})
	bubble(t, ServerConfig{Log: log}, &fakeBackend{}, func(t *testing.T, ln *pipeListener) {
		nc, r := bubbleClient(t, ln, "10.0.0.1:1")
		send(t, nc, monitorOf(2, "info"))
		r.header(t)
		for i := range 2000 {
			log.Printf(journal.Info, "x", "line %d", i)
			synctest.Wait()
		}
		marks := 0
		for last := ""; !strings.HasSuffix(last, "x: end"); {
			r.header(t)
			record, err := decode[logRecord](r.body(t))
			if err != nil {
				t.Fatal(err)
			}
			line := record.Log
			if strings.Contains(line, "line 400") {
				log.Printf(journal.Info, "x", "after the gap")
			}
			if strings.Contains(line, "log lines dropped: this client is reading too slowly") {
				marks++
				log.Printf(journal.Info, "x", "end")
			}
			if strings.Contains(line, dropText) {
				t.Errorf("the client receives a line about its own dropped lines: %s", line)
			}
			last = line
		}
		if marks != 1 {
			t.Errorf("%d marks, want 1", marks)
		}
	})
	wantLog(t, log, "[WARN] agent.ipc: Dropping logs to ipc.client: 10.0.0.1:1 (")
}

func TestNoRecordFollowsReplyToStop(t *testing.T) {
	backend := &fakeBackend{}
	log := journal.New(journal.Options{})
	_, addr := startServer(t, backend, ServerConfig{Log: log})
	over := make(chan struct{})
	var flood sync.WaitGroup
	flood.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-over:
				return
			default:
				backend.publish(userEvent(i))
				log.Printf(journal.Info, "x", "line")
				runtime.Gosched() // with one processor, preemption takes up to 10 ms
			}
		}
	})
	nc := dialRaw(t, addr)
	r := newReplyReader(nc)
	send(t, nc, handshake(1))
	r.header(t)
	for range 50 {
		send(t, nc, streamOf(5, "*"), monitorOf(6, "info"), stopOf(7, 5), stopOf(8, 6), stopOf(9, 5))
		ended := map[uint64]bool{}
		begun := map[uint64]bool{}
		for !ended[9] {
			h := r.header(t)
			switch {
			case h.Error != "":
				t.Fatalf("got %+v", h)
			case h.Seq >= 7:
				ended[h.Seq] = true
			case !begun[h.Seq]:
				begun[h.Seq] = true
			case ended[h.Seq+2]:
				t.Fatalf("a record of %d after its end", h.Seq)
			default:
				r.body(t)
			}
		}
	}
	close(over)
	flood.Wait()
	if n := backend.publish(userEvent(0)); n != 0 {
		t.Errorf("%d subscriptions, want none", n)
	}
}

func TestSubscriptionsOfConnectionAreBounded(t *testing.T) {
	backend := &fakeBackend{query: func(eventbus.QueryParams) (Answers, error) { return newFakeAnswers(0), nil }}
	_, addr := startServer(t, backend, ServerConfig{StreamsMax: 2, QueriesMax: 2})
	c := dialClient(t, addr, "")
	for i, want := range []string{"", "", "Too many streams on this connection (limit 2)"} {
		if _, err := c.Stream(t.Context(), "user"); errorText(err) != want {
			t.Errorf("stream %d: got %v, want %q", i, err, want)
		}
	}
	for i, want := range []string{"", "", "Too many queries on this connection (limit 2)"} {
		if _, err := c.Query(t.Context(), QueryParams{Name: "q"}); errorText(err) != want {
			t.Errorf("query %d: got %v, want %q", i, err, want)
		}
	}
}

// HashiCorp Serf has no limit, and a query runs until its timeout if one member is silent.
func TestOneConnectionRunsAsManyQueriesAsTheAgent(t *testing.T) {
	backend := &fakeBackend{query: func(eventbus.QueryParams) (Answers, error) { return newFakeAnswers(0), nil }}
	_, addr := startServer(t, backend, ServerConfig{})
	c := dialClient(t, addr, "")
	for i := range 1024 {
		if _, err := c.Query(t.Context(), QueryParams{Name: "q"}); err != nil {
			t.Fatalf("query %d: %v", i, err)
		}
	}
}

func TestClosedConnectionEndsSubscriptions(t *testing.T) {
	asked := newFakeAnswers(0)
	backend := &fakeBackend{query: func(eventbus.QueryParams) (Answers, error) { return asked, nil }}
	s, addr := startServer(t, backend, ServerConfig{})
	c := dialClient(t, addr, "")
	stream, err := c.Stream(t.Context(), "")
	query, err2 := c.Query(t.Context(), QueryParams{Name: "q"})
	monitor, err3 := c.Monitor(t.Context(), "err")
	if err := errors.Join(err, err2, err3); err != nil {
		t.Fatal(err)
	}
	_ = s.Close()
	<-asked.closed
	if n := backend.publish(userEvent(0)); n != 0 {
		t.Errorf("%d subscriptions, want none", n)
	}
	_, err = stream.Next(t.Context())
	_, err2 = query.Next(t.Context())
	_, _, err3 = monitor.Next(t.Context())
	if err != ErrClosed || err2 != ErrClosed || err3 != ErrClosed {
		t.Errorf("got %v, %v, %v, want %v", err, err2, err3, ErrClosed)
	}
}

func TestQueryEndsWithDoneRecord(t *testing.T) {
	answers := []agent.Reply{{Kind: agent.ReplyAck, From: "a"}, {Kind: agent.ReplyAck}, {Kind: agent.ReplyResponse, From: "a", Payload: []byte("x")}, {Kind: agent.ReplyResponse, From: "b"}}
	var got QueryParams
	backend := &fakeBackend{query: func(p eventbus.QueryParams) (Answers, error) {
		got = p
		if p.Name == "bad" {
			return nil, errors.New("query exceeds limit of 1024 bytes")
		}
		return answered(answers...), nil
	}}
	_, addr := startServer(t, backend, ServerConfig{})
	c := dialClient(t, addr, "")
	all, err := ask(t.Context(), c, QueryParams{Name: "q", Timeout: time.Hour, WaitFull: true})
	if want := "ack a, response a x, response b"; all != want || err != nil {
		t.Errorf("got %q, %v, want %q", all, err, want)
	}
	if got.Name != "q" || got.Timeout != time.Hour || !got.WaitFull {
		t.Errorf("agent got %+v", got)
	}
	if _, err := ask(t.Context(), c, QueryParams{Name: "bad"}); errorText(err) != "query exceeds limit of 1024 bytes" {
		t.Errorf("got %v", err)
	}
}

func TestQueriesAreRespondedToUntilTheirDeadline(t *testing.T) {
	var got []string
	result := error(nil)
	backend := &fakeBackend{respond: func(id eventbus.QueryID, payload []byte) error {
		got = append(got, fmt.Sprintf("%d/%d %s", id.LTime, id.ID, payload))
		return result
	}}
	bubble(t, ServerConfig{}, backend, func(t *testing.T, ln *pipeListener) {
		nc, r := bubbleClient(t, ln, "10.0.0.1:1")
		send(t, nc, streamOf(2, "query"))
		r.header(t)
		deadline := time.Now().Add(time.Second)
		for i := range 2 {
			backend.publish(eventbus.Event{Type: eventbus.Query, Name: "q", LTime: 7, ID: uint32(40 + i), Deadline: deadline})
			r.header(t)
			if e, err := decode[Event](r.body(t)); err != nil || e.ID != uint64(i+1) || e.LTime != 7 {
				t.Errorf("got %+v, %v, want number %d", e, err, i+1)
			}
		}
		respond := func(id uint64) string {
			send(t, nc, requestOf("respond", 3, encode(respondRequest{id, []byte("x")})))
			return r.header(t).Error
		}
		for _, test := range []struct {
			err  error
			want string
		}{
			{nil, ""},
			{fmt.Errorf("agent: %w", eventbus.ErrResponded), "failed to respond to key query: response already sent"},
			{eventbus.ErrDeadline, "failed to respond to key query: response is past the deadline"},
			{eventbus.ErrQueryUnknown, textUnknownQuery},
			{errors.New("response exceeds limit of 1024 bytes"), "failed to respond to key query: response exceeds limit of 1024 bytes"},
		} {
			result = test.err
			if text := respond(2); text != test.want {
				t.Errorf("%v: got %q, want %q", test.err, text, test.want)
			}
		}
		if text := respond(3); text != textUnknownQuery {
			t.Errorf("unknown number: got %q", text)
		}
		<-time.After(time.Second)
		if text := respond(1); text != textUnknownQuery {
			t.Errorf("after the deadline: got %q", text)
		}
	})
	if len(got) != 5 || got[0] != "7/41 x" {
		t.Errorf("agent got %q", got)
	}
}

func TestEndedQueriesDoNotDisplaceALongOne(t *testing.T) {
	backend := &fakeBackend{respond: func(eventbus.QueryID, []byte) error { return nil }}
	bubble(t, ServerConfig{}, backend, func(t *testing.T, ln *pipeListener) {
		nc, r := bubbleClient(t, ln, "10.0.0.1:1")
		send(t, nc, streamOf(2, "query"))
		r.header(t)
		deliver := func(timeout time.Duration) {
			deadline := time.Now().Add(timeout)
			backend.publish(eventbus.Event{Type: eventbus.Query, Name: "q", Deadline: deadline})
			r.header(t)
			r.body(t)
		}
		deliver(time.Hour)
		for range 2 * openQueriesMax {
			deliver(3 * time.Second)
			<-time.After(time.Second)
		}
		send(t, nc, requestOf("respond", 3, encode(respondRequest{ID: 1})))
		if text := r.header(t).Error; text != "" {
			t.Errorf("responding before the deadline: got error %q", text)
		}
	})
}

func TestDeliveredQueriesAreBounded(t *testing.T) {
	var d openQueries
	now := time.Now()
	for i := range 3 * openQueriesMax {
		d.add(&eventbus.Event{ID: uint32(i), Deadline: now.Add(time.Hour)})
	}
	if len(d.open) != openQueriesMax {
		t.Errorf("%d remembered, want %d", len(d.open), openQueriesMax)
	}
	if id, ok := d.find(now, 3*openQueriesMax); !ok || id.ID != 3*openQueriesMax-1 {
		t.Errorf("latest: got %v, %v", id, ok)
	}
	if _, ok := d.find(now, 2*openQueriesMax); ok {
		t.Error("an old one is still there")
	}
	if _, ok := d.find(now.Add(time.Hour), 3*openQueriesMax); ok {
		t.Error("one past its deadline is still there")
	}
}

func TestUnreadRecordsOfClientAreBounded(t *testing.T) {
	r := newRecords(3, lastAnswer)
	for range 5 {
		r.put(encode(answerRecord{From: "a", Type: "ack"}))
	}
	if !r.put(encode(answerRecord{Type: answerDone})) {
		t.Error("the last record is not seen")
	}
	var lost uint64
	for range 4 {
		rec, err := r.next(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		lost += rec.lost
	}
	if lost != 2 {
		t.Errorf("%d lost, want 2", lost)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := r.next(ctx, nil); err != context.Canceled {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
	r.ignore()
	if _, err := r.next(t.Context(), nil); err != ErrClosed {
		t.Errorf("got %v, want %v", err, ErrClosed)
	}
}

func TestClientContinuesAfterStop(t *testing.T) {
	// HashiCorp Serf may send records after the reply to stop.
	addr := serveOnce(t, func(nc net.Conn) {
		_, _ = io.ReadFull(nc, make([]byte, len(handshake(1))))
		_, _ = nc.Write(appendReplyHeader(nil, replyHeader{Seq: 1}))
		_, _ = io.ReadFull(nc, make([]byte, len(streamOf(2, "*"))))
		_, _ = nc.Write(appendReplyHeader(nil, replyHeader{Seq: 2}))
		_, _ = io.ReadFull(nc, make([]byte, len(stopOf(3, 2))))
		late := appendReplyHeader(appendReplyHeader(nil, replyHeader{Seq: 3}), replyHeader{Seq: 2})
		e := userEvent(1)
		late = appendUserEvent(late, &e, 0)
		_, _ = nc.Write(late)
		_, _ = io.ReadFull(nc, make([]byte, len(requestOf("stats", 4, nil))))
		_, _ = nc.Write(appendMessage(appendReplyHeader(nil, replyHeader{Seq: 4}), map[string]map[string]string{"agent": {"name": "a"}}))
		_, _ = io.Copy(io.Discard, nc)
	})
	c := dialClient(t, addr, "")
	s, err := c.Stream(t.Context(), "*")
	if err == nil {
		err = s.Stop(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	if stats, err := c.Stats(t.Context()); err != nil || stats["agent"]["name"] != "a" {
		t.Errorf("stats after a late record: got %v, %v", stats, err)
	}
	_ = c.Close()
}

// Some clients register a request only 1 ms after its reply, and drop earlier records.
func TestRecordsFollowReplyWithDelay(t *testing.T) {
	backend := &fakeBackend{query: func(eventbus.QueryParams) (Answers, error) {
		return answered(agent.Reply{Kind: agent.ReplyAck, From: "a"}), nil
	}}
	log := journal.New(journal.Options{})
	log.Printf(journal.Err, "x", "remembered")
	bubble(t, ServerConfig{Log: log}, backend, func(t *testing.T, ln *pipeListener) {
		for i, request := range [][]byte{streamOf(2, "*"), monitorOf(2, "err"), requestOf("query", 2, encode(queryRequest{NoDelay: true}))} {
			nc, r := bubbleClient(t, ln, fmt.Sprintf("10.0.0.1:%d", i+1))
			send(t, nc, request)
			r.header(t)
			backend.publish(userEvent(1))
			replied := time.Now()
			r.header(t)
			r.body(t)
			if got := time.Since(replied); got < 2*time.Millisecond || got > 10*time.Millisecond {
				t.Errorf("request %d: first record after %v", i, got)
			}
		}
	})
}

// Clients of HashiCorp Serf drop the acks and responses that they have not handled when "done"
// arrives.
func TestDoneFollowsTheLastResponseWithDelay(t *testing.T) {
	for _, tt := range []struct {
		name    string
		request queryRequest
		replies []agent.Reply
		want    time.Duration
	}{
		{"ack", queryRequest{}, []agent.Reply{{Kind: agent.ReplyAck, From: "a"}}, doneDelay},
		{"response", queryRequest{}, []agent.Reply{{Kind: agent.ReplyResponse, From: "a"}}, doneDelay},
		{"NoDelay", queryRequest{NoDelay: true}, []agent.Reply{{Kind: agent.ReplyResponse, From: "a"}}, 0},
		{"no replies", queryRequest{}, nil, firstAnswerDelay},
	} {
		backend := &fakeBackend{query: func(eventbus.QueryParams) (Answers, error) { return answered(tt.replies...), nil }}
		bubble(t, ServerConfig{}, backend, func(t *testing.T, ln *pipeListener) {
			nc, r := bubbleClient(t, ln, "10.0.0.1:1")
			send(t, nc, requestOf("query", 2, encode(tt.request)))
			r.header(t)
			for range tt.replies {
				r.header(t)
				r.body(t)
			}
			last := time.Now()
			r.header(t)
			r.body(t)
			if got := time.Since(last); got != tt.want {
				t.Errorf("%s: done after %v, want %v", tt.name, got, tt.want)
			}
		})
	}
}

// The C++ library serf-cpp drops the records of the first 50 ms.
func TestFirstRecordOfAQueryWaitsForSlowClients(t *testing.T) {
	backend := &fakeBackend{query: func(eventbus.QueryParams) (Answers, error) {
		return answered(agent.Reply{Kind: agent.ReplyAck, From: "a"}), nil
	}}
	for noDelay, want := range map[bool]time.Duration{false: 60 * time.Millisecond, true: firstRecordDelay} {
		bubble(t, ServerConfig{}, backend, func(t *testing.T, ln *pipeListener) {
			nc, r := bubbleClient(t, ln, "10.0.0.1:1")
			send(t, nc, requestOf("query", 2, encode(queryRequest{NoDelay: noDelay})))
			r.header(t)
			replied := time.Now()
			r.header(t)
			r.body(t)
			if got := time.Since(replied); got != want {
				t.Errorf("NoDelay %v: first record after %v, want %v", noDelay, got, want)
			}
		})
	}
}

// Clients of HashiCorp Serf buffer 128 acks, and drop the rest.
func TestBurstOfAcksIsSentInBatches(t *testing.T) {
	acks := slices.Repeat([]agent.Reply{{Kind: agent.ReplyAck, From: "a"}}, 1000)
	backend := &fakeBackend{query: func(eventbus.QueryParams) (Answers, error) { return answered(acks...), nil }}
	for noDelay, want := range map[bool]int{false: batchRecords, true: len(acks)} {
		bubble(t, ServerConfig{}, backend, func(t *testing.T, ln *pipeListener) {
			nc, r := bubbleClient(t, ln, "10.0.0.1:1")
			send(t, nc, requestOf("query", 2, encode(queryRequest{NoDelay: noDelay})))
			r.header(t)
			byTime := make(map[time.Time]int)
			for range acks {
				r.header(t)
				r.body(t)
				byTime[time.Now()]++
			}
			r.header(t)
			r.body(t)
			if got := slices.Max(slices.Collect(maps.Values(byTime))); got != want {
				t.Errorf("NoDelay %v: up to %d acks arrive together, want %d", noDelay, got, want)
			}
		})
	}
}

func TestFirstRecordDelayDoesNotDelayRequests(t *testing.T) {
	backend := &fakeBackend{}
	bubble(t, ServerConfig{}, backend, func(t *testing.T, ln *pipeListener) {
		nc, r := bubbleClient(t, ln, "10.0.0.1:1")
		start := time.Now()
		send(t, nc, streamOf(2, "*"), streamOf(3, "*"), requestOf("stats", 4, nil))
		for range 3 {
			r.header(t)
		}
		r.body(t)
		send(t, nc, stopOf(5, 2))
		r.header(t)
		if got := time.Since(start); got != 0 {
			t.Errorf("replies and a stop took %v, want no time", got)
		}
		if n := backend.publish(userEvent(0)); n != 1 {
			t.Errorf("%d subscriptions after the stop, want 1", n)
		}
		_ = nc.Close()
		synctest.Wait()
		if n := backend.publish(userEvent(0)); n != 0 || time.Since(start) != 0 {
			t.Errorf("%d subscriptions %v after the connection was closed, want none immediately", n, time.Since(start))
		}
	})
}
