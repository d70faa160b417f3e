package discover

import (
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"serf/agent/journal"
	"serf/sim/testutil"
)

func TestFailedReadIsLoggedAndRetried(t *testing.T) {
	w := newWorld(t)
	socket, addr := newQuerySocket(t)
	defer w.wg.Wait()
	defer socket.conn.Close()
	// The listener sets no deadline, and treats this error like any other.
	testutil.Require(t, socket.conn.SetDeadline(time.Unix(1, 0)))
	w.wg.Go(func() { w.respond(socket.conn, socket.family) })
	testutil.Eventually(t, "a log line", func() bool { return len(w.log.Tail()) > 0 })
	testutil.Want(t, "level", w.log.Tail()[0].Level, journal.Warn)

	testutil.Require(t, socket.conn.SetDeadline(time.Time{}))
	_, err := openSender(t, "127.77.53.2", addr).WriteToUDPAddrPort(ask(t, w.service.name, dnsmessage.TypePTR), addr)
	testutil.Require(t, err)
	testutil.Eventually(t, "a response", func() bool { return w.Stats().Answered == 1 })
}
