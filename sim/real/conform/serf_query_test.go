//go:build real

package conform

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

func isAckOf(r response) bool    { return r.Flags&flagAck != 0 }
func isAnswerOf(r response) bool { return r.Flags&flagAck == 0 }

// isReplyTo matches the acks and responses to a query.
func isReplyTo(id uint32) func(received) bool {
	return serfIs(serfResponse, func(r response) bool { return r.ID == id })
}

// awaitQuery waits until the agent gossips a query with this name.
func (p *peer) awaitQuery(name string) (query, received) {
	m := p.await("query "+name, serfIs(serfQuery, func(q query) bool { return q.Name == name }))
	return decodeAs[query](m.body[1:]), m
}

// awaitHandled waits until the agent has handled all earlier messages. HashiCorp Serf handles the
// newest queued message first. Therefore only the second of two consecutive queries is certain to
// come after them.
func (p *peer) awaitHandled(a *agentProc, ltime uint64, id uint32) {
	p.askForAck(a, p.query(ltime, id, "after"))
	p.askForAck(a, p.query(ltime+1, id+1, "after"))
}

// neverAnswered checks that there is no ack or response to a query.
func (p *peer) neverAnswered(id uint32) {
	p.never("no ack or response", isReplyTo(id))
}

var queryChecks = []check{
	{"10.2", "query-is-acknowledged", wire, inQueries,
		"A query with flag 1 gets an ack with its LTime and ID, flag 1, no payload, and the agent's name as From, also with any ID or unknown flags.", func(t *trial) {
			a, p := t.cluster()
			q := p.query(5, 1234, "up")
			r := p.ask(a, q, "an ack", isAckOf)
			t.sameFields("ack", r, response{LTime: 5, ID: 1234, From: "n1", Flags: flagAck})
			for _, id := range []uint32{0, 1<<31 - 1} {
				q = p.query(6, id, "up")
				q.Payload, q.Flags = []byte("question"), flagAck|1<<8
				t.sameFields("ack", p.ask(a, q, "an ack", isAckOf), response{LTime: 6, ID: id, From: "n1", Flags: flagAck})
			}
		}},
	{"10.2", "no-ack-unless-asked", wire, inQueries,
		"A query without flag 1 gets no ack, but is gossiped on.", func(t *trial) {
			a, p := t.cluster()
			q := p.query(5, 1, "up")
			q.Flags = 0
			p.send(a, user(serfQuery, q))
			p.awaitHandled(a, 6, 2)
			p.neverAnswered(1)
			p.awaitQuery("up")
		}},
	{"10.2", "query-reaches-handlers", dropIn, inQueries,
		"A query from another member is delivered.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, user(serfQuery, p.query(5, 1, "up")))
			a.awaitOutput("Received event: query: up")
		}},
	{"10.2", "queries-are-passed-on-unchanged", wire, inSerfMessages,
		"A new query is gossiped on byte for byte, even several of 1,024 bytes that are behind the clock.", func(t *trial) {
			a, p := t.cluster()
			sent := append(user(serfQuery, p.query(5, 1, "up")), "tail"...)
			p.send(a, sent)
			_, m := p.awaitQuery("up")
			t.equal("bytes", m.body, sent[1:])
			var large [][]byte // only one of them fits into a packet
			for id := range uint32(8) {
				large = append(large, padded(1+1024, func(padding []byte) []byte {
					q := p.query(4, 2+id, "up")
					q.Payload = padding
					return user(serfQuery, q)
				}))
			}
			p.expectGossip(a, large...)
			p.awaitBy(queryIsAcked, "the ack of a large query", isReplyTo(2))
		}},
	{"10.2", "no-broadcast-flag", wire, inQueries,
		"A query with flag 2 is acked once, but not gossiped on.", func(t *trial) {
			a, p := t.cluster()
			q := p.query(5, 1, "silent")
			q.Flags |= flagNoBroadcast
			p.ask(a, q, "an ack", isAckOf)
			p.send(a, user(serfQuery, p.query(6, 2, "loud")))
			t.relyOn(newIsGossiped, func() { p.awaitQuery("loud") })
			p.never("no gossip of the query", serfIs(serfQuery, func(q query) bool { return q.Name == "silent" }))
			p.send(a, user(serfQuery, q))
			p.awaitHandled(a, 7, 3)
			t.equal("acks", len(p.matching(0, isReplyTo(1))), 1)
		}},
	{"10.2", "duplicate-queries-are-dropped", wire, inQueries,
		"A repeated query is neither gossiped nor acked again.", func(t *trial) {
			a, p := t.cluster()
			p.askForAck(a, p.query(5, 1, "twice"))
			t.relyOn(newIsGossiped, func() { p.awaitQuery("twice") })
			p.expectGossipToEnd(a, "the query", user(serfQuery, p.query(5, 1, "twice")), isSerf(serfQuery))
			acks := 0
			for _, m := range p.since(0) {
				if isReplyTo(1)(m) {
					acks++
				}
			}
			t.equal("acks", acks, 1)
		}},
	{"10.2", "another-id-is-another-query", wire, inQueries,
		"Two queries with the same Lamport time and different IDs both get an ack, and neither is gossiped again when both are repeated.", func(t *trial) {
			a, p := t.cluster()
			p.askForAck(a, p.query(5, 1, "a"))
			p.ask(a, p.query(5, 2, "b"), "an ack", isAckOf)
			// Each copy of one query follows a copy of the other, as in a cluster.
			both := compound(user(serfQuery, p.query(5, 1, "a")), user(serfQuery, p.query(5, 2, "b")))
			p.expectGossipToEnd(a, "the two queries", both, isSerf(serfQuery))
		}},
	{"10.2", "too-old-queries-are-dropped", wire, inQueries,
		"A query that is about 10,000 Lamport times behind the clock gets no ack, but one that is 512 behind does.", func(t *trial) {
			a, p := t.cluster()
			p.askForAck(a, p.query(10000, 1, "new"))
			p.send(a, user(serfQuery, p.query(3, 2, "ancient")))
			p.awaitHandled(a, 10001, 3)
			p.neverAnswered(2)
			p.ask(a, p.query(10002-511, 5, "late"), "an ack to the late query", isAckOf)
		}},
	{"10.3", "filtered-queries-are-passed-on", wire, inQueries,
		"A query whose filter selects only other members is gossiped on, but a repeated one is not, and it gets no ack.", func(t *trial) {
			a, p := t.cluster()
			q := p.query(5, 1, "up")
			q.Filters = [][]byte{message(0, []string{"unknown", p.name})}
			p.send(a, user(serfQuery, q))
			p.awaitQuery("up")
			p.neverAnswered(1)
			byTag := p.query(6, 2, "up")
			byTag.Filters = [][]byte{message(1, tagFilter{"role", "db"})}
			p.expectGossip(a, user(serfQuery, byTag))
			p.expectNoGossip(a, "repeated queries", user(serfQuery, q), user(serfQuery, byTag))
		}},
	{"10.1", "query-bytes", dropIn, inQueries,
		"A query of an RPC client is gossiped with its payload and timeout, an ID of 31 bits, and the agent's name and address.", func(t *trial) {
			a, p := t.cluster()
			a.client().request("query", fields{"Name": "up", "Payload": []byte("x"), "Timeout": int64(time.Second)})
			q, m := p.awaitQuery("up")
			t.equal("LTime", q.LTime, uint64(1))
			t.equal("SourceNode", q.SourceNode, "n1")
			t.equal("Port", q.Port, uint16(7946))
			t.equal("Timeout", q.Timeout, int64(time.Second))
			t.equal("Payload", string(q.Payload), "x")
			t.expect(strings.HasSuffix(string(q.Addr), string(netIP(a.ip))), "the agent's address", q.Addr)
			t.expect(q.ID < 1<<31, "a 31-bit ID", q.ID)
			t.equal("keys", sortedKeys(decodeAs[map[string]any](m.body[1:]))[:11], []string{"Addr", "Filters", "Flags", "ID", "LTime", "Name", "Payload", "Port", "RelayFactor", "SourceNode", "Timeout"})
		}},
	{"3", "query-timeout-is-signed", dropIn, inEncoding,
		"The Timeout of a query has a signed form.", func(t *trial) {
			a, p := t.cluster()
			a.client().request("query", fields{"Name": "up", "Timeout": int64(time.Second)})
			q, m := p.awaitQuery("up")
			t.equal("bytes", m.body, message(serfQuery, q))
		}},
	{"10.1", "ack-request-is-a-flag", dropIn, inQueries,
		"A query with RequestAck is gossiped with flag 1.", func(t *trial) {
			a, p := t.cluster()
			a.client().request("query", fields{"Name": "up", "RequestAck": true, "Timeout": int64(time.Second)})
			q, _ := p.awaitQuery("up")
			t.equal("Flags", q.Flags&flagAck, uint32(flagAck))
		}},
	{"10.1", "default-timeout", dropIn, inQueries,
		"With the local profile and two members, the default timeout of a query is 1.6 s.", func(t *trial) {
			a, p := t.cluster()
			a.client().request("query", fields{"Name": "up"})
			q, _ := p.awaitQuery("up")
			t.equal("Timeout", time.Duration(q.Timeout), 1600*time.Millisecond)
		}},
	{"10.1", "node-filter-comes-first", dropIn, inFilters,
		"A query for names and a tag is gossiped with the filter for names, and then that for the tag.", func(t *trial) {
			a, p := t.cluster()
			a.client().request("query", fields{"Name": "up", "FilterNodes": []string{"n1", "p1"}, "FilterTags": map[string]string{"role": "w.*"}})
			q, _ := p.awaitQuery("up")
			t.equal("Filters", q.Filters, [][]byte{message(0, []string{"n1", "p1"}), message(1, tagFilter{"role", "w.*"})})
		}},
	{"10.1", "relay-factor-is-sent", dropIn, inRelays,
		"A query is gossiped with the RelayFactor of its RPC request.", func(t *trial) {
			a, p := t.cluster()
			a.client().request("query", fields{"Name": "up", "RelayFactor": 3})
			q, _ := p.awaitQuery("up")
			t.equal("RelayFactor", q.RelayFactor, uint8(3))
		}},
	{"10.6", "responses-reach-the-asker", dropIn, inQueries,
		"The ack and the response of another member reach the RPC client that sent the query.", func(t *trial) {
			t.checkQueryRecords(func(q query, send func(response)) {
				send(response{LTime: q.LTime, ID: q.ID, From: "p1", Flags: flagAck})
				send(response{LTime: q.LTime, ID: q.ID, From: "p1", Payload: []byte("fine")})
			}, "ack p1", "response p1 fine")
		}},
	{"10.6", "duplicate-responses-are-dropped", dropIn, inQueries,
		"Repeated acks and responses of one member reach the RPC client once.", func(t *trial) {
			t.checkQueryRecords(func(q query, send func(response)) {
				for range 3 {
					send(response{LTime: q.LTime, ID: q.ID, From: "p1", Flags: flagAck})
					send(response{LTime: q.LTime, ID: q.ID, From: "p1", Payload: []byte("fine")})
				}
			}, "ack p1", "response p1 fine")
		}},
	{"10.6", "responses-with-another-id-are-dropped", dropIn, inQueries,
		"A response with another ID or Lamport time does not reach the RPC client.", func(t *trial) {
			t.checkQueryRecords(func(q query, send func(response)) {
				send(response{LTime: q.LTime, ID: q.ID + 1, From: "p1", Payload: []byte("wrong")})
				send(response{LTime: q.LTime + 1, ID: q.ID, From: "p1", Payload: []byte("wrong")})
				send(response{LTime: q.LTime, ID: q.ID, From: "p1", Payload: []byte("fine")})
			}, "response p1 fine")
		}},
	{"11", "ping-is-internal", wire, inInternal,
		"The query _serf_ping and unknown internal queries are acked and gossiped on, but get no response.", func(t *trial) {
			a, p := t.cluster()
			for i, name := range []string{"_serf_ping", "_serf_bogus"} {
				p.ask(a, p.query(5, uint32(i+1), name), "an ack", isAckOf)
				p.awaitQuery(name)
			}
			p.awaitHandled(a, 6, 3)
			p.never("no response", serfIs(serfResponse, func(r response) bool { return r.ID <= 2 && isAnswerOf(r) }))
		}},
	{"11", "internal-queries-are-queries", wire, inInternal,
		"Queries for keys and votes are gossiped on like others, get one response even if they are repeated, and get none if a filter excludes the agent.", func(t *trial) {
			a, p := t.encryptedCluster()
			var queries [][]byte
			for i, c := range []struct {
				name    string
				payload []byte
			}{
				{"conflict", []byte(p.name)}, {"list-keys", keyQuery(nil)}, {"install-key", keyQuery(key2)},
				{"use-key", keyQuery(key1)}, {"remove-key", keyQuery(key2)},
			} {
				q := p.query(uint64(5+i), uint32(1+i), "_serf_"+c.name)
				q.Flags, q.Payload = 0, c.payload
				queries = append(queries, user(serfQuery, q))
				p.expectGossip(a, queries[i])
				p.await("the response to "+q.Name, isReplyTo(q.ID))
			}
			excluded := p.query(10, 10, "_serf_install-key")
			excluded.Payload, excluded.Filters = keyQuery(key2), [][]byte{message(0, []string{p.name})}
			p.expectGossip(a, user(serfQuery, excluded))
			p.expectNoGossip(a, "repeated queries", queries...)
			t.equal("responses", p.countReplies(0), len(queries))
			p.expectKeyring(a, 11, key1)
		}},
	{"10.6", "replies-are-not-gossiped", wire, inQueries,
		"An ack or a response to another member's query is ignored: it is not gossiped on, and does not make that query a duplicate.", func(t *trial) {
			a, p := t.cluster()
			replies := [][]byte{user(serfResponse, response{LTime: 5, ID: 1, From: "x", Flags: flagAck}), user(serfResponse, response{LTime: 5, ID: 1, From: "x"})}
			p.expectNoGossip(a, "replies", replies...)
			p.ask(a, p.query(5, 1, "up"), "an ack", isAckOf)
		}},
	{"11", "unknown-internal-queries-have-no-answer", dropIn, inInternal,
		"An unknown query whose name begins with _serf_ gets an ack, but is not delivered.", func(t *trial) {
			a, p := t.cluster()
			p.ask(a, p.query(5, 1, "_serf_bogus"), "an ack", isAckOf)
			p.awaitHandled(a, 6, 2)
			a.awaitOutput("Received event: query: after")
			t.containsNot("events", a.stdout.String(), "Received event: query: _serf_bogus")
		}},
}

