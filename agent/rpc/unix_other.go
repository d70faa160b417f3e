//go:build !linux

package rpc

import (
	"io/fs"
	"net"
	"syscall"
)

// restrict does nothing here: until the socket has its mode, the mode of the directory decides who
// can connect.
func restrict(fs.FileMode) func(network, address string, raw syscall.RawConn) error { return nil }

func lockDirectory(string) (unlock func()) { return func() {} }

func processOf(*net.UnixConn) process { return process{} }

func processOfTCP(net.Conn) process { return process{} }

func revealsUsers(net.Addr) bool { return false }

func checkOwner(net.Conn) error { return nil }
