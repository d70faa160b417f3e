//go:build real

package conform

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"
)

// This file checks shared values. It computes their sums as Protocol describes them.

const valuesQuery = "_serf_values"

type (
	valueEntry struct {
		Value string `json:"value,omitempty"`
		Stamp int64  `json:"stamp"`
		By    string `json:"by"`
	}
	valueTable struct {
		Origin  []uint32              `json:"origin,omitempty"`
		Born    int64                 `json:"born,omitempty"`
		Floor   int64                 `json:"floor,omitempty"`
		Entries map[string]valueEntry `json:"entries,omitempty"`
	}
	valueMessage struct {
		To      []byte                `json:"to,omitempty"`
		Sum     []byte                `json:"sum,omitempty"`
		Origin  []uint32              `json:"origin,omitempty"`
		Born    int64                 `json:"born,omitempty"`
		Floor   int64                 `json:"floor,omitempty"`
		Latest  int64                 `json:"latest,omitempty"`
		Changes map[string]valueEntry `json:"changes,omitempty"`
		Table   *valueTable           `json:"table,omitempty"`
	}
	// valueOffer is a join intent that offers a table.
	valueOffer struct {
		LTime                uint64
		Node                 string
		ValueStamp, ValueSum uint64
	}
)

// tableOf returns a table of a cluster without encryption.
func tableOf(entries map[string]valueEntry) valueTable {
	origin := sha256.Sum256([]byte("serf values origin\x00"))
	return valueTable{Origin: []uint32{binary.BigEndian.Uint32(origin[:])}, Born: 1, Entries: entries}
}

var (
	firstValues = tableOf(map[string]valueEntry{"a": {"1", 10, "p1"}, "b": {"1", 20, "p1"}})
	laterValues = tableOf(map[string]valueEntry{"a": {"1", 10, "p1"}, "b": {"2", 30, "p1"}})
)

func (v valueTable) sum() uint64 {
	var b []byte
	for _, n := range []int64{v.Born, v.Floor, int64(len(v.Origin))} {
		b = binary.AppendVarint(b, n)
	}
	for _, hash := range v.Origin {
		b = binary.BigEndian.AppendUint32(b, hash)
	}
	for _, name := range slices.Sorted(maps.Keys(v.Entries)) {
		e := v.Entries[name]
		b = binary.AppendVarint(b, e.Stamp)
		b = binary.AppendVarint(b, 0) // these entries have no time, user or previous text
		for _, text := range []string{name, e.Value, e.By, "", ""} {
			b = append(binary.AppendVarint(b, int64(len(text))), text...)
		}
	}
	hash := sha256.Sum256(b)
	return binary.BigEndian.Uint64(hash[:]) | 1
}

func (v valueTable) latest() int64 {
	latest := v.Floor
	for _, e := range v.Entries {
		latest = max(latest, e.Stamp)
	}
	return latest
}

// described returns a message without entries.
func (v valueTable) described() valueMessage {
	return valueMessage{Sum: sums(v.sum()), Origin: v.Origin, Born: v.Born, Floor: v.Floor, Latest: v.latest()}
}

// whole returns a message with all of v.
func (v valueTable) whole() valueMessage {
	m := v.described()
	m.Table = &v
	return m
}

func (v valueTable) offerOf(member string) valueOffer {
	return valueOffer{Node: member, ValueStamp: uint64(v.latest()), ValueSum: v.sum()}
}

// sendValues sends a request to the agent, and returns the reply.
func (p *peer) sendValues(a *agentProc, request valueMessage) (reply valueMessage) {
	request.To = []byte(a.Node)
	q := p.query(1, 1, valuesQuery)
	q.Flags = 0
	q.Filters = [][]byte{message(0, []string{""})}
	q.Payload, _ = json.Marshal(request) // it has no type that can fail
	p.t.must(json.Unmarshal(p.requestPayload(a, serfQuery, q), &reply), "decode the reply")
	return reply
}

// values returns the agent's table, as it sends it to a member without values.
func (p *peer) values(a *agentProc) valueTable {
	if t := p.sendValues(a, valueMessage{}).Table; t != nil {
		return *t
	}
	return valueTable{}
}

func (t *trial) clusterWithValues(v valueTable) (*agentProc, *peer) {
	a, p := t.cluster()
	p.sendValues(a, v.whole())
	return a, p
}

// serveValues makes the peer reply to each request for values with all of v.
func (p *peer) serveValues(v valueTable) {
	reply, _ := json.Marshal(v.whole()) // it has no type that can fail
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answer = func(r streamRequest) []byte {
		if r.kind == typeUser && bytes.Contains(r.body, []byte(valuesQuery)) {
			return message(typeAck, ack{Payload: reply})
		}
		return p.usualAnswer(r)
	}
}

