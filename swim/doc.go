// Package swim detects failed members and maintains the member table of a cluster. It implements
// the SWIM protocol with Lifeguard extensions, and is compatible with memberlist on the wire.
//
// A [Node] is only the protocol: a deterministic state machine without goroutines, clocks, sockets
// or logs. Your code, the driver, passes it messages and the time, and carries out its effects.
// Use this package if you need your own network, event loop or clock, for example in a simulation.
// Programs that embed a member usually import package agent instead. That is a complete driver,
// and adds seeds, reconnects, tags, events and queries. A default Node cannot join such agents.
//
// # Writing a driver
//
// The file example_driver_test.go is a complete driver for UDP and TCP. It uses [serf/transport]
// for the sockets, and [serf/transport/envelope] for the wire format. First create a node:
//
//	cfg := swim.DefaultLAN()
//	cfg.Name = "a"                                           // unique in the cluster
//	cfg.Advertise = netip.MustParseAddrPort("10.0.0.5:7946") // for UDP and TCP; not 0.0.0.0
//	node, err := swim.New(cfg, time.Now(), rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
//
// Then repeat these steps in one goroutine, or under a mutex. They must not wait for a stream:
//
//  1. Call [Node.NextEffect] until it returns nil, and carry out each effect.
//  2. Set one timer to the first result of [Node.NextDeadline], or stop it if that time is zero.
//  3. Wait for one input, and pass it to the node with the current time.
//
// # Inputs
//
//	the timer has fired           node.HandleDeadline(now)
//	each message of a packet      node.HandlePacket(now, from, message)
//	request on accepted stream    node.HandleState(now, x, state) for a push/pull;
//	                              otherwise node.HandleStream(now, x, from, message)
//	reply on dialled stream       node.HandleState(now, x, state) for a push/pull;
//	                              otherwise node.HandleReply(now, x, message)
//	dialled stream has failed     node.HandleFailure(now, x, err)
//	a command                     node.Join(now, addr, ""), SetMeta, SendUser, Leave, ...
//
// A stream carries one request and at most one reply. Its x is e.Exchange of the effect that has
// dialled it, or [Accepted](i) for the i-th accepted stream. A message is a push/pull if
// [MessageType](message[0]) is [TypePushPull]; [DecodeState] then returns its state. An error of a
// Handle method says why a message was rejected. Log it, and continue.
//
// The err of HandleFailure should be a *[StreamError] with the cause in Err. Its Failure is
//
//   - [FailureNoReply] if the connection was made,
//   - [FailureRefused] if transport.Refused(cause), which shows a crash sooner,
//   - [FailureTimeout] if transport.Unreachable(cause), which includes a timeout of the dial,
//   - [FailureLocal], the zero value, otherwise.
//
// # Effects
//
// The bytes and the Event of an [Effect] e are valid only until the next input. Copy what another
// goroutine needs; e.State is immutable. The message of a stream is [AppendState](nil, e.State),
// or e.Body if e.State is nil. e.Kind says what to do:
//
//   - [EffectPacket]: send the messages in e.Batch to e.To, in one packet that may be lost. If
//     sending fails and e.Probe is not 0, [Node.HandleUnsent] saves a timeout.
//   - [EffectDial]: connect to e.To, write the message, and read the reply if e.WantReply is set,
//     all before e.Deadline. Report the end with exactly one input. If no reply is wanted, that is
//     HandleReply with a nil message.
//   - [EffectReply]: write the message to the accepted stream e.Exchange, and close it.
//   - [EffectClose]: close the stream e.Exchange. A dialled one may also run until its deadline,
//     because the node ignores its end.
//   - [EffectEvent]: pass e.Event to the application.
//
// Each request gets its EffectReply or EffectClose among the effects of that input. After the end
// of a dialled stream, the node may dial again with the same e.Exchange.
//
// # Wire format
//
// Between instances of your own driver, any framing works; e.Batch.All yields the messages of a
// packet. Package envelope has that of memberlist. For no encryption, its Config can be zero, and
// its keyrings and nonces nil:
//
//	send a packet      sealer.SealPacket(nil, ring, e.Batch.Body, e.Batch.Sizes, e.Checksum)
//	receive a packet   opener.OpenPacket(ring, data), then Next for each message
//	write to a stream  sealer.SealStream(nil, ring, message, isDialled)
//	read a stream      NewScanner(config, ring, !isDialled), Feed until it is done, then Message
//
// Each goroutine needs its own NewSealer(config, nonces) or NewOpener(config).
//
// # Events
//
// Most applications need these values of e.Event.Kind, and can ignore the others:
//
//   - [EventJoin], [EventUpdate]: the member Info, with Name, Addr and Meta, is alive or has
//     changed. The first event is the join of the local member.
//   - [EventLeave]: the member Info has failed, or has left if the field Left is set.
//   - [EventExchange]: the Join that has returned Exchange has ended, and failed unless Err is nil.
//   - [EventLeft]: [Node.Leave] has been broadcast. Keep driving the node until then, but limit
//     the wait to some seconds. To stop a node, stop calling it.
//
// [Node.View] returns the whole table. A node repeats no failed Join, and soon stops contacting
// dead members. To heal a long partition, keep calling [Node.JoinSeed] for absent seeds.
//
// # Model
//
// A member is alive, suspect, dead or left. It has an incarnation, which only the member itself
// raises. Messages about a member are ordered by
//
//	alive(N) < suspect(N) < dead(N) = left(N) < alive(N+1)
//
// and a message is applied if it is higher than the known state, with these exceptions:
//
//   - A suspect message about a suspect confirms the suspicion, which shortens it.
//   - Only an alive message changes a dead or left member.
//   - An alive message with another address is a name conflict and is not applied, unless the
//     member left or has been dead for Config.DeadNodeReclaimTime.
//   - The local member refutes false messages about itself with a higher incarnation, until it
//     leaves.
//   - Suspect and dead members of a push/pull are treated as suspect.
//
// One check asks whether a member is alive: a ping, then helpers and a stream. It serves
// probes, suspicions, reported departures and claims. The target of an unanswered probe becomes
// suspect, and is dead unless it refutes in time. Silence during an absence of the node is not
// evidence. Probes carry the digests of a Digester, and a push/pull that the node starts on its own
// first identifies the peer.
//
// # Concurrency
//
// A Node and its Interner must be used by one goroutine at a time. Inputs never block, and do not
// keep the bytes of a message. View, State and Info are immutable. Equal inputs, times and random
// sources produce equal effects. Timers that are due at the same time fire in the order of their
// type.
//
// # Fields of aliases
//
// Many types are aliases of types below the folder internal, which docs/internals/architecture.md
// describes. The comment of each alias names the type whose documentation shows the fields:
//
//	go doc serf/swim/internal/effect.Event
package swim
