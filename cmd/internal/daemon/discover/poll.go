package discover

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"serf/agent"
	"serf/agent/journal"
	"serf/eventbus"
)

const (
	// answerTimeout is how long a poll waits for responses.
	answerTimeout = time.Second
	// batchDelay is the pause after a response before the new addresses are joined together. It is
	// longer than the random delay of responses.
	batchDelay = answerDelayMax + 30*time.Millisecond
	// packetsMax limits the packets that a poll reads from one socket.
	packetsMax = 4096
	// sourcePacketsMax limits the packets of one source, which may run several agents.
	sourcePacketsMax = 64
	// answersMax limits the responses that wait while addresses are joined.
	answersMax = 256
	// followUpsMax limits the follow-up queries of a poll.
	followUpsMax = 64
	// joinsMax limits the addresses that a poll joins. One member is enough to find all others.
	joinsMax = 64
	// sourceJoinsMax limits the addresses from one source, so that no host can use up joinsMax.
	sourceJoinsMax = 8
	// failuresShown is how many failures of a join are logged.
	failuresShown = 3
)

// answer is a response to a query.
type answer struct {
	source    netip.Addr
	asked     *net.UDPConn // socket that received it
	family    family
	instances []instance
}

// poll sends a query and joins new agents. It returns how many other agents responded.
func (d *Discovery) poll(m *joinHistory) int {
	m.tick()
	d.count(&d.stats.Polls, 1)
	querySockets, err := d.sendQueries()
	if err != nil {
		d.count(&d.stats.PollsFailed, 1)
		d.log.Printf(journal.Err, component, "Failed to poll for new hosts: %v", err)
		return 0
	}
	r := newPollState(d, m)
	r.receive(querySockets)
	if bindsToGroup && !r.hasOtherHost && d.ctx.Err() == nil && r.mayAskFromPort() {
		// A firewall may open only the port of multicast DNS. It then drops the responses to any
		// other port, because they do not come from the address to which the query was sent.
		r.receive(d.sendQueriesFromPort())
	}
	if d.ctx.Err() == nil && r.attempts == 0 {
		d.log.Printf(journal.Debug, component, "No new hosts found (%d responded)", len(r.seen))
	}
	return len(r.seen)
}

// querySocket sends queries for one address family on one interface and receives the responses.
type querySocket struct {
	family family
	conn   *net.UDPConn
	// isShared is set if conn has the port of multicast DNS, and so also gets unrelated packets.
	isShared bool
}

// sendQueries sends a query with each address family and returns the sockets. It fails if no family
// works.
func (d *Discovery) sendQueries() ([]querySocket, error) {
	if err := checkInterface(d.cfg.Interface); err != nil {
		return nil, err
	}
	text, err := question(uint16(rand.Uint32()), d.service.name, dnsmessage.TypePTR)
	if err != nil {
		return nil, err
	}
	var querySockets []querySocket
	var errs []error
	for _, l := range d.listeners {
		sockets, err := d.sendQuery(l, text)
		querySockets = append(querySockets, sockets...)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", l.family.name, err))
		}
		d.logFamily(l, err)
	}
	if len(querySockets) == 0 {
		return nil, joined(errs)
	}
	return querySockets, nil
}

// sendQuery sends text with one address family. It can return sockets together with an error: an
// agent that cannot listen may still send queries.
func (d *Discovery) sendQuery(l *listener, text []byte) ([]querySocket, error) {
	interfaces, err := l.family.interfaces(d.cfg.Interface, d.announced().addr.Addr())
	if err != nil {
		return nil, err
	}
	listenErr := d.refresh(l, interfaces)
	var querySockets []querySocket
	var errs []error
	for i := range interfaces {
		conn, err := l.family.ask(&interfaces[i])
		if err == nil {
			if _, err = conn.WriteToUDPAddrPort(text, l.family.group); err == nil {
				querySockets = append(querySockets, querySocket{family: l.family, conn: conn})
				continue
			}
			_ = conn.Close()
		}
		errs = append(errs, fmt.Errorf("%s: %w", interfaces[i].Name, err))
	}
	if len(querySockets) == 0 {
		return nil, errors.Join(append(errs, listenErr)...)
	}
	return querySockets, listenErr
}

