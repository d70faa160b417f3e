package control

import (
	"io"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"serf/sim/testutil"
)

func TestIdleConnectionsMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := 0
		conns := Conns{Max: 4, SourceMax: 1, OnFull: func() { full++ }}
		admit := func(from string) (*Slot, net.Conn) {
			client, server := net.Pipe()
			remote := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(from + ":1"))
			slot := conns.Admit(testutil.ConnFrom{Conn: server, Remote: remote}, nil)
			if slot != nil {
				slot.SetIdle(false)
			}
			return slot, client
		}
		first, _ := admit("192.0.2.1")
		second, _ := admit("192.0.2.1")
		if third, _ := admit("192.0.2.1"); first.Excess || !second.Excess || third != nil {
			t.Errorf("one source: got %+v, %+v and %+v, want a slot, an excess slot and none", first, second, third)
		}
		admit("127.0.0.1")
		local, client := admit("127.0.0.1")
		start := time.Now()
		time.AfterFunc(time.Minute, func() { local.SetIdle(true) })
		if slot, _ := admit("127.0.0.1"); slot.Excess || full != 1 || time.Since(start) != time.Minute+idleMin {
			t.Errorf("with all slots busy: got %+v after %v", slot, time.Since(start))
		}
		if _, err := client.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("the idle connection: got %v, want EOF", err)
		}
	})
}

// peer is a connection from an address that only notes whether it was closed.
type peer struct {
	net.Conn
	from   string
	closed bool
}

func (p *peer) Close() error        { p.closed = true; return nil }
func (p *peer) LocalAddr() net.Addr { return &net.UnixAddr{} }

func (p *peer) RemoteAddr() net.Addr { return &net.UnixAddr{Name: p.from} }

func TestLongestIdleConnectionIsClosed(t *testing.T) {
	const a, b, c = "192.0.2.1:1", "192.0.2.2:1", "192.0.2.3:1"
	for name, tt := range map[string]struct {
		max    int
		from   []string // a second apart
		closed []int
	}{
		"below the limits":    {9, []string{a, b, a, b}, nil},
		"limit of a source":   {9, []string{b, a, a, a}, []int{1}},
		"limit of all":        {3, []string{a, b, c, a, b, c, a, b}, []int{0, 1, 2, 3, 4}},
		"both limits":         {3, []string{b, a, a, a}, []int{1}},
		"clients of a socket": {9, []string{"@", "@", "@", "@"}, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			conns := Conns{Max: tt.max, SourceMax: 2}
			var peers []*peer
			var closed []int // in the order of closing
			for _, from := range tt.from {
				peers = append(peers, &peer{from: from})
				if slot := conns.Admit(peers[len(peers)-1], nil); slot == nil || slot.Excess {
					t.Fatalf("%s: got %+v", name, slot)
				}
				for i, p := range peers {
					if p.closed && !slices.Contains(closed, i) {
						closed = append(closed, i)
					}
				}
				time.Sleep(idleMin)
			}
			if !slices.Equal(closed, tt.closed) {
				t.Errorf("%s: closed %v, want %v", name, closed, tt.closed)
			}
		})
	}
}

func TestReleasedSlotIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conns, closed := Conns{Max: 1, SourceMax: 1}, make(chan struct{})
		close(closed)
		first := conns.Admit(new(peer), closed)
		testutil.Want(t, "with the slot taken", conns.Admit(new(peer), closed), nil)
		first.Release()
		first.Release()
		if conns.Admit(new(peer), closed) == nil {
			t.Error("no slot after a release")
		}
	})
}

func TestThisHostIsNotASource(t *testing.T) {
	for from, want := range map[string]string{"127.0.0.9": "", "192.0.2.1": "", "::ffff:192.0.2.1": "", "192.0.2.2": "192.0.2.2"} {
		testutil.Want(t, from, Source(netip.MustParseAddr(from), netip.MustParseAddr("192.0.2.1")), want)
	}
}
