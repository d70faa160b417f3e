package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	// notifyTimeout limits how long a message to the service manager can block the agent.
	notifyTimeout = 100 * time.Millisecond
	// notifyAttempts is the number of writes that share notifyTimeout.
	notifyAttempts = 4
	// resendInterval is the time between two attempts to send messages that the service manager has
	// not taken.
	resendInterval = 100 * time.Millisecond
	// notifyPathMax is the maximum length of a Unix socket address in bytes.
	notifyPathMax = 107
	// statusBytesMax limits status texts: systemd ignores messages above 4096 bytes.
	statusBytesMax = 1000
	// watchdogMin and watchdogMax limit the watchdog timeout. A shorter one would only waste
	// processor time. A longer one is met by more frequent messages, too.
	watchdogMin = 20 * time.Millisecond
	watchdogMax = 24 * time.Hour
)

// notifier reports the state of the agent to the service manager that started it. It implements
// systemd's protocol for Type=notify and Type=notify-reload. A nil notifier discards all messages.
type notifier struct {
	conn     *net.UnixConn
	watchdog time.Duration // 0: disabled

	mu sync.Mutex // guards unsent, and the write deadline of conn
	// unsent has the messages that the service manager has not taken yet, the oldest first. It has
	// at most one message of each kind. While it is not empty, a goroutine runs resend.
	unsent []string
}

// newNotifier connects to the service manager named in the environment. It returns nil if there is
// none, and nil with an error if it cannot be reached. With an invalid watchdog timeout, it returns
// both an error and a notifier. It removes the variables from the environment, because event
// handlers must not use them.
func newNotifier(getenv func(string) string) (*notifier, error) {
	path, usec, pid := getenv("NOTIFY_SOCKET"), getenv("WATCHDOG_USEC"), getenv("WATCHDOG_PID")
	for _, name := range []string{"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"} {
		_ = os.Unsetenv(name) // fails only for invalid names
	}
	if path == "" {
		return nil, nil
	}
	conn, err := dialManager(path)
	if err != nil {
		return nil, fmt.Errorf("cannot notify the service manager (NOTIFY_SOCKET): %w", err)
	}
	n := &notifier{conn: conn}
	if usec != "" && (pid == "" || pid == strconv.Itoa(os.Getpid())) {
		n.watchdog, err = parseWatchdog(usec)
	}
	return n, err
}

// ServiceStatus connects another command than the agent to its service manager, if it has one.
// report says that the command is ready, and sets its status. Both functions work after an error.
func ServiceStatus(getenv func(string) string) (report func(status string), disconnect func(), _ error) {
	n, err := newNotifier(getenv)
	return n.ready, n.close, err
}

// dialManager connects to the socket of a service manager: a path or, with a leading @, an abstract
// address.
func dialManager(path string) (*net.UnixConn, error) {
	switch {
	case len(path) > notifyPathMax:
		return nil, fmt.Errorf("address too long (%d > %d bytes)", len(path), notifyPathMax)
	case path[0] != '/' && path[0] != '@':
		return nil, fmt.Errorf("%q is neither an absolute path nor an abstract address (@name)", path)
	}
	return net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
}

// parseWatchdog parses WATCHDOG_USEC, a number of microseconds. If it returns an error, it also
// returns the timeout to use instead.
func parseWatchdog(usec string) (time.Duration, error) {
	n, err := strconv.ParseUint(usec, 10, 64)
	switch {
	case errors.Is(err, strconv.ErrRange), n > uint64(watchdogMax/time.Microsecond):
		return watchdogMax, fmt.Errorf("WATCHDOG_USEC=%.40q exceeds the maximum, using %v", usec, watchdogMax)
	case err != nil, n == 0:
		return 0, fmt.Errorf("invalid WATCHDOG_USEC %.40q, watchdog notifications disabled", usec)
	case n < uint64(watchdogMin/time.Microsecond):
		return watchdogMin, fmt.Errorf("WATCHDOG_USEC=%q is below the minimum, using %v", usec, watchdogMin)
	}
	return time.Duration(n) * time.Microsecond, nil
}

