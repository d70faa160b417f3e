// Package check tests the services of a member, and announces those that are down.
//
// A service is a tag such as port_http=80. While its check fails, the member announces this tag as
// down_http=80. The tags that have been set, and the tags file, keep port_http. The tag
// drain_http=REASON announces the service as down whatever its check finds.
// So does the drain of "serf run", which also announces deploying_http=HANDLER.
//
// Start with [Parse] and [New]:
//
//	checks, err := check.Parse([]string{"http=/healthz"})
//	...
//	monitor := check.New(cfg.Log)
//	defer monitor.Close()
//	monitor.Set(checks, check.DefaultInterval)
//	cfg.TagFilter = monitor
//	a, err := agent.Start(cfg) // waits up to a second for the first results
//	...
//	monitor.Start(a)
//
// # Concurrency
//
// Each check has a goroutine unless it is paused. A monitor without checks has none.
package check
