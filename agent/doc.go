// Package agent runs a member of a Serf cluster inside a Go program. Members find each other by
// gossip, notice failures within seconds, and exchange messages and state without a server.
// Programs that embed a member need no other package of this module.
//
//	cfg := agent.Default("") // named like the host, on port 7946
//	cfg.Logger = slog.Default()
//	a, err := agent.Start(cfg)
//	if err != nil {
//		return err
//	}
//	defer a.Shutdown()
//	events := a.Subscribe(agent.Filter{}, 64, agent.DropOldest) // before joining, to miss nothing
//	if _, err := a.JoinRetry(ctx, []string{"seed.example.com"}, 10*time.Second); err != nil {
//		return err
//	}
//	for e := range events.All(ctx) {
//		fmt.Println(e.Type, e.Members, e.Name) // such as "member-join [web1]" or "user [] deploy"
//	}
//
// # Configuration
//
// [Default], [DefaultWAN] and [DefaultLocal] return a [Config] that can be changed before [Start]:
//
//	cfg := agent.Default("web1")
//	cfg.Cluster.Tags = map[string]string{"role": "web"}
//	cfg.Keyring, err = agent.NewKeyring(nil, key) // encrypts all messages
//	cfg.Envelope.Label = "shop"                   // keeps other clusters away
//	cfg.SnapshotPath = "/var/lib/web/members"     // rejoins the cluster after a restart
//
// [Config.Admit] accepts or rejects members, for example by their tags. [Config.OnProbe] receives
// round-trip times. [Agent.SetKeyring] changes the keys of this member, and [Agent.InstallKey]
// those of all.
//
// # Members
//
// [Agent.Members] lists all known members with their status and tags. [Agent.Changed] waits for the
// next change. Call [Agent.Leave] before [Agent.Shutdown] if the member stops for good. Otherwise
// the others report it as failed, and [Agent.LastFailure] says why.
//
// # Communication
//
// Events and queries also reach scripts and members that run HashiCorp Serf:
//
//   - [Agent.UserEvent] sends an event of up to 480 bytes to all members.
//   - [Agent.Query] asks all or selected members, which respond with up to about 64 KiB.
//
// The others are for instances of the same program:
//
//   - [Agent.Send] sends a message of up to 1 MiB to one member.
//   - [Agent.SendDatagram] sends one of up to 1 KiB in a single packet, which may be lost.
//   - [Agent.Publish] sends updates of up to 1 KiB to all members, in order and at a high rate.
//   - [Agent.Broadcast] is similar, but does not wait for room, and reaches earlier releases.
//   - [State] is state of up to 8 MiB that all members share.
//
// # Concurrency and limits
//
// All methods of [Agent] are safe for concurrent use. When a method returns or an event arrives,
// [Agent.View] and [Agent.Members] already reflect the change. The agent never waits for a
// subscriber, a disk or a peer. All queues are bounded: what exceeds a limit is rejected, or
// dropped and counted in [Agent.Stats].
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
// and streams over TLS.
package agent
