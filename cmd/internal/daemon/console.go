package daemon

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"serf/agent/journal"
	"serf/cmd/internal/display"
	"serf/cmd/internal/secret"
)

// console prints the messages and the log of an agent to standard output. Scripts recognise
// messages by their prefix, which only the first line has. It is safe for concurrent use.
type console struct {
	w        io.Writer
	journald bool           // systemd's journal reads w
	terminal bool           // w is a terminal
	json     bool           // print JSON objects; must be set before the first output
	hidden   *secret.Filter // may be nil
	timeout  time.Duration  // 0: printTimeout

	mu     sync.Mutex
	closed bool // nothing more is printed

	logMu sync.Mutex
	log   *journal.Journal // also receives warnings and errors; nil until attach
	early []journal.Line   // warnings and errors from before attach
}

var _ journal.LineWriter = (*console)(nil)

func (c Command) newConsole() *console {
	return &console{w: c.Stdout, journald: isJournald(c.Stdout, c.Getenv("JOURNAL_STREAM")),
		terminal: isTerminal(c.Stdout), timeout: c.ShortWaits}
}

// output prints a message with the prefix "==> ". Warnings and errors also go to the log.
func (c *console) output(text string) {
	level := levelOf(text)
	if level >= journal.Warn {
		text = c.hidden.HideAll(text)
	}
	c.print(level, "==> ", text)
	c.record(level, text)
}

// info prints an indented detail.
func (c *console) info(text string) { c.print(journal.Info, "    ", text) }

// blank prints an empty line, except in JSON.
func (c *console) blank() {
	if !c.json {
		c.print(journal.Info, "", "")
	}
}

// problems prints the parts of a joined error, each with the prefix "==> ".
func (c *console) problems(err error) {
	for _, e := range parts(err) {
		text := c.hidden.HideAll(packageNames.Replace(e.Error()))
		c.print(journal.Err, "==> ", text)
		if reason, _ := cutHints(text); reason != "" {
			c.record(journal.Err, reason)
		}
	}
	if hint := secret.Hint(fmt.Sprint(err)); hint != "" {
		c.output("hint: " + hint)
	}
}

// packageNames removes the names of Go packages from errors about settings.
var packageNames = strings.NewReplacer(
	"membership: config: ", "", "swim: config: ", "", "membership: ", "", "eventbus: ", "",
)

// levelOf returns the level of a message by its first word. Scripts match these words, too, so they
// must not change.
func levelOf(text string) journal.Level {
	first, _, _ := strings.Cut(text, " ")
	switch first {
	case "Warning:", "Deprecation":
		return journal.Warn
	case "Error", "Error:", "Failed", "Invalid":
		return journal.Err
	}
	return journal.Info
}

// record adds a warning or an error to the log, which also goes to syslog and to "serf monitor".
func (c *console) record(level journal.Level, text string) {
	if level < journal.Warn {
		return
	}
	text = strings.TrimPrefix(text, "Warning: ")
	c.logMu.Lock()
	defer c.logMu.Unlock()
	if c.log == nil {
		c.early = append(c.early, journal.Line{Level: level, Text: text})
		return
	}
	c.log.PrintfExcept(c, level, "agent", "%s", text)
}

// attach prints the lines of log from now on, and adds the warnings and errors of c to log.
func (c *console) attach(log *journal.Journal, level journal.Level) {
	log.AddLineSink(c, level)
	c.logMu.Lock()
	defer c.logMu.Unlock()
	c.log = log
	for _, l := range c.early {
		log.PrintfExcept(c, l.Level, "agent", "%s", l.Text)
	}
	c.early = nil
}

// WriteLine prints a line of the log.
func (c *console) WriteLine(l journal.Line) { c.write(l, c.logText(l)) }

// batchBytesMax is the longest write to a pipe that Linux never mixes with other writes.
const batchBytesMax = 4096

// WriteLines is like WriteLine for each line, with fewer writes.
func (c *console) WriteLines(lines []journal.Line) {
	_, recordsLevels := c.w.(levelWriter)
	batch, size := make([]string, 0, 16), 0
	var level journal.Level
	for _, l := range lines {
		text := c.format(l, c.logText(l))
		if size > 0 && (recordsLevels || size+len(text) >= batchBytesMax) {
			c.emit(level, strings.Join(batch, "\n"))
			batch, size = batch[:0], 0
		}
		batch, size, level = append(batch, text), size+len(text)+1, l.Level
	}
	if size > 0 {
		c.emit(level, strings.Join(batch, "\n"))
	}
}

// logText returns the text of a line of the log.
func (c *console) logText(l journal.Line) string {
	text := "    " + l.Text
	if c.journald { // it records the time itself
		text = l.Message()
		if level := l.Level.String(); level != "" {
			text = "[" + level + "] " + text
		}
	}
	return text
}

// write prints text, or l if the output is JSON.
func (c *console) write(l journal.Line, text string) { c.emit(l.Level, c.format(l, text)) }

