package rpc

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

const (
	// PortDefault is the port of an address without a port.
	PortDefault = 7373
	// unixScheme is the prefix of Unix socket addresses.
	unixScheme = "unix://"
	// socketPathMax is the maximum length of a socket path: the system has 108 bytes, including a
	// final zero.
	socketPathMax = 107
)

// ParseAddress returns the network and address for package net. It accepts host:port, a host, which
// gets the port PortDefault, and unix:// followed by an absolute path. IPv6 addresses without a
// port need no brackets. It does not check whether host and port exist.
func ParseAddress(text string) (network, address string, err error) {
	if path, ok := strings.CutPrefix(text, unixScheme); ok {
		return "unix", path, checkSocketPath(path)
	}
	if strings.Contains(text, "/") || strings.HasPrefix(text, "unix:") {
		return "", "", fmt.Errorf("invalid address %s: want HOST:PORT or %s/PATH, for example %s", text, unixScheme, suggestAddress(text))
	}
	var bad *net.AddrError
	if _, _, err := net.SplitHostPort(text); text == "" || !errors.As(err, &bad) {
		return "tcp", text, nil
	}
	host := strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")
	if strings.ContainsAny(host, "[]") {
		return "tcp", text, nil
	}
	if ip, err := netip.ParseAddr(host); bad.Err == "missing port in address" || (err == nil && ip.Is6()) {
		return "tcp", net.JoinHostPort(host, strconv.Itoa(PortDefault)), nil
	}
	return "tcp", text, nil // package net explains the error
}

// suggestAddress returns a valid address for text that contains a slash or begins like a Unix
// socket: the host of a URL, or a path.
func suggestAddress(text string) string {
	if scheme, rest, ok := strings.Cut(text, "://"); ok && scheme != "unix" {
		if host, _, _ := strings.Cut(rest, "/"); host != "" {
			return host
		}
	}
	return unixScheme + "/" + strings.TrimLeft(strings.TrimPrefix(text, "unix:"), "/")
}

func checkSocketPath(path string) error {
	switch {
	case !strings.HasPrefix(path, "/"):
		return fmt.Errorf("invalid address %s%s: the socket path must be absolute, for example %s/run/serf.sock", unixScheme, path, unixScheme)
	case strings.HasSuffix(path, "/"):
		return fmt.Errorf("invalid address %s%s: the socket path is a directory", unixScheme, path)
	case strings.ContainsRune(path, 0):
		return fmt.Errorf("invalid address %q: the socket path contains a NUL byte", unixScheme+path)
	case len(path) > socketPathMax:
		return fmt.Errorf("invalid address %s%s: socket path too long (%d > %d bytes)", unixScheme, path, len(path), socketPathMax)
	}
	return nil
}
