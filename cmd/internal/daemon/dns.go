package daemon

import (
	"net"

	"serf/agent/dns"
	"serf/agent/journal"
)

// dnsPort is the port of a DNS address without one.
const dnsPort = 7353

func (a *agentProcess) dnsConfig() dns.Config {
	return dns.Config{
		Addr:      withPort(a.config.DNSAddr, dnsPort),
		Domain:    a.config.DNSDomain,
		TTL:       a.config.DNSTTL,
		RateLimit: a.config.DNSRateLimit,
	}
}

// checkDNS checks the settings of the DNS server, if it is configured.
func (a *agentProcess) checkDNS() error {
	if a.config.DNSAddr == "" {
		return nil
	}
	return a.dnsConfig().Check()
}

// serveDNS starts the DNS server, if it is configured.
func (a *agentProcess) serveDNS() error {
	if a.config.DNSAddr == "" {
		return nil
	}
	cfg := a.dnsConfig()
	cfg.RatedView, cfg.Log = a.agent.RatedView, a.log
	server, err := dns.Listen(cfg)
	if err != nil {
		return err
	}
	a.dns = server
	note := ""
	if addr, ok := server.Addr().(*net.TCPAddr); ok && !addr.IP.IsLoopback() {
		note = "; other hosts can read the names, addresses and tags of all members"
	}
	a.log.Printf(journal.Info, "agent.dns", "Answering queries for %s on %v%s", cfg.Domain, server.Addr(), note)
	return nil
}
