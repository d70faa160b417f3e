//go:build unix

package handler

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
)

func TestOutputIsSentAsResponse(t *testing.T) {
	for _, tt := range []struct {
		script, payload, want string
		o                     Options
	}{
		{"query:q=echo up", "", "up\n", Options{}},
		{"query=printf 'no newline'", "", "no newline", Options{}},
		{"/bin/sh", "echo $((6 * 7)); echo err >&2", "42\nerr\n", Options{}},
		{"/bin/sh", "echo $((6 * 7)); echo err >&2", "42\n", Options{AnswerStdoutOnly: true}},
		{"cat", "payload", "payload\n", Options{}},
		{"echo err >&2", "", "err\n", Options{}},
		{"echo err >&2", "", "", Options{AnswerStdoutOnly: true}},
		{"true", "", "", Options{}},
		{"echo up; exit 1", "", "", Options{}},
		{"/bin/sh", "echo up; exit 1", "", Options{}},
		{"query:other=echo up", "", "", Options{}},
		{"user=echo up", "", "", Options{}},
		{"head -c 20000 /dev/zero | tr '\\0' x", "", strings.Repeat("x", 20000), Options{}},
		{"printf 'a\\000b\\377'", "", "a\x00b\xff", Options{}},
	} {
		w := start(t, tt.o, tt.script)
		w.sendQuery("q", tt.payload)
		w.closeAndWait()
		if got := w.response(); got != tt.want {
			t.Errorf("%s, payload %q, %+v: answer %.80q, want %.80q", tt.script, tt.payload, tt.o, got, tt.want)
		}
	}
}

func TestFirstHandlerWithOutputResponds(t *testing.T) {
	w := start(t, Options{}, "true", "sleep 0.3; echo first; exit 0", "echo second", "exit 1")
	w.Handle(eventbus.Event{Type: eventbus.Query, Name: "uptime", Deadline: time.Now().Add(2 * patience)})
	w.closeAndWait()
	if got := w.response(); got != "first\n" {
		t.Errorf("answer %q", got)
	}
	w.wantLog("[DEBUG] agent: Event 'query' script output: ", "[DEBUG] agent: Event 'query' script output: first",
		"[DEBUG] agent: Event 'query' script output: second",
		"[WARN] agent: Failed to respond to query 'query: uptime': failed to respond to key query: response already sent (another response was sent before script 'echo second' responded)")
	w.wantStats(map[string]uint64{"handler_answers_failed": 1, "handler_runs_failed": 1})
}

func TestHungHandlerDoesNotPreventResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := startTimeline(t, Options{}, "never", "query=1ms")
		w.sendUserEvents("x") // hangs in the first script
		w.sendQuery("q", "")
		time.Sleep(time.Minute - 1)
		testutil.Want(t, "response before the deadline", w.response(), "1ms")
	})
}

func TestHungHandlerDelaysResponseForHalfTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, l := startTimeline(t, Options{}, "never", "1ms")
		w.sendQuery("q", "")
		time.Sleep(time.Minute - 1)
		l.want(t, "0s q never begins", "30s q 1ms begins", "30.001s q 1ms ends")
		testutil.Want(t, "response before the deadline", w.response(), "1ms")
	})
}

// limitResponses rejects responses that exceed n bytes together with a header of 20 bytes.
func limitResponses(n int) func([]byte) error {
	return func(payload []byte) error {
		if size := len(payload) + 20; size > n {
			return &eventbus.SizeError{Size: size, Limit: n}
		}
		return nil
	}
}

