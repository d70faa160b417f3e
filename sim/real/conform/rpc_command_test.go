//go:build real

package conform

import (
	"strings"
	"time"
)

var rpcCommandChecks = []check{
	{"4", "event-is-delivered", dropIn, inRPCEvents,
		"An event that a client sends is also delivered on its own agent.", func(t *trial) {
			a := t.agent()
			a.client().ok("event", fields{"Name": "deploy", "Payload": []byte("v1"), "Coalesce": false})
			a.awaitOutput("Received event: user-event: deploy")
		}},
	{"4", "event-without-a-name", dropIn, inRPCEvents,
		"An event request with an empty Name succeeds.", func(t *trial) {
			t.sharedAgent().client().ok("event", fields{"Name": "", "Coalesce": true})
		}},
	{"4", "force-leave-of-a-non-member", dropIn, inRPCCluster,
		"A force-leave request for an unknown name succeeds.", func(t *trial) {
			t.sharedAgent().client().ok("force-leave", fields{"Node": "unknown"})
		}},
	{"4", "force-leave-fails-to-left", dropIn, inRPCCluster,
		"A force-leave request makes a failed member left, and logs that.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, message(typeAlive, p.silentMember("x", 1)))
			a.awaitStatus("x", "alive")
			p.send(a, message(typeDead, failureReport{1, "x", "p1"}))
			a.awaitStatus("x", "failed")
			a.client().ok("force-leave", fields{"Node": "x"})
			a.awaitStatus("x", "left")
			a.awaitOutput("EventMemberLeave (forced): x ")
		}},
	{"4", "force-leave-with-prune", dropIn, inRPCCluster,
		"A force-leave request with Prune removes a failed member from the list, and logs that.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, message(typeAlive, p.silentMember("x", 1)))
			a.awaitStatus("x", "alive")
			p.send(a, message(typeDead, failureReport{1, "x", "p1"}))
			a.awaitStatus("x", "failed")
			a.client().ok("force-leave", fields{"Node": "x", "Prune": true})
			a.awaitStatus("x", "")
			a.awaitOutput("EventMemberReap (forced): x ")
		}},
	{"4", "join-counts-successes", dropIn, inRPCCluster,
		"Num in the reply to join counts only the addresses that were reached.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			var reply struct{ Num int }
			a.client().get("join", fields{"Existing": []string{p.ip, freeAddress() + ":1"}}, &reply)
			t.equal("Num", reply.Num, 1)
		}},
	{"4", "join-of-nothing", dropIn, inRPCCluster,
		"A join request without addresses succeeds with Num 0.", func(t *trial) {
			var reply struct{ Num int }
			t.sharedAgent().client().get("join", fields{"Existing": []string{}}, &reply)
			t.equal("Num", reply.Num, 0)
		}},
	{"4", "join-failure-has-a-body", dropIn, inRPCCluster,
		`A join that reaches no address gets the error "1 error occurred:" with the reason, and a body with Num 0.`, func(t *trial) {
			c := t.sharedAgent().client()
			text := c.call("join", fields{"Existing": []string{freeAddress() + ":1"}})
			var reply struct{ Num int }
			c.read(&reply)
			t.equal("Num", reply.Num, 0)
			t.contains("error", text, "1 error occurred:\n\t* ")
			t.contains("error", text, "connect: connection refused")
			c.open()
		}},
	{"4", "join-failures-are-counted", dropIn, inRPCCluster,
		`A join that reaches neither of two addresses gets the error "2 errors occurred:".`, func(t *trial) {
			c := t.sharedAgent().client()
			text := c.call("join", fields{"Existing": []string{freeAddress() + ":1", freeAddress() + ":1"}})
			t.contains("error", text, "2 errors occurred:\n\t* ")
		}},
	{"4", "tags-are-set", dropIn, inRPCCluster,
		"A tags request removes DeleteTags, then sets Tags, and keeps all other tags.", func(t *trial) {
			a := t.agent("-tag", "a=1", "-tag", "b=2", "-tag", "c=3")
			a.client().ok("tags", fields{"Tags": map[string]string{"b": "9", "d": "4"}, "DeleteTags": []string{"a", "b", "nope"}})
			t.eventually("the new tags", func() (any, bool) {
				m, _ := a.member("n1")
				return m.Tags, len(m.Tags) == 3 && m.Tags["b"] == "9" && m.Tags["c"] == "3" && m.Tags["d"] == "4"
			})
		}},
	{"4", "tags-reach-peers", dropIn, inRPCCluster,
		"After a tags request, other members get an alive message with the new tags.", func(t *trial) {
			a, p := t.cluster()
			a.client().ok("tags", fields{"Tags": map[string]string{"zone": "z1"}})
			m := p.await("the agent's new metadata", func(m received) bool {
				return isAbout(typeAlive, a.Node)(m) && decodeAs[alive](m.body).Incarnation == 2
			})
			t.equal("metadata", decodeAs[alive](m.body).Meta, tags(map[string]string{"zone": "z1"}))
		}},
	{"4", "leave-ends-the-agent", dropIn, inRPCCluster,
		"After its reply to leave, the agent closes the connection and exits with 0.", func(t *trial) {
			a := t.agent()
			c := a.client()
			c.ok("leave", nil)
			c.closed()
			t.equal("exit status", a.status(), 0)
			t.contains("log", a.stdout.String(), "agent.ipc: Graceful leave triggered")
		}},
	{"4", "stats-groups", dropIn, inStats,
		"The reply to stats has the groups agent, event_handlers, runtime, serf and tags.", func(t *trial) {
			s := t.sharedAgent().stats()
			for _, group := range []string{"agent", "event_handlers", "runtime", "serf", "tags"} {
				t.expect(s[group] != nil, "a group "+group, sortedKeys(s))
			}
			t.equal("agent.name", s["agent"]["name"], "shared")
			t.equal("tags", s["tags"], map[string]string{"role": "web", "dc": "east"})
		}},
	{"4", "stats-serf", dropIn, inSerfCounters,
		"The group serf of the stats has the counts of members, the clocks, the queues, health_score, encrypted and coordinate_resets.", func(t *trial) {
			s := t.sharedAgent().stats()["serf"]
			for _, key := range []string{"members", "failed", "left", "health_score", "member_time", "event_time", "query_time", "intent_queue", "event_queue", "query_queue", "encrypted", "coordinate_resets"} {
				_, ok := s[key]
				t.expect(ok, "a key "+key, s)
			}
			t.equal("members", s["members"], "1")
			t.equal("encrypted", s["encrypted"], "false")
		}},
	{"4", "stats-runtime", dropIn, inStats,
		"The group runtime of the stats has os, arch, version, max_procs, goroutines and cpu_count.", func(t *trial) {
			s := t.sharedAgent().stats()["runtime"]
			for _, key := range []string{"os", "arch", "version", "max_procs", "goroutines", "cpu_count"} {
				t.expect(s[key] != "", "a value for "+key, s)
			}
		}},
	{"4", "stats-handlers", dropIn, inStats,
		"The group event_handlers of the stats has each script under the key FILTER:NAME.", func(t *trial) {
			a := t.agent("-event-handler", "true", "-event-handler", "member-join=echo a", "-event-handler", "user:deploy=echo b")
			t.equal("event_handlers", a.stats()["event_handlers"], map[string]string{"*:": "true", "member-join:": "echo a", "user:deploy": "echo b"})
		}},
	{"4", "stats-encrypted", dropIn, inSerfCounters,
		`In the stats of an agent with a key, encrypted is "true".`, func(t *trial) {
			t.equal("encrypted", t.agent("-encrypt=" + keyText(key1)).stats()["serf"]["encrypted"], "true")
		}},
	{"4", "coordinate-of-self", dropIn, inRPCMembers,
		"The reply to get-coordinate for a new agent has Ok true and the initial coordinate.", func(t *trial) {
			var reply struct {
				Coord coordinate
				Ok    bool
			}
			t.sharedAgent().client().get("get-coordinate", fields{"Node": "shared"}, &reply)
			t.equal("Ok", reply.Ok, true)
			t.equal("dimensions", len(reply.Coord.Vec), 8)
			t.equal("Height", reply.Coord.Height, 1e-5)
			t.equal("Error", reply.Coord.Error, 1.5)
		}},
	{"4", "coordinate-of-a-non-member", dropIn, inRPCMembers,
		"The reply to get-coordinate for an unknown name has Ok false and no error.", func(t *trial) {
			var reply struct{ Ok bool }
			t.sharedAgent().client().get("get-coordinate", fields{"Node": "unknown"}, &reply)
			t.equal("Ok", reply.Ok, false)
		}},
	{"4", "stop-of-anything", dropIn, inSubscriptions,
		"A stop request with an unknown number succeeds.", func(t *trial) {
			c := t.sharedAgent().client()
			c.ok("stop", fields{"Stop": 12345})
			c.open()
		}},
}

