// Package discover finds other agents on the local network with multicast DNS and joins them.
//
// Start with Start; Close stops it.
//
// # Model
//
// An agent of the cluster "prod" announces the service instance NODE._serf_prod._tcp.local. and
// responds to queries about it. Every minute it sends a query itself, and joins the addresses in
// the responses that are not members yet.
//
// There is one socket for each address family and interface. Agents send queries from any port and
// get unicast responses. Clients that send from port 5353, such as Avahi, get multicast responses,
// and a goodbye when the agent stops. If no other host responds, as behind a firewall that opens
// only port 5353, an agent repeats its query from that port.
//
// An instance is complete if one message has its PTR, SRV and TXT records and an address. If the
// first response is incomplete, one follow-up query asks for the rest.
//
// # Failures
//
// The address families are independent. A failure of one is logged once, and retried at each poll.
// Start fails only if no family can listen. An address that cannot be joined is retried after 1, 2,
// 4, 8 and then every 16 polls.
//
// # Limits
//
// Everything that other hosts can send is limited by a constant, for each message, poll and source.
// Stats counts what exceeded a limit and was ignored.
//
// # Concurrency
//
// Discovery is safe for concurrent use. It has a goroutine for each socket, for each response that
// waits for its random delay, and for polling.
//
// Like HashiCorp Serf, it compares names byte by byte: "Prod" and "prod" are two clusters.
package discover