// checkQueryRecords sends a query through the agent to the peer, and compares the records that the
// RPC client receives.
func (t *trial) checkQueryRecords(answer func(q query, send func(response)), want ...string) {
	a, p := t.cluster()
	c := a.client()
	seq := c.request("query", fields{"Name": "up", "RequestAck": true, "FilterNodes": []string{"p1"}, "Timeout": int64(4 * time.Second)})
	t.equal("error", c.header(seq), "")
	q, _ := p.awaitQuery("up")
	answer(q, func(r response) { p.send(a, user(serfResponse, r)) })
	var got []string
	c.record(seq, "done", func(f fields) bool {
		if f["Type"] != "done" {
			got = append(got, strings.TrimSpace(fmt.Sprint(f["Type"], " ", f["From"], " ", bytesOf(f["Payload"]))))
		}
		return f["Type"] == "done"
	})
	slices.Sort(got)
	t.equal("records", got, want)
}

// filterChecks has a check for each kind of query filter. The agent has the tag role=web.
func filterChecks() []check {
	var checks []check
	for _, c := range []struct {
		name    string
		level   level
		with    string
		filter  []byte
		matches bool
	}{
		{"node", wire, "a filter for the names other and n1", message(0, []string{"other", "n1"}), true},
		{"node-last", wire, "a filter for 40 other names and n1", message(0, append(slices.Repeat([]string{"other"}, 40), "n1")), true},
		{"node-no-expression", wire, "a filter for the names n. and n1|x", message(0, []string{"n.", "n1|x"}), false},
		{"tag-alternative", wire, `the filter ^(db|\w{3})$ for the tag role`, message(1, tagFilter{"role", `^(db|\w{3})$`}), true},
		{"node-other", wire, "a filter for the name other", message(0, []string{"other"}), false},
		{"node-exact", wire, "a filter for the names N1, n and n11", message(0, []string{"N1", "n", "n11"}), false},
		{"node-empty-list", wire, "a filter for an empty list of names", message(0, []string{}), false},
		{"tag", wire, "the filter web for the tag role", message(1, tagFilter{"role", "web"}), true},
		{"tag-search", wire, "the filter e for the tag role", message(1, tagFilter{"role", "e"}), true},
		{"tag-case", wire, "the filter WEB for the tag role", message(1, tagFilter{"role", "WEB"}), false},
		{"tag-case-flag", wire, "the filter (?i)WEB for the tag role", message(1, tagFilter{"role", "(?i)WEB"}), true},
		{"tag-anchored", wire, "the filter ^w.b$ for the tag role", message(1, tagFilter{"role", "^w.b$"}), true},
		{"tag-other", wire, "the filter db for the tag role", message(1, tagFilter{"role", "db"}), false},
		{"tag-missing", wire, "the filter ^$ for a missing tag", message(1, tagFilter{"nope", "^$"}), true},
		{"tag-missing-value", wire, "the filter . for a missing tag", message(1, tagFilter{"nope", "."}), false},
		{"tag-as-list", dropIn, "a matching filter that is a list of Tag and Expr", append([]byte{1}, body([]string{"role", "web"})...), true},
		{"bad-expression", wire, "an invalid expression in its filter", message(1, tagFilter{"role", "["}), false},
		{"unknown-type", wire, "a filter of an unknown type", message(9, []string{"n1"}), false},
		{"undecodable", hardening, "a filter that is invalid MessagePack", []byte{0, 0xc1}, false},
	} {
		checks = append(checks, check{"10.3", "filter-" + c.name, c.level, inFilters,
			fmt.Sprintf("A query with %s gets %s from the member n1 with the tag role=web.", c.with, either(c.matches, "an ack", "no ack")), func(t *trial) {
				a := t.agent("-tag", "role=web")
				p := t.peer("p1")
				p.joinFirst(a)
				q := p.query(5, 1, "up")
				q.Filters = [][]byte{c.filter}
				p.send(a, user(serfQuery, q))
				p.awaitHandled(a, 6, 2)
				if c.matches {
					p.await("an ack", isReplyTo(1))
				} else {
					p.neverAnswered(1)
				}
			}})
	}
	return append(checks, check{"10.3", "all-filters-must-pass", wire, inFilters,
		"A query gets an ack only if each of its filters matches, whatever their kinds and their order, and whatever earlier queries had.", func(t *trial) {
			a, p := t.cluster("-tag", "role=web", "-tag", "dc=east")
			name := func(name string) []byte { return message(0, []string{name}) }
			tag := func(tag, expr string) []byte { return message(1, tagFilter{tag, expr}) }
			for i, c := range []struct {
				filters [][]byte
				matches bool
			}{
				{[][]byte{name("n1"), tag("role", "web"), tag("dc", "east")}, true},
				{[][]byte{name("n1"), tag("role", "db")}, false},
				{[][]byte{name(p.name), tag("role", "web")}, false},
				{[][]byte{tag("role", "web"), name(p.name)}, false},
				{[][]byte{name("n1"), name(p.name)}, false},
				{[][]byte{tag("role", "db"), tag("role", "web")}, false},
				{[][]byte{tag("role", "web"), tag("dc", "web")}, false},
				{[][]byte{name("n1"), tag("role", "web"), tag("dc", "west")}, false},
				{[][]byte{tag("role", "^w"), tag("role", "b$")}, true},
			} {
				q := p.query(uint64(5+3*i), uint32(1+3*i), "up")
				q.Filters = c.filters
				p.send(a, user(serfQuery, q))
				p.awaitHandled(a, q.LTime+1, q.ID+1)
				if c.matches {
					p.await(fmt.Sprint("an ack for the query with ID ", q.ID), isReplyTo(q.ID))
				} else {
					p.neverAnswered(q.ID)
				}
			}
		}}, check{"10.3", "empty-filter-matches-nothing", hardening, inFilters,
		"A query with a filter of 0 bytes gets no ack.", func(t *trial) {
			a, p := t.cluster()
			q := p.query(5, 1, "up")
			q.Filters = [][]byte{{}}
			p.send(a, user(serfQuery, q))
			p.awaitHandled(a, 6, 2)
			p.neverAnswered(1)
		}})
}