// format returns what write prints.
func (c *console) format(l journal.Line, text string) string {
	if c.json {
		var object bytes.Buffer
		journal.JSONWriter{W: &object}.WriteLine(l)
		text = strings.TrimSuffix(object.String(), "\n")
	}
	text = c.hidden.Hide(text)
	// A setting such as the agent's name could otherwise control the terminal.
	if c.terminal && c.json {
		text = display.JSON(text)
	} else if c.terminal {
		text = display.Text(text)
	}
	if c.journald {
		text = addPriority(l.Level, text)
	}
	return text
}

// emit prints text and a newline with one write.
func (c *console) emit(level journal.Level, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	// Errors are ignored, because the agent does not need a reader.
	if w, ok := c.w.(levelWriter); ok {
		_ = w.writeLevel(level, text)
	} else {
		_, _ = io.WriteString(c.w, text+"\n")
	}
}

// levelWriter is an output that records the level of each message.
type levelWriter interface {
	writeLevel(level journal.Level, text string) error
}

// close discards everything that is printed from now on.
func (c *console) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
}

// printTimeout is how long a message can block the agent if its output is not read. The agent must
// still react to signals.
const printTimeout = time.Second

func (c *console) print(level journal.Level, prefix, text string) {
	printed := make(chan struct{})
	go func() {
		defer close(printed)
		c.write(journal.NewLine(time.Now(), level, "agent", strings.TrimSpace(text)), prefix+text)
	}()
	select {
	case <-printed:
	case <-time.After(cmp.Or(c.timeout, printTimeout)):
	}
}

// fileInfo describes the file that w writes to, or returns nil.
func fileInfo(w io.Writer) fs.FileInfo {
	f, ok := w.(interface{ Stat() (fs.FileInfo, error) })
	if !ok {
		return nil
	}
	info, _ := f.Stat() // nil after an error
	return info
}

func isTerminal(w io.Writer) bool {
	info := fileInfo(w)
	return info != nil && info.Mode()&fs.ModeCharDevice != 0
}

// isJournald reports whether w is the connection to systemd's journal that stream identifies.
// stream is the value of JOURNAL_STREAM: device and inode.
func isJournald(w io.Writer, stream string) bool {
	info := fileInfo(w)
	return stream != "" && info != nil && deviceAndInode(info) == stream
}

// addPriority adds a syslog priority to each line of text, from which systemd's journal takes the
// level.
func addPriority(level journal.Level, text string) string {
	priority := "<6>"
	switch level {
	case journal.Trace, journal.Debug:
		priority = "<7>"
	case journal.Warn:
		priority = "<4>"
	case journal.Err:
		priority = "<3>"
	}
	return priority + strings.ReplaceAll(text, "\n", "\n"+priority)
}

// flushTimeout is how long an agent that exits waits until its last log lines have been read.
const flushTimeout = 2 * time.Second

func (a *agentProcess) flushLog() { a.log.Flush(cmp.Or(a.command.ShortWaits, flushTimeout)) }

// openLog creates the log, which buffers its lines until the banner has been printed.
func (a *agentProcess) openLog() {
	a.log = journal.New(journal.Options{Held: true})
	if a.syslog != nil {
		a.log.AddLineSink(a.syslog, a.resolved.LogLevel)
	}
	a.out.attach(a.log, a.resolved.LogLevel)
}

// dialSyslog connects to the syslog daemon if it is enabled.
func (a *agentProcess) dialSyslog() error {
	if !a.config.EnableSyslog {
		return nil
	}
	paths := a.command.SyslogPaths
	if paths == nil {
		paths = journal.SyslogPaths
	}
	s, err := journal.DialSyslog(a.resolved.Facility, "serf", paths)
	if err != nil {
		if hint := syslogHint(paths); hint != nil {
			err = fmt.Errorf("%w\nhint: %w", err, hint)
		}
		return fmt.Errorf("Syslog setup failed: %w", err)
	}
	a.syslog = s
	return nil
}

// syslogHint returns a hint that wraps why none of the sockets at paths accepts a connection, or
// nil if one does now. The error of journal.DialSyslog is the same for all causes.
func syslogHint(paths []string) error {
	var cause error
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			continue // with systemd, /var/run/log is a directory
		}
		conn, err := net.Dial("unixgram", path)
		if errors.Is(err, syscall.EPROTOTYPE) {
			conn, err = net.Dial("unix", path)
		}
		if err == nil {
			_ = conn.Close()
			return nil
		}
		if cause == nil && !errors.Is(err, fs.ErrNotExist) {
			cause = err
		}
	}
	if cause == nil {
		return fmt.Errorf("start a syslog daemon, or remove 'enable_syslog' (-syslog): "+
			"there is no socket at %s", strings.Join(paths, ", "))
	}
	return fmt.Errorf("check the syslog daemon and its socket: %w", cause)
}
