//go:build linux

package daemon

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/sim/testutil"
)

// listenManager opens the socket of a service manager.
func listenManager(t *testing.T, path string) *net.UnixConn {
	t.Helper()
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func TestStatusIsOneLineOfLimitedLength(t *testing.T) {
	for text, want := range map[string]string{
		"a\nREADY=0\r\nb\n":                         "a; READY=0; b",
		strings.Repeat("ä", 1000) + "b":             strings.Repeat("ä", statusBytesMax/2) + "...",
		strings.Repeat("a", statusBytesMax-1) + "ä": strings.Repeat("a", statusBytesMax-1) + "...",
	} {
		if got := statusLine(text); got != want {
			t.Errorf("%.40q: got %q, want %q", text, got, want)
		}
	}
}

func TestNotifierUsesAbstractAddresses(t *testing.T) {
	path := fmt.Sprintf("@serf-test-%d", os.Getpid())
	manager := listenManager(t, path)
	env := map[string]string{"NOTIFY_SOCKET": path, "WATCHDOG_USEC": "1000", "WATCHDOG_PID": strconv.Itoa(os.Getpid() + 1)}
	s, err := newNotifier(func(name string) string { return env[name] })
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	s.ready("x")
	b := make([]byte, 100)
	n, err := manager.Read(b)
	if got, want := string(b[:n]), "READY=1\nSTATUS=x"; err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	if s.watchdog != 0 {
		t.Error("the watchdog of another process is used")
	}
}

func TestUnreachableServiceManagerIsReported(t *testing.T) {
	dir := testutil.ShortTempDir(t)
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		filepath.Join(dir, "none"):          "no such file",
		file:                                "refused",
		dir:                                 "refused",
		"/" + strings.Repeat("a", 1<<20):    "address too long (1048577 > 107 bytes)",
		"@" + strings.Repeat("a", 107):      "address too long (108 > 107 bytes)",
		"@" + strings.Repeat("a", 106):      "refused",
		"notify":                            `"notify" is neither an absolute path nor an abstract address`,
		"vsock:2:1234":                      "neither an absolute path",
		"@":                                 "",
		"\n":                                `"\n" is neither`,
		filepath.Join(dir, "a\x1b[2J\nb"):   "no such file",
		filepath.Join(file, "under a file"): "not a directory",
	} {
		s, err := newNotifier(func(name string) string { return map[string]string{"NOTIFY_SOCKET": path}[name] })
		if s != nil || err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "(NOTIFY_SOCKET)") {
			t.Errorf("%.60q: got %v, %v, want an error with %q", path, s, err, want)
		}
		s.ready("discarded")
		s.close()
	}
}

func TestWatchdogTimeoutIsLimited(t *testing.T) {
	path := filepath.Join(testutil.ShortTempDir(t), "notify")
	listenManager(t, path)
	for usec, want := range map[string]time.Duration{
		"": 0, "30000000": 30 * time.Second, "20000": watchdogMin, "86400000000": watchdogMax,
		"86400000001": watchdogMax, "9223372036854775": watchdogMax, "9223372036854775807": watchdogMax,
		"18446744073709551615": watchdogMax, "99999999999999999999999": watchdogMax, strings.Repeat("9", 1<<20): watchdogMax,
		"1": watchdogMin, "19999": watchdogMin, "0": 0, "-1": 0, "1e9": 0, " 1": 0, "soon": 0,
	} {
		env := map[string]string{"NOTIFY_SOCKET": path, "WATCHDOG_USEC": usec}
		s, err := newNotifier(func(name string) string { return env[name] })
		if s == nil || s.watchdog != want {
			t.Fatalf("%.40q: got %v, want a watchdog timeout of %v", usec, s, want)
		}
		s.close()
		if sensible := usec == "" || (usec == strconv.FormatInt(want.Microseconds(), 10) && want != 0); (err == nil) != sensible {
			t.Errorf("%.40q: got error %v", usec, err)
		} else if err != nil && (!strings.Contains(err.Error(), "WATCHDOG_USEC") || len(err.Error()) > 200) {
			t.Errorf("%.40q: got error %q", usec, err)
		}
	}
}

// fullManager returns a notifier whose service manager has a full queue.
func fullManager(t *testing.T) (n *notifier, manager *net.UnixConn) {
	path := filepath.Join(testutil.ShortTempDir(t), "notify")
	manager = listenManager(t, path)
	n, err := newNotifier(func(name string) string { return map[string]string{"NOTIFY_SOCKET": path}[name] })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.close)
	for count := testutil.LoopLimit(t, 1_000_000); n.write("FILLER=1"); count() {
	}
	return n, manager
}

func TestMessagesThatWereNotTakenAreSentAgain(t *testing.T) {
	n, manager := fullManager(t)
	n.ready("started")
	for range 3 {
		n.reloading()
		n.ready("reloaded")
		n.status("later")
	}
	n.stopping("leaving", time.Second)

	_ = manager.SetReadDeadline(time.Now().Add(time.Minute))
	b := make([]byte, 200)
	for _, want := range []string{"RELOADING=1\n", "READY=1\nSTATUS=reloaded", "STATUS=later", "STOPPING=1\n", "EXTEND_"} {
		got := "FILLER=1"
		for got == "FILLER=1" {
			length, err := manager.Read(b)
			if err != nil {
				t.Fatalf("want %q: %v", want, err)
			}
			got = string(b[:length])
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOnlyLackOfRoomRepeatsAMessage(t *testing.T) {
	for cause, want := range map[error]bool{
		os.ErrDeadlineExceeded: true, syscall.ENOBUFS: true, syscall.ENOMEM: true,
		syscall.ECONNREFUSED: false, net.ErrClosed: false,
	} {
		if got := isLackOfRoom(&net.OpError{Op: "write", Err: cause}); got != want {
			t.Errorf("%v: got %v, want %v", cause, got, want)
		}
	}
}

func TestClosedNotifierStopsResending(t *testing.T) {
	n, _ := fullManager(t)
	n.ready("started")
	n.close()
	for deadline, left := time.Now().Add(time.Minute), 1; left > 0; time.Sleep(resendInterval) {
		if time.Now().After(deadline) {
			t.Fatal("the message is still being sent")
		}
		n.mu.Lock()
		left = len(n.unsent)
		n.mu.Unlock()
	}
}
