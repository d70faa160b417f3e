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
// Seeds are contacted again, so that a split heals. Name two or more: a seed that restarts and has
// no other one lists only itself for a while. [Agent.RatedView] says when not to trust the list.
//
// # Configuration
//
// [Default], [DefaultWAN] and [DefaultLocal] return a [Config] that can be changed before [Start]:
//
//	cfg := agent.Default("web1")
//	cfg.Cluster.Tags = map[string]string{"role": "web"}
//	cfg.Keyring, err = agent.NewKeyring(nil, key) // encrypts all messages
//	cfg.Envelope.Label = "shop"                   // keeps other clusters away
//	cfg.SnapshotPath = "/var/lib/web/members"     // remembers the members for a restart
//	cfg.RejoinAfterLeave = true                   // and contacts them even after a Leave
//
// Without [Agent.Leave] before [Agent.Shutdown], the others report the member as failed, and
// [Agent.LastFailure] says why.
//
// # What to use
//
// The last column is for programs that have used hashicorp/memberlist.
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
//	describe this member to the others       SetTags, UpdateTags  NodeMeta, UpdateNode
//	keep some members out                    Config.Admit         AliveDelegate, MergeDelegate
//	send 1 MiB to one member, with an ack    Send                 SendReliable
//	send 1 KiB to one member, maybe lost     SendDatagram         SendBestEffort
//	send 1 KiB to all members, in order      Publish              TransmitLimitedQueue
//	replace an update that is still queued   Publish with a key   Broadcast.Invalidates
//	reach earlier releases, too              Broadcast
//	receive all of these                     Config.OnMessage     NotifyMsg
//	learn that updates were missed           Config.OnMissed
//	share 8 MiB of state with all members    Config.State         LocalState, MergeRemoteState
//	ask members, and get 63 KiB from each    Query, Respond
//	send 400 bytes to scripts and programs   UserEvent
//	get round-trip times                     Config.OnProbe       PingDelegate
//	change the keys of this member           SetKeyring           Keyring
//	change the keys of all members           InstallKey, UseKey, RemoveKey
//
// [Agent.UserEvent] and [Agent.Query] also reach event handlers and members that run HashiCorp
// Serf. [Agent.Send], [Agent.Publish] and [State] are for instances of the same program.
//
// # Concurrency and limits
//
// All methods of [Agent] are safe for concurrent use. When a method returns or an event arrives,
// [Agent.View] and [Agent.Members] already reflect the change. The agent never waits for a
// subscriber, a disk or a peer. All queues are bounded: what exceeds a limit is rejected, or
// dropped and counted in [Agent.Stats].
//
// With a context that has already ended, a method changes and sends nothing, and returns the error
// of the context. Last messages after a signal need context.WithoutCancel, like Leave.
//
// The package changes nothing in its process: it starts no garbage collection, handles no signal,
// and sets no limit or global variable of another package.
//
// # Diagnosis
//
// These methods are for tools that monitor an agent or look for faults. Most programs need none:
//
//   - [Agent.CheckHealth], [Agent.Metrics] and [Agent.EachErrorCounter] show how it is running.
//   - [Agent.WrongKey], [Agent.NameConflicts] and [Agent.ReachedLimits] show recent trouble.
//   - [Agent.Encryption], [Agent.Recovered] and [Agent.RecentEvents] show parts of its state.
//   - [Agent.TestPath] and [Query.TestReturnPath] test the network between members.
//
// # Tests
//
// Package agenttest runs several members in a test, on virtual time and without sockets.
//
// # Examples
//
// The files example_*_test.go of this package are programs to start from: a cache with consistent
// hashing, a replicated state and its tests with loss, a partition and restarts, a job scheduler,
// the voters of a consensus system, and streams over TLS.
package agent
