package serf

import (
	"log"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestEachConfigHasItsLogWithoutPayloads(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var detector logBuffer
		a := w.start(0, withKey(1), func(c *Config) { c.MemberlistConfig.Logger = log.New(&detector, "own ", 0) })
		w.start(1, withKey(1)).join(0)
		_, _ = w.start(2).Join([]string{w.Addr(0)}, true) // without the key
		testutil.Require(t, a.UserEvent("x", []byte("confidential"), false))
		testutil.Require(t, errorOf(a.Query("x", []byte("confidential"), nil)))
		w.Pass(settleTime)
		testutil.Require(t, a.Shutdown())
		for _, tt := range []struct{ text, form, line string }{
			{a.log.String(), `^\d{4}/\d\d/\d\d \d\d:\d\d:\d\d \[(DEBUG|INFO|WARN|ERR)\] serf: `, "[INFO] serf: EventMemberJoin: n1 10.0.0.1\n"},
			{detector.String(), `^own \[(DEBUG|INFO|WARN|ERR)\] memberlist: `, "[ERR] memberlist: "},
		} {
			if !strings.Contains(tt.text, tt.line) {
				t.Errorf("want %q in this log:\n%s", tt.line, tt.text)
			}
			for line := range strings.Lines(tt.text) {
				if !regexp.MustCompile(tt.form).MatchString(line) || strings.Contains(line, "confidential") {
					t.Errorf("got the line %q, want the form %s and no payload", line, tt.form)
				}
			}
		}
	})
}

func TestAllLevelsAreLogged(t *testing.T) {
	var text logBuffer
	logger := slog.New(logHandler{serf: log.New(&text, "", 0)})
	for _, level := range []slog.Level{slog.LevelDebug - 4, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
		logger.Log(t.Context(), level, "x", "component", "serf")
	}
	testutil.Want(t, "log", text.String(), "[DEBUG] serf: x\n[DEBUG] serf: x\n[INFO] serf: x\n[WARN] serf: x\n[ERR] serf: x\n")
}

func TestLogGoesToStandardErrorByDefault(t *testing.T) {
	if w := newLogger(nil, nil).Writer(); w != os.Stderr {
		t.Errorf("got %v, want standard error", w)
	}
}
