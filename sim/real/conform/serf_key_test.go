//go:build real

package conform

import (
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// askKeys sends a key query to the agent and returns the response.
func (p *peer) askKeys(a *agentProc, ltime uint64, name string, payload []byte) keyResponse {
	q := p.query(ltime, uint32(ltime), name)
	q.Flags, q.Payload = 0, payload
	r := p.ask(a, q, "an answer to "+name, isAnswerOf)
	p.t.expect(len(r.Payload) > 0 && r.Payload[0] == serfKeyResponse, "a key response", r.Payload)
	return decodeAs[keyResponse](r.Payload[1:])
}

// changeKeys sends a key query, and checks that the agent reports success.
func (p *peer) changeKeys(a *agentProc, ltime uint64, name string, key []byte) {
	p.t.equal("Result of "+name, p.askKeys(a, ltime, name, keyQuery(key)).Result, true)
}

// expectKeyring checks the keys that the agent lists. The first is the primary key.
func (p *peer) expectKeyring(a *agentProc, ltime uint64, keys ...[]byte) {
	var want []string
	for _, key := range keys {
		want = append(want, keyText(key))
	}
	var r keyResponse
	p.t.relyOn(keysAreListed, func() { r = p.askKeys(a, ltime, "_serf_list-keys", keyQuery(nil)) })
	p.t.equal("Keys", r.Keys, want)
	p.t.relyOn(primaryKeyIsListed, func() { p.t.equal("PrimaryKey", r.PrimaryKey, want[0]) })
}

// askVote asks the agent which member has a name.
func (p *peer) askVote(a *agentProc, ltime uint64, name string) vote {
	q := p.query(ltime, uint32(ltime), "_serf_conflict")
	q.Payload = []byte(name)
	var r response
	p.t.relyOn(voteIsAnswered, func() {
		r = p.ask(a, q, "a vote", isAnswerOf)
		p.t.expect(len(r.Payload) > 0 && r.Payload[0] == serfConflict, "Serf message 6 as payload", r.Payload)
	})
	return decodeAs[vote](r.Payload[1:])
}

func keyQuery(key []byte) []byte { return message(serfKeyRequest, keyRequest{key}) }

// encryptedCluster returns an encrypted agent with a peer that has joined.
func (t *trial) encryptedCluster() (*agentProc, *peer) {
	a, p := t.encrypted(key1)
	p.joinFirst(a)
	return a, p
}

var keyQueryChecks = []check{
	{"12.1", "list-keys", wire, inInternal,
		"The response to _serf_list-keys has Result true, and the agent's key in base64 as Keys and PrimaryKey.", func(t *trial) {
			a, p := t.encryptedCluster()
			r := p.askKeys(a, 5, "_serf_list-keys", keyQuery(nil))
			r.Message = ""
			t.equal("response", r, keyResponse{Result: true, Keys: []string{keyText(key1)}, PrimaryKey: keyText(key1)})
		}},
	{"12.1", "install-then-list", wire, inInternal,
		"The query _serf_install-key adds a key once, at the end of the keyring, and the agent then accepts packets with that key.", func(t *trial) {
			a, p := t.encryptedCluster()
			p.changeKeys(a, 5, "_serf_install-key", key2)
			p.changeKeys(a, 6, "_serf_install-key", key2)
			p.expectKeyring(a, 7, key1, key2)
			p.raw(a, seal(1, key2, p.ping(a, 1), nil))
			p.awaitAck(1) // opened with key1
		}},
	{"12.1", "use-changes-the-primary-key", wire, inInternal,
		"After _serf_use-key, the agent does not keep its primary key: it encrypts packets and streams with the named key, and lists that key first.", func(t *trial) {
			a, p := t.encryptedCluster()
			p.useKeys(key1, key2)
			t.prepare("a second key is installed", func() { p.changeKeys(a, 5, "_serf_install-key", key2) })
			p.changeKeys(a, 6, "_serf_use-key", key2)
			p.fence(a, 1)
			onlyNew := wrapping{key: key2}
			_, err := onlyNew.unwrap(p.awaitAck(1).packet)
			t.expect(err == nil, "an ack that is encrypted with the new key", plain("one with the old key"))
			_, err = onlyNew.parseStream(p.request(a, p.ping(a, 2)).whole)
			t.expect(err == nil, "a reply on a stream that is encrypted with the new key", plain("one with the old key"))
			p.expectKeyring(a, 7, key2, key1)
		}},
	{"12.1", "removed-key-is-rejected", wire, inInternal,
		"After _serf_remove-key, the agent no longer lists the key, and ignores packets with it.", func(t *trial) {
			a, p := t.agentWithKeyring(key1, key2), t.peer("p1", wrapping{key: key1})
			p.joinFirst(a)
			p.changeKeys(a, 5, "_serf_remove-key", key2)
			p.expectKeyring(a, 6, key1)
			p.raw(a, seal(1, key2, p.ping(a, 1), nil))
			p.fence(a, 2)
			p.never("no ack to a packet with the removed key", isAck(1))
		}},
	{"12.1", "keys-rotate", wire, inInternal,
		"Among eight keys of all lengths, a use or removal affects only the named key, and the agent then sends everything with the new primary key.", func(t *trial) {
			a, p := t.encryptedCluster()
			keys, ltime := [][]byte{key1}, uint64(5)
			change := func(name string, key []byte) {
				ltime++
				p.changeKeys(a, ltime, name, key)
			}
			for i := range 7 {
				// Some keys begin with another one.
				keys = append(keys, testKey(1+i/3, 16+8*(i%3)))
				change("_serf_install-key", keys[i+1])
			}
			p.expectKeyring(a, 100, keys...)
			p.useKeys(keys...)
			change("_serf_use-key", keys[5])
			change("_serf_use-key", keys[5])
			p.useKeys(slices.Concat(keys[5:], keys[:5])...)
			change("_serf_install-key", keys[5])
			change("_serf_remove-key", keys[0])
			change("_serf_remove-key", keys[2])
			r := p.askKeys(a, 101, "_serf_list-keys", keyQuery(nil))
			t.relyOn(primaryKeyIsListed, func() { t.equal("PrimaryKey", r.PrimaryKey, keyText(keys[5])) })
			for i, key := range keys {
				isKept := i != 0 && i != 2
				t.equal(fmt.Sprintf("the list has key %d", i), slices.Contains(r.Keys, keyText(key)), isKept)
				reply, err := p.exchangeInTime(a, wrapping{key: key}.stream(p.ping(a, 1)))
				t.equal(fmt.Sprintf("a stream with key %d gets an ack", i), err == nil && reply.kind == typeAck, isKept)
			}
			a.key = keys[5]
			t.expectReached(a, p, t.peer("p2", wrapping{key: keys[5]}))
		}},
	{"12.1", "use-moves-to-the-front", dropIn, inInternal,
		"After the RPC command use-key, the agent encrypts with that key.", func(t *trial) {
			a := t.agent("-keyring-file=" + t.keyringFile(key1, key2))
			p := t.peer("p1", wrapping{key: key2})
			c := a.client()
			var r keyResult
			c.get("use-key", fields{"Key": keyText(key2)}, &r)
			p.fence(a, 1) // the ack opens with key2
		}},
	{"12.1", "use-of-an-unknown-key", wire, inInternal,
		"The response to _serf_use-key has Result false if the key is not installed, and the list of keys stays the same.", func(t *trial) {
			a, p := t.encryptedCluster()
			t.equal("Result", p.askKeys(a, 5, "_serf_use-key", keyQuery(key2)).Result, false)
			p.expectKeyring(a, 6, key1)
		}},
	{"12.1", "remove-of-the-primary", wire, inInternal,
		"The response to _serf_remove-key has Result false for the primary key, and the list of keys stays the same.", func(t *trial) {
			a, p := t.agentWithKeyring(key1, key2), t.peer("p1", wrapping{key: key1})
			p.joinFirst(a)
			t.equal("Result", p.askKeys(a, 5, "_serf_remove-key", keyQuery(key1)).Result, false)
			p.expectKeyring(a, 6, key1, key2)
		}},
	{"12.1", "remove-of-an-absent-key", wire, inInternal,
		"The response to _serf_remove-key has Result true if the key is not installed, and the list of keys stays the same.", func(t *trial) {
			a, p := t.encryptedCluster()
			t.equal("Result", p.askKeys(a, 5, "_serf_remove-key", keyQuery(key2)).Result, true)
			p.expectKeyring(a, 6, key1)
		}},
	{"12.1", "install-of-a-short-key", wire, inInternal,
		"The response to _serf_install-key has Result false for a key of 5, 20, 33 or 64 bytes, and the list of keys stays the same.", func(t *trial) {
			a, p := t.encryptedCluster()
			for i, length := range []int{5, 20, 33, 64} {
				t.equal(fmt.Sprint("Result for ", length, " bytes"), p.askKeys(a, uint64(1+i), "_serf_install-key", keyQuery(testKey(0, length))).Result, false)
			}
			p.expectKeyring(a, 6, key1)
		}},
	{"12.1", "no-keyring", wire, inInternal,
		"An agent without encryption responds to _serf_install-key with Result false.", func(t *trial) {
			a, p := t.cluster()
			t.equal("Result", p.askKeys(a, 5, "_serf_install-key", keyQuery(key1)).Result, false)
		}},
	{"12.1", "no-keyring-to-list", wire, inInternal,
		"An agent without encryption responds to _serf_list-keys with Result false.", func(t *trial) {
			a, p := t.cluster()
			t.equal("Result", p.askKeys(a, 5, "_serf_list-keys", keyQuery(nil)).Result, false)
		}},
	{"12.1", "empty-payload", hardening, inInternal,
		"The response to a key query without a payload has Result false and no message.", func(t *trial) {
			a, p := t.encryptedCluster()
			t.equal("answer", p.askKeys(a, 5, "_serf_install-key", nil), keyResponse{})
		}},
	{"12.1", "undecodable-payload", hardening, inInternal,
		"The response to a key query with an invalid payload has Result false and no message.", func(t *trial) {
			a, p := t.encryptedCluster()
			t.equal("answer", p.askKeys(a, 5, "_serf_use-key", []byte{7, 0xc1}), keyResponse{})
		}},
	{"3", "key-response-bytes", dropIn, inEncoding,
		"A key response has exactly the keys Keys, Message, PrimaryKey and Result, in this order.", func(t *trial) {
			a, p := t.encryptedCluster()
			q := p.query(5, 5, "_serf_list-keys")
			q.Payload = keyQuery(nil)
			r := p.ask(a, q, "an answer", isAnswerOf)
			t.equal("payload", r.Payload, message(serfKeyResponse, decodeAs[keyResponse](r.Payload[1:])))
		}},
	{"12.4", "keyring-file-is-rewritten", dropIn, inFiles,
		"After a change, the keyring file is a JSON list with the primary key first, indented by two spaces, without a final newline.", func(t *trial) {
			file := t.keyringFile(key1)
			a := t.agent("-keyring-file=" + file)
			var r keyResult
			c := a.client()
			c.get("install-key", fields{"Key": keyText(key2)}, &r)
			c.get("use-key", fields{"Key": keyText(key2)}, &r)
			got, err := os.ReadFile(file)
			t.must(err, "read the keyring")
			t.equal("keyring", string(got), fmt.Sprintf("[\n  %q,\n  %q\n]", keyText(key2), keyText(key1)))
		}},
	{"12.3", "list-request-bytes", dropIn, inInternal,
		"The RPC command list-keys gossips _serf_list-keys with an empty Key, no filters and no request for acks.", func(t *trial) {
			a, p := t.encryptedCluster()
			a.client().request("list-keys", nil)
			q, _ := p.awaitQuery("_serf_list-keys")
			t.equal("payload", q.Payload, unhex("07 81 a3 4b6579 a0"))
			t.equal("filters", len(q.Filters), 0)
			t.equal("ack flag", q.Flags&flagAck, uint32(0))
		}},
	{"12.3", "install-request-bytes", dropIn, inInternal,
		"The RPC command install-key gossips _serf_install-key with the bytes of the key.", func(t *trial) {
			a, p := t.encryptedCluster()
			a.client().request("install-key", fields{"Key": keyText(key2)})
			q, _ := p.awaitQuery("_serf_install-key")
			t.equal("payload", q.Payload, keyQuery(key2))
		}},
	{"12.3", "errors-of-nodes-are-counted", dropIn, inRPCKeys,
		`If one of two members rejects a key, the error is "1/2 nodes reported failure", and Messages has its text.`, func(t *trial) {
			a, p := t.encryptedCluster()
			c := a.client()
			seq := c.request("install-key", fields{"Key": keyText(key2)})
			q, _ := p.awaitQuery("_serf_install-key")
			p.send(a, user(serfResponse, response{LTime: q.LTime, ID: q.ID, From: "p1", Payload: message(serfKeyResponse, keyResponse{Message: "no room"})}))
			t.equal("error", c.header(seq), "1/2 nodes reported failure")
			var r keyResult
			c.read(&r)
			t.equal("message of p1", r.Messages["p1"], "no room")
			t.equal("counts", []int{r.NumNodes, r.NumErr, r.NumResp}, []int{2, 1, 2})
		}},
	{"12.3", "silent-nodes-are-counted", dropIn, inRPCKeys,
		`If one of two members does not respond to install-key, the error is "1/2 nodes reported success".`, func(t *trial) {
			a, _ := t.encryptedCluster()
			c := a.client()
			t.equal("error", c.call("install-key", fields{"Key": keyText(key2)}), "1/2 nodes reported success")
		}},
	{"12.2", "long-lists-are-truncated", hardening, inInternal,
		"A list of 30 keys is shortened to fit into a response, and its Message says so.", func(t *trial) {
			keys := [][]byte{key1}
			for i := range 29 {
				keys = append(keys, testKey(i+1, 32))
			}
			a := t.agentWithKeyring(keys...)
			p := t.peer("p1", wrapping{key: key1})
			p.joinFirst(a)
			r := p.askKeys(a, 5, "_serf_list-keys", keyQuery(nil))
			t.equal("answer", r.Message, fmt.Sprintf("truncated key list response, showing first %d of 30 keys", len(r.Keys)))
			t.expect(r.Result && len(r.Keys) > 10 && len(r.Keys) < 20, "fewer keys than fit in 1024 bytes", len(r.Keys))
		}},
}

var conflictChecks = []check{
	{"13", "vote-about-a-member", wire, inInternal,
		"The response to _serf_conflict is Serf message 6 with the named member, as the agent knew it before a conflict, and it also reaches a claimant of that name.", func(t *trial) {
			a, p := t.cluster(wanProfile)
			v := p.askVote(a, 5, "p1")
			t.equal("Addr", net.IP(v.Addr).String(), p.ip)
			t.equal("tags", len(v.Tags), 0)
			v.Tags = nil
			t.equal("vote", v, vote{Name: "p1", Addr: v.Addr, Port: 7946, Status: 1, ProtocolMin: 1, ProtocolMax: 5, ProtocolCur: 2, DelegateMin: 2, DelegateMax: 5, DelegateCur: 5})
			x := p.alive(1)
			x.Node = "x"
			x.Port, x.Addr, x.Meta = 61946, netIP(freeAddress()), tags(map[string]string{"k": "v"})
			p.add(a, x)
			claimant := t.peer("x")
			claimant.send(a, message(typeAlive, claimant.alive(9)))
			p.awaitHandled(a, 6, 100)
			t.timed(func() { // the name of a failed member may be free
				v = claimant.askVote(a, 8, "x")
				t.equal("Addr", net.IP(v.Addr).String(), net.IP(x.Addr).String())
				t.equal("Port", v.Port, x.Port)
				t.equal("Tags", v.Tags, map[string]string{"k": "v"})
			})
		}},
	{"13", "vote-about-a-non-member", wire, inInternal,
		"The response to _serf_conflict for an unknown name is 06 c0.", func(t *trial) {
			a, p := t.cluster()
			q := p.query(5, 1, "_serf_conflict")
			q.Payload = []byte("unknown")
			t.equal("payload", p.ask(a, q, "a vote", isAnswerOf).Payload, unhex("06 c0"))
		}},
	{"13", "no-vote-about-oneself", wire, inInternal,
		"The agent does not respond to _serf_conflict for its own name.", func(t *trial) {
			a, p := t.cluster()
			q := p.query(5, 1, "_serf_conflict")
			q.Payload = []byte("n1")
			p.askForAck(a, q)
			q = p.query(6, 2, "_serf_conflict")
			q.Payload = []byte("p1")
			t.relyOn(voteIsAnswered, func() { p.ask(a, q, "a vote", isAnswerOf) })
			p.never("no vote", serfIs(serfResponse, func(r response) bool { return r.ID == 1 && isAnswerOf(r) }))
		}},
	{"13", "conflict-about-self-asks", wire, inConflicts,
		"An alive message with the agent's name and another address makes it send _serf_conflict with that name, its own address, the time of its clock and time for the votes; its own entry keeps its address.", func(t *trial) {
			a, p := t.cluster(wanProfile) // see causeConflict
			own, _ := a.table().node(a.Node)
			p.awaitHandled(a, 1000, 1)
			p.send(a, message(typeAlive, p.silentMember(a.Node, 9)))
			q, _ := p.awaitQuery("_serf_conflict")
			a.exitExpected = true // it may give up its name without a vote
			t.equal("payload", string(q.Payload), a.Node)
			t.equal("SourceNode", q.SourceNode, a.Node)
			t.equal("Addr", net.IP(q.Addr).String(), net.IP(own.Addr).String())
			t.equal("Port", q.Port, own.Port)
			t.expect(q.LTime >= 1002, "an LTime of at least 1002", q.LTime)
			t.expect(q.Timeout >= int64(time.Second) && q.Timeout <= int64(time.Minute), "a Timeout of 1 to 60 s, in nanoseconds", q.Timeout)
			n, _ := a.table().node(a.Node)
			t.equal("own address", n.Addr, own.Addr)
		}},
	{"13", "each-member-has-one-vote", wire, inConflicts,
		"An agent that wins the vote on its name keeps running: repeated votes, acks, and responses with another ID or LTime do not count against it.", func(t *trial) {
			a, p := t.cluster(wanProfile) // see causeConflict
			p.addCrowd(a, 6)
			q := p.claimName(a)
			against := voteFor(a.Node, netIP("127.0.0.99"))
			for i := range 5 {
				from := fmt.Sprint("m", i)
				p.send(a, user(serfResponse, response{LTime: q.LTime, ID: q.ID, From: "m5", Payload: against}),
					user(serfResponse, response{LTime: q.LTime, ID: q.ID ^ 1, From: from, Payload: against}),
					user(serfResponse, response{LTime: q.LTime + 1, ID: q.ID, From: from, Payload: against}),
					user(serfResponse, response{LTime: q.LTime, ID: q.ID, From: from, Flags: flagAck}))
			}
			p.sendVotes(a, q, netIP(a.ip))
			p.letPass(a, time.Now().Add(min(time.Duration(q.Timeout), 2*replyTimeout)+3*time.Second))
			p.never("no leave", isLeaveIntent(a.Node))
		}},
	{"13", "votes-count-in-both-forms", wire, inConflicts,
		"In a vote on its name, the agent does not take the 4-byte and the 16-byte form of its address for a conflict, and keeps running.", func(t *trial) {
			a, p := t.cluster(wanProfile) // see causeConflict
			n, _ := p.entry(a, a.Node)
			q := p.voteOnName(a, either(len(n.Addr) == net.IPv4len, longForm(n.Addr), netIP(a.ip)))
			// The agent may check the claimant after the vote.
			p.letRun(a, min(time.Duration(q.Timeout), replyTimeout)+3*time.Second)
		}},
	{"13", "majority-lets-stay", dropIn, inConflicts,
		"An agent that wins the vote about its name logs that, and keeps running.", func(t *trial) {
			a := t.causeConflict(true)
			a.awaitOutput("[INFO] serf: majority in name conflict resolution [3 / 3]")
			t.expect(!a.exited(), "the agent stays", a.stdout.String())
			a.members()
		}},
	{"13", "minority-shuts-down", dropIn, inConflicts,
		"An agent that loses the vote about its name exits without leaving.", func(t *trial) {
			a := t.causeConflict(false)
			a.status()
			t.contains("log", a.stdout.String(), "Shutdown without a Leave")
		}},
	{"13", "minority-is-logged", dropIn, inStartMessages,
		`An agent that loses the vote about its name logs "minority in name conflict resolution, quiting" and the count.`, func(t *trial) {
			a := t.causeConflict(false)
			a.awaitOutput("minority in name conflict resolution, quiting [0 / 3]")
		}},
	{"13", "conflicts-of-others-are-logged", dropIn, inLog,
		`A second address for the name of another member is logged as "Name conflict for 'NAME' both".`, func(t *trial) {
			a, p := t.cluster()
			p.addMember(a, "x", tags(nil))
			p.send(a, message(typeAlive, p.silentMember("x", 9)))
			a.awaitOutput("Name conflict for 'x' both")
			p.fence(a, 1)
		}},
}

// causeConflict starts an agent, and causes a conflict about its name. Three members vote for its
// address if it wins, and otherwise for another.
//
// The votes must arrive within the timeout of the query, and the ack of the claimant within that of
// a probe. The local profile allows only 1.6 s and 200 ms, which a busy machine can exceed.
func (t *trial) causeConflict(wins bool) *agentProc {
	a, p := t.cluster("-profile=wan")
	p.voteOnName(a, netIP(either(wins, a.ip, "127.0.0.99")))
	return a
}

// voteOnName lets another peer claim the name of the agent, and sends three votes for an address.
// It returns the agent's query.
func (p *peer) voteOnName(a *agentProc, addr []byte) query {
	q := p.claimName(a)
	p.sendVotes(a, q, addr)
	return q
}

// claimName adds two voters, lets another peer claim the name of the agent, and returns the agent's
// query.
func (p *peer) claimName(a *agentProc) query {
	for _, name := range []string{"v2", "v3"} {
		p.add(a, p.liveMember(name, 1))
	}
	p.t.mayExitInStall = true
	p.send(a, message(typeAlive, p.t.peer(a.Node).alive(9)))
	var q query
	p.t.prepare("the agent asks for votes on its name", func() { q, _ = p.awaitQuery("_serf_conflict") })
	return q
}

// sendVotes responds to the query of claimName with three votes for an address.
func (p *peer) sendVotes(a *agentProc, q query, addr []byte) {
	for _, from := range []string{"p1", "v2", "v3"} {
		p.send(a, user(serfResponse, response{LTime: q.LTime, ID: q.ID, From: from, Payload: voteFor(a.Node, addr)}))
	}
}

func voteFor(name string, addr []byte) []byte {
	return message(serfConflict, vote{Name: name, Addr: addr, Port: 7946, Tags: map[string]string{}, Status: 1,
		ProtocolMin: 1, ProtocolMax: 5, ProtocolCur: 2, DelegateMin: 2, DelegateMax: 5, DelegateCur: 5})
}

var coordinateChecks = []check{
	{"16.1", "acks-carry-a-coordinate", dropIn, inCoordinates,
		"The Payload of an ack is the byte 1 and a map with Adjustment, Error, Height and a Vec of 8 numbers.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.send(a, p.ping(a, 1))
			payload := decodeAs[ack](p.awaitAck(1).body).Payload
			t.expectCoordinate(payload)
			t.equal("keys", sortedKeys(decodeAs[map[string]any](payload[1:])), []string{"Adjustment", "Error", "Height", "Vec"})
		}},
	{"16.2", "fresh-coordinate", dropIn, inCoordinates,
		"The coordinate of a new agent has Error 1.5, Height 0.00001, and 0 in the rest.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.expectFreshCoordinate(a)
		}},
	{"16.1", "coordinates-are-optional", wire, inCoordinates,
		"The agent accepts acks with and without a coordinate, and the Payload of its own acks is empty or a coordinate.", func(t *trial) {
			a, p := t.cluster()
			p.setSilent(false, true) // only the acks in packets count
			p.expectNoSuspicion(a)
			p.setPayload(message(1, coordinate{Vec: make([]float64, 8), Error: 1.5, Height: 1e-5}))
			p.expectNoSuspicion(a)
			p.fence(a, 1)
			if payload := decodeAs[ack](p.awaitAck(1).body).Payload; len(payload) > 0 {
				t.expectCoordinate(payload)
			}
		}},
	{"16.1", "probes-move-the-coordinate", dropIn, inCoordinates,
		"After an ack with a coordinate, the agent stores it and lowers the Error of its own.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.setPayload(message(1, coordinate{Vec: make([]float64, 8), Error: 1.5, Height: 1e-5}))
			p.joinFirst(a)
			t.eventually("an error below 1.5", func() (any, bool) {
				c := a.coordinate("n1")
				return c, c.Error < 1.5 && !math.IsNaN(c.Error)
			})
			t.equal("cached coordinate of p1", a.coordinate("p1").Error, 1.5)
		}},
	{"16.1", "other-payload-versions-are-ignored", dropIn, inCoordinates,
		"An ack whose Payload does not begin with 1 leaves the agent's coordinate unchanged.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.setPayload(message(9, coordinate{Vec: make([]float64, 8), Error: 1.5, Height: 1e-5}))
			p.joinFirst(a)
			p.awaitPings(3)
			t.equal("own coordinate", a.coordinate("n1"), coordinate{Vec: make([]float64, 8), Error: 1.5, Height: 1e-5})
		}},
	{"16.4", "other-dimensions-are-rejected", hardening, inCoordinates,
		"An ack with a coordinate of 3 dimensions leaves the agent's coordinate unchanged.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.setPayload(message(1, coordinate{Vec: make([]float64, 3), Error: 1.5, Height: 1e-5}))
			p.joinFirst(a)
			p.awaitPings(3)
			p.expectFreshCoordinate(a)
		}},
	{"16.4", "infinite-coordinates-are-rejected", hardening, inCoordinates,
		"An ack with an infinite coordinate leaves the agent's coordinate unchanged.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			vec := make([]float64, 8)
			vec[3] = math.Inf(1)
			p.setPayload(message(1, coordinate{Vec: vec, Error: 1.5, Height: 1e-5}))
			p.joinFirst(a)
			p.awaitPings(3)
			p.expectFreshCoordinate(a)
		}},
	{"16.5", "rtt-is-shown", dropIn, inRTT,
		"After some probes, serf rtt prints the estimated round-trip time between two members in ms.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.setPayload(message(1, coordinate{Vec: make([]float64, 8), Error: 1.5, Height: 1e-5}))
			p.joinFirst(a)
			p.awaitPings(2)
			t.eventually("an estimate", func() (any, bool) {
				r := a.cli("rtt", "p1", "n1")
				return r.all(), strings.HasPrefix(r.stdout, "Estimated p1 <-> n1 rtt: ") && strings.HasSuffix(r.stdout, " ms\n")
			})
		}},
}