// relayTo returns the header of a relayed message to a peer.
func relayTo(p *peer) relayHeader {
	var h relayHeader
	h.DestAddr.IP, h.DestAddr.Port, h.DestName = p.addr(), int(p.port), p.name
	return h
}

var relayChecks = []check{
	{"10.7", "relays-are-passed-on", wire, inRelays,
		"The reply in each relay message is sent unchanged to its DestAddr, also one of 1,024 bytes, or several for one query; neither the message nor its reply is gossiped.", func(t *trial) {
			a, p := t.cluster()
			q := t.peer("p2")
			q.joinFirst(a)
			inner := message(serfResponse, response{LTime: 9, ID: 99, From: "x", Payload: []byte("relayed")})
			p.send(a, append(user(serfRelay, relayTo(q)), inner...))
			m := q.await("the inner message", isSerf(serfResponse))
			t.equal("bytes", m.body, inner)
			for _, reply := range [][]byte{
				message(serfResponse, response{LTime: 9, ID: 99, From: "x", Flags: flagAck}),
				message(serfResponse, response{LTime: 9, ID: 99, From: "y", Flags: flagAck}),
				padded(1024-len(message(serfRelay, relayTo(q))), func(padding []byte) []byte {
					return message(serfResponse, response{LTime: 9, ID: 99, From: "y", Payload: padding})
				}),
			} {
				p.send(a, append(user(serfRelay, relayTo(q)), reply...))
				q.await(fmt.Sprintf("the reply of %d bytes", len(reply)), isCopyOf(append([]byte{typeUser}, reply...)))
			}
			p.letRun(a, 500*time.Millisecond)
			p.never("no gossip of a relay or its reply", func(m received) bool { return isSerf(serfRelay)(m) || isSerf(serfResponse)(m) })
		}},
	{"10.7", "relayed-answers-reach-the-asker", wire, inRelays,
		"With a RelayFactor, an ack is also sent to another member, in a relay message for the query's sender.", func(t *trial) {
			a, p := t.cluster()
			q := t.peer("p2")
			q.joinFirst(a)
			question := p.query(5, 1, "up")
			question.RelayFactor = 2
			p.send(a, user(serfQuery, question))
			p.awaitBy(queryIsAcked, "the direct ack", isReplyTo(1))
			var m received
			t.eventually("a relay to one of the peers", func() (any, bool) {
				for _, r := range slices.Concat(p.since(0), q.since(0)) {
					if isSerf(serfRelay)(r) {
						m = r
						return nil, true
					}
				}
				return plain(noMatch), false
			})
			var h relayHeader
			n, err := decode(m.body[1:], &h)
			t.must(err, "decode the relay")
			t.equal("DestName", h.DestName, "p1")
			t.equal("DestAddr", net.IP(h.DestAddr.IP).String(), p.ip)
			t.equal("type of the inner message", m.body[1+n], byte(serfResponse))
			t.hasFields(m.body[2+n:], response{LTime: 5, ID: 1, From: "n1", Flags: flagAck})
		}},
	{"10.7", "relays-are-alive", wire, inRelays,
		"With RelayFactor 2, each response is also sent through up to two different members that are neither failed nor left, to the port of the query.", func(t *trial) {
			a, p := t.agent(), t.open(&peer{name: "p1", ip: freeAddress(), port: 61946})
			helpers := []*peer{p, t.peer("p2"), t.peer("p3"), t.peer("p4")}
			for _, h := range helpers {
				h.joinFirst(a)
			}
			p.addDeparted(a)
			const queries = 10
			for id := range uint32(queries) {
				q := p.query(uint64(5+id), id, "_serf_conflict")
				q.Flags, q.RelayFactor, q.Payload = 0, 2, []byte(p.name)
				t.relyOn(voteIsAnswered, func() { p.ask(a, q, "the direct response", isAnswerOf) })
			}
			p.letRun(a, time.Second)
			routes := map[uint32][]string{}
			for _, h := range helpers {
				h.roundTrip(a)
				for _, m := range h.matching(0, isSerf(serfRelay)) {
					t.expect(m.to == h.name, "no relay through a departed member", plain("one through "+m.to))
					var header relayHeader
					n, err := decode(m.body[1:], &header)
					t.must(err, "decode the relay")
					t.equal("Port of DestAddr", header.DestAddr.Port, int(p.port))
					id := decodeAs[response](m.body[2+n:]).ID
					t.expect(len(routes[id]) < 2 && !slices.Contains(routes[id], m.to), "up to two different relays", append(routes[id], m.to))
					routes[id] = append(routes[id], m.to)
				}
			}
			// HashiCorp Serf draws members at random, and can miss all.
			t.expect(len(routes) > queries/2, "relays of most responses", routes)
		}},
	{"10.7", "no-relay-without-enough-members", wire, inRelays,
		"With RelayFactor 5 and three members, an ack is not relayed.", func(t *trial) {
			a, p, other := t.relayCluster()
			q := p.query(5, 1, "up")
			q.RelayFactor = 5
			p.askForAck(a, q)
			p.awaitHandled(a, 6, 2)
			other.fence(a, 1)
			other.never("no relay", isSerf(serfRelay))
			p.never("no relay", isSerf(serfRelay))
		}},
}

