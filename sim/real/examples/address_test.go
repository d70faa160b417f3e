//go:build real

package examples

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"

	library "serf/agent"
	"serf/agent/journal"
	"serf/sim/real/process"
	"serf/sim/testutil"
	"serf/transport"
)

// The library gets addresses as package net returns them.
func TestLibraryAcceptsAddressesOfPackageNet(t *testing.T) {
	resolve := func(text string) netip.AddrPort {
		addr, err := net.ResolveTCPAddr("tcp", text)
		testutil.Require(t, err)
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
		{host: online, bind: ":7946", advertise: ":8401", want: hostAddr + ":8401"},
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

func TestLibraryAnnouncesItsAddressInTheNetwork(t *testing.T) {
	host := process.NewHost(t)
	host.IP("link add eth0 type veth peer name docker0", "addr add "+hostAddr+"/24 dev eth0", "addr add 172.17.0.1/16 dev docker0",
		"link set eth0 up", "link set docker0 up")
	for _, c := range []struct {
		network, bind, advertise string
		want, remedy             string // the announced address, or a part of the error
		isMissing                bool
	}{
		{network: "10.0.0.0/24", bind: "0.0.0.0:8401", want: hostAddr + ":8401"},
		{network: "10.0.0.9/24", bind: "[::]:8401", want: hostAddr + ":8401"},
		{network: "10.0.0.0/24", bind: hostAddr + ":8401", want: hostAddr + ":8401"},
		{network: "10.0.0.0/24", bind: "0.0.0.0:8401", advertise: "0.0.0.0:9000", want: hostAddr + ":9000"},
		{network: "10.0.0.0/24", bind: "172.17.0.1:8401", remedy: "listens only on 172.17.0.1"},
		{network: "10.0.0.0/24", bind: "0.0.0.0:8401", advertise: "172.17.0.1:8401", remedy: "set only one of them"},
		{network: "10.1.0.0/24", bind: "0.0.0.0:8401", remedy: "fix Config.AdvertiseNetwork", isMissing: true},
		{network: "0.0.0.0/0", bind: "0.0.0.0:8401", remedy: "to a smaller network"},
		{network: "fe80::/64", bind: "0.0.0.0:8401", remedy: "link-local"},
		{bind: "[::]:8401", remedy: "Config.Bind to 0.0.0.0"},
	} {
		cfg := library.Default("web1")
		cfg.Bind = netip.MustParseAddrPort(c.bind)
		cfg.AdvertiseNetwork, _ = netip.ParsePrefix(c.network)
		cfg.Cluster.Swim.Advertise, _ = netip.ParseAddrPort(c.advertise)
		// A program with its own log needs the remedy, too.
		cfg.Log = journal.FromSlog(slog.DiscardHandler, journal.Warn)
		var a *library.Agent
		err := host.Do(func() (err error) {
			if a, err = library.Start(cfg); err == nil {
				a.Shutdown()
			}
			return err
		})
		switch {
		case err == nil:
			testutil.Want(t, fmt.Sprint(c), a.View().Local.Addr.String(), c.want)
		case c.remedy == "" || !strings.Contains(err.Error(), c.remedy) || errors.Is(err, transport.ErrNoAdvertise) != c.isMissing:
			t.Errorf("%v: got %v", c, err)
		}
	}
}
