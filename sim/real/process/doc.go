// Package process is the harness for tests with real agents. It builds and starts them, records
// their logs, connects them by networks with faults, and makes sure that they do not outlive the
// test. It imports nothing of the product. Its API is not stable.
//
// A suite is a package below sim/real whose test files have the build tag real:
//
//	func TestMain(m *testing.M) { process.Suite{Parallel: 4}.Main(m.Run) }
//
//	func TestEventReachesMixedCluster(t *testing.T) {
//		c := process.NewCluster(t)
//		ours := c.Start(2, process.Ours, "-tag=role=web")
//		theirs := c.Start(1, process.Theirs)
//		ours[0].MustRun(t, "event", "deploy")
//		theirs[0].AwaitLog(t, "user-event: deploy")
//	}
//
// NewNetwork(t).NewCluster() gives each agent a Host with a firewall instead of a loopback address.
// OnLoopback and Host.NewAgent prepare single agents. Start and Run are for other programs.
//
// Functions that take a testing.TB, and the methods of Cluster, Network and Host, fail the test
// instead of returning an error. What they create is removed when the test ends. A failed test
// prints the last lines of its agents.
//
// # Concurrency
//
// Processes and Output are safe for concurrent use, and so are the methods of an Agent while it is
// not being started. Cluster, Network and Host belong to the goroutine of their test.
package process
