package doctor

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/transport/envelope"
)

// packetBytes is the length of the longest packets, without the headers of IP and UDP.
const packetBytes = 1400

// clusterTests are the tests that need other members. They run in the background.
type clusterTests struct {
	running sync.WaitGroup
	peers   []*peer
	alive   []string        // members that should ack a query
	acked   map[string]bool // members that did
	keys    *agent.KeyResult
	err     error // of the query
	// conflicts are the names that two agents use now.
	conflicts []agent.NameConflict
}

func (r *run) startClusterTests() *clusterTests {
	t := &clusterTests{acked: make(map[string]bool)}
	members := r.Agent.Members()
	t.peers = choosePeers(members, r.Agent.Name(), r.options.Peers)
	for _, m := range members {
		if m.Status == eventbus.StatusAlive && m.Name != r.Agent.Name() {
			t.alive = append(t.alive, m.Name)
		}
	}
	for _, p := range t.peers {
		t.running.Go(func() { r.test(p) })
	}
	t.running.Go(func() { t.conflicts = r.currentConflicts() })
	if len(t.alive) > 0 {
		t.running.Go(func() { t.err = r.query(t) })
		if r.Agent.Keyring().Len() > 0 {
			t.running.Go(func() { t.keys, _ = r.Agent.ListKeys(r.ctx) })
		}
	}
	return t
}

// reportCluster waits for the tests and reports their results.
func (r *run) reportCluster(t *clusterTests) {
	t.running.Wait()
	if len(t.alive) == 0 && len(t.peers) == 0 {
		r.skip("peer", "this agent knows no other member")
		return
	}
	r.reportPeers(t.peers)
	if !r.reportConflicts(t.conflicts) {
		r.reportInbound(t)
	}
	r.reportLoss()
	r.reportKeys(t)
	r.reportLimits()
}

// summaryMin is the number of members with the same problem that get one line together.
const summaryMin = 6

// reportPeers reports members with problems, and what works for all others.
func (r *run) reportPeers(peers []*peer) {
	byDiagnosis := make(map[diagnosis][]*peer)
	for _, p := range peers {
		d := p.diagnose()
		byDiagnosis[d] = append(byDiagnosis[d], p)
	}
	if n := len(byDiagnosis[healthy]); n > 0 {
		r.ok("peer", "%d of %d tested members respond over UDP and TCP", n, len(peers))
	}
	for d := healthy + 1; d <= translated; d++ {
		same := byDiagnosis[d]
		if r.badAddress && d != otherKey && d != lacksKey {
			continue // caused by the wrong address, which was reported
		}
		if len(same) >= summaryMin || len(same) > 1 && len(same) == len(peers) {
			r.report(r.summary(same, d))
			continue
		}
		for _, p := range same {
			r.report(r.finding(p, d))
		}
	}
}

// summary returns one check for several members with the same problem. Its cause is probably on
// this host.
func (r *run) summary(peers []*peer, d diagnosis) Check {
	names := make([]string, 0, len(peers))
	for _, p := range peers {
		names = append(names, journal.QuoteUnprintable(p.name))
	}
	c := r.finding(peers[0], d)
	who := fmt.Sprintf("%d members (%s)", len(peers), shorten(names))
	c.Text = who + strings.TrimPrefix(c.Text, peers[0].label())
	c.Member, c.Address = "", ""
	self, port := r.advertised().Addr(), r.Agent.LocalAddr().Port()
	switch d {
	case noUDP:
		c.Remedy = fmt.Sprintf("open %d/UDP on this host (%s), for incoming and outgoing packets", port, self)
	case noTCP:
		c.Remedy = fmt.Sprintf("open %d/TCP on this host (%s), for incoming and outgoing connections", port, self)
	case noLargeBack:
		c.Remedy = cmp.Or(r.localMTURemedy(), fmt.Sprintf("allow UDP packets of up to %d bytes in the firewall of this host, "+
			"and check the MTU of its network", packetBytes+headerBytes))
	case silent, failed:
		c.Result = Fail
		c.Remedy = fmt.Sprintf("check the network of this host (%s), and open %d/UDP and %d/TCP", self, port, port)
	}
	return c
}

// shorten returns the first names of a long list.
func shorten(names []string) string {
	const max = 5
	if len(names) > max {
		return strings.Join(names[:max], ", ") + " …"
	}
	return strings.Join(names, ", ")
}

// reportInbound reports members that respond to this agent, but cannot contact it. This happens
// with a firewall that admits only replies.
func (r *run) reportInbound(t *clusterTests) {
	if t.err != nil {
		r.skip("inbound", "the query was not sent: %v", t.err)
		return
	}
	var missing []string
	for _, name := range t.alive {
		i := slices.IndexFunc(t.peers, func(p *peer) bool { return p.name == name })
		if !t.acked[name] && (i < 0 || t.peers[i].diagnose() == healthy) {
			missing = append(missing, journal.QuoteUnprintable(name))
		}
	}
	if len(missing) > 0 {
		r.fail("inbound", fmt.Sprintf("open %d/UDP on this host for packets from all members", r.Agent.LocalAddr().Port()),
			"%d members do not reach this agent: %s", len(missing), shorten(missing))
		return
	}
	if m, err := r.Agent.Metrics(r.ctx); err == nil && isNeverContacted(&m) {
		r.warn("inbound", fmt.Sprintf("open %d/TCP on this host for connections from all members", r.Agent.LocalAddr().Port()),
			"no member has connected to this agent over TCP since it started")
		return
	}
	if len(t.acked) > 0 {
		r.ok("inbound", "%d of %d members have acked a query", len(t.acked), len(t.alive)+1)
	}
}

// contactProbesMin is the number of probes after which another member should have connected.
// Members probe every second, and each of them starts a push/pull every 30 s.
const contactProbesMin = 600

