// Package rpc implements the client and server of Serf's RPC protocol over TCP, TLS and Unix
// sockets. Its messages are those of HashiCorp Serf, with a few additional fields.
//
// Programs that embed a member can use this package together with package agent.
//
// Start with Listen, NewServer and Serve in an agent, and with Dial and Client.Members in a tool.
//
// # Protocol
//
// Both directions are sequences of MessagePack values:
//
//	request   {Command: text, Seq: uint}   and, for some commands, a body map
//	reply     {Error: text, Seq: uint}     and, for some commands, a body map
//
// A connection begins with the command handshake, and auth if the agent has a token. A reply has
// the Seq of its request. The table in command.go lists the commands, and message.go has their
// bodies.
//
// After the reply to stream, monitor and query, records follow: reply headers with the same Seq,
// each with a body. The first comes at least 5 ms after the reply, because some clients register
// the handler for records only then. The last record of a query has the type "done". After the
// reply to stop, no record of that stream or monitor follows.
//
// Clients of HashiCorp Serf drop acks and responses that arrive early, in a burst, or directly
// before "done". The server therefore waits 60 ms before the first one, sends at most 32 in 10 ms,
// and waits 100 ms after the last one. [Client] drops none, and avoids these delays with the field
// NoDelay in its queries.
//
// # Order
//
// The server executes the requests of a connection in order. Requests that wait for other members
// (join, force-leave and keys) delay the next ones by at most 100 ms and then continue in the
// background, at most 16 for each connection. Requests of one kind keep their order, and a leave
// waits for all others. Connections do not wait for each other.
//
// # Concurrency
//
// Server and Client are safe for concurrent use. A connection of the server has one goroutine, a
// second one during each command to notice that the client is gone, and one for each background
// request, stream, monitor and query. The agent never waits for any of them.
//
// # Timeouts
//
// A client has 10 s for TLS, handshake and auth, 30 s to complete a request, and 5 s to read each
// record and each 32 KiB of a reply. An idle connection stays open. After a wrong token, the next
// auth from the same address is delayed by 100 ms, then twice as long each time, up to 5 s.
//
// Each call of a Client ends with its context. Without a deadline it ends after 10 s, or after 60 s
// if it involves other members.
//
// A client that closes only its sending half still gets its replies. When the connection breaks,
// the server cancels what the client waits for, except a leave, which it completes.
//
// # Limits
//
// ServerConfig has the limits for connections, streams, queries and waiting records. If there are
// too many connections, a new one replaces the oldest that is not authenticated. A request has at
// most 64 KiB before authentication and 1 MiB after it. A reply is encoded in parts while it is
// sent.
//
// Requests of more than 4 KiB share a memory budget with those of all other connections, and wait
// for it. Smaller ones never do. While one waits, a slow client with a share is disconnected.
//
// Records that a slow client misses are counted and marked: the next event has the field Dropped,
// and a monitor gets a line. The log names the client. A client that reads no record for 5 s is
// disconnected. Stats has these counters in the groups rpc and rpc_clients.
//
// # Differences from HashiCorp Serf
//
//   - The body of a request that was rejected before authentication is discarded, not read as the
//     next request.
//   - An invalid regular expression gets an error, not the end of the connection.
//   - A field that is missing in a header is zero, not that of the previous header.
//   - When a stream is full, the oldest events are dropped, not the newest.
//   - A query is done when all members have responded, unless it has the field WaitFull.
//   - A query with an invalid tag expression fails.
//
// Client and server encode and decode with github.com/ugorji/go/codec. Build programs that use them
// with the tag codec.notfastpath, which makes them 6 MB smaller.
package rpc
