package rpc

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"serf/transport/sockerr"
)

// listenUnix creates a socket at path. It locks the directory, so that agents that start at the
// same time do not remove the new socket of another one.
func listenUnix(path string, mode fs.FileMode) (net.Listener, error) {
	unlock := lockDirectory(filepath.Dir(path))
	defer unlock()
	if err := removeStale(path); err != nil {
		return nil, err
	}
	lc := net.ListenConfig{Control: restrict(mode)}
	ln, err := lc.Listen(context.Background(), "unix", path)
	if err != nil {
		return nil, err
	}
	l := &unixListener{UnixListener: ln.(*net.UnixListener), path: path}
	l.SetUnlinkOnClose(false)
	if l.file, err = os.Lstat(path); err == nil {
		err = os.Chmod(path, mode)
	}
	if err != nil {
		_ = l.Close()
		return nil, err
	}
	return l, nil
}

// removeStale removes a socket file on which no process listens.
func removeStale(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode().Type() != fs.ModeSocket:
		return notSocket(path)
	}
	// This does not block. With a timeout, a pause of a busy host would hide the refusal.
	nc, err := net.Dial("unix", path)
	switch {
	case err == nil:
		_ = nc.Close()
		return fmt.Errorf("%s is in use by another agent; stop it or choose another path", path)
	case !sockerr.Refused(err): // may be a full backlog
		return fmt.Errorf("%s may be in use: %w", path, err)
	}
	return os.Remove(path)
}

// unixListener is a Unix socket with its file.
type unixListener struct {
	*net.UnixListener
	path string
	file fs.FileInfo // when it was created; nil: unknown

	removal sync.Once
}

// Accept returns a connection whose remote address identifies the process of the client.
func (l *unixListener) Accept() (net.Conn, error) {
	nc, err := l.AcceptUnix()
	if err != nil {
		return nil, err
	}
	return &unixConn{nc, processOf(nc)}, nil
}

// Close removes the socket file, unless it was replaced.
func (l *unixListener) Close() error {
	// After the first call, the socket of another listener can have the same inode number.
	l.removal.Do(func() {
		if now, err := os.Lstat(l.path); err == nil && l.file != nil && os.SameFile(now, l.file) {
			_ = os.Remove(l.path)
		}
	})
	return l.UnixListener.Close()
}

// unixConn is a connection through a Unix socket.
type unixConn struct {
	*net.UnixConn
	remote process
}

func (c *unixConn) RemoteAddr() net.Addr { return c.remote }

// process identifies the client of a Unix socket, as reported by the kernel.
type process struct {
	known    bool
	uid, pid int
}

var _ net.Addr = process{}

// UID returns the user of the process, and whether it is known.
func (p process) UID() (uid int, known bool) { return p.uid, p.known }

func (process) Network() string { return "unix" }

func (p process) String() string {
	if !p.known {
		return "unix"
	}
	return "unix:uid=" + strconv.Itoa(p.uid) + ",pid=" + strconv.Itoa(p.pid)
}
