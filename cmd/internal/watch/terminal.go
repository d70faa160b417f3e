package watch

import (
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"time"

	"serf/cmd/internal/blocking"
)

// Control characters that are keys.
const (
	ctrlC = 'C' - '@'
	ctrlD = 'D' - '@'
	ctrlL = 'L' - '@'
)

const (
	// enterScreen selects the alternate screen, hides the cursor and stops wrapping long lines.
	enterScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l\x1b[2J"
	// leaveScreen reverts enterScreen. Terminals without an alternate screen are cleared.
	leaveScreen = "\x1b[2J\x1b[H\x1b[?7h\x1b[?25h\x1b[?1049l"
)

// exitTimeout is how long the view may take to end after a signal.
const exitTimeout = 2 * time.Second

// defaultSize is the window size of terminals that do not report one, such as serial consoles.
var defaultSize = size{80, 24}

// Terminal is a terminal that Screen uses.
type Terminal struct {
	in                *os.File
	out               io.Writer // a terminal
	colour            bool
	keys              chan byte
	signals           chan os.Signal
	notified, reading sync.Once // the goroutines that fill keys and signals
	hasKeys           bool      // in is a terminal
	window            size      // that shown belongs to
	shown             []string  // lines on the screen

	mu      sync.Mutex // guards restore, because a panic may call leave anywhere
	restore func()     // reverts the mode of in; nil while the screen is not in use
}

// NewTerminal returns the terminal of a command with these streams. It returns nil if out is not a
// terminal.
func NewTerminal(in io.Reader, out io.Writer, colour bool) *Terminal {
	file := blocking.File(out)
	if file == nil {
		return nil
	}
	if _, err := windowSize(file); err != nil {
		return nil
	}
	t := &Terminal{out: out, colour: colour, keys: make(chan byte), signals: make(chan os.Signal, 8)}
	t.in, _ = in.(*os.File)
	return t
}

// enter shows the empty screen and starts to read keys and signals.
func (t *Terminal) enter() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.notified.Do(func() { // before the terminal is changed: a signal must not leave it like that
		signals := make(chan os.Signal, 8)
		signal.Notify(signals, screenSignals...)
		go t.readSignals(signals)
	})
	t.restore = func() {}
	if t.in != nil {
		if restore, err := keyMode(t.in); err == nil {
			t.restore, t.hasKeys = restore, true
		}
	}
	if t.hasKeys {
		t.reading.Do(func() { go t.readKeys() })
	}
	_, _ = io.WriteString(t.out, enterScreen)
	t.forget()
}

// leave restores the terminal. It may be called again.
func (t *Terminal) leave() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.restore == nil {
		return
	}
	t.restore()
	t.restore = nil
	_, _ = io.WriteString(t.out, leaveScreen)
}

// quitKey returns the key that ends the view.
func (t *Terminal) quitKey() string {
	if t.hasKeys {
		return "q"
	}
	return "Ctrl-C"
}

// readSignals passes on signals until the process exits, which it does even if the terminal accepts
// no output.
func (t *Terminal) readSignals(signals <-chan os.Signal) {
	for s := range signals {
		if s != resized && s != suspended {
			time.AfterFunc(exitTimeout, t.abort)
		}
		select {
		case t.signals <- s:
		default: // the terminal accepts no output, which blocks the goroutine that draws
		}
	}
}

// abort ends the process without another output.
func (t *Terminal) abort() {
	locked := t.mu.TryLock()
	if locked && t.restore != nil {
		t.restore()
	}
	os.Exit(1)
}

// readKeys passes on keys until the process exits.
func (t *Terminal) readKeys() {
	buf := make([]byte, 1)
	for {
		if n, err := t.in.Read(buf); n == 0 || err != nil {
			return
		}
		t.keys <- buf[0]
	}
}

func (t *Terminal) size() size {
	window, err := windowSize(blocking.File(t.out))
	if err != nil || window.width <= 0 || window.height <= 0 {
		return defaultSize
	}
	return window
}

// Columns returns the width of the terminal that out is, or 0 if that is not known.
func Columns(out io.Writer) int {
	window, _ := windowSize(blocking.File(out)) // zero after an error, as for a nil file
	return window.width
}

// forget makes the next draw write all lines.
func (t *Terminal) forget() { t.window = size{} }

// draw shows lines. It writes only those that have changed.
func (t *Terminal) draw(window size, lines []line) error {
	var b strings.Builder
	if window != t.window {
		b.WriteString("\x1b[2J")
		t.window, t.shown = window, nil
	}
	shown := make([]string, len(lines))
	for i, l := range lines {
		shown[i] = l.text()
		if t.colour {
			shown[i] = l.styled()
		}
		if i >= len(t.shown) || shown[i] != t.shown[i] {
			fmt.Fprintf(&b, "\x1b[%d;1H\x1b[2K%s", i+1, shown[i])
		}
	}
	if len(lines) < len(t.shown) {
		fmt.Fprintf(&b, "\x1b[%d;1H\x1b[J", len(lines)+1)
	}
	t.shown = shown
	if b.Len() == 0 {
		return nil
	}
	_, err := io.WriteString(t.out, b.String())
	return err
}
