// Package dns answers DNS queries about the members of a cluster. In the domain serf.internal:
//
//   - web1.node.serf.internal is the member web1, unless it has left.
//   - web.role.tag.serf.internal are the alive members with the tag role=web.
//   - _http._tcp.serf.internal and http.service.serf.internal are the alive members with the tag
//     port_http, which contains the port.
//
// Programs that embed a member can use this package together with package agent, but its API is not
// stable. Start with Listen; Server.Close stops it.
//
// Server receives requests over UDP and TCP. It answers each one from the latest view of the agent,
// so that nothing has to be updated when members change. The type zone knows the names, and
// writer builds the messages.
//
// The server is no resolver: it rejects all names outside its domain.
package dns