// isNeverContacted reports whether other members have never opened a stream, although the agent has
// been in the cluster for a while.
func isNeverContacted(m *agent.Metrics) bool {
	return m.Cluster.Swim.ProbeAcks >= contactProbesMin && m.Transport.StreamsAccepted == 0
}

const (
	// probesMin is the number of probes that are needed to judge their loss.
	probesMin = 100
	// lossPercentMax is the share of direct probes without an ack that is normal.
	lossPercentMax = 2
)

func (r *run) reportLoss() {
	m, err := r.Agent.Metrics(r.ctx)
	if err != nil {
		return
	}
	s := &m.Cluster.Swim
	lost := s.ProbeLateAcks + s.ProbeStreamAcks
	total := lost + s.ProbeAcks
	switch {
	case total < probesMin:
	case lost*100 > total*lossPercentMax:
		r.warn("loss", "run serf doctor on other members too, and look for a slow host or a congested link",
			"%d of %d pings since the start of this agent were acked late or only through another path", lost, total)
	default:
		r.ok("loss", "%d of %d pings were acked in time", total-lost, total)
	}
}

// keyMessagesMax is the number of messages after which an AES-GCM key should be replaced. All
// members together may encrypt four times as many.
const keyMessagesMax = 1 << 30

func (r *run) reportKeys(t *clusterTests) {
	if r.reportWrongKey() {
		return
	}
	ring := r.Agent.Keyring()
	if ring.Len() == 0 || t.keys == nil {
		return
	}
	e := r.Agent.Encryption()
	if e.Cipher == envelope.AESGCM.String() && e.Messages > keyMessagesMax {
		r.warn("key-worn", "serf keygen >new.key && serf keys -rotate=- -key-file=new.key",
			"this agent has encrypted %d messages with the current key", e.Messages)
	}
	primary := base64.StdEncoding.EncodeToString(ring.Primary())
	have, installed := t.keys.PrimaryKeys[primary], t.keys.Keys[primary]
	fewest := installed
	for _, n := range t.keys.Keys {
		fewest = min(fewest, n)
	}
	switch n := t.keys.NumResp - t.keys.NumErr; {
	case n == 0:
	case installed < n:
		r.fail("key", "serf keygen >new.key && serf keys -rotate=- -key-file=new.key",
			"%d of %d members do not have the primary key of this agent", n-installed, n)
	case len(t.keys.PrimaryKeys) > 0 && have < n-t.keys.PrimaryKeys[""]:
		r.warn("key", "serf keys -use=KEY, with the key that most members use: serf keys -list",
			"the members encrypt with %d different keys", len(t.keys.PrimaryKeys))
	case len(t.keys.Messages) == 0 && fewest < n: // a message can mean that a list is truncated
		r.warn("key", "find it with serf keys -list; then serf keys -install=KEY, or serf keys -remove=KEY",
			"a key is installed on only %d of %d members", fewest, n)
	default:
		r.ok("key", "%d members have the primary key", n)
	}
}

// recentlyMax is the maximum age of an incident that is reported. A host with a wrong key tries to
// join every 30 s.
const recentlyMax = time.Minute

// reportWrongKey reports a host that sends messages with another key now.
func (r *run) reportWrongKey() bool {
	w := r.Agent.WrongKey()
	if w.At.IsZero() || r.started.Sub(w.At) > recentlyMax {
		return false
	}
	remedy := fmt.Sprintf("if that host belongs to the cluster, copy the key file of the cluster to %s, delete the "+
		"keyring file there if there is one, and restart the agent; otherwise stop it", w.From.Addr())
	if r.Agent.RatedView().Quality != agent.ViewJoined {
		remedy = "this agent is cut off, so its key is probably the old one; on this host, " + replaceKey
	}
	r.warn("key", remedy, "%s sends messages with another encryption key than that of this agent, or without one", w.From.Addr())
	return true
}

// currentConflicts returns the conflicts that have not been resolved since.
func (r *run) currentConflicts() []agent.NameConflict {
	return slices.DeleteFunc(r.Agent.NameConflicts(), func(c agent.NameConflict) bool {
		return !r.responds(c.Name, c.Claimant) || c.Name != r.Agent.Name() && !r.responds(c.Name, c.Addr)
	})
}

// reportConflicts reports the conflicts, and returns whether the name of this agent is among them.
// Other members then do not respond to its queries.
func (r *run) reportConflicts(conflicts []agent.NameConflict) (local bool) {
	for _, c := range conflicts {
		text := fmt.Sprintf("two agents use the name %s: %v and %v", journal.QuoteUnprintable(c.Name), c.Addr, c.Claimant)
		if c.Name == r.Agent.Name() {
			local = true
			text = fmt.Sprintf("another agent also uses the name %s: %v", journal.QuoteUnprintable(c.Name), c.Claimant)
		}
		r.report(Check{ID: "conflict", Result: Fail, Text: text, Member: c.Name, Address: c.Claimant.String(),
			Remedy: "set a unique -node on one of them and restart it"})
	}
	return local
}

// responds reports whether an agent with this name responds at an address.
func (r *run) responds(name string, addr netip.AddrPort) bool {
	_, err := r.Agent.TestPath(r.ctx, agent.PathTest{Name: name, To: addr, Stream: true, Timeout: pathTimeout})
	return err == nil
}

// reportLimits reports the limits that the agent has reached recently.
func (r *run) reportLimits() {
	limits := r.Agent.ReachedLimits()
	if limits.At.IsZero() || r.started.Sub(limits.At) > recentlyMax {
		return
	}
	r.warn("trouble", "send fewer events and queries, or find their sender: serf monitor",
		"limits were reached in the last minute: %s", strings.Join(limits.Names, ", "))
}
