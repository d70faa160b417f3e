package doctor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"serf/agent"
	"serf/eventbus"
	"serf/swim"
	"serf/transport/envelope"
)

const (
	// lookUpTimeout limits the lookup of a join address, and dialTimeout a connection to it.
	lookUpTimeout = 4 * time.Second
	dialTimeout   = 2 * time.Second
	// seedAddrsMax is the number of addresses of one name that are contacted, concurrently. Those
	// without a member come first.
	seedAddrsMax = 32
	// seedMembersMax is the number of addresses of members among them.
	seedMembersMax = 3
)

// seed is a tested join address.
type seed struct {
	text  string
	self  bool       // all its addresses are those of this agent
	addr  netip.Addr // one of them
	check Check      // what is wrong with it; without a Result if it is usable
	// outside are the addresses in a list at which an agent responds, but no member is known.
	outside []netip.AddrPort
}

// checkSeeds tests the join addresses. A join address that does not work is more serious if no
// other member is known.
func (r *run) checkSeeds() {
	if r.badAddress {
		return // the address is the cause
	}
	alone := !r.hasPeers()
	if len(r.Seeds) == 0 {
		r.reportMissingSeeds(alone)
		return
	}
	seeds := make([]seed, len(r.Seeds))
	var wg sync.WaitGroup
	for i, text := range r.Seeds {
		wg.Go(func() { seeds[i] = r.testSeed(text) })
	}
	wg.Wait()
	usable, ownAddrs := 0, 0
	for _, s := range seeds {
		switch {
		case s.self:
			ownAddrs++
		case s.check.Result == "":
			usable++
		}
	}
	for _, s := range seeds {
		if len(s.outside) > 0 {
			r.report(s.hasNonMembers())
		}
		if s.self && alone && usable == 0 {
			s.check = s.isThisHost()
		}
		if s.check.Result == "" {
			continue
		}
		if s.check.Result == Fail && (!alone || usable > 0) {
			s.check.Result = Warn
		}
		r.report(s.check)
	}
	switch {
	case usable > 0:
		r.ok("seeds", "%d of %d join addresses respond", usable, len(seeds)-ownAddrs)
	case !alone && ownAddrs == len(seeds):
		r.ok("seeds", "the join addresses are those of this agent; others have joined it")
	}
}

// reportMissingSeeds handles an agent without join addresses. Others may join it.
func (r *run) reportMissingSeeds(alone bool) {
	if r.Agent != nil && alone && !r.Discover {
		r.warn("seeds", "serf join ADDRESS, with the address of another agent, or set retry_join",
			"this agent knows no other member, and has no address to join")
	}
}

// hasPeers reports whether the agent knows another member that is alive.
func (r *run) hasPeers() bool {
	if r.Agent == nil {
		return false
	}
	for _, m := range r.Agent.Members() {
		if m.Name != r.Agent.Name() && m.Status == eventbus.StatusAlive {
			return true
		}
	}
	return false
}

func (s *seed) fail(id, remedy, format string, args ...any) {
	s.check = Check{ID: id, Result: Fail, Text: fmt.Sprintf(format, args...), Remedy: remedy, Address: s.text}
}

// isThisHost returns the finding for a join address that leads to this agent itself.
func (s *seed) isThisHost() Check {
	text := fmt.Sprintf("the join address %s is that of this agent", s.text)
	remedy := "add the address of another agent to retry_join"
	if s.addr.IsLoopback() && !strings.Contains(s.text, s.addr.String()) {
		text = fmt.Sprintf("the join address %s leads to this host: /etc/hosts maps it to %s", s.text, s.addr)
		remedy = fmt.Sprintf("replace %s in /etc/hosts by the address that other hosts use, or join another agent", s.addr)
	}
	return Check{ID: "seeds", Result: Fail, Text: text, Remedy: remedy, Address: s.text}
}

// hasNonMembers returns the finding for a list that leads to agents outside of this cluster.
func (s *seed) hasNonMembers() Check {
	more := ""
	if n := len(s.outside) - 1; n > 0 {
		more = fmt.Sprintf(" and %d more", n)
	}
	return Check{ID: "seeds", Result: Warn, Address: s.text,
		Text:   fmt.Sprintf("%s: an agent responds at %v%s, where no member is known; the cluster is possibly split", s.text, s.outside[0], more),
		Remedy: fmt.Sprintf("serf join '%v', if that agent belongs to this cluster; otherwise remove its address from the list", s.outside[0])}
}

