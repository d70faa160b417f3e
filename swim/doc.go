// Package swim detects failed members and maintains the member table of a cluster. It implements
// the SWIM protocol with Lifeguard extensions, and is compatible with memberlist on the wire.
//
// A [Node] is only the protocol: a deterministic state machine without goroutines, clocks, sockets
// or logs. Your code, the driver, passes it messages and the time. The node returns effects, such
// as a packet to send, and the driver carries them out.
//
// Use this package if you need your own network, event loop or clock, for example in a simulation.
// Programs that embed a member usually import package agent instead. It is a complete driver, and
// adds seeds, reconnects, tags, events and queries.
//
// # Writing a driver
//
// The file example_driver_test.go has a driver for UDP and TCP. It uses [serf/transport] for the
// sockets, and [serf/transport/envelope] for the wire format. It omits the graceful leave, repeated
// joins and encryption, and its comment says how to add them.
//
// First create a node:
//
//	cfg := swim.DefaultLAN()
//	cfg.Name = "a"                                           // unique in the cluster
//	cfg.Advertise = netip.MustParseAddrPort("10.0.0.5:7946") // for UDP and TCP; not 0.0.0.0
//	node, err := swim.New(cfg, time.Now(), rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
//
// Then repeat these steps in one goroutine, or under a mutex. Dial, read and write streams (TCP
// connections) in other goroutines, because a slow peer would otherwise delay all timers.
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
// A stream carries one request and at most one reply. The argument x identifies the stream. For a
// dialled stream, pass e.Exchange of the effect e that asked for the dial. For the i-th accepted
// stream, pass [Accepted](i).
//
// In a push/pull, two members exchange their member tables. A message is a push/pull if
// [MessageType](message[0]) is [TypePushPull]. [DecodeState] then returns its state.
//
// If a Handle method returns an error, the node has rejected the message. Log the error, and
// continue.
//
// The err of HandleFailure should be a *[StreamError] with the cause in its field Err. Set its
// field Failure to
//
//   - [FailureNoReply] if the connection was made,
//   - [FailureRefused] if transport.Refused(cause), so that the node detects a crash sooner,
//   - [FailureTimeout] if transport.Unreachable(cause), which includes a timeout of the dial,
//   - [FailureLocal], the zero value, otherwise.
//
// # Effects
//
// The bytes and the Event of an [Effect] e are valid only until the next input, so copy them if
// another goroutine needs them. e.State is immutable, and stays valid.
//
// The message to write to a stream is [AppendState](nil, e.State), or e.Body if e.State is nil.
// e.Kind says what to do:
//
//   - [EffectPacket]: send the messages in e.Batch to e.To, in one packet that may be lost. If
//     sending fails and e.Probe is not 0, you can call [Node.HandleUnsent], so that the node does
//     not wait for an ack that cannot come.
//   - [EffectDial]: connect to e.To, write the message, and read the reply if e.WantReply is set,
//     all before e.Deadline. Report the result with exactly one call of HandleState, HandleReply or
//     HandleFailure. If no reply is wanted, report success by HandleReply with a nil message.
//   - [EffectReply]: write the message to the accepted stream e.Exchange, and close it.
//   - [EffectClose]: close the stream e.Exchange. You may also let a dialled stream run until its
//     deadline, because the node then ignores the result.
//   - [EffectEvent]: pass e.Event to the application.
//
// When you pass a request to the node, the effects of that same input include its EffectReply or
// EffectClose. After a dialled stream has ended, the node may dial again with the same e.Exchange.
//
// To send a state of your application with each push/pull, do not change e.State. Encode a copy:
//
//	state := *e.State
//	state.User = mine // the receiving driver finds it in the result of DecodeState
//	message := swim.AppendState(nil, &state)
//
// # Wire format
//
// Between instances of your own driver, any framing works; e.Batch.All yields the messages of a
// packet. Package envelope implements the framing of memberlist:
//
//	send a packet      sealer.SealPacket(nil, ring, e.Batch.Body, e.Batch.Sizes, e.Checksum)
//	receive a packet   opener.OpenPacket(ring, data), then Next for each message
//	write to a stream  sealer.SealStream(nil, ring, message, isDialled)
//	read a stream      NewScanner(config, ring, !isDialled), Feed until it is done, then Message
//
// Each goroutine needs its own NewSealer(config, nonces) or NewOpener(config). The config can be
// the zero envelope.Config. Without encryption, ring and nonces are nil. With encryption, all
// goroutines can share one keyring, but each Sealer needs its own NewNonceCounter:
//
//	ring, err := envelope.NewKeyring(nil, key) // 16, 24 or 32 bytes
//	var seed [envelope.NonceSeedBytes]byte
//	rand.Read(seed[:]) // package crypto/rand
//	sealer := envelope.NewSealer(config, envelope.NewNonceCounter(seed))
//
// # Joining Serf agents
//
// A Node with the default configuration cannot join Serf agents: its Join fails with
// [ErrIncompatible]. To join them, announce the versions of the Serf protocol before you call New:
//
//	cfg.DelegateMin, cfg.DelegateMax, cfg.DelegateVersion = 2, 5, 4
//
// The agents then list the node as a member. It does not forward their events or reply to their
// queries.
//
// # Events
//
// Most applications need these values of e.Event.Kind, and can ignore the others:
//
//   - [EventJoin], [EventUpdate]: a member is alive, or has changed. The field Info has its Name,
//     Addr and Meta. The first event of a node is the join of the local member.
//   - [EventLeave]: the member in Info has failed, or has left if the field Left is set.
//     [Node.Leave] also causes this event, for the local member.
//   - [EventExchange]: a Join has ended. The field Exchange has the value that Join has returned,
//     and Err is nil if the join has succeeded.
//   - [EventLeft]: the leave has been broadcast. After [Node.Leave], keep driving the node until
//     this event, but for at most some seconds. To stop a node, stop calling it.
//   - [EventUser]: a member has sent Payload, for example with [Node.SendUser].
//
// The sender of [Node.SendUserRequest] waits for a reply, which the receiving driver must write. If
// an EventUser has an Exchange whose IsAccepted is true, seal [AppendUserReply](nil) and write it
// to that stream, before the EffectClose that follows. To reject the request, write
// [AppendErrorMessage](nil, reason) instead. Without a reply, the request fails at the sender.
//
// [Node.View] returns the whole member table.
//
// A node does not repeat a failed Join, and soon stops contacting dead members. The two sides of a
// long partition therefore stay apart. To bring them together again, choose some addresses as
// seeds, and keep calling [Node.JoinSeed] for each seed that is not an alive member. A seed is
// alive if an entry of View().Members has its address in Info.Addr and the Status [Alive].
//
// # Model
//
// A member is alive, suspect, dead or left. It has an incarnation, a number that only the member
// itself raises. Messages about a member are ordered by their incarnation N and their kind:
//
//	alive(N) < suspect(N) < dead(N) = left(N) < alive(N+1)
//
// A message is applied if it is higher than the known state, with these exceptions:
//
//   - A suspect message about a member that is already suspect confirms the suspicion, which
//     shortens the time that the member has to refute it.
//   - Only an alive message changes a dead or left member.
//   - An alive message with another address is a name conflict and is not applied, unless the
//     member left or has been dead for Config.DeadNodeReclaimTime.
//   - The local member refutes false messages about itself with a higher incarnation, until it
//     leaves.
//   - If a push/pull lists a member as suspect or dead, the node treats that as a suspect message.
//
// To check whether a member is alive, the node pings it. If no ack arrives, the node asks other
// members to ping it, and also pings it over a stream. A probe is such a check at regular
// intervals. The node also checks a member that is suspect, that is reported as departed, or whose
// name another address claims. If a probe gets no ack, its target becomes suspect, and is marked
// dead unless it refutes the suspicion in time. A missing ack does not count against a member if
// the local process was stalled or cut off meanwhile.
//
// If the application has set a [Digester], the acks of probes carry a digest of its state, so that
// members can find out that they differ.
//
// Another cluster may have taken over the address of a member, and a push/pull would then merge the
// two clusters. So before the node starts a push/pull on its own, it identifies the peer.
//
// # Concurrency
//
// A Node and its Interner must be used by one goroutine at a time. Inputs never block, and do not
// keep the bytes of a message. View, State and Info are immutable. Equal inputs, times and random
// sources produce equal effects. Timers that are due at the same time fire in the order of their
// [Timer] values.
//
// # Fields of aliases
//
// Many types are aliases of types in internal packages, so go doc does not show their fields here.
// The comment of each alias names the internal type. Look that type up to see the fields:
//
//	go doc serf/swim/internal/effect.Event
//
// docs/internals/architecture.md shows how the internal packages fit together.
package swim
