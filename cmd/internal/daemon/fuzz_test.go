package daemon

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

// FuzzWatchdog checks that the watchdog timeout is within its limits, or disabled with an error.
func FuzzWatchdog(f *testing.F) {
	for _, text := range []string{"", "0", "1", "20000", "30000000", "86400000001", "9223372036854775807", "18446744073709551616", "-1", "1e3"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var d time.Duration
		var err error
		testutil.CheckMemory(t, len(text), func() { d, err = parseWatchdog(text) })
		if (d != 0 && (d < watchdogMin || d > watchdogMax)) || (d == 0 && err == nil) {
			t.Errorf("%q: got %v, %v", text, d, err)
		}
		if err != nil && len(err.Error()) > 512 {
			t.Errorf("%q: got an error of %d bytes", text, len(err.Error()))
		}
	})
}

// FuzzManagerAddress checks that invalid addresses give short errors without control codes. All
// addresses are in a directory or an abstract namespace of the test.
func FuzzManagerAddress(f *testing.F) {
	for _, text := range []string{"@", "@serf-fuzz", "/", "/nowhere/notify", "notify", "vsock:2:1", "\x00", strings.Repeat("a", 200)} {
		f.Add(text)
	}
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, text string) {
		switch {
		case text == "":
			return // no service manager
		case text[0] == '/':
			text = dir + filepath.Clean(text)
		case text[0] == '@':
			text = "@serf-fuzz-" + text[1:]
		}
		conn, err := dialManager(text)
		if err == nil {
			_ = conn.Close()
		} else if message := err.Error(); len(message) > 1024 || (strings.ContainsAny(message, "\n\x1b") && text[0] != '/' && text[0] != '@') {
			t.Errorf("%q: got error %q", text, message)
		}
	})
}