// testSeed looks up a join address and connects to it.
func (r *run) testSeed(text string) seed {
	s := seed{text: text}
	if strings.HasPrefix(text, "exec:") {
		s.check = Check{ID: "seeds", Result: Skip, Address: text, Text: fmt.Sprintf("%s is not run by this test", text)}
		return s
	}
	ctx, cancel := context.WithTimeout(r.ctx, lookUpTimeout)
	defer cancel()
	addrs, err := agent.ResolveJoinAddr(ctx, text, r.Bind.Port())
	switch {
	case len(addrs) == 0 && ctx.Err() != nil:
		s.check = Check{ID: "seeds", Result: Warn, Address: text, Remedy: "check that each name server in /etc/resolv.conf responds",
			Text: fmt.Sprintf("%s was not tested: its lookup takes more than %v, which delays joins", text, lookUpTimeout)}
		return s
	case len(addrs) == 0:
		s.fail("seeds", "correct the address, or the name in DNS or /etc/hosts", "%v", err)
		return s
	}
	s.addr = addrs[0].Addr()
	addrs = slices.DeleteFunc(addrs, r.isSelf)
	s.self = len(addrs) == 0
	addrs, nonMembers := r.chooseAddrs(addrs)
	errs := make([]error, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() { errs[i] = r.contact(addr) })
	}
	wg.Wait()
	for i, addr := range addrs {
		switch {
		case !slices.Contains(errs, nil): // one address that responds is enough
			s.explain(r, addr, errs[i])
		// A host name may be that of a load balancer, and a member may listen on both families.
		case errs[i] == nil && i < nonMembers && r.Agent != nil && isList(text) && addr.Addr().Is4() == r.advertised().Addr().Unmap().Is4():
			s.outside = append(s.outside, addr)
		}
	}
	return s
}

// listsOtherHosts reports whether a list has an address that is not a loopback address.
func (r *run) listsOtherHosts(list string) bool {
	ctx, cancel := context.WithTimeout(r.ctx, dialTimeout)
	defer cancel()
	addrs, _ := agent.ResolveJoinAddr(ctx, list, r.Bind.Port()) // checkSeeds reports errors
	return slices.ContainsFunc(addrs, func(addr netip.AddrPort) bool { return !addr.Addr().IsLoopback() })
}

// isList reports whether a join address stands for any number of members.
func isList(text string) bool {
	return strings.Contains(text, "+") || strings.HasPrefix(text, "file:")
}

// chooseAddrs returns the addresses to contact. No member has the first nonMembers of them.
func (r *run) chooseAddrs(addrs []netip.AddrPort) (chosen []netip.AddrPort, nonMembers int) {
	status := make(map[netip.AddrPort]eventbus.Status)
	if r.Agent != nil {
		for _, m := range r.Agent.Members() {
			if addr := netip.AddrPortFrom(m.Addr.Addr().Unmap(), m.Addr.Port()); status[addr] != eventbus.StatusAlive {
				status[addr] = m.Status
			}
		}
	}
	var members []netip.AddrPort
	for _, addr := range addrs {
		switch s := status[addr]; {
		case s == eventbus.StatusFailed && !r.options.Quick: // the tests between members report it
		case s == eventbus.StatusNone || s == eventbus.StatusLeft:
			chosen = append(chosen, addr)
		case len(members) < seedMembersMax:
			members = append(members, addr)
		}
	}
	chosen = chosen[:min(len(chosen), seedAddrsMax-len(members))]
	return append(chosen, members...), len(chosen)
}

// isSelf reports whether addr is the address of this agent.
func (r *run) isSelf(addr netip.AddrPort) bool {
	if addr == r.advertised() {
		return true
	}
	listens := r.Bind.Addr().IsUnspecified() || r.Bind.Addr() == addr.Addr()
	return listens && addr.Port() == r.Bind.Port() && (addr.Addr().IsLoopback() || interfaceOf(addr.Addr()) != nil)
}

// contact tests whether a member responds at addr. Only TCP is tested: a packet from this agent
// could make it a member of the other cluster.
func (r *run) contact(addr netip.AddrPort) error {
	if r.Agent != nil {
		_, err := r.Agent.TestPath(r.ctx, agent.PathTest{To: addr, Stream: true, Timeout: dialTimeout})
		return err
	}
	ctx, cancel := context.WithTimeout(r.ctx, dialTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr.String())
	if err == nil {
		_ = conn.Close()
	}
	return err
}

