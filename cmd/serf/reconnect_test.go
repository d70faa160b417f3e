package main

import (
	"net"
	"os"
	"strconv"
	"sync"
	"testing"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

func TestReconnectingOutlastsTheLimitOfClients(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"monitor", "-reconnect"}, {"watch"}} {
		t.Run(args[0], func(t *testing.T) {
			t.Parallel()
			socket := testutil.ShortTempDir(t) + "/s"
			addr := "unix://" + socket
			n1 := startAgent(program{}, "n1", "-rpc-addr="+addr)
			defer n1.stop()
			n1.awaitOutput(t, banner)
			command := startCommand(append(args, "-rpc-addr="+addr)...)
			defer command.stop()
			awaitEvent(t, addr, command.out.String)
			n1.stop()
			n1.checkExit(t, 1)

			full := serveAtLimit(t, socket)
			testutil.Eventually(t, "a second attempt", func() bool {
				rejected, _ := strconv.Atoi(full.Stats()["rpc"]["clients_refused"])
				return rejected >= 2
			})
			command.signals <- os.Interrupt
			command.checkExit(t, 0)
		})
	}
}

// serveAtLimit starts a server on a Unix socket that has no room for another client.
func serveAtLimit(t *testing.T, socket string) *rpc.Server {
	server := rpc.NewServer(fakeBackend{}, rpc.ServerConfig{ConnsMax: 1, LoginTimeout: testTimeout})
	var served sync.WaitGroup
	t.Cleanup(func() {
		_ = server.Close()
		served.Wait()
	})
	listen := func(path string) {
		listener, err := net.Listen("unix", path)
		testutil.Require(t, err)
		served.Go(func() { _ = server.Serve(listener) })
	}
	listen(socket + "2")
	other, err := rpc.Dial(t.Context(), rpc.Options{Addr: "unix://" + socket + "2", Timeout: testTimeout})
	testutil.Require(t, err)
	t.Cleanup(func() { _ = other.Close() })
	_, err = other.Members(t.Context())
	testutil.Require(t, err)
	listen(socket)
	return server
}
