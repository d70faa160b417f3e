package httpapi

import (
	"net"
	"os"
	"syscall"
	"testing"

	"serf/agent/journal"
	"serf/sim/testutil"
)

// failingListener returns err from its first Accept.
type failingListener struct {
	net.Listener
	err error
}

func (l *failingListener) Accept() (net.Conn, error) {
	if err := l.err; err != nil {
		l.err = nil
		return nil, err
	}
	return l.Listener.Accept()
}

func TestFailedAcceptIsLoggedAndRetried(t *testing.T) {
	// Package net returns a bare number if it cannot add the new connection to its poller.
	for _, cause := range []error{os.NewSyscallError("accept4", syscall.ENOMEM), syscall.ENOSPC} {
		log, pipes := journal.New(journal.Options{}), testutil.NewPipeListener()
		failure := &net.OpError{Op: "accept", Err: cause}
		go pipes.Dial("127.0.0.1:1")
		conn, err := limit(&failingListener{pipes, failure}, new(counters), log).Accept()
		testutil.Require(t, err)
		testutil.Require(t, conn.Close())
		testutil.Want(t, "log", log.Tail()[0].Body(), "Failed to accept client: "+failure.Error())
	}
}
