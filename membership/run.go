package membership

import "serf/eventbus"

// RunQuery returns the query for a request of "serf run", without its payload and timeout. The
// driver exchanges the request and its reply itself, because they change no state.
func (c *Cluster) RunQuery() eventbus.QueryMessage { return c.queries.RunQuery() }
