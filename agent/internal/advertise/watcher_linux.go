package advertise

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// addrWatcher receives the notifications of the kernel about IP addresses.
type addrWatcher struct {
	// C receives a value after addresses were added or removed. Several changes can share one.
	C <-chan struct{}

	file *os.File
	done chan struct{} // closed when the reader has ended
}

// newAddrWatcher returns an addrWatcher for the network namespace of this process.
func newAddrWatcher() (*addrWatcher, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	groups := &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR}
	if err := unix.Bind(fd, groups); err != nil {
		_ = unix.Close(fd)
		return nil, os.NewSyscallError("bind", err)
	}
	changes := make(chan struct{}, 1)
	w := &addrWatcher{C: changes, file: os.NewFile(uintptr(fd), "netlink"), done: make(chan struct{})}
	go w.read(changes)
	return w, nil
}

// read reports notifications until the addrWatcher is closed. ENOBUFS means that some were lost, so
// it is reported like a notification.
func (w *addrWatcher) read(changes chan<- struct{}) {
	defer close(w.done)
	buf := make([]byte, 4096) // the content is not used, so it may be incomplete
	for {
		if _, err := w.file.Read(buf); err != nil && !errors.Is(err, unix.ENOBUFS) {
			return
		}
		select {
		case changes <- struct{}{}:
		default:
		}
	}
}

// Close stops the notifications.
func (w *addrWatcher) Close() {
	_ = w.file.Close()
	<-w.done
}
