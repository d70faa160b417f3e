// Package agent runs a member of a Serf cluster inside a Go program. Members find each other by
// gossip, notice failures within seconds, and exchange messages and state without a server.
// Programs that embed a member need no other package of this module.
//
//	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
//	defer stop()
//	cfg := agent.Default("") // named like the host, on port 7946
//	cfg.Seeds = []string{"seed.example.com", "seed2.example.com"}
//	cfg.Logger = slog.Default()
//	a, err := agent.Start(cfg)
//	if err != nil {
//		log.Fatal(err)
//	}
//	_, err = a.JoinRetry(ctx, cfg.Seeds, 10*time.Second)
//	for view := a.View(); err == nil && ctx.Err() == nil; view, err = a.Changed(ctx, view) {
//		var alive []string
//		for _, m := range view.Members {
//			if m.Status == agent.StatusAlive {
//				alive = append(alive, m.Name)
//			}
//		}
//		fmt.Println(alive) // [seed web1 web2]
//	}
//	if ctx.Err() != nil { // after a signal
//		err = a.Leave(context.WithoutCancel(ctx))
//	}
//	a.Shutdown()
//	if err := cmp.Or(a.Err(), err); err != nil {
//		log.Fatal(err) // for example, another member has the name
//	}
//
// A seed is the address of a member through which the agent joins the cluster. JoinRetry tries all
// seeds until at least one has responded. Each attempt waits up to 10 s for every seed, so a seed
// that is switched off delays the first list. The agent also contacts the addresses in Config.Seeds
// later, so that the two sides of a split cluster find each other again. Name at least two seeds.
// If the only seed restarts, it has no member to join, and lists only itself until another member
// contacts it.
//
// A [View] is this agent's list of the members at one moment. If the agent has not joined yet or
// has lost its network, the list may lack members or show running members as failed.
// [Agent.RatedView] tells you when that may be the case.
//
// # Configuration
//
// [Default], [DefaultWAN] and [DefaultLocal] return a [Config] that can be changed before [Start]:
//
//	cfg := agent.Default("web1")
//	cfg.Cluster.Tags = map[string]string{"role": "web"}
//	cfg.Keyring, err = agent.NewKeyring(nil, key) // encrypts all messages
//	cfg.Envelope.Label = "shop"                   // rejects members with another label
//	cfg.SnapshotPath = "/var/lib/web/members"     // remembers the members for a restart
//	cfg.RejoinAfterLeave = true                   // and contacts them even after a Leave
//
// # Stopping
//
// Call [Agent.Leave] before [Agent.Shutdown]. Otherwise the other members report this member as
// failed. On those members, [Agent.LastFailure] says how the failure was detected.
//
// # What to use
//
// The last column names the counterpart in hashicorp/memberlist, for programs that have used it.
//
//	I want to                                use                  in memberlist
//	---------------------------------------  -------------------  --------------------------
//	start a member                           Default, Start       DefaultLANConfig, Create
//	join a cluster                           Join, JoinRetry      Join
//	stop for good                            Leave, Shutdown      Leave, Shutdown
//	list the members, in any status          Members, View        Members, LocalNode
//	keep a list of the members current       Changed
//	get every join, leave and failure        OnStart, Subscribe   EventDelegate
//	know whether the list can be trusted     RatedView
//	describe this member to other members    SetTags, UpdateTags  NodeMeta, UpdateNode
//	keep some members out                    Config.Admit         AliveDelegate, MergeDelegate
//	send 1 MiB to one member, with an ack    Send                 SendReliable
//	send 1 KiB to one member, maybe lost     SendDatagram         SendBestEffort
//	send 1 KiB to all members, in order      Publish              TransmitLimitedQueue
//	replace an update that is still queued   Publish with a key   Broadcast.Invalidates
//	also reach members without a direct path Broadcast
//	receive the messages of the rows above   Config.OnMessage     NotifyMsg
//	learn that updates were missed           Config.OnMissed
//	share 8 MiB of state with all members    Config.State         LocalState, MergeRemoteState
//	read and change what "serf values" shows Values, SetValues
//	ask members, and get 63 KiB from each    Query, Respond
//	send 480 bytes to scripts and programs   UserEvent
//	get round-trip times                     Config.OnProbe       PingDelegate
//	change the keys of this member           SetKeyring           Keyring
//	change the keys of all members           InstallKey, UseKey, RemoveKey
//
// [Agent.UserEvent] and [Agent.Query] also reach event handlers and members that run HashiCorp
// Serf. [Agent.Send], [Agent.Publish] and [State] reach neither, and are meant for other instances
// of your program.
//
// # Concurrency and limits
//
// All methods of [Agent] are safe for concurrent use. When a method returns or an event arrives,
// [Agent.View] and [Agent.Members] already reflect the change. The agent never waits for a
// subscriber, a disk or a peer. All queues are bounded. A message or event that exceeds a limit is
// either rejected with an error, or dropped and counted in [Agent.Stats].
//
// If you pass a context that has already ended, a method changes nothing, sends nothing, and
// returns the error of the context. So if a signal has ended your context, wrap that context in
// context.WithoutCancel to send last messages or to leave, as the program above does.
//
// The package changes no setting of your process: it forces no garbage collection, handles no
// signal, and sets no limit or global variable of another package.
//
// # Diagnosis
//
// These methods are for tools that monitor an agent or look for faults. Most programs need none:
//
//   - [Agent.CheckHealth], [Agent.Metrics] and [Agent.EachErrorCounter] show how the agent is
//     running.
//   - [Agent.WrongKey], [Agent.NameConflicts] and [Agent.ReachedLimits] show recent trouble.
//   - [Agent.Encryption], [Agent.Recovered], [Agent.RecentEvents] and [Agent.RecentChanges] show
//     parts of its state.
//   - [Agent.TestPath] and [Query.TestReturnPath] test the network between members.
//
// # Tests
//
// Package agenttest runs several members in a test, on virtual time and without sockets.
//
// # Examples
//
// The files example_*_test.go of this package are programs to start from:
//
//   - a cache with consistent hashing,
//   - a replicated state, with tests for packet loss, a partition and restarts,
//   - a job scheduler,
//   - a program that keeps the voters of a consensus system up to date, and
//   - a transport that uses TLS for the connections between members.
package agent
