package main

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"serf/agent/rpc"
	"serf/eventbus"
	"serf/membership/coordinate"
	"serf/sim/testutil"
)

// placedBackend has the members of fakeBackend, and 50 more. Each tenth has no coordinate.
type placedBackend struct{ fakeBackend }

func (b placedBackend) Members() []*eventbus.Member {
	members := b.fakeBackend.Members()
	for i := range 50 {
		members = append(members, &eventbus.Member{Name: fmt.Sprint("n", i), Status: eventbus.StatusAlive})
	}
	return members
}

func (b placedBackend) Coordinate(name string) (coordinate.Coordinate, bool) {
	var i int
	if _, err := fmt.Sscanf(name, "n%d", &i); err != nil {
		return b.fakeBackend.Coordinate(name)
	}
	return coordinate.Coordinate{Vec: [8]float64{float64(i%7) / 999}}, i%10 != 0
}

// rttListener counts the requests for coordinates, and can hide their field AllRTTs from the server.
// The client sends each request in one write.
type rttListener struct {
	net.Listener
	hidesField bool
	requests   atomic.Int64
}

func (l *rttListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return rttConn{conn.(*net.TCPConn), l}, nil
}

type rttConn struct {
	*net.TCPConn
	listener *rttListener
}

func (c rttConn) Read(b []byte) (int, error) {
	n, err := c.TCPConn.Read(b)
	c.listener.requests.Add(int64(strings.Count(string(b[:n]), "get-coordinate")))
	if c.listener.hidesField {
		copy(b, strings.ReplaceAll(string(b[:n]), "AllRTTs", "Unknown"))
	}
	return n, err
}

func TestAllRTTsAreTheSameWithOneRequestOrMany(t *testing.T) {
	t.Parallel()
	run := func(hidesField bool, args ...string) (output string, requests int64) {
		inner, err := net.Listen("tcp", "127.0.0.1:0")
		testutil.Require(t, err)
		listener := &rttListener{Listener: inner, hidesField: hidesField}
		server := rpc.NewServer(placedBackend{}, rpc.ServerConfig{LoginTimeout: testTimeout, WriteTimeout: testTimeout})
		go server.Serve(listener)
		defer server.Close()
		out, errs, status := runOn(inner.Addr().String(), true, append([]string{"rtt", "-all"}, args...)...)
		testutil.Want(t, "exit status", status, 0)
		testutil.Want(t, "hint in "+errs, strings.Contains(errs, "5 live members have no coordinate yet"), true)
		return out, listener.requests.Load()
	}
	for _, args := range [][]string{nil, {"db"}, {"-format=json", "n1"}} {
		got, few := run(false, args...)
		want, many := run(true, args...)
		testutil.Want(t, fmt.Sprint("output for ", args), got, want)
		if few != 2 || many < 50 {
			t.Errorf("%v: got %d requests, and %d without the field; want 2, and one for each member", args, few, many)
		}
	}
}
