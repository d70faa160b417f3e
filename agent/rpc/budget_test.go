package rpc

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowLargeRequestsDoNotDelaySmallerOnes(t *testing.T) {
	for name, request := range map[string][]byte{
		"one long value":  largeJoin(2, requestBytesMax),
		"many short ones": joinRequestOf(2, slices.Repeat([]string{strings.Repeat("a", 1000)}, 1000)...),
	} {
		bubble(t, ServerConfig{}, &fakeBackend{}, func(t *testing.T, ln *pipeListener) {
			var read atomic.Int64
			for i := range 100 {
				nc, _ := bubbleClient(t, ln, fmt.Sprint("10.0.0.1:", i+1))
				go func() {
					var sent int64
					for part := range slices.Chunk(request[:len(request)-1], 4<<10) {
						n, err := nc.Write(part)
						if err != nil {
							read.Add(-sent) // the server has closed the connection
							return
						}
						sent += int64(n)
						read.Add(int64(n))
					}
				}()
			}
			synctest.Wait()
			if limit := largeRequestsMax*requestBytesMax + mediumRequestsMax*mediumCostMax; read.Load() > int64(limit) {
				t.Errorf("%s: the server holds %d bytes, want at most %d", name, read.Load(), limit)
			}
			start := time.Now()
			nc, r := bubbleClient(t, ln, "10.0.0.2:1")
			post(t, nc, requestOf("members", 2, nil), largeJoin(3, 100_000))
			r.answers(t, 2, 3)
			if d := time.Since(start); d > 0 {
				t.Errorf("%s: another client has waited for %v", name, d)
			}
			time.Sleep(2 * time.Minute) // all slow clients are closed
			post(t, nc, largeJoin(4, requestBytesMax))
			r.answers(t, 4)
		})
	}
}

func TestSlowClientsMakeRoomForOneThatWaits(t *testing.T) {
	medium, large := largeJoin(2, 100_000), largeJoin(2, requestBytesMax)
	for name, test := range map[string]struct {
		clients int
		request []byte
		send    func(nc net.Conn, request []byte)
	}{
		"stalled":       {mediumRequestsMax, medium, sendSlowly(len(medium)-1, time.Hour)},
		"stalled large": {largeRequestsMax, large, sendSlowly(len(large)-1, time.Hour)},
		"trickling":     {mediumRequestsMax, medium, sendSlowly(300, 100*time.Millisecond)},
		"not reading":   {mediumRequestsMax, medium, sendSlowly(len(medium), time.Hour)},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, ServerConfig{}, &fakeBackend{}, func(t *testing.T, ln *pipeListener) {
				for i := range test.clients {
					nc, _ := bubbleClient(t, ln, fmt.Sprint("10.0.0.1:", i+1))
					go test.send(nc, test.request)
				}
				synctest.Wait()
				start := time.Now()
				nc, r := bubbleClient(t, ln, "10.0.0.2:1")
				post(t, nc, test.request)
				r.answers(t, 2)
				// The first look may still see bytes of the slow clients.
				if d := time.Since(start); d == 0 || d > (paceLooks+1)*paceInterval {
					t.Errorf("another client has waited for %v", d)
				}
				time.Sleep(3 * time.Hour) // until the senders have ended
			})
		})
	}
}

func sendSlowly(partBytes int, interval time.Duration) func(net.Conn, []byte) {
	return func(nc net.Conn, request []byte) {
		for part := range slices.Chunk(request, partBytes) {
			if _, err := nc.Write(part); err != nil {
				return
			}
			time.Sleep(interval)
		}
	}
}

func TestSlowClientsAreClosedOnlyIfNecessary(t *testing.T) {
	for clients, c := range map[int]struct {
		bytes    int
		interval time.Duration
	}{
		largeRequestsMax:     {100_000, 3 * time.Second},     // no request waits
		largeRequestsMax + 2: {2000, 100 * time.Millisecond}, // a slow link
	} {
		bubble(t, ServerConfig{}, &fakeBackend{}, func(t *testing.T, ln *pipeListener) {
			var readers []*replyReader
			for i := range clients {
				nc, r := bubbleClient(t, ln, fmt.Sprint("10.0.0.1:", i+1))
				go sendSlowly(c.bytes, c.interval)(nc, largeJoin(2, 500_000))
				synctest.Wait()
				readers = append(readers, r)
			}
			for _, r := range readers {
				r.answers(t, 2)
			}
			time.Sleep(c.interval)
		})
	}
}

