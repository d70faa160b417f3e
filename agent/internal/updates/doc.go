// Package updates delivers the updates of one member to all others, in order and despite packet
// loss. Like package membership, it is a state machine without goroutines, clocks and sockets.
//
// Gossip sends each message a dozen times per member, in packets that events and queries need, too.
// A [Sender] instead collects updates for a short time, and sends them to each member directly. It
// sends a few packets, a flight, and continues where the ack of the [Receiver] says. Members that
// have never acked, such as those of HashiCorp Serf, get only an occasional empty packet.
//
// All times are durations since an arbitrary start.
package updates