// sendQueriesFromPort sends a query from the port of multicast DNS, and returns the sockets that
// receive the responses. sendQueries has already reported the interfaces that do not work.
func (d *Discovery) sendQueriesFromPort() (sockets []querySocket) {
	text := d.service.queryForOthers()
	for _, l := range d.listeners {
		interfaces, _ := l.family.interfaces(d.cfg.Interface, d.announced().addr.Addr())
		for i := range interfaces {
			sender, err := l.family.listen(&interfaces[i])
			if err != nil {
				d.log.Printf(journal.Debug, component, "querying from port %d on %s: %v", port, interfaces[i].Name, err)
				continue
			}
			sockets = append(sockets, querySocket{family: l.family, conn: sender, isShared: true})
			_, _ = sender.WriteToUDPAddrPort(text, l.family.group) // the next poll asks again
		}
	}
	return sockets
}

// logFamily logs when an address family fails and when it is available again.
func (d *Discovery) logFamily(e *listener, err error) {
	switch {
	case err != nil && !e.failed && d.ctx.Err() == nil:
		d.log.Printf(journal.Warn, component, "%s failed, retrying at the next poll: %s", e.family.name, line(err))
	case err == nil && e.failed:
		d.log.Printf(journal.Info, component, "%s is available again", e.family.name)
	}
	e.failed = err != nil
}

// readAll reads the responses from all sockets and closes the channel afterwards.
func (d *Discovery) readAll(querySockets []querySocket) <-chan answer {
	out := make(chan answer, answersMax)
	var readers sync.WaitGroup
	for _, querySocket := range querySockets {
		readers.Go(func() { d.readAnswers(querySocket, out) })
	}
	d.wg.Go(func() {
		readers.Wait()
		close(out)
	})
	return out
}

// readAnswers reads responses until the socket is closed or reaches its deadline.
func (d *Discovery) readAnswers(m querySocket, out chan<- answer) {
	defer m.conn.Close()
	buf := make([]byte, messageBytesMax)
	sources := make(map[netip.Addr]int)
	for range packetsMax {
		n, from, err := m.conn.ReadFromUDPAddrPort(buf)
		if err != nil || d.ctx.Err() != nil {
			return
		}
		source := from.Addr().Unmap()
		list, err := d.service.parse(buf[:n])
		if m.isShared && len(list) == 0 {
			continue // a query, or a response about another service
		}
		if from.Port() != m.family.group.Port() {
			d.count(&d.stats.PacketsPort, 1)
			continue
		}
		sources[source]++
		if sources[source] > sourcePacketsMax {
			d.count(&d.stats.PacketsSource, 1)
			continue
		}
		if err != nil {
			d.count(&d.stats.PacketsMalformed, 1)
			continue
		}
		select {
		case out <- answer{source: source, asked: m.conn, family: m.family, instances: list}:
		default:
			d.count(&d.stats.PacketsDropped, 1)
		}
	}
	d.count(&d.stats.PacketsLimit, 1)
}

// pollState is the state of one poll.
type pollState struct {
	*Discovery
	history          *joinHistory
	asked            map[dnsmessage.Name]bool // instances with a follow-up query
	seen             map[netip.AddrPort]bool  // addresses of other agents that responded
	alive            map[netip.AddrPort]bool  // addresses of alive members; nil: not computed yet
	attemptsBySource map[netip.Addr]int       // attempts by source
	batch            []netip.AddrPort         // to join next
	attempts         int                      // attempts, including batch
	hasOtherHost     bool                     // an agent on another host has responded
}

func newPollState(d *Discovery, m *joinHistory) *pollState {
	return &pollState{Discovery: d, history: m, asked: make(map[dnsmessage.Name]bool), seen: make(map[netip.AddrPort]bool), attemptsBySource: make(map[netip.Addr]int)}
}

// mayAskFromPort decides whether this poll asks for multicast responses. Each of them reaches every
// host, so a cluster asks about once per interval, which is enough to find another part of it.
func (r *pollState) mayAskFromPort() bool {
	// In its first poll, an agent may have joined only the other agents of its host.
	return r.history.now == 1 || rand.IntN(max(len(aliveAddrs(r.agent)), 1)) == 0
}

// receive processes the responses on sockets for answerTimeout, and closes the sockets.
func (r *pollState) receive(sockets []querySocket) {
	defer context.AfterFunc(r.ctx, func() {
		for _, s := range sockets {
			_ = s.conn.Close()
		}
	})()
	for _, s := range sockets {
		_ = s.conn.SetReadDeadline(time.Now().Add(answerTimeout))
	}
	r.gather(r.readAll(sockets))
}

