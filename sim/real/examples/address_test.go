//go:build real

package examples

import (
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"

	library "serf/agent"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

// The library gets addresses as package net returns them.
func TestLibraryAcceptsAddressesOfPackageNet(t *testing.T) {
	resolve := func(text string) netip.AddrPort {
		addr, err := net.ResolveTCPAddr("tcp", text)
		must(t, err)
		return addr.AddrPort()
	}
	online, offline := process.NewHost(t), process.NewHost(t)
	online.IP("link add eth0 type veth peer name eth1", "addr add "+hostAddr+"/24 dev eth0", "link set eth0 up", "link set eth1 up")
	for _, c := range []struct {
		host            *process.Host
		bind, advertise string
		want, remedy    string // the announced address, or a part of the error
	}{
		{host: online, bind: ":8401", want: hostAddr + ":8401"},
		{host: online, bind: ":8401", advertise: ":8401", want: hostAddr + ":8401"},
		{host: online, bind: "0.0.0.0:8401", advertise: "0.0.0.0:8401", want: hostAddr + ":8401"},
		{host: online, bind: "0.0.0.0:8401", advertise: "[::]:9000", want: hostAddr + ":9000"},
		{host: online, bind: "[::]:8401", advertise: "[::]:8401", want: hostAddr + ":8401"},
		{host: online, bind: "[::]:8401", remedy: "Config.Bind to 0.0.0.0"},
		{host: offline, bind: "0.0.0.0:8401", advertise: "0.0.0.0:8401", want: "127.0.0.1:8401"},
		{host: offline, bind: ":8401", remedy: "Config.Bind to 127.0.0.1"},
		{host: offline, bind: "127.0.0.1:8401", want: "127.0.0.1:8401"},
	} {
		cfg := library.Default("web1")
		cfg.Bind, cfg.Cluster.Swim.Advertise = resolve(c.bind), resolve(c.advertise)
		var log process.Output
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		var a *library.Agent
		err := c.host.Do(func() (err error) {
			if a, err = library.Start(cfg); err != nil {
				return err
			}
			defer a.Shutdown()
			return cfg.ValidateFiles()
		})
		what := "Bind " + c.bind + ", Advertise " + c.advertise
		switch {
		case err == nil:
			testutil.Want(t, what, a.View().Local.Addr.String(), c.want)
			isFallback := c.host == offline && c.advertise != ""
			testutil.Want(t, what+": warning", strings.Contains(log.String(), "has no other address"), isFallback)
		case c.remedy == "" || !strings.Contains(err.Error(), c.remedy):
			t.Errorf("%s: got %v, want %s", what, err, c.want+c.remedy)
		}
	}
}
