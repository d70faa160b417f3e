package joiner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/addrlist"
)

// programInterval is the minimum time between two runs of a program, which often asks an interface
// with a quota. It is a little shorter than the intervals of seeds and of JoinRetry, so that each
// of their rounds gets a new answer.
const programInterval = seedsIntervalShort - time.Second

// programErrorInterval replaces programInterval after an error. Cloud credentials are often not
// ready at boot, and each retry would otherwise get the first error again, until -retry-max ends
// the agent.
const programErrorInterval = 4 * time.Second

// joinList is a join address that stands for any number of members:
//
//	dns+NAME[:PORT]  all IP addresses of a host name
//	srv+NAME         the hosts and ports in SRV records; also written dnssrv+NAME
//	file:PATH        the addresses in a file, one per line
//	exec:COMMAND     the IP addresses that a program prints
type joinList struct {
	text   string          // for messages, without secrets
	dns    *joinAddr       // for dns+; otherwise nil
	srv    string          // for srv+; otherwise empty
	source addrlist.Source // for file: and exec:
	isSeed bool            // Config.Seeds contains it

	mu      sync.Mutex // held while the program runs
	ranAt   time.Time
	lastRun listAnswer
}

// listAnswer is the result of reading a list. It must not be modified.
type listAnswer struct {
	entries []addrlist.Entry
	at      time.Time // of its arrival
	err     error
}

// parseJoinList returns nil if text is an address of a single host.
func parseJoinList(addr string) (*joinList, error) {
	text := addrlist.Redact(addr)
	switch kind, name, hasKind := strings.Cut(addr, "+"); {
	case hasKind && kind == "dns":
		host, err := parseJoinAddr(name, DefaultPort)
		if err == nil && host.name != "" {
			err = errors.New("a member name and dns+ cannot be combined")
		}
		if err != nil {
			reason := strings.TrimPrefix(err.Error(), fmt.Sprintf("invalid address %q: ", addrlist.Redact(name)))
			return nil, fmt.Errorf("invalid address %q: %s", text, reason)
		}
		return &joinList{text: text, dns: &host}, nil
	case hasKind && (kind == "srv" || kind == "dnssrv"):
		if name == "" || strings.ContainsAny(name, ":/[] ") {
			return nil, fmt.Errorf("invalid address %q: want a name without a port, such as srv+_serf._tcp.example.com; "+
				"SRV records contain the port", text)
		}
		return &joinList{text: text, srv: name}, nil
	}
	source, ok := addrlist.ParseSource(addr)
	if !ok {
		return nil, nil
	}
	if err := source.Validate(); err != nil {
		return nil, fmt.Errorf("invalid address %q: %w", text, err)
	}
	return &joinList{text: text, source: source}, nil
}

// joinLists returns the lists in addrs, and the other addresses. Lists that read files or run
// programs must be in Config.Seeds, because clients that may join other members must not be able to
// do that.
func (j *Joiner) joinLists(addrs []string) (lists []*joinList, hosts []string, failures []error) {
	for _, text := range addrs {
		l, err := j.lists[text], error(nil)
		if l == nil {
			l, err = parseJoinList(text)
		}
		switch {
		case err != nil:
			failures = append(failures, err)
		case l == nil:
			hosts = append(hosts, text)
		case l.isLocal() && !l.isSeed:
			failures = append(failures, fmt.Errorf("%s is not allowed here: file: and exec: addresses must be set in the "+
				"agent's configuration", journal.QuoteUnprintable(l.text)))
		default:
			lists = append(lists, l)
		}
	}
	return lists, hosts, failures
}

// seedLists returns the lists in Config.Seeds by their text.
func seedLists(seeds []string) map[string]*joinList {
	lists := make(map[string]*joinList)
	for _, text := range seeds {
		if l, _ := parseJoinList(text); l != nil { // Join returns the error
			l.isSeed = true
			lists[text] = l
		}
	}
	return lists
}

// isLocal reports whether l reads a file or runs a program.
func (l *joinList) isLocal() bool { return l.dns == nil && l.srv == "" }

func (l *joinList) isProgram() bool { return l.isLocal() && l.source.IsProgram() }

