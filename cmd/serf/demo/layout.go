package main

import (
	"errors"
	"fmt"
	"math"
	"net"
	"strconv"
)

// A portKind is what a port of a host is used for.
type portKind int

const (
	gossipPort portKind = iota
	rpcPort
	pagePort
	dnsPort
	webPort
	portsPerHost = iota
)

const (
	// firstPortDefault is uncommon, and below the ports that systems choose for connections.
	firstPortDefault = 17700
	portsPerSite     = len(hostNames) * portsPerHost
)

var (
	hostNames  = [...]string{"lb1", "web1", "web2", "web3", "db1"}
	usualPorts = [portsPerHost]int{gossipPort: 7946, rpcPort: 7373, pagePort: 7380, dnsPort: 7353, webPort: 8080}
)

// layout assigns addresses to hosts. By default they share 127.0.0.1, the only loopback address of
// macOS. With a network, each host has its own address, and usualPorts.
type layout struct {
	network   string // the first three bytes of the addresses, or empty
	firstPort int
}

func (l layout) validate() error {
	const firstPortMax = math.MaxUint16 + 1 - portsPerSite
	switch {
	case l.network != "" && l.firstPort != firstPortDefault:
		return errors.New("-net and -port cannot be combined")
	case l.network != "" && net.ParseIP(l.network+".1") == nil:
		return fmt.Errorf("invalid -net %q: want three bytes, such as 127.77.0", l.network)
	case l.firstPort < 1 || l.firstPort > firstPortMax:
		return fmt.Errorf("invalid -port %d: want 1 to %d", l.firstPort, firstPortMax)
	}
	return nil
}

// ofHost returns the addresses of hostNames[i].
func (l layout) ofHost(i int) addresses {
	if l.network != "" {
		return addresses{fmt.Sprintf("%s.%d", l.network, i+1), usualPorts}
	}
	a := addresses{ip: "127.0.0.1"}
	for kind := range a.ports {
		a.ports[kind] = l.firstPort + i*portsPerHost + kind
	}
	return a
}

// dnsQuestion returns arguments for dig whose answer tells the web servers apart.
func (l layout) dnsQuestion() string {
	if l.network != "" {
		return "http.service.serf.internal"
	}
	return serviceName + " SRV"
}

// otherRemedy returns the end of the error for a port that is in use.
func (l layout) otherRemedy() string {
	if l.network != "" {
		return ""
	}
	return ", or run bin/demo with a different -port"
}

// addresses holds the IP address and the ports of a host.
type addresses struct {
	ip    string
	ports [portsPerHost]int
}

func (a addresses) port(kind portKind) string { return strconv.Itoa(a.ports[kind]) }

func (a addresses) addr(kind portKind) string { return net.JoinHostPort(a.ip, a.port(kind)) }
