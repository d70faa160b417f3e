//go:build real

package conform

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
)

// askProof returns the field Proof of the agent's list of keys.
func (p *peer) askProof(a *agentProc, ltime uint64) string {
	q := p.query(ltime, uint32(ltime), "_serf_list-keys")
	q.Flags = 0
	q.Payload = keyQuery(nil)
	r := p.ask(a, q, "a list of keys", isAnswerOf)
	p.t.expect(len(r.Payload) > 0 && r.Payload[0] == serfKeyResponse, "a key response", r.Payload)
	return decodeAs[struct{ Proof string }](r.Payload[1:]).Proof
}

var lockOutChecks = []check{
	{"4", "expected-key-is-proven", extension, inLockOuts,
		"After expect-key, the response to _serf_list-keys has a Proof of that key, but not the key itself.", func(t *trial) {
			a := t.agentWithKeyring(key1)
			p := t.peer("p1", wrapping{key: key1})
			p.joinFirst(a)
			t.equal("Proof without an expected key", p.askProof(a, 5), "")
			a.client().get("expect-key", fields{"Key": keyText(key2)}, new(fields))
			mac := hmac.New(sha256.New, key2)
			mac.Write([]byte("serf expected key\x00" + a.Node))
			t.equal("Proof", p.askProof(a, 6), base64.RawStdEncoding.EncodeToString(mac.Sum(nil)[:12]))
			p.expectKeyring(a, 7, key1)
		}},
}
