package telemetry

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/journal"
	"serf/sim/testutil"
)

// distantServer accepts each connection. While it is stopped, a connection fails one round trip
// after a write. That happens with UDP to another host, and with TCP through a proxy.
type distantServer struct{ stopped atomic.Bool }

func (d *distantServer) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go func() {
		for {
			if _, err := io.CopyN(io.Discard, theirs, 1); err != nil {
				return
			}
			if d.stopped.Load() {
				time.AfterFunc(20*time.Millisecond, func() { _ = theirs.Close() })
			}
		}
	}()
	return ours, nil
}

func TestOutageOfADistantServerIsLoggedOnce(t *testing.T) {
	for name, network := range map[string]string{"statsd": "udp", "statsite": "tcp"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var server distantServer
				log := journal.New(journal.Options{})
				s := newSink(name, network, "127.0.0.1:1", log)
				s.dial = server.dial
				go s.run(t.Context())
				sendFor := func(d time.Duration) {
					for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second / 2) {
						s.put([]byte("x:1|g\n"))
					}
				}
				for outage := range 2 {
					server.stopped.Store(true)
					sendFor(70 * time.Second)
					testutil.Want(t, "lines during the outage", len(log.Tail()), 2*outage+1)
					server.stopped.Store(false)
					sendFor(15 * time.Second)
					testutil.Want(t, "lines after the outage", len(log.Tail()), 2*outage+2)
				}
				testutil.Want(t, "the recovery is logged", logs(log, "is available again"), true)
			})
		})
	}
}

func TestLostRefusalIsNotARecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server distantServer
		log := journal.New(journal.Options{})
		s := newSink("statsd", "udp", "127.0.0.1:1", log)
		s.dial = server.dial
		go s.run(t.Context())
		for i := range 12 {
			server.stopped.Store(i%3 == 0) // only these refusals arrive
			s.put([]byte("x:1|g\n"))
			time.Sleep(10 * time.Second) // as in an idle agent
		}
		testutil.Want(t, "lines", len(log.Tail()), 1)
	})
}