// ready reports that the agent runs, or that it has reloaded its configuration.
func (n *notifier) ready(status string) { n.send("READY=1\nSTATUS=" + statusLine(status)) }

func (n *notifier) status(text string) { n.send("STATUS=" + statusLine(text)) }

// reloading reports that the agent reads its configuration. ready must follow.
func (n *notifier) reloading() {
	n.send(fmt.Sprintf("RELOADING=1\nMONOTONIC_USEC=%d\nSTATUS=reloading the configuration", monotonicMicroseconds()))
}

// stopping reports that the agent exits, which can take until timeout.
func (n *notifier) stopping(status string, timeout time.Duration) {
	n.send("STOPPING=1\nSTATUS=" + statusLine(status))
	n.extendTimeout(timeout)
}

// extendTimeout makes the service manager wait for at least timeout before it kills the agent.
func (n *notifier) extendTimeout(timeout time.Duration) {
	n.send(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", timeout.Microseconds()))
}

// statusLine returns text as one line of limited length. A message has one variable per line.
func statusLine(text string) string {
	text = strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' }), "; ")
	if len(text) > statusBytesMax {
		text = strings.ToValidUTF8(text[:statusBytesMax], "") + "..."
	}
	return text
}

// send sends a message. If there is no room for it, as can happen during a boot, the message is
// sent again in the background. Without READY=1, systemd would stop a healthy agent at the timeout
// of its start.
func (n *notifier) send(text string) {
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	// A message must not overtake an unsent one: READY=1 ends the reload that RELOADING=1 begins.
	if len(n.unsent) == 0 {
		if n.write(text) {
			return
		}
		go n.resend()
	}
	isOutdated := func(earlier string) bool { return messageKind(earlier) == messageKind(text) }
	n.unsent = append(slices.DeleteFunc(n.unsent, isOutdated), text)
}

// messageKind returns the first variable of a message, such as READY.
func messageKind(text string) string {
	kind, _, _ := strings.Cut(text, "=")
	return kind
}

// resend sends the unsent messages, and returns when none is left or the notifier is closed.
func (n *notifier) resend() {
	for isDone := false; !isDone; {
		time.Sleep(resendInterval)
		n.mu.Lock()
		for len(n.unsent) > 0 && n.write(n.unsent[0]) {
			n.unsent = n.unsent[1:]
		}
		isDone = len(n.unsent) == 0
		n.mu.Unlock()
	}
}

// write writes a message, and returns false if there is no room for it. It ignores other errors,
// because the agent works without a service manager.
func (n *notifier) write(text string) (isDone bool) {
	// On a busy host, the deadline can pass before the write begins.
	for range notifyAttempts {
		_ = n.conn.SetWriteDeadline(time.Now().Add(notifyTimeout / notifyAttempts))
		if _, err := n.conn.Write([]byte(text)); !isLackOfRoom(err) {
			return true
		}
	}
	return false
}

// isLackOfRoom reports whether a write has failed because the queue of the service manager is full,
// or because the kernel has no memory for the message.
func isLackOfRoom(err error) bool {
	return errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, syscall.ENOBUFS) || errors.Is(err, syscall.ENOMEM)
}

// sendWatchdog sends a watchdog message twice per timeout until ctx ends, as long as responds
// returns no error.
func (n *notifier) sendWatchdog(ctx context.Context, responds func(context.Context) error) {
	if n == nil || n.watchdog == 0 {
		return
	}
	for sleepContext(ctx, n.watchdog/2) {
		limited, cancel := context.WithTimeout(ctx, n.watchdog/2)
		if err := responds(limited); err == nil {
			n.send("WATCHDOG=1")
		}
		cancel()
	}
}

func (n *notifier) close() {
	if n != nil {
		_ = n.conn.Close()
	}
}
