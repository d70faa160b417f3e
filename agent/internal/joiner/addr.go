package joiner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"serf/agent/shared/addrlist"
	"serf/membership"
)

const (
	// lookUpTimeout ends the lookup of a hung resolver. A working one has its own timeouts, which
	// add up: 5 s, twice, for each of three name servers and six search domains.
	lookUpTimeout = 5 * time.Minute
	// hostAddrsMax is the maximum number of addresses of one host name that are contacted.
	hostAddrsMax = 32
	// lookUpsMax is the maximum number of concurrent lookups for a list or a join.
	lookUpsMax = 16
)

// joinAddr is a parsed join address: "[name/]host[:port]".
type joinAddr struct {
	text string // as configured
	name string // of the member; may be empty
	host string
	port uint16
}

// parseJoinAddr parses text. A host in brackets may be followed by a port. Otherwise a text with
// one colon has a port, and a text with several colons is an IPv6 address.
func parseJoinAddr(text string, defaultPort uint16) (joinAddr, error) {
	a, err := splitJoinAddr(text, defaultPort)
	if err != nil && addrlist.HasSettings(text) { // err would quote parts of them
		err = fmt.Errorf("invalid address %q: %s", addrlist.Redact(text), addrlist.Mistake(text))
	}
	return a, err
}

func splitJoinAddr(text string, defaultPort uint16) (joinAddr, error) {
	a := joinAddr{text: text, port: defaultPort}
	rest := text
	if name, after, found := strings.Cut(text, "/"); found {
		if name == "" {
			return a, fmt.Errorf(`invalid address %q: missing node name before "/"`, text)
		}
		a.name, rest = name, after
	}
	host, port, err := splitPort(rest)
	if err != nil {
		return a, fmt.Errorf("invalid address %q: %w", text, err)
	}
	if host == "" {
		return a, fmt.Errorf("invalid address %q: missing host", text)
	}
	if strings.ContainsAny(host, "[]/") {
		return a, fmt.Errorf("invalid address %q: %q is not a valid host", text, host)
	}
	a.host = host
	if port == "" {
		return a, nil
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 {
		return a, fmt.Errorf("invalid address %q: port %q is not a number from 1 to 65535", text, port)
	}
	a.port = uint16(n)
	return a, nil
}

// Literals maps each join address to its IP address and port, or to zero if it is a host name, a
// list or invalid.
func Literals(addrs []string, defaultPort uint16) map[string]netip.AddrPort {
	literals := make(map[string]netip.AddrPort, len(addrs))
	for _, text := range addrs {
		literals[text] = netip.AddrPort{}
		if a, err := parseJoinAddr(text, defaultPort); err == nil && a.literal() != nil {
			literals[text] = a.literal()[0].Addr
		}
	}
	return literals
}

// splitPort returns the host without brackets, and the port if there is one.
func splitPort(s string) (host, port string, err error) {
	if strings.HasPrefix(s, "[") {
		end := strings.IndexByte(s, ']')
		if end < 0 {
			return "", "", errors.New("missing ]")
		}
		host, s = s[1:end], s[end+1:]
		if s == "" {
			return host, "", nil
		}
		port, found := strings.CutPrefix(s, ":")
		if !found || port == "" {
			return "", "", errors.New(`unexpected text after "]"`)
		}
		return host, port, nil
	}
	if strings.Count(s, ":") != 1 {
		return s, "", nil
	}
	host, port, _ = strings.Cut(s, ":")
	if port == "" {
		return "", "", errors.New(`missing port after ":"`)
	}
	return host, port, nil
}

// resolved is the result of resolving one join address.
type resolved struct {
	index   int // of the address
	targets []membership.JoinTarget
	err     error
}

// listEntries returns addrs as a list that does not come from a file.
func listEntries(addrs []string) []addrlist.Entry {
	entries := make([]addrlist.Entry, len(addrs))
	for i, addr := range addrs {
		entries[i].Addr = addr
	}
	return entries
}

// resolve sends the results for entries as they arrive, and then closes the channel. The first
// batch has all that need no lookup. The caller may stop receiving after it has canceled ctx.
// Errors about lines of a file do not quote them.
func resolve(ctx context.Context, r Resolver, entries []addrlist.Entry, defaultPort uint16) <-chan []resolved {
	finish := func(i int, result resolved) resolved {
		result.index = i
		if entries[i].Line > 0 && result.err != nil {
			result.err = lineError(entries[i], result.err)
		}
		return result
	}
	var ready []resolved
	batches := make(chan []resolved, 1+len(entries))
	lookUps := make(chan func(), len(entries))
	for i, e := range entries {
		a, err := parseJoinAddr(e.Addr, defaultPort)
		switch {
		case err != nil:
			ready = append(ready, finish(i, resolved{err: err}))
		case a.literal() != nil:
			ready = append(ready, finish(i, resolved{targets: a.literal()}))
		default:
			lookUps <- func() { batches <- []resolved{finish(i, a.lookUp(ctx, r))} }
		}
	}
	close(lookUps)
	batches <- ready
	var wg sync.WaitGroup
	for range min(len(lookUps), lookUpsMax) {
		wg.Go(func() {
			for lookUp := range lookUps {
				lookUp()
			}
		})
	}
	go func() {
		wg.Wait()
		close(batches)
	}()
	return batches
}

// resolveAll waits for all results of resolve. It returns the IP addresses in the order of entries,
// without duplicates, and an error for each entry that is invalid or cannot be looked up.
func resolveAll(ctx context.Context, r Resolver, entries []addrlist.Entry, defaultPort uint16) (
	targets []membership.JoinTarget, failures []error,
) {
	results := make([]resolved, len(entries))
	for batch := range resolve(ctx, r, entries, defaultPort) {
		for _, result := range batch {
			results[result.index] = result
		}
	}
	seen := make(map[netip.AddrPort]bool)
	for _, result := range results {
		if result.err != nil {
			failures = append(failures, result.err)
		}
		for _, t := range result.targets {
			if !seen[t.Addr] {
				seen[t.Addr] = true
				targets = append(targets, t)
			}
		}
	}
	return targets, failures
}

// lineError returns err without the text of the line of a file that it is about. The file may be
// one with secrets that is configured by mistake, and errors are logged.
func lineError(e addrlist.Entry, err error) error {
	hint := outageHint(err)
	if mistake := addrlist.LineMistake(e.Addr); mistake != "" {
		hint = " (" + mistake + ")"
	}
	reason := errors.Unwrap(err) // does not quote the line, unless it is a *net.DNSError
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		reason = errors.New(dns.Err)
	}
	if reason == nil {
		return fmt.Errorf("line %d is not an address; want HOST or HOST:PORT%s", e.Line, hint)
	}
	return fmt.Errorf("line %d: %w%s", e.Line, reason, hint)
}