func (p *peer) awaitValues(a *agentProc, want valueTable) {
	p.t.eventually("the agent has the peer's values", func() (any, bool) {
		got := p.values(a)
		return got, got.sum() == want.sum()
	})
}

var valueChecks = []check{
	{"24", "no-values-add-no-bytes", extension, inSpreading,
		"An agent without values sends no offer in a push/pull, and no sum in a Digest.", func(t *trial) {
			a, p := t.cluster()
			rest := t.afterUserState(p.pushPull(a, false, nil, p.self(1)).user)
			t.expect(bytes.HasPrefix(rest, handoverMark), "only the handover after the user state", rest)
			t.equal("varints after plain", p.askDigest(a, 1, 1).optional, []uint64{})
		}},
	{"24", "table-is-stored-and-summed", extension, inValueTables,
		"The agent stores the table of a request, and its reply has the table's sum and latest stamp.", func(t *trial) {
			a, p := t.cluster()
			t.equal("reply", p.sendValues(a, firstValues.whole()), firstValues.described())
			t.equal("table", p.values(a), firstValues)
		}},
	{"24", "later-write-wins", extension, inValueTables,
		"In a merge, the entry with the greater stamp wins for each name, also if it is a deletion.", func(t *trial) {
			a, p := t.clusterWithValues(firstValues)
			p.sendValues(a, tableOf(map[string]valueEntry{"a": {"", 15, "p2"}, "b": {"old", 15, "p2"}}).whole())
			t.equal("entries", p.values(a).Entries, map[string]valueEntry{"a": {"", 15, "p2"}, "b": {"1", 20, "p1"}})
		}},
	{"24", "floor-deletes-earlier-entries", extension, inValueTables,
		"A table without an entry for a name deletes an entry whose stamp is at most its floor.", func(t *trial) {
			a, p := t.clusterWithValues(firstValues)
			floored := tableOf(nil)
			floored.Floor = 10
			p.sendValues(a, floored.whole())
			floored.Entries = map[string]valueEntry{"b": firstValues.Entries["b"]}
			t.equal("table", p.values(a), floored)
		}},
	{"24", "reply-has-only-later-entries", extension, inValueRequests,
		"The reply to a member that is behind has only the entries after that member's latest stamp.", func(t *trial) {
			a, p := t.clusterWithValues(laterValues)
			want := laterValues.described()
			want.Changes = map[string]valueEntry{"b": laterValues.Entries["b"]}
			t.equal("reply", p.sendValues(a, firstValues.described()), want)
		}},
	{"24", "changes-need-the-right-sum", extension, inValueRequests,
		"The agent applies changes only if they give it a table with the sender's sum.", func(t *trial) {
			a, p := t.clusterWithValues(firstValues)
			request := laterValues.described()
			request.Changes = map[string]valueEntry{"b": {"other", 30, "p1"}}
			p.sendValues(a, request)
			t.equal("table after other changes", p.values(a), firstValues)
			request.Changes["b"] = laterValues.Entries["b"]
			p.sendValues(a, request)
			t.equal("table", p.values(a), laterValues)
		}},
	{"24", "new-table-is-offered", extension, inSpreading,
		"After a change, the agent has its sum in gossip, in a Digest, and before the handover of a push/pull.", func(t *trial) {
			a, p := t.clusterWithValues(firstValues)
			want := firstValues.offerOf(a.Node)
			p.await("an offer", serfIs(serfJoin, func(o valueOffer) bool { return o == want }))
			t.equal("stamps and values", p.askDigest(a, 1, 1).optional, []uint64{0, want.ValueSum})
			rest := t.afterUserState(p.pushPull(a, false, nil, p.self(1)).user)
			t.expect(bytes.HasPrefix(rest, append(message(serfJoin, want), handoverMark...)), "the offer, and then the handover", rest)
		}},
	{"24", "gossiped-offer-is-fetched", extension, inSpreading,
		"The agent fetches the table that a member offers by gossip.", func(t *trial) {
			a, p := t.cluster()
			p.serveValues(firstValues)
			p.send(a, user(serfJoin, firstValues.offerOf(p.name)))
			p.awaitValues(a, firstValues)
		}},
	{"24", "offer-in-a-push-pull-is-fetched", extension, inSpreading,
		"The agent fetches the table that a member offers after the user state of a push/pull.", func(t *trial) {
			a, p := t.cluster()
			p.serveValues(firstValues)
			state := append(serfState(serfStateFields{}), message(serfJoin, firstValues.offerOf(p.name))...)
			p.pushPull(a, false, state, p.self(1))
			p.awaitValues(a, firstValues)
		}},
}