// gather processes responses until out is closed.
func (r *pollState) gather(out <-chan answer) {
	quiet := time.NewTimer(batchDelay)
	defer quiet.Stop()
	for {
		select {
		case h, more := <-out:
			if !more {
				r.join()
				return
			}
			isNew := r.take(h)
			if isNew {
				quiet.Reset(batchDelay)
			}
		case <-quiet.C:
			r.join()
		}
	}
}

// take processes a response and reports whether it contains a new address to join.
func (r *pollState) take(h answer) (isNew bool) {
	isLocal := sync.OnceValue(func() bool { return isOwn(h.source) })
	for _, i := range h.instances {
		switch {
		case len(i.addrs) > 0 && (i.named || r.asked[i.name]):
			r.hasOtherHost = r.hasOtherHost || !isLocal()
			for _, addr := range i.addrs {
				isNew = r.candidate(addr, h.source, isLocal) || isNew
			}
		case i.named && !r.asked[i.name]:
			r.askFollowUp(h, i.name)
		}
	}
	return isNew
}

// askFollowUp queries the missing records of an instance.
func (r *pollState) askFollowUp(h answer, name dnsmessage.Name) {
	if len(r.asked) == followUpsMax {
		r.count(&r.stats.GapsLimit, 1)
		return
	}
	r.asked[name] = true
	if text, err := question(uint16(rand.Uint32()), name, dnsmessage.TypeALL); err == nil {
		_, _ = h.asked.WriteToUDPAddrPort(text, h.family.group) // the next poll asks again
	}
}

// candidate adds addr to the batch if it should be joined.
func (r *pollState) candidate(addr netip.AddrPort, source netip.Addr, isLocal func() bool) bool {
	switch {
	case addr == r.agent.View().Local.Addr || r.seen[addr]:
		return false
	case !usable(addr, isLocal):
		r.count(&r.stats.AddrsUnusable, 1)
		return false
	case len(r.seen) < packetsMax:
		r.seen[addr] = true
	}
	switch {
	case r.isMember(addr):
		return false
	case r.attempts == joinsMax, r.attemptsBySource[source] == sourceJoinsMax:
		r.count(&r.stats.AddrsLimit, 1)
		return false
	}
	isDue := r.history.shouldTry(addr)
	if !isDue {
		return false
	}
	r.batch = append(r.batch, addr)
	r.attempts++
	r.attemptsBySource[source]++
	return true
}

// isMember reports whether an alive member has this address.
func (r *pollState) isMember(addr netip.AddrPort) bool {
	if r.alive == nil {
		r.alive = aliveAddrs(r.agent)
	}
	return r.alive[addr]
}

func aliveAddrs(m Agent) map[netip.AddrPort]bool {
	alive := make(map[netip.AddrPort]bool)
	for _, member := range m.View().Members {
		if member.Status == eventbus.StatusAlive {
			alive[netip.AddrPortFrom(member.Addr.Addr().Unmap(), member.Addr.Port())] = true
		}
	}
	return alive
}

// join joins the batch and records the results.
func (r *pollState) join() {
	batch := r.batch
	r.batch = nil
	if len(batch) == 0 || r.ctx.Err() != nil {
		return
	}
	texts := make([]string, len(batch))
	for i, addr := range batch {
		texts[i] = addr.String()
	}
	r.count(&r.stats.Found, len(batch))
	n, err := r.agent.Join(r.ctx, texts, r.cfg.Replay)
	if r.ctx.Err() != nil {
		return
	}
	r.count(&r.stats.Joined, n)
	r.alive = aliveAddrs(r.agent)
	for _, addr := range batch {
		r.history.recordResult(addr, n == len(batch) || r.alive[addr])
	}
	if err != nil {
		r.log.Printf(journal.Err, component, "Failed to join: %s", line(err))
		return
	}
	r.log.Printf(journal.Info, component, "Joined %d hosts", n)
}

// line returns err in one line. Of a join's error, it returns only the first failuresShown
// failures, without the words that the log line already has.
func line(err error) string {
	causes := []error{err}
	if joinErr, isJoin := errors.AsType[*agent.JoinError](err); isJoin {
		causes = joinErr.Failures
	}
	var failures []string
	for _, cause := range causes {
		words := strings.Fields(strings.TrimPrefix(cause.Error(), "failed to join "))
		failures = append(failures, strings.Join(words, " "))
	}
	if more := len(failures) - failuresShown; more > 0 {
		failures = append(failures[:failuresShown], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(failures, "; ")
}
