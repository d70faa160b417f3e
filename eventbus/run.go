package eventbus

// queryRun is the name of the query that carries a request of "serf run". Like a message between
// applications, it matches no member and is sent over a stream.
const queryRun = "_serf_run"

// RunQuery returns the query for a request of "serf run", without its payload and timeout.
func (q *Queries) RunQuery() QueryMessage {
	return QueryMessage{
		LTime: q.clock.Time() - 1, // neither new nor too old for any member
		Addr:  q.cfg.Source.Addr().AsSlice(), Port: q.cfg.Source.Port(), SourceNode: []byte(q.cfg.Name),
		Filters: noMember, Flags: FlagNoBroadcast, Name: []byte(queryRun),
	}
}

// DecodeRunQuery decodes b if it is a query of RunQuery. The result refers to b.
func DecodeRunQuery(b []byte) (QueryMessage, bool) {
	m, err := DecodeQuery(b)
	return m, err == nil && string(m.Name) == queryRun
}