// lookUp returns the current addresses of l. Those of a program can be programInterval old.
func (l *joinList) lookUp(ctx context.Context, r Resolver) (answer listAnswer) {
	if l.isProgram() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.lastRunIsCurrent() {
			return l.lastRun
		}
		defer func(start time.Time) {
			if ctx.Err() == nil { // otherwise the program was killed for this caller only
				l.ranAt, l.lastRun = start, answer
			}
		}(time.Now())
	}
	entries, err := l.read(ctx, r)
	if err != nil {
		err = cmp.Or(context.Cause(ctx), err)
		return listAnswer{at: time.Now(), err: fmt.Errorf("failed to resolve %s: %w%s", l.text, err, l.hint(err))}
	}
	return listAnswer{entries: entries, at: time.Now()}
}

// lastRunIsCurrent reports whether the program's last result may be reused. The caller holds l.mu.
func (l *joinList) lastRunIsCurrent() bool {
	// An empty list is a valid result, which the first host of a cluster can get for days.
	if err := l.lastRun.err; err != nil && !errors.Is(err, addrlist.ErrEmptyOutput) {
		return time.Since(l.lastRun.at) < programErrorInterval
	}
	return time.Since(l.ranAt) < programInterval
}

// sample returns random entries: one more than hostAddrsMax, because this agent may be among them.
func sample(entries []addrlist.Entry) []addrlist.Entry {
	entries = slices.Clone(entries)
	rand.Shuffle(len(entries), func(i, j int) { entries[i], entries[j] = entries[j], entries[i] })
	return entries[:min(len(entries), hostAddrsMax+1)]
}

// logEntryError logs why an entry of l cannot be used, unless err is nil.
func (l *joinList) logEntryError(log *journal.Journal, err error) {
	if err != nil {
		log.PrintfLimitedFor(err.Error(), "list entry", journal.Warn, "agent", "%s: %v", l.text, err)
	}
}

// read returns the addresses in l, each in the form "[name/]host[:port]".
func (l *joinList) read(ctx context.Context, r Resolver) ([]addrlist.Entry, error) {
	if l.isLocal() {
		return l.source.Read(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
	defer cancel()
	addrs, err := l.lookUpDNS(ctx, r)
	return listEntries(addrs), err
}

func (l *joinList) lookUpDNS(ctx context.Context, r Resolver) ([]string, error) {
	if l.srv != "" {
		return lookUpSRV(ctx, r, l.srv)
	}
	ips, err := l.dns.lookUpIPs(ctx, r)
	addrs := make([]string, len(ips))
	for i, ip := range ips {
		addrs[i] = netip.AddrPortFrom(ip.Unmap(), l.dns.port).String()
	}
	return addrs, err
}

// srvResolver is a Resolver that finds SRV records. It is implemented by *net.Resolver.
type srvResolver interface {
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
}

// lookUpSRV returns the hosts and ports in the SRV records of name.
func lookUpSRV(ctx context.Context, r Resolver, name string) ([]string, error) {
	if addrlist.HasSettings(name) {
		return nil, noSuchHost(name)
	}
	s, ok := r.(srvResolver)
	if !ok {
		return nil, fmt.Errorf("the resolver %T does not implement LookupSRV", r)
	}
	_, records, err := s.LookupSRV(ctx, "", "", name)
	var addrs []string
	for _, r := range records {
		if r.Target != "." { // the service is not available
			addrs = append(addrs, net.JoinHostPort(r.Target, strconv.Itoa(int(r.Port))))
		}
	}
	if len(addrs) > 0 {
		return addrs, nil // err concerns other records
	}
	if err == nil {
		err = errNoAddresses
	}
	return nil, err
}

var errNoAddresses = errors.New("no addresses")

// hint returns what to do about an error of read, in parentheses, or "".
func (l *joinList) hint(err error) string {
	dns, isDNS := errors.AsType[*net.DNSError](err)
	switch {
	case l.isLocal() || (!isDNS && !errors.Is(err, errNoAddresses)):
		return ""
	case mistakeHint(l.text) != "":
		return mistakeHint(l.text)
	case isDNS && strings.Contains(dns.Err, "dial tcp"):
		return " (the response is too large for UDP, so the name server must also accept TCP)"
	case isDNS && !dns.IsNotFound:
		return " (check the name server in /etc/resolv.conf)"
	case l.srv != "":
		return " (the name needs SRV records)"
	}
	return " (the name needs A or AAAA records)" + outageHint(err)
}
