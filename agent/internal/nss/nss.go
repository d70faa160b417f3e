// Package nss finds host names like the programs that use the C library. It has no state, and knows
// nothing of members or join addresses.
package nss

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"serf/agent/shared/file"
	"serf/agent/shared/procgroup"
)

// System uses the configuration of this host.
var System = Resolver{config: "/etc/nsswitch.conf", getent: "getent", plain: net.DefaultResolver}

// configBytesMax is the maximum size of /etc/nsswitch.conf, which usually has 500 bytes.
const configBytesMax = 64 << 10

// getentNotFound is the exit status of getent for a name that no source knows, and also if the
// name server does not respond.
const getentNotFound = 2

// ErrUncertain is wrapped by the error "no such host" if an outage would have the same result.
var ErrUncertain = errors.New("the name is unknown, or a name server is not responding")

// Resolver looks up host names by the sources that the name service switch of the C library
// uses.
type Resolver struct {
	config string // path of nsswitch.conf
	getent string // command that asks all sources in their order
	plain  interface {
		LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
	}
}

// LookupNetIP is like the method of net.Resolver.
func (r Resolver) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	sources := r.pluginSources()
	if len(sources) == 0 {
		return r.plain.LookupNetIP(ctx, network, host)
	}
	addrs, err := r.ask(ctx, network, host)
	if err == nil || ctx.Err() != nil {
		return addrs, err
	}
	if _, unknown := errors.AsType[*net.DNSError](err); unknown {
		return nil, err
	}
	addrs, plainErr := r.plain.LookupNetIP(ctx, network, host)
	if plainErr != nil {
		return nil, fmt.Errorf("%w (checked only /etc/hosts and DNS, not %s: %w)", plainErr, strings.Join(sources, ", "), err)
	}
	return addrs, nil
}

// LookupSRV returns the SRV records of name. Only DNS has them.
func (r Resolver) LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error) {
	return net.DefaultResolver.LookupSRV(ctx, service, proto, name)
}

// Dial connects with d, also to a host that only r finds.
func (r Resolver) Dial(ctx context.Context, d net.Dialer, network, address string) (net.Conn, error) {
	conn, err := d.DialContext(ctx, network, address)
	if _, unknown := errors.AsType[*net.DNSError](err); !unknown || len(r.pluginSources()) == 0 {
		return conn, err
	}
	host, port, splitErr := net.SplitHostPort(address)
	if splitErr != nil {
		return nil, err
	}
	ips, lookupErr := r.ask(ctx, "ip", host)
	if lookupErr != nil {
		return nil, err
	}
	for _, ip := range ips {
		if conn, err = d.DialContext(ctx, network, net.JoinHostPort(ip.String(), port)); err == nil {
			return conn, nil
		}
	}
	return nil, err
}

// pluginSources returns the configured sources of host names that package net does not know.
func (r Resolver) pluginSources() []string {
	return slices.DeleteFunc(r.sources(), func(s string) bool { return s == "files" || s == "dns" })
}

// asksServers reports whether a configured source may depend on a server.
func (r Resolver) asksServers() bool {
	return slices.ContainsFunc(r.sources(), func(s string) bool { return s != "files" && s != "myhostname" })
}

// sources returns the configured sources of host names.
func (r Resolver) sources() []string {
	text, err := file.Read(r.config, configBytesMax)
	if err != nil {
		return nil // other C libraries have no such file
	}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		if list, found := strings.CutPrefix(strings.TrimSpace(line), "hosts:"); found {
			return strings.Fields(withoutConditions(list))
		}
	}
	return nil
}

// withoutConditions removes the conditions between the sources, as in
// "resolve [!UNAVAIL=return] dns".
func withoutConditions(sources string) string {
	for {
		before, rest, found := strings.Cut(sources, "[")
		if !found {
			return sources
		}
		_, after, _ := strings.Cut(rest, "]")
		sources = before + " " + after
	}
}

// runGetent returns the output of getent for host. PATH may lead to a hung disk.
func (r Resolver) runGetent(ctx context.Context, host string) ([]byte, error) {
	found, err := procgroup.Command(ctx, []string{r.getent, "ahosts", "--", host})
	if err != nil {
		return nil, err
	}
	return exec.CommandContext(ctx, found.Path, found.Args[1:]...).Output()
}

// ask runs getent. It fails with a *net.DNSError if no source knows an address of host in network,
// which is "ip", "ip4" or "ip6".
func (r Resolver) ask(ctx context.Context, network, host string) ([]netip.Addr, error) {
	out, err := r.runGetent(ctx, host)
	var addrs []netip.Addr
	// Each address has several lines, such as "10.0.0.5  STREAM db1".
	for line := range strings.Lines(string(out)) {
		text, _, _ := strings.Cut(line, " ")
		if addr, err := netip.ParseAddr(text); err == nil && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	addrs = slices.DeleteFunc(addrs, func(a netip.Addr) bool {
		return (network == "ip4" && a.Is6()) || (network == "ip6" && a.Is4())
	})
	if len(addrs) > 0 {
		return addrs, nil
	}
	if ctx.Err() != nil {
		return nil, fmt.Errorf("lookup %s: %w", host, ctx.Err())
	}
	exit, exited := errors.AsType[*exec.ExitError](err)
	isNotFound := exited && exit.ExitCode() == getentNotFound
	// The first process of a container reaps all children, so that the status may be missing.
	if err == nil || errors.Is(err, syscall.ECHILD) || isNotFound {
		unknown := &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		if len(out) == 0 && r.asksServers() {
			unknown.UnwrapErr = ErrUncertain
		}
		return nil, unknown
	}
	return nil, err
}
