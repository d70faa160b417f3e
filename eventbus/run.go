package eventbus

// queryRun is the name of the query that carries a request of "serf run". Like a message between
// applications, it matches no member and is sent over a stream.
const queryRun = "_serf_run"

// RunQuery returns the query for a request of "serf run", without its payload and timeout.
func (q *Queries) RunQuery() QueryMessage {
	m := q.applicationMessage(nil, q.clock.Time()-1) // neither new nor too old for any member
	m.Name, m.Flags = []byte(queryRun), FlagNoBroadcast
	return m
}

// DecodeRunQuery decodes b if it is a query of RunQuery. The result refers to b.
func DecodeRunQuery(b []byte) (QueryMessage, bool) {
	m, err := DecodeQuery(b)
	return m, err == nil && string(m.Name) == queryRun
}
