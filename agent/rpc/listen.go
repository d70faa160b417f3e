package rpc

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"

	"serf/agent/shared/file"
)

// socketModeDefault allows only the user of the agent, and root, to connect.
const socketModeDefault fs.FileMode = 0o600

// ListenOptions configures Listen.
type ListenOptions struct {
	// Addr is where to listen, see ParseAddress.
	Addr string
	// SocketMode is the mode of the socket file; 0 means 0600. Clients need write permission to
	// connect.
	SocketMode fs.FileMode
	// TLS, if set, is required from clients over TCP. It is not supported on Unix sockets.
	TLS *tls.Config
}

var errSocketTLS = errors.New("TLS is not supported on Unix sockets")

// Listen opens a listener for Server.Serve.
//
// A socket file that an agent left behind is replaced. If another process listens there, or
// the file is not a socket, Listen fails and leaves it alone. Close removes the file.
func Listen(opts ListenOptions) (net.Listener, error) {
	network, address, err := opts.parse()
	switch {
	case err != nil:
		return nil, err
	case network == "unix":
		return listenUnix(address, cmp.Or(opts.SocketMode, socketModeDefault))
	}
	ln, err := net.Listen(network, address)
	if err != nil || opts.TLS == nil {
		return ln, err
	}
	return tls.NewListener(ln, opts.TLS), nil
}

// parse returns the network and address to listen on.
func (o ListenOptions) parse() (network, address string, err error) {
	network, address, err = ParseAddress(o.Addr)
	if err == nil && network == "unix" && o.TLS != nil {
		err = errSocketTLS
	}
	return network, address, err
}

// Check returns the error with which Listen would fail, except that the address may be in use. It
// opens no socket and changes no file.
func (o ListenOptions) Check() error {
	network, address, err := o.parse()
	if err != nil {
		return err
	}
	if network != "unix" {
		if _, err := net.ResolveTCPAddr(network, address); err != nil {
			return &net.OpError{Op: "listen", Net: network, Err: err}
		}
		return nil
	}
	if info, err := os.Lstat(address); err == nil && info.Mode().Type() != fs.ModeSocket {
		return notSocket(address)
	}
	if cause, ok := errors.AsType[*fs.PathError](file.CheckCreate(address)); ok {
		return &net.OpError{Op: "listen", Net: network, Addr: &net.UnixAddr{Name: address, Net: network},
			Err: os.NewSyscallError("bind", cause.Err)}
	}
	return nil
}

func notSocket(path string) error {
	return fmt.Errorf("%s exists and is not a socket; remove it or choose another path", path)
}