var rpcQueryChecks = []check{
	{"4", "query-acks-and-done", dropIn, inRPCEvents,
		"A query with RequestAck gets a record of Type ack from the agent itself, and then one of Type done.", func(t *trial) {
			a := t.agent()
			c := a.client()
			seq := c.request("query", fields{"Name": "up", "RequestAck": true, "Timeout": int64(time.Second)})
			t.equal("error", c.header(seq), "")
			r := c.record(seq, "an ack", func(f fields) bool { return f["Type"] == "ack" })
			t.equal("From", r["From"], any("n1"))
			t.equal("Payload", r["Payload"], nil)
			r = c.record(seq, "done", func(f fields) bool { return f["Type"] == "done" })
			t.equal("From", r["From"], any(""))
		}},
	{"4", "query-without-acks", dropIn, inRPCEvents,
		"A query without RequestAck gets no record of Type ack.", func(t *trial) {
			c := t.agent().client()
			seq := c.request("query", fields{"Name": "up", "Timeout": int64(300 * time.Millisecond)})
			t.equal("error", c.header(seq), "")
			r := c.record(seq, "any record", func(fields) bool { return true })
			t.equal("Type", r["Type"], any("done"))
		}},
	{"4", "respond-answers-a-streamed-query", dropIn, inRPCEvents,
		"The Payload of a respond request reaches the query's sender in a record of Type response.", func(t *trial) {
			a := t.agent()
			answerer, asker := a.client(), a.client()
			seq := answerer.stream("query")
			question := asker.request("query", fields{"Name": "up", "Timeout": int64(3 * time.Second)})
			t.equal("error", asker.header(question), "")
			id := answerer.record(seq, "the query", func(f fields) bool { return f["Name"] == "up" })["ID"]
			answerer.ok("respond", fields{"ID": id, "Payload": []byte("fine")})
			r := asker.record(question, "the response", func(f fields) bool { return f["Type"] == "response" })
			t.equal("From", r["From"], any("n1"))
			t.equal("Payload", bytesOf(r["Payload"]), "fine")
		}},
	{"3", "respond-twice", dropIn, inRPCEvents,
		`A second respond for one query gets the error "failed to respond to key query: response already sent".`, func(t *trial) {
			a := t.agent()
			c := a.client()
			seq := c.stream("query")
			a.client().request("query", fields{"Name": "up", "Timeout": int64(5 * time.Second)})
			id := c.record(seq, "the query", func(f fields) bool { return f["Name"] == "up" })["ID"]
			c.ok("respond", fields{"ID": id, "Payload": []byte("fine")})
			text := c.call("respond", fields{"ID": id, "Payload": []byte("again")})
			t.equal("error", text, "failed to respond to key query: response already sent")
		}},
	{"3", "respond-too-big", dropIn, inRPCEvents,
		`A respond with 100 KiB gets the error "failed to respond to key query: response exceeds limit of N bytes".`, func(t *trial) {
			a := t.agent()
			c := a.client()
			seq := c.stream("query")
			a.client().request("query", fields{"Name": "up", "Timeout": int64(5 * time.Second)})
			id := c.record(seq, "the query", func(f fields) bool { return f["Name"] == "up" })["ID"]
			text := c.call("respond", fields{"ID": id, "Payload": []byte(strings.Repeat("x", 100<<10))})
			t.contains("error", text, "failed to respond to key query: response exceeds limit of ")
		}},
	{"4", "query-for-other-nodes", dropIn, inRPCEvents,
		"A query whose FilterNodes names no member gets only the record done.", func(t *trial) {
			a := t.agent()
			c := a.client()
			seq := c.request("query", fields{"Name": "up", "RequestAck": true, "FilterNodes": []string{"other"}, "Timeout": int64(300 * time.Millisecond)})
			t.equal("error", c.header(seq), "")
			t.equal("Type", c.record(seq, "any record", func(fields) bool { return true })["Type"], any("done"))
		}},
	{"4", "query-tag-filters-search", dropIn, inRPCEvents,
		"An expression in FilterTags selects a member if it matches a part of its tag.", func(t *trial) {
			c := t.agent("-tag=role=web").client()
			seq := c.request("query", fields{"Name": "up", "RequestAck": true, "FilterTags": map[string]string{"role": "e"}, "Timeout": int64(time.Second)})
			t.equal("error", c.header(seq), "")
			c.record(seq, "an ack", func(f fields) bool { return f["Type"] == "ack" })
		}},
	{"4", "queries-share-a-connection", dropIn, inRPCEvents,
		"A second query on a connection completes while the first is still running.", func(t *trial) {
			a, _ := t.cluster() // the peer keeps the first query open
			c := a.client()
			first := c.request("query", fields{"Name": "a", "RequestAck": true, "Timeout": int64(2 * replyTimeout)})
			second := c.request("query", fields{"Name": "b", "RequestAck": true, "Timeout": int64(time.Second)})
			done := map[uint64]int{}
			for done[first] < 2 || done[second] < 3 { // header, ack, and done of the second
				var h replyHeader
				c.read(&h)
				done[h.Seq]++
				if done[h.Seq] > 1 {
					var f fields
					c.read(&f)
				}
			}
		}},
}

