package journal

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// syslogBytesMax limits a datagram. It is longer than the logged output of a handler.
	syslogBytesMax = 16 << 10
	// syslogBytesMin is a size that every system supports: macOS and FreeBSD allow 2048 bytes.
	syslogBytesMin = 1 << 10
	// syslogBusyPause is the delay between two attempts while the buffer of the daemon is full.
	syslogBusyPause = 10 * time.Millisecond
	// syslogWriteTimeout limits one of two attempts to write a line.
	syslogWriteTimeout = 200 * time.Millisecond
	// syslogPause is the delay before the next attempt if the daemon hangs or is not running. Lines
	// are dropped meanwhile.
	syslogPause = time.Second
)

// SyslogPaths are the usual sockets of the syslog daemon, in the order in which they are tried.
var SyslogPaths = []string{"/dev/log", "/var/run/syslog", "/var/run/log"}

// facilities are the names that operators use, by number.
var facilities = []string{"KERN", "USER", "MAIL", "DAEMON", "AUTH", "SYSLOG", "LPR", "NEWS", "UUCP", "CRON", "AUTHPRIV", "FTP",
	"", "", "", "", "LOCAL0", "LOCAL1", "LOCAL2", "LOCAL3", "LOCAL4", "LOCAL5", "LOCAL6", "LOCAL7"}

// severities are those of HashiCorp Serf.
var severities = map[Level]int{Trace: 7, Debug: 6, Info: 5, Warn: 4, Err: 3, NoLevel: 5}

// errNoSyslog is returned if no daemon is running. Scripts match on its text.
//
//lint:ignore ST1005 scripts match on this text
var errNoSyslog = errors.New("Unix syslog delivery error")

// ParseFacility returns the number of a syslog facility, given its name in any case.
func ParseFacility(name string) (int, error) {
	upper := strings.ToUpper(name)
	if number := slices.Index(facilities, upper); number >= 0 && upper != "" {
		return number, nil
	}
	return 0, fmt.Errorf("invalid syslog facility: %s", upper)
}

// Syslog sends lines to the local syslog daemon. It reconnects if the daemon was restarted, and
// logs how many lines were dropped. Use it with AddLineSink; it is not safe for concurrent use.
type Syslog struct {
	facility int
	tag      string
	paths    []string
	now      func() time.Time

	bytesMax int // of a datagram

	conn    net.Conn // nil: none
	stream  bool     // conn has no datagrams
	retryAt time.Time
	lost    int
}

var _ LineWriter = (*Syslog)(nil)

// DialSyslog connects to the first of paths on which a daemon listens. tag is the program name in
// the lines.
func DialSyslog(facility int, tag string, paths []string) (*Syslog, error) {
	s := &Syslog{facility: facility, tag: tag, paths: paths, now: time.Now, bytesMax: syslogBytesMax}
	connected := s.dial()
	if !connected {
		return nil, errNoSyslog
	}
	return s, nil
}

// dial has no timeout: connecting to a Unix socket does not block, and on a busy host a deadline
// can pass before the attempt begins.
func (s *Syslog) dial() bool {
	for _, path := range s.paths {
		for _, network := range []string{"unixgram", "unix"} {
			if conn, err := net.Dial(network, path); err == nil {
				s.conn, s.stream = conn, network == "unix"
				return true
			}
		}
	}
	return false
}

// WriteLine sends l, or drops and counts it.
func (s *Syslog) WriteLine(l Line) {
	if s.lost > 0 {
		reported := s.send(lostLine(s.now(), s.lost, "syslog was unavailable"))
		if reported {
			s.lost = 0
		}
	}
	sent := s.send(l)
	if !sent {
		s.lost++
	}
}

// send sends l and reports whether it succeeded. It reconnects if necessary.
func (s *Syslog) send(l Line) bool {
	now := s.now()
	if now.Before(s.retryAt) {
		return false
	}
	for range 2 { // the second time with a new connection
		if s.conn == nil {
			connected := s.dial()
			if !connected {
				break
			}
		}
		err := s.write(s.datagram(l))
		for errors.Is(err, syscall.EMSGSIZE) && s.bytesMax > syslogBytesMin {
			s.bytesMax /= 2 // permanently, because the system has this limit
			err = s.write(s.datagram(l))
		}
		if err == nil {
			return true
		}
		s.disconnect()
		if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, syscall.ENOBUFS) {
			break
		}
	}
	s.retryAt = now.Add(syslogPause)
	return false
}

// write sends b in up to two attempts: on a busy machine the first deadline may expire before the
// write. While the buffer of the daemon is full, Linux blocks; other systems return ENOBUFS.
func (s *Syslog) write(b []byte) (err error) {
	busyUntil := time.Now().Add(2 * syslogWriteTimeout)
	for timeouts := 0; timeouts < 2; {
		_ = s.conn.SetWriteDeadline(time.Now().Add(syslogWriteTimeout))
		var n int
		n, err = s.conn.Write(b)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			b = b[n:]
			timeouts++
		case errors.Is(err, syscall.ENOBUFS) && time.Now().Before(busyUntil):
			time.Sleep(syslogBusyPause)
		default:
			return err
		}
	}
	return err
}

// datagram returns l in the format of RFC 3164 without host name, as local daemons expect it.
func (s *Syslog) datagram(l Line) []byte {
	priority := s.facility<<3 | severities[l.Level]
	b := fmt.Appendf(nil, "<%d>%s %s[%d]: ", priority, l.At.Local().Format(time.Stamp), s.tag, os.Getpid())
	b = append(b, strings.TrimSuffix(l.Message(), "\n")...)
	if len(b) > s.bytesMax {
		b = bytes.ToValidUTF8(b[:s.bytesMax], nil)
	}
	b = append(b, '\n')
	if s.stream {
		b = append(b, 0)
	}
	return b
}

// disconnect closes the connection. The next line opens a new one.
func (s *Syslog) disconnect() {
	if s.conn != nil {
		_ = s.conn.Close()
		s.conn = nil
	}
}