// malformedChecks has valid and invalid encodings of a leave intent of x.
func malformedChecks() []check {
	ltime, node := "a5 4c54696d65", "a4 4e6f6465" // the keys LTime and Node
	var checks []check
	for _, c := range []struct {
		name      string
		level     level
		with, hex string
		taken     bool
	}{
		{"other-order", wire, "keys that are not sorted", "82" + node + "a178" + ltime + "0a", true},
		{"unknown-key", dropIn, "an unknown key that holds a map, a list and an ext value", "83 a3 7a7a7a 81 c0 92 d40100 cb0000000000000000" + node + "a178" + ltime + "0a", true},
		{"duplicate-key", dropIn, "a repeated key, of which the last one counts,", "83" + ltime + "01" + node + "a178" + ltime + "0a", true},
		{"list", dropIn, "a list of LTime, Node and Prune as its body", "93 0a a178 c2", true},
		{"short-list", dropIn, "a list of only LTime and Node as its body", "92 0a a178", true},
		{"str8", dropIn, "a Node in the form str8", "82" + ltime + "0a" + node + "d90178", true},
		{"signed", wire, "a positive LTime in the form int16", "82" + ltime + "d10014" + node + "a178", true},
		{"wide", wire, "a small LTime in the form uint64", "82" + ltime + "cf0000000000000014" + node + "a178", true},
		{"bool-integer", dropIn, "the number 0 as Prune", "83" + ltime + "0a" + node + "a178 a5 5072756e65 00", true},
		{"trailing", wire, "further bytes after its body", "82" + ltime + "0a" + node + "a178 c1c1", true},
		{"negative", hardening, "a negative LTime", "82" + ltime + "ff" + node + "a178", false},
		{"float", hardening, "a float as LTime", "82" + ltime + "cb4024000000000000" + node + "a178", false},
		{"string", hardening, "a string as LTime", "82" + ltime + "a10a" + node + "a178", false},
		{"integer-key", hardening, "a number as a key", "83 05 05" + ltime + "0a" + node + "a178", false},
		{"truncated", hardening, "a body that ends within a string", "82" + ltime + "0a" + node + "a2 78", false},
		{"scalar", hardening, "a number as its body", "0a", false},
		{"reserved", hardening, "the reserved byte c1 as Node", "82" + ltime + "0a" + node + "c1", false},
	} {
		verb := "refuses-"
		if c.taken {
			verb = "takes-"
		}
		checks = append(checks, check{"2.2", verb + c.name, c.level, inEncoding,
			fmt.Sprintf("A leave intent with %s is %s.", c.with, either(c.taken, "accepted", "ignored")), func(t *trial) {
				a, p := t.cluster()
				p.addMember(a, "x", tags(nil))
				p.send(a, append([]byte{typeUser, serfLeave}, unhex(c.hex)...))
				if c.taken {
					t.eventually("the time of the intent in StatusLTimes", func() (any, bool) {
						times := a.userState().StatusLTimes
						return times, times["x"] >= 10
					})
					return
				}
				p.addMember(a, "y", tags(nil))
				s := a.userState()
				t.equal("time of the last intent of x", s.StatusLTimes["x"], uint64(0))
				// The clock moves even if the name was lost.
				t.expect(s.LTime < 10, "a clock below the time of the intent", s.LTime)
			}})
	}
	for _, kind := range []byte{serfPushPull, serfConflict, serfKeyRequest, serfKeyResponse, 10, 200, 255} {
		checks = append(checks, check{"3", fmt.Sprintf("type-%d-is-unknown", kind), either(kind >= 10, wire, hardening), inSerfMessages,
			fmt.Sprintf("After a packet with Serf message %d, the agent still answers pings.", kind), func(t *trial) {
				a, p := t.sharedAgent(), t.peer("p1")
				p.send(a, []byte{typeUser, kind, 0x80})
				p.fence(a, 1)
			}})
	}
	return checks
}