// expectCoordinate checks the payload of an ack.
func (t *trial) expectCoordinate(payload []byte) {
	t.expect(len(payload) > 1 && payload[0] == 1, "a payload of version 1", payload)
	t.equal("dimensions", len(decodeAs[coordinate](payload[1:]).Vec), 8)
}

// expectFreshCoordinate checks that the agent's acks have the coordinate of a new member.
func (p *peer) expectFreshCoordinate(a *agentProc) {
	p.send(a, p.ping(a, 1))
	m := p.awaitAck(1)
	payload := decodeAs[ack](m.body).Payload
	p.t.expect(len(payload) > 1, "an ack with a coordinate", m)
	c := decodeAs[coordinate](payload[1:])
	// The agent may send 32-bit floats.
	p.t.expect(math.Abs(c.Height-1e-5) < 1e-9, "a height of 1e-5", c.Height)
	c.Height = 0
	p.t.equal("coordinate", c, coordinate{Vec: make([]float64, 8), Error: 1.5})
}

// setPayload sets the payload of the peer's acks.
func (p *peer) setPayload(b []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.payload = b
}

// coordinate returns a coordinate from the agent.
func (a *agentProc) coordinate(node string) coordinate {
	c := a.client()
	defer c.conn.Close()
	var reply struct {
		Coord coordinate
		Ok    bool
	}
	c.get("get-coordinate", fields{"Node": node}, &reply)
	return reply.Coord
}

// awaitFile waits until a file in the directory of the check has this content.
func (t *trial) awaitFile(name, want string) {
	t.eventually(fmt.Sprintf("file %s with %q", name, want), func() (any, bool) {
		got, _ := os.ReadFile(filepath.Join(t.dir, name)) // not there yet
		return string(got), string(got) == want
	})
}