// explain sets the check of a join address that does not work.
func (s *seed) explain(r *run, addr netip.AddrPort, err error) {
	name := s.text
	if !strings.Contains(name, addr.Addr().String()) {
		name += fmt.Sprintf(" (%v)", addr)
	}
	switch {
	case errors.Is(err, syscall.ECONNREFUSED) && addr.Addr().IsLoopback() && name != s.text:
		s.check = s.isThisHost()
	case errors.Is(err, syscall.ECONNREFUSED):
		remedy := "start an agent there, or correct the address"
		if addr.Port() != agent.DefaultPort {
			remedy += fmt.Sprintf(": the gossip port is usually %d", agent.DefaultPort)
		}
		s.fail("seeds", remedy, "%s refuses connections: no agent listens there", name)
	case errors.Is(err, swim.ErrRemote) && strings.Contains(err.Error(), "cluster label"):
		s.fail("seeds", "compare cluster_label and cluster_label_mode in serf info on both hosts", "%s rejects the cluster label of this agent", name)
	case r.sendsLabel() && (isKeyError(err) || isOtherProtocol(err)):
		s.fail("seeds", "compare cluster_label in serf info on both hosts, then the port and serf keys -list",
			"%s does not understand this agent: it possibly has no cluster label", name)
	case isKeyError(err):
		s.fail("key", keyRemedy(err), "%s: %s", name, keyProblem(err))
	case cannotDecrypt(err):
		s.fail("key", lacksKeyRemedy, "%s: %s", name, lacksKeyProblem)
	case isOtherProtocol(err):
		s.fail("seeds", fmt.Sprintf("use the gossip port of that agent, usually %d", agent.DefaultPort), "%s is not the gossip port of an agent", name)
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		s.fail("seeds", "check that the host is up: ip route get "+addr.Addr().String(), "%s cannot be reached: %v", name, cause(err))
	default:
		s.fail("seeds", fmt.Sprintf("open %d/TCP and %d/UDP between %s and %s, or check that the host is up",
			addr.Port(), addr.Port(), r.advertised().Addr(), addr.Addr()), "%s does not respond", name)
	}
}

// sendsLabel reports whether the agent sends a cluster label, which peers without one reject.
func (r *run) sendsLabel() bool {
	if r.Agent == nil {
		return false
	}
	mode := r.Agent.Stats()["agent"]["cluster_label_mode"]
	return mode == "send" || mode == "require"
}

// cause returns the innermost error, without the addresses that a net.OpError adds.
func cause(err error) error {
	var op *net.OpError
	var call *os.SyscallError
	switch {
	case errors.As(err, &call):
		return call.Err
	case errors.As(err, &op):
		return op.Err
	}
	return err
}

// isOtherProtocol reports whether a peer has accepted the connection, but is no Serf agent.
func isOtherProtocol(err error) bool {
	for _, typical := range []error{io.EOF, syscall.ECONNRESET, envelope.ErrType, swim.ErrReply} {
		if errors.Is(err, typical) {
			return true
		}
	}
	return false
}

// isKeyError reports whether a peer did not respond because the encryption differs.
func isKeyError(err error) bool {
	return errors.Is(err, envelope.ErrNoKey) || errors.Is(err, envelope.ErrEncrypted) || errors.Is(err, envelope.ErrNotEncrypted)
}

// cannotDecrypt reports whether a peer has replied that it cannot read the request. This agent
// could read the reply, so it still has the key of that peer.
func cannotDecrypt(err error) bool {
	return errors.Is(err, swim.ErrRemote) && strings.Contains(strings.ToLower(err.Error()), envelope.ErrNoKey.Error())
}

const (
	lacksKeyProblem = "the primary key of this agent is not installed there"
	lacksKeyRemedy  = "serf keys -use=OLD with the previous key from serf keys -list; when the member is alive again, " +
		"serf keys -install=NEW and serf keys -use=NEW"
)

func keyProblem(err error) string {
	switch {
	case errors.Is(err, envelope.ErrEncrypted):
		return "an encryption key is required, and this agent has none"
	case errors.Is(err, envelope.ErrNotEncrypted):
		return "no encryption key there, but this agent has one"
	}
	return "another encryption key than that of this agent"
}

// replaceKey says how an agent gets the key of its cluster. A keyring file that exists has priority
// over the key file.
const replaceKey = "copy the key file of the cluster, delete the keyring file if there is one, and restart the agent"

func keyRemedy(err error) string {
	switch {
	case errors.Is(err, envelope.ErrEncrypted):
		return "copy the key file of the other agent to this host, set encrypt_key_file and restart the agent"
	case errors.Is(err, envelope.ErrNotEncrypted):
		return "copy the key file of this agent to the other host, set encrypt_key_file there and restart that agent"
	}
	return "compare serf keys -list on both hosts; on the host with the old key, " + replaceKey
}