// keyResult is the reply to a key command.
type keyResult struct {
	Messages                  map[string]string
	Keys                      map[string]int
	NumNodes, NumErr, NumResp int
}

var rpcKeyChecks = []check{
	{"4", "list-keys", dropIn, inRPCKeys,
		"The reply to list-keys has each key with the number of members that have it.", func(t *trial) {
			var r keyResult
			t.agent("-encrypt="+keyText(key1)).client().get("list-keys", nil, &r)
			t.equal("reply", r, keyResult{Messages: r.Messages, Keys: map[string]int{keyText(key1): 1}, NumNodes: 1, NumResp: 1})
		}},
	{"4", "install-use-remove", dropIn, inRPCKeys,
		"After install-key, use-key and remove-key of the old key, only the new key is listed.", func(t *trial) {
			c := t.agent("-encrypt=" + keyText(key1)).client()
			var r keyResult
			for _, command := range []string{"install-key", "use-key"} {
				c.get(command, fields{"Key": keyText(key2)}, &r)
			}
			c.get("remove-key", fields{"Key": keyText(key1)}, &r)
			r = keyResult{}
			c.get("list-keys", nil, &r)
			t.equal("keys", r.Keys, map[string]int{keyText(key2): 1})
		}},
	{"4", "remove-unknown-and-install-known-succeed", dropIn, inRPCKeys,
		"Removing a key that is not installed and installing one that is both succeed.", func(t *trial) {
			c := t.agent("-encrypt=" + keyText(key1)).client()
			var r keyResult
			c.get("remove-key", fields{"Key": keyText(key2)}, &r)
			c.get("install-key", fields{"Key": keyText(key1)}, &r)
		}},
	{"4", "remove-primary", dropIn, inRPCKeys,
		`A remove-key for the primary key fails with the message "removing the primary key is not allowed".`, func(t *trial) {
			t.keyRefused("remove-key", keyText(key1), "removing the primary key is not allowed")
		}},
	{"4", "use-unknown", dropIn, inRPCKeys,
		`A use-key for a key that is not installed fails with the message "requested key is not in the keyring".`, func(t *trial) {
			t.keyRefused("use-key", keyText(key2), "requested key is not in the keyring")
		}},
	{"4", "install-short", dropIn, inRPCKeys,
		`An install-key with 3 bytes fails with the message "key size must be 16, 24 or 32 bytes".`, func(t *trial) {
			t.keyRefused("install-key", "AAAA", "key size must be 16, 24 or 32 bytes")
		}},
}

// keyRefused performs a key command that the only node must refuse.
func (t *trial) keyRefused(command, key, message string) {
	c := t.agent("-encrypt=" + keyText(key1)).client()
	t.equal("error", c.call(command, fields{"Key": key}), "1/1 nodes reported failure")
	var r keyResult
	c.read(&r)
	t.equal("messages", r.Messages, map[string]string{"n1": message})
	t.equal("counts", []int{r.NumNodes, r.NumErr, r.NumResp}, []int{1, 1, 1})
}