func (a joinAddr) lookUp(ctx context.Context, r Resolver) resolved {
	ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
	defer cancel()
	ips, err := a.lookUpIPs(ctx, r)
	if err != nil {
		err = cmp.Or(context.Cause(ctx), err)
		hint := cmp.Or(mistakeHint(a.text), outageHint(err))
		return resolved{err: fmt.Errorf("failed to resolve %s: %w%s", addrlist.Redact(a.text), err, hint)}
	}
	var result resolved
	for _, ip := range ips[:min(len(ips), hostAddrsMax)] {
		result.targets = append(result.targets, a.target(ip))
	}
	return result
}

// lookUpIPs returns at least one address of the host, or an error.
func (a joinAddr) lookUpIPs(ctx context.Context, r Resolver) ([]netip.Addr, error) {
	if addrlist.HasSettings(a.text) { // the name server, and the error, would get their secrets
		return nil, noSuchHost(a.text)
	}
	ips, err := r.LookupNetIP(ctx, "ip", a.host)
	if err == nil && len(ips) == 0 {
		err = errNoAddresses
	}
	return ips, err
}

// noSuchHost returns the error of a lookup for an address with the settings for a cloud.
func noSuchHost(addr string) error {
	return &net.DNSError{Err: "no such host", Name: addrlist.Redact(addr), IsNotFound: true}
}

// literal returns the target if the host is an IP address, or nil if it is a name.
func (a joinAddr) literal() []membership.JoinTarget {
	ip, err := netip.ParseAddr(a.host)
	if err != nil {
		return nil
	}
	return []membership.JoinTarget{a.target(ip)}
}

func (a joinAddr) target(ip netip.Addr) membership.JoinTarget {
	return membership.JoinTarget{Name: a.name, Addr: netip.AddrPortFrom(ip.Unmap(), a.port)}
}

// mistakeHint returns why a join address can never work, in parentheses, or "".
func mistakeHint(text string) string {
	if mistake := addrlist.Mistake(text); mistake != "" {
		return " (" + mistake + ")"
	}
	return ""
}

// Validate returns an error if text does not have the form of a join address. It does not
// look up host names.
func Validate(text string) error {
	list, err := parseJoinList(text)
	if list == nil && err == nil {
		_, err = parseJoinAddr(text, 1)
	}
	return err
}

// Resolve returns the IP addresses of a join address. Those of single hosts get defaultPort if they
// have none.
func Resolve(ctx context.Context, r Resolver, text string, defaultPort uint16) ([]netip.AddrPort, error) {
	entries := listEntries([]string{text})
	list, err := parseJoinList(text)
	if list != nil {
		defaultPort = DefaultPort
		entries, err = list.read(ctx, r)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to resolve %s: %w%s", addrlist.Redact(text), err, outageHint(err))
	}
	targets, failures := resolveAll(ctx, r, entries, defaultPort)
	addrs := make([]netip.AddrPort, len(targets))
	for i, t := range targets {
		addrs[i] = t.Addr
	}
	return addrs, errors.Join(failures...)
}