func TestLargeResponseIsOmittedOrTruncated(t *testing.T) {
	const warn = "[WARN] agent: Failed to respond to query 'query: q': failed to respond to key query: "
	for _, tt := range []struct {
		name, payload string
		limit         int
		truncate      bool
		want, log     string
	}{
		{"fits", "echo x", 100, false, "x\n", ""},
		{"too large", "seq 1 50", 100, false, "", " (141 bytes from script '/bin/sh'; set handler_answer_truncate to send only the end)"},
		{"cut", "seq 1 50", 100, true, "[82 bytes left out]\n1\n32\n33\n34\n35\n36\n37\n38\n39\n40\n41\n42\n43\n44\n45\n46\n47\n48\n49\n50\n", ""},
		{"no room for any", "seq 1 50", 21, true, "", ""},
		{"too large with its header", "seq 1 30", 100, false, "", "(81 bytes from script '/bin/sh' plus a header of 20 bytes; "},
		{"exactly the limit", "yes | head -c 65536", 1 << 16, false, "", "(65536 bytes from script '/bin/sh' plus a header of 20 bytes; "},
		{"more than is kept", "yes 123 | head -c 70000", 1 << 20, false, "", "response exceeds limit of 65536 bytes (70000 bytes"},
	} {
		w := start(t, Options{AnswerTruncate: tt.truncate}, "/bin/sh")
		w.respondErr = limitResponses(tt.limit)
		w.sendQuery("q", tt.payload)
		w.closeAndWait()
		if got := w.response(); got != tt.want {
			t.Errorf("%s: answer %q, want %q", tt.name, got, tt.want)
		}
		warned := tt.want == ""
		if log := w.logText(); !strings.Contains(log, tt.log) || strings.Contains(log, warn) != warned {
			t.Errorf("%s: log\n%s", tt.name, log)
		}
		if got := w.Stats()["handler_answers_failed"]; (got == 1) != warned {
			t.Errorf("%s: counted %d times", tt.name, got)
		}
	}
	w := start(t, Options{AnswerTruncate: true}, "/bin/sh")
	w.respondErr = limitResponses(1 << 16)
	w.sendQuery("q", "yes 123 | head -c 70000")
	w.closeAndWait()
	got := w.response()
	if len(got) > 1<<16-20 || len(got) < 1<<16-50 || !strings.HasPrefix(got, "[4506 bytes left out]\n") || !strings.HasSuffix(got, "123\n") {
		t.Errorf("of 70000 bytes: %d, %.40q", len(got), got)
	}
}

// The room for the header raises the number of omitted bytes from two digits to three.
func TestTruncatedResponseFitsWithALongerFirstLine(t *testing.T) {
	w := start(t, Options{AnswerTruncate: true}, "yes | head -c 65600")
	w.respondErr = limitResponses(1 << 16)
	w.sendQuery("q", "")
	w.closeAndWait()
	if got := w.response(); len(got) != 1<<16-20 || !strings.HasPrefix(got, "[105 bytes left out]\n") {
		t.Errorf("got %d bytes, %.40q; want all that fit", len(got), got)
	}
}

func TestQueryNameCannotForgeLogLines(t *testing.T) {
	w := start(t, Options{}, "echo up", "echo up")
	w.sendQuery("a\nb", "")
	w.closeAndWait()
	w.wantLog(`[WARN] agent: Failed to respond to query 'query: "a\nb"': failed to respond to key query: response already sent (another response was sent before script 'echo up' responded)`)
}

func TestRejectedResponseIsLoggedLikeHashiCorpSerf(t *testing.T) {
	for _, tt := range []struct {
		script string
		err    error
		want   string
	}{
		{"echo up", eventbus.ErrDeadline,
			"[WARN] agent: Failed to respond to query 'query: up': failed to respond to key query: response is past the deadline"},
		{"head -c 70000 /dev/zero", nil,
			"[WARN] agent: Failed to respond to query 'query: up': failed to respond to key query: response exceeds limit of 65536 bytes" +
				" (70000 bytes from script 'head -c 70000 /dev/zero'; set handler_answer_truncate to send only the end)"},
	} {
		w := start(t, Options{}, tt.script)
		w.respondErr = func([]byte) error { return tt.err }
		w.sendQuery("up", "")
		w.closeAndWait()
		w.wantLog(tt.want)
	}
}

func TestPayloadWriteErrorIsLogged(t *testing.T) {
	w := start(t, Options{}, "true")
	w.logOutput("true", "user", runResult{output: tail{}, input: errors.New("input/output error")})
	w.closeAndWait()
	w.wantLog("[ERR] Error writing payload: input/output error")
}