func TestLargeRequestsTakeTurns(t *testing.T) {
	var collections atomic.Int64
	bubble(t, ServerConfig{OnGarbage: func(int) { collections.Add(1) }}, &fakeBackend{}, func(t *testing.T, ln *pipeListener) {
		done := make(chan error)
		for i := range 20 {
			nc, r := bubbleClient(t, ln, fmt.Sprint("10.0.0.1:", i+1))
			post(t, nc, largeJoin(2, requestBytesMax))
			go func() {
				_, err := io.ReadFull(r.in, make([]byte, len(appendReplyHeader(nil, replyHeader{Seq: 2}))))
				done <- err
			}()
		}
		for range 20 {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
	})
	if n := collections.Load(); n != 20 {
		t.Errorf("OnGarbage was called %d times after 20 requests", n)
	}
}

func TestBackgroundRequestsOfAllConnectionsAreBounded(t *testing.T) {
	const clients = 20
	for size, want := range map[int]int64{10: sharedTasksMax + clients, 99_000: mediumRequestsMax + taskCostMax/99_000} {
		var running atomic.Int64
		cfg := ServerConfig{RelayRun: func(ctx context.Context, member string, _ []byte, _ bool) []byte {
			if member == "silent" {
				running.Add(1)
				<-ctx.Done()
			}
			return nil
		}}
		bubble(t, cfg, &fakeBackend{}, func(t *testing.T, ln *pipeListener) {
			request := requestOf("relay-run", 2, encode(relayRequest{Node: "silent", Request: make([]byte, size)}))
			for i := range clients {
				nc, _ := bubbleClient(t, ln, fmt.Sprint("10.0.0.1:", i+1))
				go func() { _, _ = nc.Write(slices.Repeat(request, relaysMax)) }()
			}
			synctest.Wait()
			if got := running.Load(); got > want || got < want-clients {
				t.Errorf("%d bytes: %d requests run, want about %d", size, got, want)
			}
			nc, r := bubbleClient(t, ln, "10.0.0.2:1")
			post(t, nc, requestOf("relay-run", 2, encode(relayRequest{Node: "web1"})))
			r.answers(t, 2)
		})
	}
}

func TestRequestsThatWaitForMembersDoNotDelayOtherClients(t *testing.T) {
	var running atomic.Int64
	cfg := ServerConfig{RelayRun: func(context.Context, string, []byte, bool) []byte {
		running.Add(1)
		time.Sleep(10 * time.Second)
		return nil
	}}
	bubble(t, cfg, &fakeBackend{}, func(t *testing.T, ln *pipeListener) {
		const size = 8 << 10
		request := requestOf("relay-run", 2, encode(relayRequest{Node: "silent", Request: make([]byte, size)}))
		for round := range 2 * taskCostMax / (size * relaysMax) { // each must return its share
			busy, replies := bubbleClient(t, ln, fmt.Sprint("10.0.0.1:", round+1))
			go func() { _, _ = io.Copy(io.Discard, replies.in) }()
			post(t, busy, slices.Repeat(request, relaysMax))
			synctest.Wait()
			start := time.Now()
			nc, r := bubbleClient(t, ln, fmt.Sprint("10.0.0.2:", round+1))
			post(t, nc, largeJoin(2, 100_000))
			r.answers(t, 2)
			if n, d := running.Swap(0), time.Since(start); n != relaysMax || d > 0 {
				t.Fatalf("%d requests run, and another client has waited for %v", n, d)
			}
			time.Sleep(11 * time.Second)
		}
	})
}

func TestStreamsOfAllConnectionsAreBounded(t *testing.T) {
	bubble(t, ServerConfig{StreamsMax: 2 * sharedStreamsMax}, &fakeBackend{}, func(t *testing.T, ln *pipeListener) {
		ask := func(nc net.Conn, r *replyReader, request []byte, want string) {
			t.Helper()
			post(t, nc, request)
			if h := r.header(t); h.Error != want {
				t.Fatalf("got %+v, want the error %q", h, want)
			}
		}
		greedy, r := bubbleClient(t, ln, "10.0.0.1:1")
		for seq := range uint64(sharedStreamsMax + 1) {
			ask(greedy, r, streamOf(seq+2, "user"), "")
		}
		other, otherReplies := bubbleClient(t, ln, "10.0.0.2:1")
		ask(other, otherReplies, streamOf(2, "user:"+strings.Repeat("a", streamFilterBytes)), textStreamsFull)
		ask(other, otherReplies, streamOf(3, "user"), "")
		ask(other, otherReplies, streamOf(4, "user"), textStreamsFull)
		ask(greedy, r, requestOf("stop", 1, encode(stopRequest{Stop: 3})), "")
		ask(other, otherReplies, streamOf(5, "user"), "")
	})
}

func TestEmptyMapIsAnEmptyList(t *testing.T) {
	for body, want := range map[string]string{
		"\x82\xaaDeleteTags\x80\xa4Tags\x81\xa1a\xa1b": "{map[a:b] []}",
		"\x82\xa4Tags\x80\xaaDeleteTags\x80":           "{map[] []}",
		"\x92\x80\x80":                                 "{map[] []}",
	} {
		if q, err := decodeRequest[tagsRequest]("tags", []byte(body)); err != nil || fmt.Sprint(q) != want {
			t.Errorf("%q: got %v, %v, want %s", body, q, err, want)
		}
	}
}
