// Package conform tests from outside whether a serf binary behaves as the manual says. It starts
// the binary on loopback addresses and acts as its peers, RPC clients, command line and event
// handlers.
//
// Start with "make conform", which docs/internals/conformance.md describes. It runs these tests,
// which need the build tag real:
//
//	cd sim/real/conform
//	go test -tags real                          # builds and tests this project's agent
//	go test -tags real -agent=/path/to/serf -timeout=0
//	go test -tags real -agent=/usr/bin/serf -known=debian
//	go test -tags real -run TestGossip/13       # one subject
//
// With -agent, the level extension runs only if -level names it. Run "make suite SUITE=conform" to
// test this project's agent and Debian's serf.
//
// # Independence
//
// The only import from this project is sim/real/process. Peers use other codecs and ciphers than
// the agent, so that an error in the agent's codec is found. To prove that a message had no effect,
// a check sends another one and waits for its effect.
//
// Debian's serf validates the checks. It has races, so with -known=debian an unexpected result is
// printed, and the check runs up to three times.
//
// # Writing a check
//
// Add an entry to the table of its subject, and run make update for checks.txt. The number in a
// name such as TestGossip/5/compound-of-none-is-a-no-op groups the checks of one subject. The
// statement is a sentence that can be read alone, and the section is the heading of the manual that
// specifies it. If two behaviours are valid, accept both.
//
// The level wire requires no rule that Protocol marks as ours or optional. A check must also pass
// on a busy machine: wait with letRun instead of sleeping, and use wanProfile if the agent's own
// suspicion of a silent member would change the result. Pings are not a clock, because an agent may
// also send them outside probes. Put a step that a short delay can still fail into timed. A failure
// after a longer delay is never a verdict: runCheck repeats the check, and reports it as undecided
// if the delays continue.
//
// A failure must name the rule that the agent has broken, so the statement must cover all that the
// check demands. Put a step that tests another rule into relyOn, or into prepare if it needs
// several rules.
//
// Try a rule in more than its shortest case: after the timers have run out, at each limit of size,
// after a ring buffer has gone round, with two things of one name at a time, and in a large
// cluster. If the agent waits for a reply, also send each message that must not count as one.
//
// Checks of the families Gossip and Serf may use RPC, commands and the log only at the level
// interface. At the other levels, helpers such as awaitStatus read the agent's table by push/pull.
//
// Checks run in parallel, each with its own addresses. Checks that neither change the agent nor
// send a query can use sharedAgent.
package conform
