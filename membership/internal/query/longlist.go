package query

import "serf/eventbus"

// HashiCorp Serf 0.9 can crash if its keys do not fit into the response to a list query. In a mixed
// cluster, a member with many keys therefore wraps that query in a change to a primary key that no
// member has. HashiCorp Serf rejects the change, and so responds without keys.

// plainListBytesMax is the total length of the keys that fit into a response with any name.
const plainListBytesMax = 16 * 32

// notListed is the message of a member that has rejected a wrapped list query. The command
// "serf keys" recognises its first two words.
const notListed = "not asked for its keys, because this many keys can crash HashiCorp Serf"

// wrapList returns the query that is sent instead of p, and whether it is another one.
func (qs *Service) wrapList(p *eventbus.QueryParams) (*eventbus.QueryParams, bool) {
	if p.Name != eventbus.QueryListKeys || qs.keys.Bytes() <= plainListBytesMax || !qs.env.HasPlainMembers() {
		return p, false
	}
	wrapped := *p
	wrapped.Name = eventbus.QueryUseKey
	wrapped.Payload = eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: p.Payload, Plan: p.Name})
	return &wrapped, true
}

// unwrapList returns the list query in e, or e.
func unwrapList(e *eventbus.Event) *eventbus.Event {
	if e.Name != eventbus.QueryUseKey {
		return e
	}
	m, err := eventbus.DecodeKeyRequest(e.Payload)
	if err != nil || m.Plan != eventbus.QueryListKeys {
		return e
	}
	list := *e
	list.Name, list.Payload = m.Plan, m.Key
	return &list
}
